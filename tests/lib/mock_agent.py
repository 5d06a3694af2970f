# SPDX-License-Identifier: Apache-2.0
"""An agent that runs nothing, and reports one side of a replicated volume as the test dictates. It needs no DRBD."""

import contextlib
import socket
import struct
import sys
import threading

from cluster import LINK, TOP

sys.path.append(str(TOP / "tests" / "access"))
from frames import LINK_FRAMES, Link, enum_of, message

CAPABILITY = enum_of("conclave/link.proto", "enum Capability")
PROTOCOL = enum_of("conclave/link.proto", "enum Protocol")["CURRENT"]

# From src/wire/replica.h and replica.c.
ASK_ALONE, ASK_CURRENT = 1, 2
INCONSISTENT, UP_TO_DATE = 2, 5
CONNECTED, PRIMARY, COMPLETE, OPEN, SYNCING = 1, 2, 4, 8, 16
VIEW_CURRENT = 11
ORDER_VERIFY, ORDER_REPAIR = 4, 10


def pairs_of(packed: bytes) -> list:
    """Decodes one level of a protobuf message into field numbers and values."""
    rest, pairs = iter(packed), []

    def varint(byte: int) -> int:
        return byte if byte < 128 else byte & 127 | varint(next(rest)) << 7

    for first in rest:
        number, kind = divmod(varint(first), 8)
        value = {1: 8, 5: 4}.get(kind) or varint(next(rest))
        pairs.append((number, bytes(next(rest) for _ in range(value)) if kind else value))
    return pairs


def fields_of(packed: bytes) -> dict:
    """Keeps only the last value of a repeated field."""
    return dict(pairs_of(packed))


def uuid_of(number: int) -> bytes:
    return bytes([number]) * 16


def existing_volume() -> bytes:
    """The ReplicaView of a volume on agents 1 and 2, which the masters adopt as they do after a restore."""
    view = {1: "*", 2: "rows", 3: uuid_of(9), 4: 0, 5: 9, 7: 64 << 20, 8: 2, 9: uuid_of(1), 10: uuid_of(2), 11: 1}
    return message(view) + struct.pack("<BQ", 6 << 3 | 1, 1)


def healthy_evidence() -> bytes:
    """The ReplicaEvidence of a complete disk. Agents before 0.4.0 send none."""
    sessions = b"".join(struct.pack("<BQ", number << 3 | 1, 0) for number in (7, 8, 9))
    return message({1: 1, 2: 0, 3: 0} | {number: {1: 0, 2: 0} for number in (4, 5, 6)}) + sessions


class MockAgent:
    capabilities = ("KEEPS_VOLUMES", "PINS_IMAGES", "RUNS_STACKS", "CONFINES", "JOINS_NETWORKS", "HOLDS_LEASES")
    order_frames = ("VOLUME_ORDERS",)

    def __init__(self, number: int, master: str, view: bytes = b"", zone: str = ""):
        self.name, self._number, self._master, self._view, self._zone = f"a{number}", number, master, view, zone
        self._side = (0, UP_TO_DATE, 0)
        self._lock = threading.Lock()
        self._link = None
        self.evidence = b""
        self._verified = self._repaired = 0

    def start(self, master: str = "", context=None) -> None:
        self._master = master or self._master
        host = f"{self._master.rpartition('.')[0]}.{20 + self._number}"
        resources = message({1: {1: "cpus", 2: 4000}}) + message({1: {1: "mem", 2: 4000000}})
        hello = {1: uuid_of(self._number), 4: self.name, 5: f"{host}:5051", 6: resources, 7: {1: self.name}, 8: "0"}
        hello |= {11: bytes(16), 17: PROTOCOL, 19: sum(CAPABILITY[name] for name in self.capabilities)}
        hello |= {230: "default", 231: self._zone} if self._zone else {}
        self._link = Link(self._master, LINK, context).send(LINK_FRAMES["HELLO"], message(hello))
        assert self._link.answer("WELCOME", "REFUSED") == "WELCOME", self._link.payload
        address = struct.pack("<B", 1 << 3 | 5) + socket.inet_aton(host)[::-1]
        self._link.send(LINK_FRAMES["NETWORKS_HELD"], address + message({2: 0}))
        self._send_volumes()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        if self._link:
            with contextlib.suppress(OSError):
                self._link.sock.shutdown(socket.SHUT_RDWR)
            self._thread.join()
            self._link.sock.close()
            self._link = None

    def report(self, flags: int, disk: int = UP_TO_DATE, ask: int = 0) -> None:
        """The request in `ask` is repeated until the log grants it."""
        with self._lock:
            self._side = (flags, disk, ask)
            if self._link:
                self._send_volumes()

    def _send_volumes(self) -> None:
        flags, disk, ask = self._side
        volumes: dict = {540: CAPABILITY["REPLICATES"], 542: 1 << 30}
        if self._view:
            granted = fields_of(self._view)[VIEW_CURRENT] == (ask == ASK_CURRENT)
            side = {1: self._view, 2: 0 if granted else ask, 3: disk, 4: UP_TO_DATE, 5: flags, 6: 30900, 7: bytes(16)}
            volumes[541] = side | {8: 0, 9: 0, 10: self._verified, 11: 0, 12: ""}
            volumes[541] |= {13: self.evidence, 14: self._repaired} if self.evidence else {}
        self._link.send(LINK_FRAMES["VOLUMES"], message(volumes))

    def _follow(self, order: dict) -> None:
        """A verification or a repair succeeds immediately."""
        wanted = order[1], order[ORDER_VERIFY] or self._verified, order.get(ORDER_REPAIR) or self._repaired
        if wanted != (self._view, self._verified, self._repaired):
            self._view, self._verified, self._repaired = wanted
            self._send_volumes()

    def _take_orders(self, _frame: str, payload: bytes) -> None:
        if order := fields_of(payload).get(540):
            self._follow(fields_of(order))

    def _serve(self) -> None:
        while (frame := self._link.answer("PING", "TASK_LIST_WANTED", *self.order_frames)) != "closed":
            with self._lock:
                if frame == "PING":
                    self._link.send(LINK_FRAMES["PONG"], message({1: fields_of(self._link.payload)[1]}))
                elif frame == "TASK_LIST_WANTED":
                    self._link.send(LINK_FRAMES["TASK_LIST"])
                else:
                    self._take_orders(frame, self._link.payload)
