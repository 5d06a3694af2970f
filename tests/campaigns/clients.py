# SPDX-License-Identifier: Apache-2.0
"""Clients that look a service up before each request, and record what they get. A request is never repeated."""
import contextlib
import dataclasses
import http.client
import json
import pathlib
import random
import socket
import struct
import threading
import time

from cluster import request

TIMEOUT_S = 5       # as a resolver waits
CHANCE = random.Random()        # of the clients' threads, which must not disturb the order of the faults
EDNS = struct.pack(">BHHIH", 0, 41, 1232, 0, 0)


class Refused(Exception):
    """The server has answered, but not with what was asked for."""


FAILURES = (Refused, OSError, http.client.HTTPException)


@dataclasses.dataclass
class Visit:
    """A lookup and the request behind it. The times are those of the lookup, and an empty error means success."""
    way: str
    server: str
    service: str
    begin: float
    end: float = 0
    lookup_error: str = ""
    request_error: str = ""
    version: int = 0        # of the copy that answered


def _name_end(message: bytes, at: int) -> int:
    while 0 < message[at] < 0xc0:
        at += 1 + message[at]
    return at + (2 if message[at] else 1)


def dns(agents: list, service: str) -> list:
    """(address, port) of each SRV record. The first label of a target spells its address."""
    name = b"".join(bytes([len(label)]) + label.encode() for label in (f"_{service}", "_tcp", "conclave", ""))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(TIMEOUT_S)
        client.connect((CHANCE.choice(agents).host, 53))
        client.send(struct.pack(">6H", 1, 0x100, 1, 0, 0, 1) + name + struct.pack(">HH", 33, 1) + EDNS)
        reply = client.recv(1232)
    _, flags, _, count = struct.unpack_from(">4H", reply)
    if flags & 15:
        raise Refused(f"rcode {flags & 15}")
    at, found = _name_end(reply, 12) + 4, []
    for _ in range(count):
        at = _name_end(reply, at)
        size, port, label = struct.unpack_from(">8xH4xHB", reply, at)
        found.append((reply[at + 17:at + 17 + label].decode().replace("-", "."), port))
        at += 10 + size
    return found


def endpoints(masters: list, service: str) -> list:
    """(address, port) of each copy. Of several masters it believes the first that is not stale, else the newest."""
    answers, failure = [], None
    for master in CHANCE.sample(masters, len(masters)):
        try:
            status, _, body = request(master.host, "GET", f"/conclave/v1/services/{service}/endpoints", timeout=TIMEOUT_S)
            if status != 200:
                raise Refused(f"status {status}")
            answers.append(json.loads(body))
            if not answers[-1]["stale"]:
                break
        except FAILURES as error:
            failure = error
    if not answers:
        raise failure
    return [(one["address"], one["port"]) for one in max(answers, key=lambda answer: answer["applied"])["endpoints"]]


def endpoints_patiently(masters: list, service: str) -> list:
    """Goes round the masters for as long as a resolver waits, because they may die one after the other."""
    end = time.monotonic() + TIMEOUT_S
    while time.monotonic() < end:
        with contextlib.suppress(*FAILURES):
            return endpoints(masters, service)
        time.sleep(0.05)
    raise Refused("no master has answered")


def _version_at(target: tuple, service: str) -> int:
    with socket.create_connection(target, TIMEOUT_S) as client:
        client.sendall(b"GET / HTTP/1.0\r\n\r\n")
        words = client.recv(1024).decode().split()
    if words[:-1] != ["HTTP/1.0", "200", "OK", service]:
        raise Refused(" ".join(words))
    return int(words[-1])


class Clients:
    def __init__(self, services: list, pause_s: float):
        self.visits, self._services, self._pause_s = [], services, pause_s
        self._threads, self._stopped = [], threading.Event()

    def visit(self, lookup, servers: list, service: str) -> None:
        visit, targets = Visit(lookup.__name__, ",".join(node.name for node in servers), service, time.time()), []
        try:
            targets = lookup(servers, service)
            visit.lookup_error = "" if targets else "Refused: no copy"
        except FAILURES as error:
            visit.lookup_error = f"{type(error).__name__}: {error}"
        visit.end = time.time()
        for target in CHANCE.sample(targets, min(1, len(targets))):
            try:
                visit.version = _version_at(target, service)
            except FAILURES as error:
                visit.request_error = f"{target}: {error!r}"
        self.visits.append(visit)

    def add(self, lookup, servers: list) -> None:
        def run() -> None:
            while not self._stopped.wait(self._pause_s):
                self.visit(lookup, servers, CHANCE.choice(self._services))
        self._threads.append(threading.Thread(target=run, daemon=True))
        self._threads[-1].start()

    def stop(self, record: pathlib.Path) -> list:
        assert all(thread.is_alive() for thread in self._threads), "a client has ended early"
        self._stopped.set()
        for thread in self._threads:
            thread.join()
        record.write_text("".join(json.dumps(vars(visit)) + "\n" for visit in self.visits))
        return self.visits
