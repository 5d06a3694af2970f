# SPDX-License-Identifier: Apache-2.0
"""Searches for the secrets of principals, join tokens and private keys. All have a known form, so no test has to announce its own.

A secret that a test chooses itself begins with "planted-secret"."""
import base64
import errno
import json
import os
import pathlib
import re

LEDGER = os.environ.get("CONCLAVE_LEAK_LEDGER")
KEY_DER = bytes.fromhex("308187020100301306072a8648ce3d020106082a8648ce3d030107046d306b0201010420")     # a P-256 key in PKCS #8 begins so
FORMS = {"a principal's secret": rb"cvt_[0-9a-f]{32}", "a join token": rb"cvj_[a-z]+_[0-9a-f]{32}_[0-9a-f]{32}",
         "an imported secret": rb"planted-secret", "Basic credentials": rb"Basic (?:[I-Za-f][A-Za-z0-9+/]{3}){7}",    # base64 of text
         "a private key": re.escape(base64.b64encode(KEY_DER)), "a private key in DER": re.escape(KEY_DER)}
BLOCK, OVERLAP = 1 << 20, 256


def is_keeper(path: pathlib.Path) -> bool:
    """Whether it is the purpose of this file to keep a secret, and others cannot read it."""
    if path.match("operating-run/screen"):      # the terminal of an operator, to whom new secrets are shown
        return True
    if path.match("tasks/*/identity/token"):    # Any user in a container may read it, so the task's directory protects it.
        return not path.stat().st_mode & 0o007 or not path.parents[1].stat().st_mode & 0o007
    return (path.suffix in (".key", ".pem", ".token") or path.name == "login") and not path.stat().st_mode & 0o007


def _skip_hole(file) -> bool:
    """Moves to the next data of a sparse file. Returns false if there is none."""
    try:
        file.seek(file.tell(), os.SEEK_DATA)
    except OSError as error:
        return error.errno != errno.ENXIO
    return True


class Search:
    def __init__(self, *literals: bytes):
        self.forms = {**FORMS, **{f"planted value {i}": re.escape(one) for i, one in enumerate(literals)}}
        self.places, self.found = 0, []

    def text(self, place: str, *pieces: bytes) -> None:
        self.places += 1
        for piece in pieces:
            self._piece(place, piece)

    def _piece(self, place: str, piece: bytes) -> None:
        self.found += [f"{what} in {place}" for what, form in self.forms.items() if re.search(form, piece)]

    def file(self, path: pathlib.Path) -> None:
        self.places += 1
        tail, zeros = b"", bytes(BLOCK)
        with open(path, "rb") as file:
            while block := file.read(BLOCK):
                if block != zeros:      # most of a log's segment
                    self._piece(str(path), tail + block)
                elif not _skip_hole(file):
                    return
                tail = block[-OVERLAP:]

    def files(self, paths) -> None:
        for path in paths:
            try:
                if path.is_file() and not path.is_symlink() and not is_keeper(path):
                    self.file(path)
            except (FileNotFoundError, ProcessLookupError, PermissionError):       # it has gone, or is another user's
                continue

    def tree(self, top: pathlib.Path) -> None:
        self.files(pathlib.Path(directory, name) for directory, _, names in os.walk(top) for name in names)

    def processes(self) -> None:
        self.files(pathlib.Path("/proc", name, "cmdline") for name in os.listdir("/proc") if name.isdigit())


def record(where: pathlib.Path) -> None:
    """Searches a cluster before its test removes it. The last step of ./dev test judges the result."""
    if not LEDGER:
        return
    search = Search()
    search.processes()
    search.tree(where)
    with open(LEDGER, "a", encoding="utf-8") as ledger:
        ledger.write(json.dumps({"where": str(where), "places": search.places, "found": search.found}) + "\n")
