# SPDX-License-Identifier: Apache-2.0
"""One user's stack: its Compose file, the commands that act on it, and what the user may expect."""

import dataclasses
import json
import random
import shlex
import subprocess
import time
from typing import Any

from testbed import ANY

from product.applications import NEVER
from product.drbd.database import Database
from product.model import Outcome, Violation
from product.trial import Trial

STORAGE = ("local", "replicated", "failover")
USABLE_SHARE = 0.8  # The rest of x-size is file system overhead.


def command(trial: Trial, line: str, user: str = "", program: str = "") -> Outcome:
    trial.note(f"{f'CONCLAVE_TOKEN=${user} ' if user else ''}{program or 'conclave'} {line}")
    try:
        done = trial.bed.cli(*shlex.split(line), status=ANY, user=user, program=program, cwd=trial.where)
    except subprocess.TimeoutExpired as error:
        raise Violation("availability", "a command does not end", f"{line}: {error.stdout} {error.stderr}") from None
    trial.log(f"exit status {done.returncode}: {line}", done.stdout + done.stderr)
    trial.advice.add(done.stderr)
    return Outcome(line, done.returncode, done.stdout, done.stderr)


@dataclasses.dataclass(frozen=True)
class Definition:
    storage: str
    has_backup: bool  # a job that reads every volume
    is_exclusive: bool
    size_mb: int = 64
    release: str = "0"
    user: str = "0"


class Project:
    def __init__(self, trial: Trial, name: str, owner: str, role: str, first_port: int):
        self.trial, self.name, self.owner, self.role = trial, name, owner, role
        rng = random.Random(f"{trial.plan.seed} {name}")
        self.services = ("db", "db2")[: rng.choice((1, 2, 2))]
        self.wanted = Definition(rng.choice((*STORAGE, "failover")), rng.random() < 0.7, rng.random() < 0.2)
        self.is_deployed = False  # `up` has succeeded for `wanted`, and nothing has undone it.
        self.may_grow_later = False  # `up` has said that the growth must wait.
        self.is_strict = True  # No fault is active, so valid commands must succeed.
        self.program = ""
        self.databases: list[Database] = []
        self.retired: list[Database] = []
        self._first_port, self._generation = first_port, 0
        (trial.where / name).mkdir()
        self.replace_databases(rename=False)

    def replace_databases(self, rename: bool) -> None:
        """Starts new ledgers. The new ports keep their rows out of the previous volumes."""
        for database in self.databases:
            database.stopping.set()
        self.retired += self.databases
        self._generation += rename
        self.databases = [
            Database(service, f"{self.name}_{service}-{self._generation}", port, self.trial.addresses)
            for port, service in enumerate(self.services, self._first_port + len(self.retired))
        ]
        for database in self.databases:
            database.start()

    def compose_file(self, definition: Definition) -> dict[str, Any]:
        size = f"{definition.size_mb}M"
        keys = {"local": {"x-replicated": False}, "replicated": {"x-replicated": True, "x-size": size}, "failover": {}}
        common = {"image": "images.conclave/store:1", "network_mode": "host", "x-host": True}
        file: dict[str, Any] = {"services": {}, "volumes": {}}
        if definition.storage == "failover":
            file["x-failover"] = {"volume-size": size}
        for database in self.databases:
            volume = database.volume.partition("_")[2]
            file["volumes"][volume] = keys[definition.storage]
            file["services"][database.service] = common | {
                "command": ["/part", "serve", str(database.port), definition.release],
                "volumes": [f"{volume}:/data"],
                "restart": "always",
                "deploy": {"update_config": {"monitor": "1s"}},
                "user": definition.user,
                "x-exclusive": definition.is_exclusive,
            }
        if definition.has_backup:
            file["services"]["backup"] = common | {
                "command": ["/part", "read", *(f"/{volume}/rows" for volume in file["volumes"])],
                "volumes": [f"{volume}:/{volume}:ro" for volume in file["volumes"]],
                "x-schedule": {"cron": NEVER},
            }
        return file

    def attempt(self, line: str) -> Outcome:
        return command(self.trial, line, self.owner, self.program)

    def require(self, outcome: Outcome) -> Outcome:
        if self.is_strict and not outcome.ok:
            raise Violation("availability", "a valid command failed without a fault", outcome)
        return outcome

    def run(self, line: str) -> Outcome:
        return self.require(self.attempt(line))

    def up(self, definition: Definition, flags: str = "--wait 120s") -> Outcome:
        text, path = json.dumps(self.compose_file(definition)), f"{self.name}/compose.yaml"
        (self.trial.where / path).write_text(text)
        self.trial.note(f"echo {shlex.quote(text)} >{path}")
        return self.attempt(f"up -p {self.name} -f {path} --role {self.role} --remove-orphans {flags}")

    def deploy(self, **changes: Any) -> None:
        self.wanted = dataclasses.replace(self.wanted, **changes)
        outcome = self.up(self.wanted)
        self.is_deployed, self.may_grow_later = outcome.ok, "stays at" in outcome.stderr
        self.require(outcome)

    def down(self) -> Outcome:
        self.is_deployed = False
        return self.run(f"down -p {self.name} -f {self.name}/compose.yaml")

    def remove_retired_volumes(self) -> None:
        in_use = {database.volume for database in self.databases}
        self.remove_volumes({database.volume for database in self.retired} - in_use)

    def remove_volumes(self, names: set[str]) -> None:
        def remove() -> None:
            rows = [row for row in self.trial.get("volumes").get("volumes", []) if row["name"] in names]
            for row in rows:
                if row["state"] != "removing":
                    self.attempt(f"volume rm --role {self.role} --machine {row['machine']} {row['name']}")
            if rows:
                raise Violation("cleanup", "a volume cannot be removed", rows)

        self.trial.eventually(remove)

    def remove_old_directories(self) -> None:
        """docs/VOLUMES.md#move-a-volume: the directory that a move left behind keeps the volume off that machine."""
        for row in self.trial.get(f"volumes?role={self.role}").get("volumes", []):
            if row["state"] == "moved" and not row["current"]:
                self.attempt(f"volume rm --role {self.role} --machine {row['machine']} {row['name']}")

    def volume(self, database: Database) -> Any:
        rows = self.trial.get(f"volumes?name={database.volume}").get("volumes", [])
        return next((row for row in rows if row["current"]), {})

    def listed_services(self) -> dict[str, Any]:
        return {one["name"]: one for one in self.trial.get(f"services?source={self.name}").get("services", [])}

    def processes(self) -> list[str]:
        return [database.info().process for database in self.databases]

    def check_serving(self) -> None:
        """Every database runs the deployed release, accepts writes, and has its acknowledged rows."""
        for database in self.databases:
            database.ask("trim")
            database.ask("put probe")
            database.check_rows(lambda database=database: database.ask("rows"))
            info = database.info()
            if info.flushing:
                raise Violation("availability", "fsync does not return", f"{database.volume}: {info}")
            if info.release != self.wanted.release:
                raise Violation("success", "the deployed release does not serve", f"{database.volume}: {info}")
            if info.size_mb < USABLE_SHARE * self.wanted.size_mb and (self.is_strict or not self.may_grow_later):
                raise Violation("success", "a volume has not grown", f"{info} {self.volume(database)}")

    def check_volumes(self) -> None:
        expected = None if self.wanted.storage == "local" else "current"
        for row in map(self.volume, self.databases):
            if "conflicting directory" in row.get("reason", ""):
                self.remove_old_directories()
            if row.get("state") != "kept" or row.get("replication", {}).get("state") != expected:
                raise Violation("success", "a volume does not reach its declared state", f"{self.wanted} {row}")
        for service in self.services:
            listed = self.listed_services().get(f"{self.name}-{service}", {})
            if listed.get("phase") != "steady":
                raise Violation("truth", "a working service is not shown as steady", listed)

    def settle(self) -> None:
        """Repeats a deployment whose outcome is unknown, and waits until the stack works and is in sync."""

        def check() -> None:
            self.check_serving()
            self.check_volumes()

        deadline = time.monotonic() + self.trial.patience
        while not self.is_deployed:
            try:
                self.deploy()
            except Violation as failure:
                if time.monotonic() > deadline:
                    raise Violation("availability", "a stack cannot be deployed", failure.details) from None
                time.sleep(2)
        self.trial.eventually(check)

    def run_backup(self, failure: str) -> None:
        def last_run() -> Any:
            return self.listed_services()[f"{self.name}-backup"].get("last_run", {})

        def check() -> None:
            if (run := last_run()) == before or run["result"] != "finished":
                raise Violation("availability", failure, self.listed_services()[f"{self.name}-backup"])

        before = last_run()
        if self.run(f"job run {self.name}-backup").ok:
            self.trial.eventually(check)
