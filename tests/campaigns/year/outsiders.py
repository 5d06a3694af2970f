# SPDX-License-Identifier: Apache-2.0
"""The visitors of the sites, and the customers who write to the database."""

import collections
import contextlib
import itertools
import json
import math
import os
import queue
import subprocess
import threading
import time
from collections.abc import Iterator

import postgres
from cluster_rig import FLOATING

from year.record import DATABASE, TABLES, Failure
from year.year_site import ADDRESS, BLOG, SHOP, Site, create_table

REQUEST_INTERVAL, ROW_INTERVAL_S = "500ms", 0.1
CLIENTS = "h1", "h2", "fresh"
FILLER = "(select string_agg(md5(random()::text), '') from generate_series(1, 30))"  # about 1 KB


class Outsiders:
    def __init__(self, site: Site):
        self._site, self._record, self._stop = site, site.record, threading.Event()
        self._failures: queue.SimpleQueue[Failure] = queue.SimpleQueue()
        self._counted_since = math.inf
        self.served: dict[str, float] = {}  # when the latest successful request to each service began
        self.versions = {name: collections.deque[int](maxlen=12) for name in (SHOP, BLOG)}  # of the latest responses
        self.expiry: dict[str, float] = {}  # of the certificate in each site's latest handshake, in simulated time

    @contextlib.contextmanager
    def active(self) -> Iterator[None]:
        site = self._site
        targets = [",".join(target) for target in itertools.product(CLIENTS, [FLOATING], self.versions)]
        words = [site.where / "visitors", "clients", site.pebble.roots, REQUEST_INTERVAL, *targets]
        variables = os.environ | site.clock.variables()
        with subprocess.Popen(words, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as visitors:
            threads = threading.Thread(target=self._read, args=[visitors.stdout]), threading.Thread(target=self._write)
            for thread in threads:
                thread.start()
            try:
                yield
            finally:
                self._stop.set()
                visitors.kill()
                for thread in threads:
                    thread.join()

    def start_counting(self) -> None:
        self._counted_since = time.time()

    def take_failures(self) -> list[Failure]:
        return [self._failures.get() for _ in range(self._failures.qsize())]

    def are_served_since(self, moment: float) -> bool:
        return all(self.served.get(service, 0) > moment for service in (SHOP, BLOG, DATABASE))

    def _note(self, service: str, began: float, ended: float, error: str) -> None:
        if not error:
            self.served[service] = began
        if began >= self._counted_since:
            self._record.requests[service] += 1
            if error:
                self._failures.put(Failure(service, began, ended, error))

    def _read(self, lines: Iterator[bytes]) -> None:
        real = self._site.clock.real
        for one in map(json.loads, lines):
            error = one["Error"] and f"{one['Kind']}: {one['Error'].partition(': ')[2] or one['Error']}"
            self._note(one["Name"], real(one["Began"]), real(one["Ended"]), error)
            if not error:
                self.versions[one["Name"]].append(int(one["Body"].split()[1]))
                self._record.certificates.add(one["Serial"])
            if not error and one["Kind"] == "fresh":
                self.expiry[one["Name"]] = one["Expires"]

    def _write(self) -> None:
        """Like many applications, this one creates its tables if they are missing, which hides a dropped one."""
        server = None
        for table in itertools.cycle(TABLES):
            if self._stop.wait(ROW_INTERVAL_S):
                break
            began = time.time()
            self._record.last_row += 1
            try:
                server = server or postgres.Connection(ADDRESS, timeout=10)
                create_table(server, table)
                server.query(f"insert into {table} values ({self._record.last_row}, {FILLER})")
                self._record.rows[table][self._record.last_row] = self._site.clock.now()
                self._note(DATABASE, began, time.time(), "")
            except OSError as error:
                self._note(DATABASE, began, time.time(), repr(error))
                server = server and server.close()
        if server:
            server.close()
