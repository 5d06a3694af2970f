# SPDX-License-Identifier: Apache-2.0
"""Docker Swarm in the swarm benchmark: a Docker engine on each host, and all three are managers."""

import contextlib
import pathlib
import sys

from bridged_hosts import NET, Host
from machine import CannotMeasure
from orchestrators import READY_S, Orchestrator, layer_write

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import wait_until
from docker_engine import CGROUPS, DockerEngine

ADDRESSES = [f"{NET}.{number}" for number in (101, 102, 103)]


class Swarm(Orchestrator):
    name = "swarm"
    image = "localhost/sleep"

    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self._engines = []
        self.hosts = []
        for number, address in enumerate(ADDRESSES):
            engine = DockerEngine(directory / str(number), containerd_store=False)
            # Without this setting, the engine tries to pull the image before it starts each task.
            engine.variables["DOCKER_SERVICE_PREFER_OFFLINE_IMAGE"] = "1"
            self._engines.append(cleanup.enter_context(engine))
            self.hosts.append(Host(engine.pid, address))
            engine.docker("import", layer_write(directory), self.image)
        self.version = self._run("version", "--format", "{{.Server.Version}}").strip()
        self._run("swarm", "init", "--advertise-addr", ADDRESSES[0])
        token = self._run("swarm", "join-token", "--quiet", "manager").strip()
        for engine in self._engines[1:]:
            engine.docker("swarm", "join", "--token", token, ADDRESSES[0])
        wait_until("three Swarm managers", READY_S, self._is_ready, 0.2)

    def _run(self, *words: object) -> str:
        return str(self._engines[0].docker(*words).stdout)

    def _is_ready(self) -> bool:
        nodes = self._run("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}").splitlines()
        return sorted(nodes) == ["Ready Leader", "Ready Reachable", "Ready Reachable"]

    def deploy(self, stack: str, file: pathlib.Path) -> None:
        self._run("stack", "deploy", "--detach", "--resolve-image", "never", "--compose-file", file, stack)

    def is_settled(self, stack: str, replicas: int) -> bool:
        return self._run("stack", "services", "--format", "{{.Replicas}}", stack).strip() == f"{replicas}/{replicas}"

    def remove(self, stack: str, file: pathlib.Path) -> None:
        self._run("stack", "rm", stack)

    def leader(self) -> Host:
        for host, engine in zip(self.hosts, self._engines, strict=True):
            if engine.docker("node", "inspect", "self", "--format", "{{.ManagerStatus.Leader}}").stdout == "true\n":
                return host
        raise CannotMeasure("the swarm has no leader")

    def outside_cgroups(self) -> list[pathlib.Path]:
        patterns = [f"{hierarchy}{engine.cgroup}" for engine in self._engines for hierarchy in ("", "*/")]
        return list({group.resolve() for pattern in patterns for group in CGROUPS.glob(pattern)})
