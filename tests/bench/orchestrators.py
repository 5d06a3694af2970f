# SPDX-License-Identifier: Apache-2.0
"""The two clusters that swarm.py compares: Conclave and Docker Swarm, each on three hosts in namespaces.

Every host is a control plane node and a worker, and has its own network, mount and PID namespaces. A bridge in the
caller's network namespace joins the hosts, and has no route out. Both systems use TLS and their default timers."""

import abc
import contextlib
import json
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import tarfile
import uuid

import offspring
from machine import CannotMeasure

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until
from docker_engine import DockerEngine
from images import BUSYBOX, entry, tar, tool

NET = "10.77.0"  # Cluster gives Conclave's hosts the addresses from .11.
SWARM_ADDRESSES = [f"{NET}.{number}" for number in (101, 102, 103)]
READY_S = 120

# The host starts its daemons when it reads a line, because they need the address that the caller adds first.
CONCLAVE_HOST = """
mount -t tmpfs -o mode=755 run /run
mount --bind "$1/boot_id" /proc/sys/kernel/random/boot_id
[ ! -e /etc/machine-id ] || mount --bind "$1/machine-id" /etc/machine-id
echo
read -r _
export CONCLAVE_RUN_DIR=/run/conclave
sh -c "exec $2" >"$1/master.log" 2>&1 &
sh -c "exec $3" >"$1/agent.log" 2>&1 &
wait
"""


def bridge_create() -> None:
    """The bridge gets a fixed hardware address, because it would otherwise take that of a port that may be removed."""
    tool("ip", "link", "add", "hub", "address", "02:00:00:00:00:01", "up", "type", "bridge")
    tool("ip", "address", "add", f"{NET}.1/24", "dev", "hub")


def layer_write(directory: pathlib.Path) -> pathlib.Path:
    """Writes the only layer of the workload's image, which contains BusyBox as /bin/sleep."""
    program = entry("bin/sleep", pathlib.Path(BUSYBOX).read_bytes())
    (directory / "layer.tar").write_bytes(tar(entry("bin", type=tarfile.DIRTYPE), program))
    return directory / "layer.tar"


class Host:
    """Connects the namespaces of a running `unshare --fork` process to the bridge."""

    def __init__(self, unshare_pid: int, address: str) -> None:
        self.address = address
        self._init_pid = int(pathlib.Path(f"/proc/{unshare_pid}/task/{unshare_pid}/children").read_text())
        self._port = f"port{self._init_pid}"
        tool("ip", *f"link add {self._port} up master hub type veth peer eth0 netns {unshare_pid}".split())
        configure = f"ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0"
        tool("nsenter", f"--target={unshare_pid}", "--net", "sh", "-ec", configure)
        self._is_on = True

    def pids(self) -> set[int]:
        """All processes of the host except its first, which belongs to this rig."""
        return set(offspring.pids(self._init_pid))

    def cut_power(self) -> None:
        """The host leaves the bridge first, so that its peers see no connection close."""
        if self._is_on:
            self._is_on = False
            tool("ip", "link", "set", self._port, "nomaster")
            os.kill(self._init_pid, signal.SIGKILL)


class Orchestrator(abc.ABC):
    name = ""
    version = ""
    image = ""  # as a Compose file names it
    hosts: list[Host]

    @abc.abstractmethod
    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        """Starts a new cluster that `cleanup` ends, and waits until all three hosts have joined."""

    @abc.abstractmethod
    def deploy(self, stack: str, file: pathlib.Path) -> None:
        """Submits a Compose file whose only service is `app`, without waiting for its containers."""

    @abc.abstractmethod
    def is_settled(self, stack: str, replicas: int) -> bool:
        """Whether the cluster itself reports that the deployment has finished."""

    @abc.abstractmethod
    def remove(self, stack: str, file: pathlib.Path) -> None:
        """Removes a stack. Its containers may still run afterwards."""

    @abc.abstractmethod
    def leader(self) -> Host:
        """The host of the current leader."""


class Conclave(Orchestrator):
    name = "conclave"

    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self.image = f"oci:{directory}/layout:sleep"
        tool("umoci", "init", "--layout", directory / "layout")
        tool("umoci", "new", "--image", directory / "layout:sleep")
        tool("umoci", "raw", "add-layer", "--image", directory / "layout:sleep", layer_write(directory))

        self._cluster = Cluster(directory / "cluster", tls=True, net=NET, patient=False)
        self.version = self._run("--version").split()[1]
        self.hosts = []
        for master, agent in zip(self._cluster.masters, self._cluster.agents, strict=True):
            agent_command = [master.host if word == agent.host else word for word in agent.arguments]
            self._boot(directory / master.host, master.host, [master.arguments, agent_command], cleanup)
        wait_until("three Conclave agents", READY_S, lambda: self._status()["agents"].get("active") == 3, 0.1)

    def _boot(self, home: pathlib.Path, address: str, daemons: list[list[str]], cleanup: contextlib.ExitStack) -> None:
        home.mkdir()
        (home / "boot_id").write_text(f"{uuid.uuid4()}\n")
        (home / "machine-id").write_text(f"{uuid.uuid4().hex}\n")
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
        command = [*namespaces, "sh", "-euc", CONCLAVE_HOST, "sh", str(home), *map(shlex.join, daemons)]
        with open(home / "host.log", "wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=0)
        cleanup.enter_context(process)
        assert process.stdin and process.stdout
        if process.stdout.readline() != b"\n":
            raise CannotMeasure(f"host {address} did not boot: {(home / 'host.log').read_text()}")
        self.hosts.append(Host(process.pid, address))
        cleanup.callback(self.hosts[-1].cut_power)
        process.stdin.write(b"\n")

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


class Swarm(Orchestrator):
    name = "swarm"
    image = "localhost/sleep"

    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self._engines = []
        self.hosts = []
        for number, address in enumerate(SWARM_ADDRESSES):
            engine = DockerEngine(directory / str(number), containerd_store=False)
            # Without this setting, the engine tries to pull the image before it starts each task.
            engine.variables["DOCKER_SERVICE_PREFER_OFFLINE_IMAGE"] = "1"
            self._engines.append(cleanup.enter_context(engine))
            self.hosts.append(Host(engine.pid, address))
            engine.docker("import", layer_write(directory), self.image)
        self.version = self._run("version", "--format", "{{.Server.Version}}").strip()
        self._run("swarm", "init", "--advertise-addr", SWARM_ADDRESSES[0])
        token = self._run("swarm", "join-token", "--quiet", "manager").strip()
        for engine in self._engines[1:]:
            engine.docker("swarm", "join", "--token", token, SWARM_ADDRESSES[0])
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
