# SPDX-License-Identifier: Apache-2.0
"""What a scheduler must offer to be measured by copies.py, and Conclave as such a scheduler. nomad.py has the other."""
import abc
import http.client
import json
import pathlib
import subprocess
import sys
from typing import Any

from machine import CannotMeasure

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import BINARY, request, wait_until

COPY_MB = 32
COPIES_MAX = 1000  # Each machine claims to have room for so many.


def ask(address: str, method: str, path: str, body: object = None, timeout_s: float = 10) -> Any:
    """The JSON answer to a request. Every other outcome is an OSError."""
    try:
        status, _, answer = request(address, method, path, body and json.dumps(body), timeout=timeout_s)
    except http.client.HTTPException as error:
        raise OSError(str(error)) from error
    if not 200 <= status < 300:
        raise OSError(f"{method} {path}: {status} {answer[:200]!r}")
    return json.loads(answer)


class Scheduler(abc.ABC):
    """Three masters and three agents on loopback, with default timers. The caller ends their processes."""

    name = ""
    version = ""

    @abc.abstractmethod
    def start(self, directory: pathlib.Path) -> None:
        """Starts a new cluster, and waits until all its masters vote and all its agents can take tasks."""

    @abc.abstractmethod
    def masters(self) -> dict[str, int]:
        """The process of each master by its HTTP address, the leader first."""

    @abc.abstractmethod
    def restart(self, master: str) -> None:
        """Starts a killed master again, and waits until it votes and has caught up."""

    @abc.abstractmethod
    def submit(self, master: str, name: str, command: list[str], copies: int, timeout_s: float) -> None:
        """Makes a service, and returns when that is committed. A follower may pass the request on, or refuse it."""


class ConclaveScheduler(Scheduler):
    """The cluster of `conclave dev up`, whose links have TLS."""

    def __init__(self, name: str = "conclave", program: str = BINARY) -> None:
        self.name, self._program = name, program
        self.version = self._run("--version").split()[1]
        self._directory = ""

    def _run(self, *arguments: str) -> str:
        done = subprocess.run([self._program, *arguments], capture_output=True, text=True, timeout=120, check=False)
        if done.returncode:
            raise CannotMeasure(f"conclave {' '.join(arguments)}: {done.stderr.strip()}")
        return done.stdout

    def start(self, directory: pathlib.Path) -> None:
        self._directory = str(directory)
        resources = f"cpus:16;mem:{COPY_MB * COPIES_MAX};disk:100000"
        self._run("dev", "up", "--dir", self._directory, "--resources", resources)

    def masters(self) -> dict[str, int]:
        status = json.loads(self._run("dev", "status", "--dir", self._directory, "--json"))
        ordered = sorted(status["masters"], key=lambda master: master["id"] != status["leader"])
        return {master["http"]: master["pid"] for master in ordered}

    def restart(self, master: str) -> None:
        self._run("dev", "up", "--dir", self._directory)
        wait_until(f"{master} catches up", 60, lambda: self._has_caught_up(next(iter(self.masters()))), 0.1)

    @staticmethod
    def _has_caught_up(leader: str) -> bool:
        members = ask(leader, "GET", "/conclave/v1/status")["members"]
        return all(int(one.get("lag_entries", 1)) == 0 and one["contact_ms"] >= 0 for one in members)

    def submit(self, master: str, name: str, command: list[str], copies: int, timeout_s: float) -> None:
        deploy = {"replicas": copies, "resources": {"reservations": {"cpus": "0.01", "memory": f"{COPY_MB}M"}}}
        ask(master, "PUT", f"/conclave/v1/services/{name}", {"command": command, "deploy": deploy}, timeout_s)
