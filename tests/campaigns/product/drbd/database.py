# SPDX-License-Identifier: Apache-2.0
"""The image of store.c, and a client that keeps a ledger of acknowledged rows."""

import contextlib
import itertools
import pathlib
import threading
from collections.abc import Callable
from typing import NamedTuple

from images import tool

from product.applications import image_archive
from product.clients import INTERVAL, ask
from product.model import Violation


def build_image(where: pathlib.Path) -> None:
    """Writes store.tar, in which the program is /part. Users push it, because skopeo often crashes in a guest."""
    source = pathlib.Path(__file__).with_name("store.c")
    tool("musl-gcc", "-D_GNU_SOURCE", "-static", "-s", "-o", where / "store", source)
    (where / "store.tar").write_bytes(image_archive(where / "store", "1"))


class Info(NamedTuple):
    release: str
    process: str
    size_mb: int
    flushing: int


class Database(threading.Thread):
    """Writes numbered rows to whichever machine accepts them, so that a split brain would lose some."""

    def __init__(self, service: str, volume: str, port: int, addresses: Callable[[], list[str]]):
        super().__init__(daemon=True)
        self.service, self.volume, self.port, self.addresses = service, volume, port, addresses
        self.rows: list[str] = []
        self.stopping = threading.Event()
        self._last_address = ""

    def ask(self, request: str, seconds: float = 20) -> str:
        errors = []
        for address in sorted(self.addresses(), key=lambda address: address != self._last_address):
            try:
                response = ask(address, self.port, request, seconds)
            except OSError as error:
                errors.append(f"{address}:{self.port}: {error}")
            else:
                self._last_address = address
                return response
        raise Violation("availability", "a database does not work", f"{self.volume}: {request}: {errors}")

    def run(self) -> None:
        for row in map(str, itertools.count()):
            if self.stopping.wait(INTERVAL):
                return
            with contextlib.suppress(Violation):
                self.ask(f"put {row}", 2)
                self.rows.append(row)

    def info(self) -> Info:
        release, process, size, flushing = self.ask("info").split()
        return Info(release, process, int(size), int(flushing))

    def check_rows(self, read: Callable[[], str]) -> None:
        acknowledged = set(self.rows)
        if lost := sorted(map(int, acknowledged.difference(read().split()))):
            details = f"{self.volume}: {len(lost)} of {len(acknowledged)}, from {lost[0]} to {lost[-1]}"
            raise Violation("data", "acknowledged rows are missing", details)
