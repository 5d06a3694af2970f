# SPDX-License-Identifier: Apache-2.0
"""Conclave in the swarm benchmark: a master and an agent on each host."""

import contextlib
import json
import pathlib
import shlex
import sys

from bridged_hosts import NET, Host, boot
from machine import CannotMeasure
from orchestrators import READY_S, Orchestrator, layout_write

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until

DAEMONS = """
export CONCLAVE_RUN_DIR=/run/conclave
{master} >master.log 2>&1 &
{agent} >agent.log 2>&1 &
wait
"""


class Conclave(Orchestrator):
    name = "conclave"

    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self.image = f"oci:{layout_write(directory)}:sleep"
        self._cluster = Cluster(directory / "cluster", tls=True, net=NET, patient=False)  # from address .11
        self.version = self._run("--version").split()[1]
        self.hosts = []
        for master, agent in zip(self._cluster.masters, self._cluster.agents, strict=True):
            agent_command = [master.host if word == agent.host else word for word in agent.arguments]
            script = DAEMONS.format(master=shlex.join(master.arguments), agent=shlex.join(agent_command))
            (directory / master.host).mkdir()
            self.hosts.append(boot(directory / master.host, master.host, script, cleanup))
        wait_until("three Conclave agents", READY_S, lambda: self._status()["agents"].get("active") == 3, 0.1)

    def _run(self, *words: object) -> str:
        done = self._cluster.conclave(*words, timeout=READY_S)
        if done.returncode:
            raise CannotMeasure(f"conclave {' '.join(map(str, words))}: {done.stdout}{done.stderr}")
        return str(done.stdout)

    def _status(self) -> dict[str, dict[str, int]]:
        """Raises ValueError while no master responds."""
        return {"agents": {}, **json.loads(self._cluster.conclave("status", "-o", "json").stdout)}

    def deploy(self, stack: str, file: pathlib.Path) -> None:
        self._run("up", "--detach", "-p", stack, "-f", file)

    def is_settled(self, stack: str, replicas: int) -> bool:
        [service] = json.loads(self._run("ps", f"{stack}-app", "-o", "json"))["services"]
        return service.get("running") == replicas and not service.get("deployment")

    def remove(self, stack: str, file: pathlib.Path) -> None:
        self._run("down", "-p", stack, "-f", file)

    def leader(self) -> Host:
        return self.hosts[self._status()["leader"]["id"] - 1]
