# SPDX-License-Identifier: Apache-2.0
"""A small cluster that can change its release, and commands for the stack in the current directory."""

import json
import os
import pathlib

from rig import PATIENCE, WHERE
from testbed import Testbed

COMMON = {"command": ["sleep", "3600"], "network_mode": "none", "stop_signal": "SIGKILL", "x-drain": "0s"}
QUICK = {"deploy": {"update_config": {"monitor": "0s"}}}


class ProjectTestbed(Testbed):
    """Commands apply to the stack in the current directory."""

    def __init__(self, released: str):
        super().__init__(WHERE / "c", agents=2, program=released, images=True)
        self.released = released

    def up(self, services: dict, *words, program: str = "", **top) -> str:
        whole = {key: {"image": self.image} | COMMON | QUICK | own for key, own in services.items()}
        pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}))
        waiting = () if {"-d", "--plan"} & set(words) else ("--wait", f"{PATIENCE}s")
        return self.text("up", "-p", pathlib.Path.cwd().name, "-f", "compose.yaml", *waiting, *words, program=program)

    def down(self, *words, program: str = "") -> None:
        self.text("down", "-p", pathlib.Path.cwd().name, "--wait", f"{PATIENCE}s", *words, program=program)

    def task(self, key: str, *statuses: str) -> str:
        def found() -> list:
            copies = self.view(f"{pathlib.Path.cwd().name}-{key}").get("copies", [])
            return [copy["task"] for copy in copies if copy["status"] in (statuses or ("running", "healthy"))]

        return self.until(f"a copy of {key}", found)[0]

    def sh(self, key: str, line: str, status: int | None = 0) -> list:
        return self.text("task", "exec", self.task(key), "--", "sh", "-ec", line, status=status).split()


def write(files: dict) -> None:
    for name, text in files.items():
        pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(name).write_text(text + "\n")


def project(name: str, files: dict) -> None:
    (WHERE / name).mkdir(exist_ok=True)
    os.chdir(WHERE / name)
    write(files)
