# SPDX-License-Identifier: Apache-2.0
"""The cluster of a campaign, and the faults that strike it. It must be made inside enclosed.enclose().

Each master and agent has a network namespace on one bridge. Each agent also has a PID namespace, its machine.
The campaign and its clients stand on the bridge, so no partition keeps them from a host."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import time
import uuid

from claims import check, equal
from cluster import BINARY, USUAL_ELECTIONS, Cluster, Node, SetUpFailed, Timeout, request, wait_until
from ledger import Ledger

NET = "10.77.0"
TASK = str(pathlib.Path(BINARY).resolve().with_name("campaign_task"))


def until(what: str, condition, seconds: float = 90, pause: float = 0.2):
    return wait_until(what, seconds, condition, pause)


@contextlib.contextmanager
def setting_up():
    """A failure in here ends the whole campaign."""
    try:
        yield
    except (AssertionError, OSError, Timeout, subprocess.SubprocessError) as error:
        raise SetUpFailed(" ".join(str(error).split())) from error


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def child_of(process: subprocess.Popen) -> int:
    return until("a child process", lambda: int(subprocess.run(["pgrep", "-P", str(process.pid)], stdout=subprocess.PIPE, check=False).stdout))


def on_host(node: Node) -> str:
    return f"nsenter --net=/run/netns/{node.name}"


class Machine(Node):
    """An agent whose tasks outlive it, but not its PID namespace."""

    def __init__(self, agent: Node):
        super().__init__(agent.name, agent.host, agent.dir.parent, [])
        self._command = [*agent.arguments, "--shared-tmp", "--dns-listen", agent.host]
        self._namespace = self._init = None
        self.boots = False      # each new namespace has a boot id of its own

    def start(self) -> None:
        if not self._namespace:
            self._namespace = subprocess.Popen([*on_host(self).split(), "unshare", "--pid", "--fork", "--mount-proc", "sh", "-c",
                                                "echo; exec env --ignore-signal=CHLD sleep infinity"],
                                               stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            check(self._namespace.stdout.readline(), f"{self.name} got no PID namespace")
            self._init = child_of(self._namespace)
            if self.boots:
                boot_id = self.dir.with_suffix(".boot_id")
                boot_id.write_text(f"{uuid.uuid4()}\n")
                subprocess.run(["nsenter", "--target", str(self._init), "--pid", "--mount", "mount", "--bind", boot_id,
                                "/proc/sys/kernel/random/boot_id"], check=True)
        self.arguments = ["nsenter", "--target", str(self._init), "--net", "--pid", "--mount", *self._command]
        super().start()

    def kill(self, sig: int = signal.SIGKILL) -> None:
        if self.alive():
            os.kill(child_of(self.process), sig)

    def lose(self) -> None:
        os.kill(self._init, signal.SIGKILL)
        self._namespace.communicate(timeout=60)
        self._namespace = None
        self.reap(60)


class World(Cluster):
    def __init__(self, where: pathlib.Path, agents: int, master_flags: tuple = (),
                 resources: str = "cpus:100;mem:100000;disk:100000;ports:[31000-31999]"):
        super().__init__(where, agents=agents, resources=resources, net=NET,
                         master_flags=(*USUAL_ELECTIONS, "--segment-mb", "1", "--snapshot-mb", "1", *master_flags))
        self.ledger = Ledger(where / "ledger")
        with setting_up():
            shell(f"mount -t tmpfs run /run; ip link add hub address 02:00:00:00:00:01 up type bridge; ip address add {NET}.1/24 dev hub")
            self._place_nodes()

    def _place_nodes(self) -> None:
        self.agents = [Machine(agent) for agent in self.agents]
        for node in self.masters + self.agents:
            shell(f"""ip netns add {node.name}
                      {on_host(node)} sysctl -q net.ipv4.icmp_ratemask=0       # so that a closed UDP port always says so
                      ip link add to-{node.name} up master hub type veth peer name eth0 netns {node.name}
                      printf '%s\n' 'link set lo up' 'link set eth0 up' 'address add {node.host}/24 dev eth0' | ip -n {node.name} -batch -""")
        for master in self.masters:
            master.arguments = [*on_host(master).split(), *master.arguments]

    def begin(self) -> None:
        with setting_up():
            self.start()
            self.ready(90)

    def leading(self) -> Node:
        return until("a leader that lives", lambda: (leader := self.leader()) and leader.alive() and leader, pause=0.05)

    def check_whole(self) -> None:
        """No process has ended by itself, and the masters have one state."""
        equal([node.name for node in self.masters + self.agents if not node.alive()], [], "ended by themselves")
        until("the masters' states agree", lambda: self.conclave("hash").returncode == 0)

    # ---- faults ----

    def crash(self, *nodes: Node) -> None:
        for node in nodes:
            check(node.alive(), f"{node.name} has ended by itself")
            node.kill()
        for node in nodes:
            node.reap(60)

    def partition(self, *island: Node) -> None:
        """Drops every packet between these hosts and the others, without a word to the sender."""
        rest = [node for node in self.masters + self.agents if node not in island]
        for side, others in (island, rest), (rest, island):
            hosts = ",".join(node.host for node in others)
            for node in side:
                shell(f"{on_host(node)} nft 'table ip cut {{ chain in {{ type filter hook input priority 0; ip saddr {{ {hosts} }} drop; }}; }}'")

    def heal(self) -> None:
        shell("\n".join(f"{on_host(node)} nft flush ruleset" for node in self.masters + self.agents))

    def lose(self, machine: Machine) -> None:
        """As in a power cut, no master sees a connection close. It comes back by heal() and start()."""
        check(machine.alive(), f"{machine.name} has ended by itself")
        self.partition(machine)
        machine.lose()
        self.ledger.machine_lost(machine.host)

    # ---- the operator ----

    def _ask(self, method: str, path: str, body=None) -> tuple:
        def once():
            leader = self.likely_leader()
            answer = leader and request(leader.host, method, f"/conclave/v1/{path}", body and json.dumps(body),
                                        {"Content-Type": "application/json", "Conclave-Read": "linearizable"})
            return answer and answer[0] != 503 and (answer[0], answer[2])
        return until(f"{method} {path}", once)

    def get(self, path: str) -> dict:
        status, body = self._ask("GET", path)
        equal(status, 200, f"{path}: {body[:300]}")
        return json.loads(body)

    def services(self) -> dict:
        return {service["name"]: service for service in self.get("services")["services"]}

    def spec(self, mode: str) -> dict:
        return {"command": [TASK, str(self.ledger.path), mode], "user": "root"}

    def put(self, name: str, spec: dict, revision: int = 0) -> None:
        status, body = self._ask("PUT", f"services/{name}?if_revision={revision}", spec)
        check(status in (200, 412), f"{name}: {status} {body}")       # 412: a try whose answer was lost has done it

    def remove(self, name: str) -> None:
        self._ask("DELETE", f"services/{name}")
        until(f"{name} is forgotten", lambda: name not in self.services())

    def command(self, *words: str) -> str:
        """The output of a command of the CLI, which is repeated if it meets an election."""
        for _ in range(10):
            done = self.conclave(*words, timeout=90)
            if done.returncode == 0:
                return done.stdout
            time.sleep(1)
        raise AssertionError(f"conclave {' '.join(words)}: {done.stderr}")
