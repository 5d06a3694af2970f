# SPDX-License-Identifier: Apache-2.0
"""A service that keeps numbered rows in a replicated volume, on three guests."""

import functools
import os
import pathlib
from subprocess import CompletedProcess
from typing import Any

from backup_targets import Directory, fast_restic
from stage import PATIENCE_S, say
from testbed import ANY, Testbed
from testbed.guests import Guests
from testbed.machine import Machine

VOLUME, SERVICE = "app_rows", "app-db"
until = functools.partial(Testbed.until, seconds=PATIENCE_S, pause=0.5)


class ReplicaSite(Testbed):
    def __init__(self, where: pathlib.Path, disk_mb: int = 1024, machines: int = 3) -> None:
        hosts = functools.partial(Guests, master_faults=False, disk_mb=disk_mb)
        os.environ["PATH"] = f"{where}/bin:{os.environ['PATH']}"
        super().__init__(where, agents=machines, agent_flags=["--shared-tmp"], hosts=hosts)
        for machine in self.machines:
            machine.guest.agent_variables["PATH"] = f"{fast_restic(where / 'bin')}:/usr/sbin:/usr/bin"
        self.lan = self.hosts.lan

    def deploy(self, size: str = "64M", *flags: str) -> None:
        """Without a size, the volume is local."""
        db: dict[str, Any] = {"command": "sleep infinity", "user": "root", "network_mode": "host", "restart": "always"}
        db |= {"volumes": ["rows:/mnt"], "stop_signal": "SIGKILL"}
        db["deploy"] = {"update_config": {"x-deadline": f"{2 * PATIENCE_S}s", "monitor": "0s"}}
        volumes = {"rows": {"x-replicated": True, "x-size": size} if size else {"x-replicated": False}}
        self.up("app", {"services": {"db": db}, "volumes": volumes}, *flags, timeout=4 * PATIENCE_S)

    def remove(self) -> str:
        return self.do("compose", "-p", "app", "-f", self.stack_file("app"), "down", "-v", "--yes")

    def shell(self, service: str, line: str, **options: Any) -> CompletedProcess[str]:
        """A lost machine may still have a task with the same ID, from before the stack was removed."""
        task = until(f"a ready copy of {service}", lambda: self.copies(service))[0]["task"]
        framework = self.view(service)["services"][0]["framework"]
        return self.cli("task", "exec", "--framework", framework, task, "--", "sh", "-c", line, **options)

    def do(self, *words: object, status: int | None = 0) -> str:
        """Runs a command, and prints and returns its output."""
        text = self.text(*words, status=status, timeout=2 * PATIENCE_S)
        say(f"conclave {' '.join(map(str, words))}\n{text}")
        return text

    def volume(self) -> dict[str, Any]:
        """The current volume, with the fields of its replication."""
        rows = self.json("volume", "ls").get("volumes", [])
        return next((row | row.get("replication", {}) for row in rows if row["current"]), {})

    def await_state(self, *states: str) -> dict[str, Any]:
        return until(f"the secondary is {states}", lambda: (row := self.volume()).get("state") in states and row)

    def sides(self) -> tuple[Machine, Machine]:
        row = self.await_state("current")
        return self.machine(row["machine"]), self.machine(row["secondary"])

    def third(self, *others: Machine) -> Machine:
        return next(machine for machine in self.machines if machine not in others)

    def points(self) -> list[dict[str, Any]]:
        """Omits the directory that the first start has converted."""
        points = self.get("restore-points").get("points", [])
        return [point for point in points if point["state"] != "removing" and point["cause"] != "conversion"]

    def await_point(self, cause: str) -> dict[str, Any]:
        return until(f"a {cause} point", lambda: next((one for one in self.points() if one["cause"] == cause), None))

    def await_copy(self, machine: Machine) -> None:
        until(f"a copy on {machine.name}", lambda: [one["host"] for one in self.copies(SERVICE)] == [machine.name])

    def fill(self, megabytes: int) -> None:
        """Writes data that a resync cannot skip."""
        self.shell(SERVICE, f"yes $RANDOM$$ | head -c {megabytes}M >/mnt/ballast; sync -f /mnt", timeout=PATIENCE_S)

    def write(self, rows: int) -> None:
        self.shell(SERVICE, f"seq {rows} >/mnt/rows; sync -f /mnt", timeout=PATIENCE_S)

    def rows(self) -> int:
        def count() -> list[str]:
            return self.shell(SERVICE, "cat /mnt/rows 2>/dev/null | wc -l", status=ANY).stdout.split()

        return int(until("the service counts its rows", count)[0])


class BackedUpSite(ReplicaSite):
    def start(self) -> None:
        """The setup would check the target from every agent, which is slow in a guest, so it precedes their boot."""
        self.hosts.cluster.start()
        self.hosts.cluster.ready(PATIENCE_S)
        self.cli("backup", "setup", Directory(self.where / "storage").url, "--no-run")
        self.hosts.start_guests()

    def back_up(self) -> None:
        self.do("backup", "run")
