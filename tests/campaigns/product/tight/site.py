# SPDX-License-Identifier: Apache-2.0
"""Two teams, each with one database, on machines whose disks are small."""

import dataclasses
import itertools
import json
import shlex
import time
from typing import Any, NamedTuple

from product.drbd.database import Database
from product.drbd.project import command
from product.model import Outcome, Violation
from product.tight.ledger import Contents, Ledger, Promise
from product.trial import Trial

MB = 1 << 20
LOCAL_DISK_MB = 300
REPLICATED_DISK_MB = 512
REPLICA_MARGIN_MB = 128  # An agent creates a replica only if this much stays free.
SMALLEST_REPLICA_MB = 64
LOAD_SECONDS = 120

Point = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Profile:
    name: str
    owner: str
    role: str
    port: int
    size_mb: int  # the usual size of its table
    is_pinned: bool  # A constraint keeps its data on one machine.


class OwedAlert(NamedTuple):
    summary: str  # of the violation, if it does not arrive
    words: tuple[str, ...]
    deadline: float


class Site:
    def __init__(self, trial: Trial, profiles: list[Profile], is_replicated: bool):
        self.trial, self.is_replicated = trial, is_replicated
        self.disk_mb = REPLICATED_DISK_MB if is_replicated else LOCAL_DISK_MB
        self.floor_mb = self.disk_mb // 10  # docs/reference/AGENT-LIMITS.md#disk-pressure: agents keep this free.
        self.reserve_mb = self.floor_mb + self.disk_mb // 20  # No demand of the model depends on the last twentieth.
        self.teams = [Team(self, profile) for profile in profiles]
        self.numbers = itertools.count(1)
        # The machines on which running work may displace only copies, each with the team that needs the space, if known
        self.shortages: dict[str, Team | None] = {}
        self.owed_alerts: list[OwedAlert] = []

    @property
    def machines(self) -> list[str]:
        return [machine.name for machine in self.trial.hosts.machines if machine.name not in self.trial.faulty]

    def administer(self, line: str) -> Outcome:
        return command(self.trial, line)

    def free_mb(self, name: str) -> int:
        machine = self.trial.hosts.machine(name)
        blocks, size = machine.run(f"stat -f -c '%a %S' {machine.work_dir}").split()
        return int(blocks) * int(size) // MB

    def spare_mb(self, machine: str) -> int:
        """The size of the scheduled snapshots whose data is in a backup."""
        points = [point for team in self.teams for point in team.points().values()]
        spares = [one for one in points if one["machine"] == machine and is_spare(one, points)]
        return sum(one.get("own_bytes", 0) for one in spares) // MB

    def has_space(self, machines: list[str], megabytes: int) -> bool:
        """Whether that much data fits on each machine, if only spares are deleted."""
        return all(self.spare_mb(one) + self.free_mb(one) - megabytes >= self.reserve_mb for one in machines)

    def expect_growth(self, team: "Team | None", machines: list[str], megabytes: int) -> None:
        """Call this before running work takes more space."""
        for name in machines:
            if megabytes > 0 and self.free_mb(name) - megabytes < self.reserve_mb:
                self.shortages[name] = team

    def expect_replicas(self, team: "Team | None" = None) -> None:
        """Call this before a new replica of the team's volume, or of any volume, can be created."""
        for name in self.machines if self.is_replicated else []:
            new = [team] if team else [one for one in self.teams if name not in one.machines()]
            if new:
                needed = sum(one.replica_mb for one in new) + REPLICA_MARGIN_MB - self.floor_mb
                self.expect_growth(None if self.trial.faulty else team, [name], needed)


def is_spare(point: Point, points: list[Point]) -> bool:
    backups = {(one["volume"], one["created_wall_ms"]) for one in points if one["kind"] == "backup"}
    return point["kind"] == "snapshot" and (point["volume"], point["created_wall_ms"]) in backups


def require(outcome: Outcome, summary: str, rule: str = "success") -> Outcome:
    if not outcome.ok:
        raise Violation(rule, summary, outcome)
    return outcome


class Team:
    def __init__(self, site: Site, profile: Profile):
        self.site, self.trial, self.profile, self.ledger = site, site.trial, profile, Ledger()
        self.name, self.role, self.volume = profile.name, profile.role, f"{profile.name}_db"
        self.database = Database("db", self.volume, profile.port, self.trial.addresses)
        self.machine_constraint = ""
        self.limit_mb = 0  # of the role's disk space, or 0
        self.password = 0
        self.backup_passwords: dict[str, int] = {}  # by the ID of the backup
        self.last_backup: Point | None = None  # unless the volume has since been replaced by an unrelated one

    @property
    def replica_mb(self) -> int:
        """Less than half of it is used, because the guests copy data slowly."""
        return max(self.profile.size_mb * 9 // 4, SMALLEST_REPLICA_MB)

    @property
    def size_mb(self) -> int:
        return self.ledger.contents.table_mb + 1

    def attempt(self, line: str) -> Outcome:
        return command(self.trial, line, self.profile.owner)

    def on_volume(self, subcommand: str) -> Outcome:
        return self.attempt(f"volume {subcommand} --role {self.role} {self.volume}")

    def on_stack(self, line: str) -> Outcome:
        return self.attempt(f"compose -p {self.name} -f {self.name}.yaml --role {self.role} {line}")

    def set_password(self) -> None:
        self.password += 1
        (self.trial.where / "password").write_text(str(self.password))
        require(self.attempt(f"secret set --role {self.role} password password"), "a secret cannot be set")

    def up(self) -> None:
        constraints = [f"node.hostname == {self.machine_constraint}"] if self.machine_constraint else []
        db = {
            "image": "images.conclave/store:1",
            "command": ["/part", "serve", str(self.profile.port), "0"],
            "network_mode": "host",
            "x-host": True,
            "volumes": ["db:/data"],
            "secrets": ["password"],
            "restart": "always",
            "deploy": {"update_config": {"monitor": "0s"}, "placement": {"constraints": constraints}},
        }
        keys = {"x-replicated": True, "x-size": f"{self.replica_mb}M"} if self.site.is_replicated else {}
        secrets = {"password": {"external": True}}
        text = json.dumps({"services": {"db": db}, "volumes": {"db": keys}, "secrets": secrets})
        (self.trial.where / f"{self.name}.yaml").write_text(text)
        self.trial.note(f"echo {shlex.quote(text)} >{self.name}.yaml")
        line = f"up -p {self.name} -f {self.name}.yaml --role {self.role} --wait {self.trial.patience}s"
        require(self.attempt(line), "a stack whose volume fits cannot be deployed")

    def create(self) -> None:
        """Deploys a new volume. The local volumes of both teams begin on the same machine."""
        site = self.site
        if site.is_replicated:
            site.expect_replicas(self)
        else:
            self.machine_constraint = site.machines[0]
        self.up()
        if self.machine_constraint and not self.profile.is_pinned:
            self.machine_constraint = ""
            self.up()

    def row(self) -> Any:
        rows = self.trial.get(f"volumes?name={self.volume}").get("volumes", [])
        return next((row for row in rows if row["current"]), {})

    def machines(self) -> list[str]:
        """The working machines that store the volume."""
        row = self.row()
        homes = row.get("machine"), row.get("replication", {}).get("secondary")
        return [name for name in self.site.machines if name in homes]

    def points(self) -> dict[str, Point]:
        """The newest first."""
        listed = self.trial.get(f"restore-points?name={self.volume}").get("points", [])
        return {one["id"]: one for one in listed if one["state"] != "removing"}

    def promised_points(self) -> list[Point]:
        return [one for one in self.points().values() if one["id"] in self.ledger.promises]

    def can_use(self, point: Point) -> bool:
        """The masters can still list a point as available on a machine that has just failed."""
        places = point, *point.get("mirrors", [])
        return any(one["state"] == "available" and one["machine"] not in self.trial.faulty for one in places)

    def newest_backup(self) -> Point | None:
        return next((one for one in self.points().values() if one["kind"] == "backup"), None)

    def is_within_limit(self, megabytes: int) -> bool:
        return not self.limit_mb or self.quota_usage_mb() + megabytes <= self.limit_mb

    def quota_usage_mb(self) -> int:
        points = list(self.points().values())
        counted = [one for one in points if one["kind"] != "backup" and not is_spare(one, points)]
        return self.size_mb + sum(one.get("bytes", self.site.disk_mb * MB) for one in counted) // MB

    def promise(self, point: str, kind: str, contents: Contents) -> None:
        machine = self.points().get(point, {}).get("machine", "")
        self.ledger.promises[point] = Promise(kind, contents, machine)

    def read(self) -> Contents:
        """Waits for the database."""
        found = []

        def attempt() -> None:
            megabytes, checksum = map(int, self.database.ask("table").split())
            found.append(Contents(tuple(self.database.ask("rows").split()), megabytes, checksum))

        self.trial.eventually(attempt)
        return found[0]

    def observe(self) -> None:
        self.ledger.record(self.read(), time.time())

    def request(self, line: str) -> None:
        self.trial.note(f"# The database of {self.name} gets the request: {line}")
        self.database.ask(line, LOAD_SECONDS)

    def add_row(self) -> None:
        row = str(next(self.site.numbers))
        self.trial.eventually(lambda: self.database.ask(f"put {row}"))
        self.observe()

    def load(self, megabytes: int) -> str:
        """Rewrites the table. Returns the error, if any."""
        self.site.expect_growth(self, self.machines(), megabytes - self.ledger.contents.table_mb)
        try:
            self.request(f"load {megabytes} {next(self.site.numbers) % 255 + 1}")
        except Violation as failure:
            return failure.details
        finally:
            self.observe()
        return ""
