# SPDX-License-Identifier: Apache-2.0
"""Runs plans, and keeps each run under a key of everything that determines it."""

import dataclasses
import fcntl
import hashlib
import inspect
import json
import pathlib
import shutil
import subprocess
import sys
import threading

from product.applications import compile_part

from against.actions import ACTIONS
from against.compare import Run
from against.plan import Plan

HERE = pathlib.Path(__file__).resolve().parent
SOURCES = """actions.py application.py hosts.py look_alikes.py seed.py user.py
    ../product/applications.py ../product/part.c""".split()


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]


class Program:
    """A copy of a binary, because a build may replace the original while the campaign runs."""

    def __init__(self, path: str, scratch: pathlib.Path):
        content = pathlib.Path(path).read_bytes()
        self.digest = digest(content)
        self.path = scratch / self.digest / "conclave"
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.write_bytes(content)
        self.path.chmod(0o755)


class Records:
    def __init__(self, directory: pathlib.Path, scratch: pathlib.Path, old_client: Program, jobs: int):
        self.directory, self.old_client, self.part = directory, old_client, scratch / "part"
        self.cpu_seconds: dict[pathlib.Path, float] = {}  # of each run that was used
        self._slots = threading.Semaphore(jobs)
        self._source = "".join((HERE / name).read_text() for name in SOURCES)
        self._action_sources = {name: inspect.getsource(one.run) for name, one in ACTIONS.items()}
        compile_part(self.part)

    def place(self, program: Program, plan: Plan) -> pathlib.Path:
        """An edit of one action keeps the runs that do not have it, unless other code calls that action."""
        source = self._source
        for name, text in self._action_sources.items():
            if name not in plan.actions and self._source.count(f" {ACTIONS[name].run.__name__}(") == 1:
                source = source.replace(text, "")
        key = digest(f"{plan} {self.old_client.digest} {source}".encode())
        return self.directory / program.digest / f"{plan.seed}-{key}"

    def run(self, program: Program, plan: Plan, number: int) -> Run:
        where = self.place(program, plan) / str(number)
        where.parent.mkdir(parents=True, exist_ok=True)
        with open(where.with_suffix(".lock"), "w") as lock:  # Comparisons with two releases share the subject's runs.
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (where / "run.json").exists():
                with self._slots:
                    self._record(where, program, plan)
        if not (where / "run.json").exists():
            return [{"step": 0, "action": "set-up", "title": "exception", "facts": {}}]
        run = json.loads((where / "run.json").read_text())
        self.cpu_seconds[where] = run["cpu_seconds"]
        return list(run["observations"])

    def _record(self, where: pathlib.Path, program: Program, plan: Plan) -> None:
        shutil.rmtree(where, ignore_errors=True)
        where.mkdir(parents=True)
        (where / "plan.json").write_text(json.dumps(dataclasses.asdict(plan)))
        command = [sys.executable, "-B", HERE / "seed.py", where, program.path, self.old_client.path, self.part]
        with open(where / "transcript", "wb") as output:
            subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False)
