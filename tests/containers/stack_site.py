# SPDX-License-Identifier: Apache-2.0
"""A small cluster that can change its release, and commands for the stack in the current directory."""

import json
import os
import pathlib

from cluster import Cluster, wait_until
from rig import PATIENCE, WHERE
from run_cli import run_cli
from stack_hosts import image_make

COMMON = {"command": ["sleep", "3600"], "network_mode": "none", "stop_signal": "SIGKILL", "x-drain": "0s"}
QUICK = {"deploy": {"update_config": {"monitor": "0s"}}}


class Site:
    """Commands apply to the stack in the current directory."""

    def __init__(self, released: str):
        self.cluster, self.image = Cluster(WHERE / "c", masters=1, agents=2), image_make()
        self.released = self.program = released

    def start(self, program: str) -> None:
        self.program = program
        for node in self.cluster.masters + self.cluster.agents:
            if node.alive():
                node.kill()
                node.reap()
            node.arguments[0] = program
            node.start()
        self.cluster.ready(PATIENCE)

    def raise_level(self, level: int) -> None:
        words = "config", "set", "level", str(level)
        wait_until("the level is raised", PATIENCE, lambda: self.cluster.conclave(*words).returncode == 0, 0.2)

    def cli(self, *words, status: int | None = 0, program: str = "") -> str:
        how = {"variables": {"CONCLAVE_MASTERS": self.cluster.http}, "timeout": 2 * PATIENCE}
        done = run_cli(*words, status=status, program=program or self.program, **how)
        return done.stdout if "json" in words else done.stdout + done.stderr

    def up(self, services: dict, *words, program: str = "", **top) -> str:
        whole = {key: {"image": self.image} | COMMON | QUICK | own for key, own in services.items()}
        pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}))
        waiting = () if {"-d", "--plan"} & set(words) else ("--wait", f"{PATIENCE}s")
        return self.cli("up", "-p", pathlib.Path.cwd().name, "-f", "compose.yaml", *waiting, *words, program=program)

    def down(self, *words, program: str = "") -> None:
        self.cli("down", "-p", pathlib.Path.cwd().name, "--wait", f"{PATIENCE}s", *words, program=program)

    def task(self, key: str, *statuses: str) -> str:
        def found() -> list:
            copies = json.loads(self.cli("ps", f"{pathlib.Path.cwd().name}-{key}", "-o", "json")).get("copies", [])
            return [copy["task"] for copy in copies if copy["status"] in (statuses or ("running", "healthy"))]

        return wait_until(f"a copy of {key}", PATIENCE, found, 0.2)[0]

    def sh(self, key: str, line: str, status: int | None = 0) -> list:
        return self.cli("task", "exec", self.task(key), "--", "sh", "-ec", line, status=status).split()


def write(files: dict) -> None:
    for name, text in files.items():
        pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(name).write_text(text + "\n")


def project(name: str, files: dict) -> None:
    (WHERE / name).mkdir(exist_ok=True)
    os.chdir(WHERE / name)
    write(files)
