# SPDX-License-Identifier: Apache-2.0
"""Creates an empty restic repository whose key derivation costs nothing.

`restic init` spends seconds calibrating scrypt, so that each later command takes half a second, and has no option to
change that. As a script, this file replaces `restic init` for a directory."""

import base64
import hashlib
import json
import os
import pathlib

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305


def _encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _sealed(key: bytes, document: dict) -> bytes:
    """AES-256-CTR with Poly1305-AES."""
    nonce = os.urandom(16)
    text = Cipher(algorithms.AES(key[:32]), modes.CTR(nonce)).encryptor().update(json.dumps(document).encode())
    pad = Cipher(algorithms.AES(key[32:48]), modes.ECB()).encryptor().update(nonce)
    return nonce + text + Poly1305.generate_tag(key[48:] + pad, text)


def cheap_key(master_key: dict, password: str) -> dict:
    """The content of a key file. `master_key` is what `restic cat masterkey` prints."""
    salt = os.urandom(64)
    sealed = _sealed(hashlib.scrypt(password.encode(), salt=salt, n=128, r=1, p=1, dklen=64), master_key)
    return {"kdf": "scrypt", "N": 128, "r": 1, "p": 1, "salt": _encoded(salt), "data": _encoded(sealed)}


def create(path: pathlib.Path, password: str) -> None:
    master = os.urandom(64)
    keys = {"encrypt": _encoded(master[:32]), "mac": {"k": _encoded(master[32:48]), "r": _encoded(master[48:])}}
    stored = json.dumps(cheap_key(keys, password)).encode()
    for name in "data", "index", "keys", "locks", "snapshots":
        (path / name).mkdir(parents=True, exist_ok=True)
    (path / "keys" / hashlib.sha256(stored).hexdigest()).write_bytes(stored)
    config = {"version": 2, "id": os.urandom(32).hex(), "chunker_polynomial": "3da3358b4dc173"}
    with open(path / "config", "xb") as file:
        file.write(_sealed(master, config))


if __name__ == "__main__":
    create(pathlib.Path(os.environ["RESTIC_REPOSITORY"]), os.environ["RESTIC_PASSWORD"])
