# SPDX-License-Identifier: Apache-2.0
"""A client that offers rows to PostgreSQL on every host at once, and notes which server has acknowledged each."""
import contextlib
import itertools
import socket
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

from postgres import PORT, Connection

PAUSE_S = 0.1


class Server(NamedTuple):
    met: float          # when it first answered. All times are the client's
    host: str


class Row(NamedTuple):
    number: int
    server: Server
    sent: float
    acknowledged: float


def two_writers(rows: list[Row]) -> Iterator[str]:
    """A server must acknowledge no row that was sent after a later server had answered.

    The time of sending counts, because a frozen host may deliver an honest acknowledgement late."""
    servers = sorted({row.server for row in rows})
    for old, new in itertools.pairwise(servers):
        if late := [row.number for row in rows if row.server == old and row.sent > new.met]:
            yield (f"two-writers: the server on {old.host} acknowledged {len(late)} rows, from number {late[0]}, "
                   f"while its successor ran on {new.host}")


def longest_pause(rows: list[Row], since: float) -> float:
    times = [since, *sorted(row.acknowledged for row in rows if row.acknowledged > since)]
    return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)


class Client:
    """It never gives a write up, so it also hears what an old primary acknowledges when its writes are resumed."""

    def __init__(self, addresses: dict[str, str]) -> None:
        self.rows: list[Row] = []
        self.systems: set[str] = set()      # the system identifier of each database that it has met
        self._addresses, self._numbers, self._stop = addresses, itertools.count(1), threading.Event()
        self._servers: dict[tuple[str, str], Server] = {}
        self._connections: dict[str, Connection] = {}
        self._threads = [threading.Thread(target=self._run, args=(host,), daemon=True) for host in addresses]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self._stop.set()
        for host in self._addresses:
            self.hang_up(host)

    def hang_up(self, host: str) -> None:
        """For a host without power, which will never answer."""
        with contextlib.suppress(KeyError, OSError):
            self._connections[host]._socket.shutdown(socket.SHUT_RDWR)

    def connect(self, host: str, timeout: float = 60) -> Connection:
        return Connection((self._addresses[host], PORT), timeout)

    def missing(self, host: str) -> set[int]:
        """The acknowledged rows that the server on this host lacks."""
        wanted = {row.number for row in list(self.rows)}
        with self.connect(host) as connection:
            found = connection.query("select coalesce(string_agg(number::text, ' '), '') from rows")[0]
        return wanted - set(map(int, found.split()))

    def _run(self, host: str) -> None:
        while not self._stop.wait(0.5):
            with contextlib.suppress(OSError, ValueError), self.connect(host, 10) as connection:
                self._connections[host] = connection
                self._write(host, connection)

    def _write(self, host: str, connection: Connection) -> None:
        self.systems.update(connection.query("select system_identifier from pg_control_system()"))
        started = connection.query("select pg_postmaster_start_time()")[0]
        server = self._servers.setdefault((host, started), Server(time.time(), host))
        connection._socket.settimeout(None)
        connection.query("create table if not exists rows (number bigint primary key, filler text)")
        while not self._stop.wait(PAUSE_S):
            number, sent = next(self._numbers), time.time()
            connection.query(f"insert into rows values ({number}, repeat('x', 200))")
            self.rows.append(Row(number, server, sent, time.time()))
