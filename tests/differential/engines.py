# SPDX-License-Identifier: Apache-2.0
"""Docker Compose and `conclave compose` behind one interface.

rig.enter("NAME")
with both_engines() as (docker, conclave), Project(conclave, {"compose.yaml": text}) as project:
    project.shell("compose up -d")
"""

import abc
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import secrets
import signal
import socket
import subprocess
from collections.abc import Iterator
from typing import Any, Self

from apart import name_server
from cluster import request, wait_until
from docker_engine import DockerEngine, packages
from images import tool
from probes import Probe, Watcher, environment_of
from registry import ADDRESS, IMAGES, Registry
from rig import PATIENCE, WHERE
from run_cli import BINARY
from stack_hosts import OUTSIDE, StackHosts, network_of

DOCKER_DIRECTORY = WHERE / "docker"
PROJECTS = DOCKER_DIRECTORY / "projects"  # Docker can mount only what is below its own directory
PORTS_PER_PROJECT = 4
COMMAND_TIMEOUT_S = 3 * PATIENCE


class Engine(abc.ABC):
    name: str
    command: list[str]  # what `compose` stands for
    variables: dict[str, str]
    published_at: list[tuple[str, str]]  # the network namespace and address of each machine
    registry: Registry
    watcher: Watcher

    @abc.abstractmethod
    def running(self, project: str) -> int | None:
        """The number of running containers, or None while the engine is still starting or stopping one."""


class Docker(Engine):
    name = "docker"

    def __init__(self, daemon: DockerEngine, compose: str | None):
        self.daemon = daemon
        self.command = [compose or f"{packages()}/usr/libexec/docker/cli-plugins/docker-compose"]
        self.variables = {**daemon.variables, "YES": "", "CONCLAVE": "true"}
        self.variables["COMPOSE_BAKE"] = "false"  # Bake requires a newer Buildx than Debian's.
        self.published_at = [(daemon.network_namespace, OUTSIDE)]

    def identify(self, process: pathlib.Path) -> tuple[str, str] | None:
        found = re.search(rf"{self.daemon.cgroup}/(\w{{64}})", (process / "cgroup").read_text())
        if not found:
            return None
        config = json.loads((DOCKER_DIRECTORY / "data/containers" / found[1] / "config.v2.json").read_text())
        labels = {key.removeprefix("com.docker.compose."): value for key, value in config["Config"]["Labels"].items()}
        return labels["project"], labels["service"] + ("-run" if labels["oneoff"] == "True" else "")

    def running(self, project: str) -> int | None:
        with contextlib.closing(http.client.HTTPConnection("docker")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(str(DOCKER_DIRECTORY / "docker.sock"))
            connection.request("GET", "/containers/json")
            listed = json.load(connection.getresponse())
        own = [one for one in listed if one["Labels"]["com.docker.compose.project"] == project]
        return None if any("starting" in one["Status"] for one in own) else len(own)


class Conclave(Engine):
    name = "conclave"

    def __init__(self, hosts: StackHosts, builder: DockerEngine):
        self.hosts, self.command = hosts, [BINARY, "compose"]
        self.variables = {**builder.variables, "CONCLAVE_MASTERS": hosts.cluster.http}
        self.variables |= {"YES": "--yes", "CONCLAVE": BINARY}
        self.published_at = [(f"/proc/{os.getpid()}/ns/net", agent.host) for agent in hosts.agents]

    @staticmethod
    def identify(process: pathlib.Path) -> tuple[str, str] | None:
        project, _, service = environment_of(process).get("MESOS_TASK_ID", "").split(".")[0].partition("-")
        if "-run-" not in service:  # a task ID has "-" in place of "." and "_"
            service = service and environment_of(process).get("SERVICE", service)
        return (project, re.sub(r"-run-\w+$", "-run", service)) if service else None

    def running(self, project: str) -> int | None:
        status, _, body = request(self.hosts.cluster.http, "GET", f"/conclave/v1/services?copies=1&search={project}")
        if status != 200:
            return None
        listed = json.loads(body)
        copies = [copy["status"] for copy in listed.get("copies", [])]
        statuses = {*copies, *(service["status"] for service in listed.get("services", []))}
        busy = statuses & {"starting", "restarting", "updating", "rolling-back", "stopping", "removing"}
        return None if busy else copies.count("running")


@contextlib.contextmanager
def both_engines(compose: str | None = None) -> Iterator[tuple[Docker, Conclave]]:
    """Starts a Docker engine and a cluster of three agents. The caller must be in the namespaces of rig.enter.

    `compose` is the Docker Compose program. The default is the one that comes with the engine."""
    (WHERE / "resolv.conf").write_text(f"nameserver {OUTSIDE}\n")
    resolver = pathlib.Path("/etc/resolv.conf").resolve()
    if not resolver.exists():  # a link into /run, which is empty here
        resolver.parent.mkdir(parents=True, exist_ok=True)
        resolver.touch()
    tool("mount", "--bind", WHERE / "resolv.conf", resolver)
    # Cluster.stop finds shims by their directory. A test outside a PID namespace must not find those of a campaign.
    hosts, registry = StackHosts(directory="d"), Registry()
    with contextlib.ExitStack() as stack:
        os.environ["no_proxy"] = "*"
        stack.callback(hosts.cluster.stop)
        hosts.cluster.start()
        daemon = stack.enter_context(DockerEngine(DOCKER_DIRECTORY, containerd_store=False))
        tool("nsenter", f"--net={daemon.network_namespace}", "ip", "address", "add", OUTSIDE, "dev", "lo")
        outer = [daemon.network_namespace, "/proc/self/ns/net"]
        for namespace in *outer, *map(hosts.namespace, hosts.agents):
            with network_of(namespace):
                registry.listen()
                if namespace in outer:
                    stack.enter_context(name_server(OUTSIDE, OUTSIDE))
        for image in IMAGES:
            daemon.docker("pull", f"{ADDRESS}/{image}")
        hosts.cluster.ready(PATIENCE)
        engines = Docker(daemon, compose), Conclave(hosts, daemon)
        watcher = Watcher(*(engine.identify for engine in engines))
        watcher.start()
        for engine in engines:
            engine.registry, engine.watcher = registry, watcher
        yield engines


class Project:
    """A directory, a project name and ports that no other project uses. Leaving the context removes the containers."""

    _numbers = itertools.count()

    def __init__(self, engine: Engine, files: dict[str, Any]):
        self.engine, self.name = engine, f"p{secrets.token_hex(4)}"
        self.directory = PROJECTS / self.name
        first = 20000 + next(self._numbers) * PORTS_PER_PROJECT % 10000
        self.ports = {f"PUBLIC{i + 1}": first + i for i in range(PORTS_PER_PROJECT)}
        self.variables = {
            **engine.variables,
            **{name: str(port) for name, port in self.ports.items()},
            **{name.upper(): f"{ADDRESS}/{name}" for name in IMAGES},
            "OWN": f"{ADDRESS}/{self.name}",
            "PROJECT": self.name,
            "HOST": f"{PROJECTS}/host-{self.name}",
            "HOME": f"{PROJECTS}/home-{self.name}",
            "FROM_SHELL": "shell value",
        }
        self.directory.mkdir(parents=True)
        os.mkdir(self.variables["HOME"])
        self.write(files)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.shell("cd; compose -p $PROJECT down -t 0 --remove-orphans -v $YES")

    @property
    def probes(self) -> list[Probe]:
        return list(self.engine.watcher.projects[self.name])

    def write(self, files: dict[str, Any]) -> None:
        for name, text in files.items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_text(text)

    def shell(self, line: str) -> subprocess.CompletedProcess[str]:
        """Runs a shell line in which `compose` is this engine's command."""
        command = ["bash", "-o", "pipefail", "-c", f'compose() {{ {" ".join(self.engine.command)} "$@"; }}; {line}']
        pipes: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with subprocess.Popen(
            command, cwd=self.directory, env=self.variables, text=True, start_new_session=True, **pipes
        ) as process:
            try:
                output = process.communicate(timeout=COMMAND_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                output = process.communicate()
        return subprocess.CompletedProcess(line, process.returncode, *output)

    def is_settled(self) -> bool:
        running = self.engine.running(self.name)
        alive = [probe for probe in self.probes if probe.alive]
        return running == len(alive) and all("ready" in probe.times for probe in alive)

    def settle(self) -> None:
        wait_until(f"{self.engine.name} settles", PATIENCE, self.is_settled, 0.3)
