# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL as a service with a named volume on three hosts, the client that writes to it, and the verdict on both."""
import collections
import json
import pathlib
import sys
import time
import traceback

import judges
import postgres
from claims import check
from clients import FAILURES, endpoints
from cluster import Timeout
from hosts import SHARED, Host, Hosts
from world import until

PATIENCE_S = 180

# The second mount is only there for the judges.
COMPOSE = """
name: shop
services:
  db:
    image: {image}
    ports: ["{port}"]
    volumes: ["dbdata:{data}", "{shared}:{witness}"]
    deploy:
      resources: {{reservations: {{memory: 256M}}}}
      placement: {{constraints: {constraints}}}
volumes:
  dbdata:
"""


class Database:
    def __init__(self, where: pathlib.Path, agent_timeout_s: int, constraints: tuple = ()):
        self.witness = postgres.Witness(where.with_name("witness"))
        self.world = Hosts(where, self.witness.directory, ("--agent-timeout-ms", str(agent_timeout_s * 1000)))
        self.file, self.figures, self.missing = str(where / "compose.yaml"), collections.Counter(), set()
        pathlib.Path(self.file).write_text(COMPOSE.format(image=postgres.image(), port=postgres.PORT, data=postgres.DATA, shared=SHARED,
                                                          witness=postgres.WITNESS, constraints=json.dumps(constraints)), encoding="utf-8")
        self.writer = postgres.Writer(self.addresses)
        self.removals, self._backups = [], 0        # (host, time) of each old directory that was removed

    def say(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", flush=True)

    def do(self, *words: str) -> str:
        """Types a command once. It must succeed, also if the leader dies meanwhile."""
        self.say(f"conclave {' '.join(words)}")
        done = self.world.conclave(*words, timeout=2 * PATIENCE_S)
        check(done.returncode == 0, f"conclave {' '.join(words)} ended with {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout

    def up(self) -> None:
        self.do("up", "--wait", f"{PATIENCE_S}s", self.file)

    def backup(self) -> pathlib.Path:
        self._backups += 1
        file = self.world.where / f"backup-{self._backups}"
        self.world.command("snapshot", "save", str(file))
        return file

    def addresses(self) -> list:
        masters = [master for master in self.world.masters if master.machine.plugged]
        try:
            return endpoints(masters, "db") if masters else []
        except FAILURES:
            return []

    def starts(self) -> list:
        return self.witness.notes("start")

    def home(self) -> Host:
        """Where a server has started last."""
        return self.world.host(self.starts()[-1].host)

    def settle(self) -> None:
        """Waits until all is well again and the client writes, and then looks for every row."""
        until("every agent is back", lambda: self.world.get("status")["agents"]["active"] == 3, PATIENCE_S)

        def rows_are_read() -> bool:
            starts, written = self.starts(), len(self.writer.acknowledged)
            time.sleep(1.5)
            service, addresses = self.world.services()["db"], self.addresses()
            if service["phase"] != "steady" or service["ready"] != 1 or len(addresses) != 1:
                return False
            self.missing.update(self.writer.missing(addresses[0]))
            return len(self.writer.acknowledged) > written and self.starts() == starts
        until("the database is steady and takes rows", rows_are_read, PATIENCE_S)
        self.world.check_whole()

    def judge(self, story) -> tuple:
        """Runs the story, and returns the broken rules and the figures. What has gone wrong is judged even if the story breaks off."""
        broken = []
        try:
            self.world.begin()
            story()
        except (AssertionError, Timeout) as error:
            traceback.print_exc(file=sys.stdout)
            broken.append(f"unfinished: {error}")
            for words in ("ps", "db"), ("why", "db"), ("logs", "db"), ("volume", "ls"), ("events",):
                self.say(f"conclave {' '.join(words)}\n{self.world.conclave(*words, timeout=PATIENCE_S).stdout}")
        self.writer.stop()
        rows, initdbs, second_writers = len(self.writer.acknowledged), self.witness.notes("initdb"), self.witness.notes("second-writer")
        broken += [*judges.rows_missing(sorted(self.missing), rows), *judges.second_databases(initdbs, self.writer.systems),
                   *judges.two_writers(second_writers), *judges.stale_starts(self.starts(), self.removals)]
        return broken, {"rows": rows, "rows_missing": len(self.missing), "second_databases": max(len(initdbs), len(self.writer.systems), 1) - 1,
                        "two_writers": len(second_writers), "starts": len(self.starts()), **dict(sorted(self.figures.items()))}
