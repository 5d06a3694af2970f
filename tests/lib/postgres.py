#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL from Debian's packages as an OCI image, a client that notes each acknowledged row, and a witness of its servers.

As a program this builds the image and prints its name."""
import collections
import fcntl
import hashlib
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import threading

from cluster import TOP
from images import tool

DATA, PORT = "/var/lib/postgresql/data", 5432
WITNESS = "/witness"

# Like the entrypoint of the usual image, it makes a database wherever it finds none. Every process of a server inherits
# descriptor 9, so the kernel keeps the witness's lock until the last of them is gone.
ENTRYPOINT = f"""#!/bin/sh
set -eu
note() {{ [ ! -d {WITNESS} ] || echo "$1 $(cat {WITNESS}/host) $(date +%s.%N)" >>{WITNESS}/log; }}
as_postgres="setpriv --reuid postgres --regid postgres --clear-groups"
if [ -d {WITNESS} ]; then
    exec 9<{WITNESS}/lock
    flock --nonblock 9 || note second-writer
    note start
    flock --shared {WITNESS}/gate true
fi
mkdir -p /run/postgresql
chown postgres: /run/postgresql "$PGDATA"
chmod 700 "$PGDATA"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    note initdb
    $as_postgres initdb --auth=trust
    echo "host all all all trust" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
    sync "$PGDATA/pg_hba.conf" "$PGDATA/postgresql.conf"
fi
exec $as_postgres "$@"
"""
SETTINGS = ("entrypoint=/entrypoint", "cmd=postgres", "stopsignal=SIGINT", f"env=PGDATA={DATA}", "env=LANG=C.UTF-8",
            "env=PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin:/sbin:/bin")

# Every host unpacks the image, so it lacks what no server of the tests reads: manuals, Perl, apt, and the compiler of queries.
LEFT_OUT = ("./dev/*", "./usr/share/doc", "./usr/share/man", "./usr/share/locale", "./usr/share/i18n", "./usr/share/perl*", "./var/cache/*",
            "./var/lib/apt", "./var/lib/dpkg", "./var/lib/postgresql/*", "./usr/lib/*/perl*", "./usr/lib/*/gconv", "*/libLLVM*", "*/libz3*",
            "*/libperl*", "*/libapt*", "*/llvmjit*", "*/bitcode", "./usr/bin/perl*")


def image() -> str:
    """The image's name, as `--image` takes it. Call it before the test is enclosed: the first time it needs the network."""
    recipe = hashlib.sha256(repr((ENTRYPOINT, SETTINGS, LEFT_OUT)).encode()).hexdigest()[:16]
    layout = TOP / "build" / "images" / f"postgres-{recipe}"
    layout.parent.mkdir(parents=True, exist_ok=True)
    with open(layout.with_suffix(".lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not layout.exists():
            _build(layout)
    return f"oci:{layout}:15"


def _build(layout: pathlib.Path) -> None:
    root = subprocess.run(["bash", TOP / "tools/dev/root.sh", "postgresql-15"], stdout=subprocess.PIPE, text=True, check=True,
                          env={**os.environ, "CONCLAVE_TOP": str(TOP)}).stdout.strip()
    work = layout.with_suffix(".part")
    shutil.rmtree(work, ignore_errors=True)
    own, name = work / "own", f"{work}/layout:15"
    (own / DATA[1:]).mkdir(parents=True)
    (own / "entrypoint").write_text(ENTRYPOINT)
    (own / "entrypoint").chmod(0o755)
    tool("tar", "--numeric-owner", "-cf", work / "layer.tar", *(f"--exclude={one}" for one in LEFT_OUT), "-C", root, ".")
    tool("tar", "-rf", work / "layer.tar", "-C", own, "./entrypoint", f".{DATA}")
    tool("umoci", "init", "--layout", work / "layout")
    tool("umoci", "new", "--image", name)
    tool("umoci", "raw", "add-layer", "--image", name, work / "layer.tar")
    tool("umoci", "config", "--image", name, *(f"--config.{one}" for one in SETTINGS))
    (work / "layout").rename(layout)
    shutil.rmtree(work)


Note = collections.namedtuple("Note", "what host time")


class Witness:
    """What the servers of one database say of themselves, on whichever host: "start", "initdb" and "second-writer".

    It owes nothing to Conclave, because the hosts of a test share a kernel, and with it one lock. While the test holds a lock on
    `gate`, a server that has noted its start waits."""

    def __init__(self, where: pathlib.Path):
        where.mkdir(parents=True)
        self.where, self.gate = where, where / "gate"
        for name in "lock", "log", "gate":
            (where / name).touch()

    def directory(self, host: str) -> pathlib.Path:
        """Makes the directory that the servers of this host must find at WITNESS."""
        own = self.where / host
        own.mkdir()
        (own / "host").write_text(host)
        for name in "lock", "log", "gate":
            os.link(self.where / name, own / name)
        return own

    def notes(self, what: str) -> list:
        lines = (self.where / "log").read_text().split("\n")[:-1]
        return [Note(what, host, float(time)) for said, host, time in map(str.split, lines) if said == what]


class Refused(OSError):
    """The server has answered with an error."""


class Connection:
    """The simple queries of PostgreSQL's protocol, as the user postgres."""

    def __init__(self, address: tuple, timeout: float = 30):
        self._socket = socket.create_connection(address, min(timeout, 2))
        self._socket.settimeout(timeout)
        self._input = self._socket.makefile("rb")
        try:
            self._ask(b"", struct.pack(">I", 3 << 16) + b"user\0postgres\0\0")
        except OSError:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def query(self, text: str) -> list:
        """The first column of each row. When it returns, the server has committed."""
        return self._ask(b"Q", text.encode() + b"\0")

    def _read(self, size: int) -> bytes:
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionResetError("the server has closed the connection")
        return data

    def _ask(self, kind: bytes, body: bytes) -> list:
        self._socket.sendall(kind + struct.pack(">I", len(body) + 4) + body)
        rows = []
        while True:
            kind, size = struct.unpack(">cI", self._read(5))
            body = self._read(size - 4)
            if kind == b"E":
                raise Refused(body.replace(b"\0", b" ").decode(errors="replace"))
            if kind == b"D":
                rows.append(body[6:6 + struct.unpack_from(">i", body, 2)[0]].decode())
            if kind == b"Z":
                return rows


class Writer:
    """Inserts numbered rows until it is stopped. It keeps a connection while that works, and then asks `find` for addresses."""

    def __init__(self, find, pause_s: float = 0.05):
        self.acknowledged, self.systems = [], set()     # the numbers of rows; the system identifier of each database that it met
        self._find, self._pause_s, self._number, self._stop = find, pause_s, 0, threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()

    def missing(self, address: tuple) -> list:
        """The acknowledged rows that this server lacks."""
        wanted = set(self.acknowledged)
        with Connection(address) as server:
            self._identify(server)
            has_table = server.query("select 1 from pg_tables where tablename = 'rows'")
            return sorted(wanted - set(map(int, server.query("select number from rows") if has_table else [])))

    def _identify(self, server: Connection) -> None:
        self.systems.update(server.query("select system_identifier from pg_control_system()"))

    def _run(self) -> None:
        while not self._stop.wait(0.3):
            try:
                for address in self._find():
                    self._write(address)
            except OSError:
                continue

    def _write(self, address: tuple) -> None:
        with Connection(address, timeout=5) as server:
            self._identify(server)
            server.query("create table if not exists rows (number bigint primary key, filler text)")
            while not self._stop.wait(self._pause_s):
                self._number += 1
                server.query(f"insert into rows values ({self._number}, repeat('x', 200))")
                self.acknowledged.append(self._number)


if __name__ == "__main__":
    print(image())
