# SPDX-License-Identifier: Apache-2.0
"""Tries keys of secrets on every position of a master's files, without knowing where values are stored.

A sealed value is a nonce of 12 bytes and its AES-GCM ciphertext. The search decrypts the first block after each
possible nonce, and looks for the known beginnings of the values. It checks no tag, so it also finds partial values."""

import ctypes
import re
import struct
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path

NONCE, BLOCK = 12, 16
LZ4 = ctypes.CDLL("liblz4.so.1")


def _frame_decompress(frame: bytes, size: int) -> bytes:
    context, plain = ctypes.c_void_p(), ctypes.create_string_buffer(size)
    sizes = ctypes.c_size_t(size), ctypes.c_size_t(len(frame))
    assert LZ4.LZ4F_createDecompressionContext(ctypes.byref(context), 100) == 0
    assert LZ4.LZ4F_decompress(context, plain, ctypes.byref(sizes[0]), frame, ctypes.byref(sizes[1]), None) == 0
    LZ4.LZ4F_freeDecompressionContext(context)
    return plain.raw


def _snapshot_state(data: bytes) -> bytes:
    state, at = b"", data.index(b"CHNK")
    while data[at : at + 4] == b"CHNK":
        size, packed = struct.unpack_from("<II", data, at + 8)
        state += _frame_decompress(data[at + 24 : at + 24 + packed], size)
        at += 24 + packed
    assert state.startswith(b"CNCLSTA")
    return state


def _archived_entries(data: bytes) -> bytes:
    size, packed = struct.unpack_from("<I", data, 12)[0] - 40, struct.unpack_from("<I", data, 40)[0]
    entries = ctypes.create_string_buffer(size)
    assert LZ4.LZ4_decompress_safe(data[44:], entries, packed, size) == size
    return entries.raw


def _content(data: bytes) -> bytes:
    if data.startswith(b"CNCLVSN2"):
        data = _snapshot_state(data)
    elif data.startswith(b"CNCLVEN2"):
        data = _archived_entries(data)
    return re.sub(b"\0{64,}", bytes(32), data) + bytes(NONCE + BLOCK)


def _first_blocks(key: str, data: bytes) -> bytes:
    count = len(data) - NONCE - BLOCK + 1
    counters, ciphertext = bytearray((bytes(15) + b"\2") * count), bytearray(BLOCK * count)
    for i in range(NONCE):
        counters[i::BLOCK] = data[i : i + count]
    for i in range(BLOCK):
        ciphertext[i::BLOCK] = data[NONCE + i : NONCE + i + count]
    words = "openssl", "enc", "-aes-256-ecb", "-nopad", "-K", key
    stream = subprocess.run(words, input=counters, capture_output=True, check=True).stdout
    return (int.from_bytes(stream, "big") ^ int.from_bytes(ciphertext, "big")).to_bytes(len(stream), "big")


def _files(top: Path) -> Iterator[tuple[Path, bytes]]:
    """A running master replaces its files, so the walk starts again when one disappears."""
    seen: set[Path] = set()
    while paths := {path for path in top.rglob("*") if path.is_file()} - seen:
        for path in paths:
            seen.add(path)
            try:
                yield path, path.read_bytes()
            except FileNotFoundError:
                continue


def opened_values(keys: Iterable[str], top: Path, beginnings: Iterable[bytes]) -> dict[str, set[bytes]]:
    """Returns the beginnings that the keys reveal, for each file below `top` that has any. Keys are in hex."""
    found = {}
    for path, data in _files(top):
        if path.name.startswith("tmp-snapshot"):  # It is still being written.
            continue
        plain = b"".join(_first_blocks(key, _content(data)) for key in keys)
        if revealed := {beginning for beginning in beginnings if beginning in plain}:
            found[str(path.relative_to(top))] = revealed
    return found
