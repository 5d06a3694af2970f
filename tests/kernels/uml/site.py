# SPDX-License-Identifier: Apache-2.0
"""A cluster whose agents have kernels of their own. The masters run outside, each in a network namespace."""
import contextlib
import json
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import BINARY, Cluster, Node, wait_until

from .host import DISK, Host
from .kit import DEFAULT_KERNEL, kit
from .lan import NET, Lan

WORK = f"{DISK}/work"
RESOURCES = "cpus:8;mem:8192;disk:8192;ports:[31000-31999]"

# As its unit does, this gives the agent a control group, starts it again when it fails, and leaves its tasks alone.
SUPERVISOR = """mkdir -p /sys/fs/cgroup/agent/main
echo +cpu +memory +pids >/sys/fs/cgroup/agent/cgroup.subtree_control
echo $$ >/run/supervisor.pid
while :; do
    sh -c 'echo $$ >/run/agent.pid; echo 0 >/sys/fs/cgroup/agent/main/cgroup.procs; exec "$@"' agent "$@"
    status=$?
    echo "the agent has ended with status $status"
    case $status in 0 | 4 | 64) exit ;; esac
    sleep 3
done"""


class Machine(Host):
    """A host that starts its agent at each boot. `agent_flags` count from the agent's next start."""

    def __init__(self, lan: Lan, root: Path, shared: Path, name: str, address: str, agent: list[str],
                 linux: str = DEFAULT_KERNEL) -> None:
        super().__init__(lan, root, shared, name, address, linux=linux)
        self.log, self.agent_flags, self._agent = shared / f"{name}.log", list[str](), agent

    def await_boot(self) -> None:
        super().await_boot()
        self.start_agent()

    def install(self, program: str) -> None:
        """The agent runs this program from its next start."""
        self._agent[0] = program

    def start_agent(self) -> None:
        words = shlex.join(["setsid", "sh", "-c", SUPERVISOR, "supervisor", *self._agent, *self.agent_flags])
        self.run(f"{words} >>{self.log} 2>&1 &")

    def kill_agent(self, signal: str = "KILL") -> None:
        """It stays down until start_agent() or the next boot."""
        self.run(f"""agent=$(cat /run/agent.pid); kill -KILL $(cat /run/supervisor.pid) || :; kill -{signal} $agent || :
                     while [ -e /proc/$agent ]; do sleep 0.1; done""")


class Site(Cluster):
    """The masters m1, m2, ... and the machines h1, h2, ..., which are also the names of their ports on `lan`."""

    def __init__(self, where: Path, masters: int = 3, machines: int = 3, master_flags: tuple[str, ...] = (),
                 agent_flags: tuple[str, ...] = (), packages: tuple[str, ...] = (), patient: bool = True,
                 linux: str = DEFAULT_KERNEL) -> None:
        root = kit(*packages)
        super().__init__(where, masters, 0, master_flags=master_flags, net=NET, patient=patient)
        program = shutil.copy(BINARY, where / "conclave")      # A build must not change it under a guest.
        self.lan = Lan()
        for master in self.masters:
            master.arguments = [*self.lan.add_namespace(master.name, master.host), str(program), *master.arguments[1:]]
        self.machines = []
        for number in range(1, machines + 1):
            name, address = f"h{number}", f"{NET}.{20 + number}"
            agent = [str(program), "agent", "--masters", self._links, "--work-dir", WORK, "--listen", address,
                     "--advertise", address, "--hostname", name, "--resources", RESOURCES,
                     *self._tls("agent", "agent"), *agent_flags]
            self.machines.append(Machine(self.lan, root, where, name, address, agent, linux))

    def start(self) -> None:
        super().start()
        self.boot(*self.machines)
        self.ready(90)
        self.await_agents()

    def stop(self) -> None:
        for machine in self.machines:
            machine.power_off()
        super().stop()
        self.lan.close()

    def machine(self, name: str) -> Machine:
        return next(machine for machine in self.machines if machine.name == name)

    def boot(self, *machines: Machine) -> None:
        for machine in machines:
            machine.switch_on()
        for machine in machines:
            machine.await_boot()

    def await_agents(self, seconds: float = 120) -> None:
        wait_until("every agent is active", seconds,
                   lambda: self.status()["agents"]["active"] >= len(self.machines), pause=0.3)

    def crash(self, *masters: Node) -> None:
        """Kills masters. master.start() brings one back."""
        for master in masters:
            master.kill()
        for master in masters:
            master.reap(60)

    def do(self, *words: str, timeout: float = 180) -> str:
        """The output of a command of the CLI, which must succeed."""
        return str(self.conclave(*words, timeout=timeout, status=0).stdout)

    def json(self, *words: str) -> Any:
        return json.loads(self.do(*words, "-o", "json"))

    def evidence(self, lines: int = 60) -> str:
        """The ends of all logs and consoles, and the state of DRBD on each machine that answers."""
        texts = [self.tails(lines)]
        for machine in self.machines:
            for path in machine.log, machine.console:
                ending = path.read_text(errors="replace").splitlines()[-lines:] if path.exists() else []
                texts.append("\n".join([f"--- {path}", *ending]))
            with contextlib.suppress(OSError):
                texts.append(f"--- /proc/drbd of {machine.name}\n{machine.attempt('cat /proc/drbd', 10)[1]}")
        return "\n".join(texts)


@contextlib.contextmanager
def running(site: Site) -> Iterator[Site]:
    """Starts and stops it, and prints the evidence if an exception passes. The disks are removed in any case."""
    try:
        site.start()
        yield site
    except Exception:
        print(site.evidence())
        raise
    finally:
        site.stop()
        for path in *site.where.glob("*.disk"), site.where / "conclave":
            path.unlink()
