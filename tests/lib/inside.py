# SPDX-License-Identifier: Apache-2.0
"""Clients that look inside a task: the calls of an agent, and a program on a terminal."""
import base64
import fcntl
import json
import os
import select
import struct
import subprocess
import termios

from claims import check
from cluster import connect
from scheduler_api import JSON

PATIENCE = 60
RECORDIO = "application/recordio"


def call_of(kind: str, container: dict, /, **fields) -> dict:
    return {"type": kind, kind.lower(): {"container_id": container, **fields}}


def process_io(**io) -> dict:
    return {"type": "ATTACH_CONTAINER_INPUT", "attach_container_input": {"type": "PROCESS_IO", "process_io": io}}


def stdin(data: bytes) -> dict:
    return process_io(type="DATA", data={"type": "STDIN", "data": base64.b64encode(data).decode()})


def printed(records) -> bytes:
    return b"".join(base64.b64decode(one["data"]["data"]) for one in records if one["type"] == "DATA")


class Input:
    """An ATTACH_CONTAINER_INPUT whose body is a stream."""

    def __init__(self, host: str, container: dict, encoding: str = JSON, encode=lambda call: json.dumps(call).encode()):
        self.sock, self.encode = connect(host, PATIENCE), encode
        fields = {"Host": host, "Content-Type": RECORDIO, "Message-Content-Type": encoding, "Transfer-Encoding": "chunked", **getattr(host, "headers", {})}
        self.sock.sendall(("POST /api/v1 HTTP/1.1\r\n" + "".join(f"{key}: {value}\r\n" for key, value in fields.items()) + "\r\n").encode())
        self.send(call_of("ATTACH_CONTAINER_INPUT", container, type="CONTAINER_ID"))

    def chunk(self, data: bytes) -> None:
        self.sock.sendall(b"%x\r\n%s\r\n" % (len(data), data))

    def send(self, call: dict) -> None:
        """The record is split, because chunks need not follow records."""
        record = self.encode(call)
        self.chunk(b"%d\n%s" % (len(record), record[:3]))
        self.chunk(record[3:])

    def status(self) -> int:
        """0 if the connection was cut."""
        with self.sock:
            return int(self.sock.recv(12)[9:] or 0)


class Terminal:
    """A program on a terminal of 30 rows and 100 columns."""

    def __init__(self, words: list, **options):
        self.master, self.slave = os.openpty()
        self.modes, self.seen = termios.tcgetattr(self.slave), b""
        self.resize(30, 100)
        self.process = subprocess.Popen(["setsid", "--ctty", *words], stdin=self.slave, stdout=self.slave, stderr=self.slave, **options)

    def resize(self, rows: int, columns: int) -> None:
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

    def type(self, keys: str, wanted: str = "") -> None:
        """Types, and reads until the screen shows what is wanted."""
        os.write(self.master, keys.encode())
        while wanted.encode() not in self.seen:
            check(select.select([self.master], [], [], PATIENCE)[0], f"{wanted!r} is not in {self.seen!r}")
            self.seen += os.read(self.master, 65536)
        self.seen = self.seen[self.seen.index(wanted.encode()) + len(wanted):]

    def end(self) -> int:
        status = self.process.wait(PATIENCE)
        check(termios.tcgetattr(self.slave) == self.modes, "the terminal was not restored")
        os.close(self.master)
        os.close(self.slave)
        return status
