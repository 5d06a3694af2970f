# SPDX-License-Identifier: Apache-2.0
"""The rig of shop.py: three hosts that can lose power, examples/shop on them, and its customers."""

import contextlib
import dataclasses
import hmac
import http.client
import itertools
import json
import os
import pathlib
import secrets
import shutil
import signal
import ssl
import subprocess
import threading
import time
import uuid

from cluster import TOP, Node, wait_until
from example_files import shop_without_failover
from images import tool
from rig import WHERE
from stack_hosts import NET, OUTSIDE, StackHosts

PATIENCE = 600
COUNTS = {"proxy": 2, "web": 3, "worker": 1, "db": 1, "queue": 1}
# An order fails after this time. It is far below the 75 s after which the masters give a silent machine up.
ORDER_TIMEOUT = 30


def images() -> str:
    """The directory of the shop's images. Only the first call on a machine needs a network."""
    variables = {**os.environ, "CONCLAVE_TOP": str(TOP)}
    command = ["bash", "tools/dev/shop.sh", "--images"]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=variables, cwd=TOP).stdout.strip()


class PoweredHosts(StackHosts):
    """Each host has a master beside its agent, and each of its boots has mounts and a boot id of its own.

    The election timeout is long, for a crowded machine, unless `election_ms` is None, which selects the program's
    default. `said` has all that commands have printed."""

    def __init__(self, election_ms: int | None = 10000):
        # A power cut finds shims by this path, so no other test on the machine may use the same one.
        super().__init__(masters=3, directory=f"c{secrets.token_hex(3)}")
        self.said, self._boots, self._homes, self._words = "", {}, {}, {}
        for agent, master in zip(self.agents, self.cluster.masters, strict=True):
            tool("ip", "address", "delete", f"{master.host}/24", "dev", "hub")
            for flag in "--agent-timeout-ms", "--election-ms":
                at = master.arguments.index(flag)
                del master.arguments[at : at + 2]
            if election_ms:
                master.arguments += "--election-ms", str(election_ms)
            self._words[agent] = agent.arguments[2:]
            self._boot(agent)
            self.master_place(master, agent)

    def cli(self, *words, **options) -> subprocess.CompletedProcess:
        done = super().cli(*words, **options)
        self.said += done.stdout + done.stderr
        return done

    def view(self, service: str) -> dict:
        """It outlasts a time in which no master answers."""

        def view() -> dict:
            return json.loads(self.cli("ps", service, "-o", "json", status=None).stdout)

        return wait_until(f"conclave ps {service}", PATIENCE, view, 1)

    def master_place(self, master: Node, agent: Node) -> None:
        self._homes[master] = agent
        self.on(agent, "ip", "address", "add", f"{master.host}/24", "dev", "eth0")
        master.arguments = ["nsenter", f"--net={self.namespace(agent)}", *master.arguments]

    def host_of(self, master: Node) -> Node:
        return self._homes[master]

    def masters_on(self, agent: Node) -> list:
        return [master for master in self.cluster.masters if self._homes[master] is agent]

    def _boot(self, agent: Node) -> None:
        boot_id = WHERE / f"{agent.name}.boot"
        boot_id.unlink(missing_ok=True)
        boot_id.write_text(f"{uuid.uuid4()}\n")
        line = f"mount --bind {boot_id} /proc/sys/kernel/random/boot_id && echo up && exec sleep infinity"
        holder = subprocess.Popen(
            ["nsenter", f"--net={self.namespace(agent)}", "unshare", "--mount", "sh", "-c", line],
            stdout=subprocess.PIPE,
        )
        assert holder.stdout.readline() == b"up\n"
        self._boots[agent] = holder
        agent.arguments = ["nsenter", f"--target={holder.pid}", "--net", "--mount", *self._words[agent]]

    def _processes(self, agent: Node) -> set:
        """All that run in the host's network namespace, its shims, and all below them. A shim may be in its task's."""
        network, parents, found = os.stat(self.namespace(agent)).st_ino, {}, set()
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # It has ended.
                is_shim = f"{agent.dir}/containers/".encode() in (path / "cmdline").read_bytes()
                if is_shim or (path / "ns/net").stat().st_ino == network:
                    found.add(int(path.name))
                parents[int(path.name)] = int((path / "stat").read_text().rsplit(")", 1)[1].split()[1])
        while more := {pid for pid, parent in parents.items() if parent in found} - found:
            found |= more
        return found

    def power_cut(self, agent: Node) -> float:
        """No process says goodbye, on the network or on the disk. Returns the moment."""
        moment = time.monotonic()
        tool("ip", "link", "set", agent.name, "down")
        for number in signal.SIGSTOP, signal.SIGKILL:
            for pid in self._processes(agent):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
        for node in agent, *self.masters_on(agent):
            node.reap(PATIENCE)
        self._boots[agent].wait()
        return moment

    def mac_address(self, agent: Node) -> str:
        return json.loads(self.on(agent, "ip", "-json", "link", "show", "eth0"))[0]["address"]

    def power_on(self, agent: Node) -> None:
        """The host has its disk and its MAC address, and nothing else of before."""
        mac = self.mac_address(agent)
        tool("ip", "link", "delete", agent.name)
        tool("ip", "netns", "delete", agent.name)
        tool("ip", "netns", "add", agent.name)
        tool("ip", *f"link add {agent.name} up master hub type veth peer eth0 netns {agent.name}".split())
        addresses = [f"address add {node.host}/24 dev eth0" for node in (agent, *self.masters_on(agent))]
        for line in "link set lo up", f"link set eth0 address {mac} up", *addresses, f"route add default via {OUTSIDE}":
            self.on(agent, "ip", *line.split())
        self._boot(agent)
        for node in *self.masters_on(agent), agent:
            node.start()

    def whole(self) -> None:
        """Waits until all masters vote, and all agents have a link to the leader."""

        def is_whole() -> bool:
            status = self.cluster.status()
            voters = [member for member in status["members"] if member["role"] == "voter"]
            return len(voters) == 3 and status["agents"]["active"] == 3 and self.cluster.same_applied()

        wait_until("the whole cluster", PATIENCE, is_whole, 0.5)

    def master_replace(self, old: Node) -> None:
        """By one with another id, address and directory on the same host."""
        address, number = f"{NET}.{int(old.host.split('.')[3]) + 100}", old.arguments[old.arguments.index("--node") + 1]
        told = self.cli("members", "replace", number, "--peer", address, "--wait", "1", status=1).stderr
        line = next(line.strip() for line in told.splitlines() if line.strip().startswith("conclave master"))
        name = f"m{line.split('--node ')[1].split()[0]}"
        flags = old.arguments[old.arguments.index("--peers") + 2 :]
        words = [word for word in self.cluster.start_words(line, self.cluster.where / name) if word != "--open"]
        new = Node(name, address, self.cluster.where, [*words, *flags])
        self.master_place(new, self.host_of(old))
        new.start()
        self.cluster.masters.append(new)
        self.cli("members", "replace", number, "--peer", address, "--wait", PATIENCE)
        assert old.reap(PATIENCE) == 0
        self.cluster.masters.remove(old)
        shutil.rmtree(old.dir)


@dataclasses.dataclass
class Order:
    customer: str
    host: str
    begun: float
    took: float = 0
    answer: dict | None = None  # of an order that was acknowledged
    failure: str = ""


def ask(host: str, port: int, method: str, path: str, body: str | None = None, tls: bool = False) -> tuple:
    """The status and the body of one request, on a connection of its own."""
    connection = http.client.HTTPConnection(host, port, timeout=ORDER_TIMEOUT)
    if tls:
        trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusting.check_hostname, trusting.verify_mode = False, ssl.CERT_NONE  # Each proxy signs its own certificate.
        connection = http.client.HTTPSConnection(host, port, timeout=ORDER_TIMEOUT, context=trusting)
    with contextlib.closing(connection):
        connection.request(method, path, body)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


class Shop:
    """A stack of a copy of examples/shop, with secrets of its own. It remembers every order."""

    def __init__(self, hosts: PoweredHosts, name: str = "shop", ports: tuple = (80, 443)):
        self.hosts, self.name, self.ports = hosts, name, ports
        self.directory = WHERE / "projects" / name
        shutil.copytree(TOP / "examples/shop", self.directory, ignore=shutil.ignore_patterns(".env", "secrets"))
        (self.directory / "compose.yaml").write_text(shop_without_failover())
        (self.directory / ".env").write_text(f"IMAGES=oci:{images()}\nHTTP_PORT={ports[0]}\nHTTPS_PORT={ports[1]}\n")
        (self.directory / "secrets").mkdir()
        self.orders, self.secrets, self.all_secrets, self._numbers = [], {}, [], itertools.count()
        for secret in "db_password", "receipt_key":
            self.secret_change(secret)

    def secret_change(self, name: str) -> None:
        self.secrets[name] = secrets.token_urlsafe(18)
        self.all_secrets.append(self.secrets[name])
        (self.directory / "secrets" / name).write_text(f"{self.secrets[name]}\n")

    def up(self, status: int = 0, **variables) -> str:
        done = self.hosts.cli("up", "-p", self.name, "-f", self.directory / "compose.yaml", status=status, **variables)
        return done.stdout + done.stderr

    def copies(self, service: str) -> list:
        return self.hosts.copies(f"{self.name}-{service}")

    def tasks(self) -> dict:
        return {service: sorted(copy["task"] for copy in self.copies(service)) for service in COUNTS}

    def machines(self, service: str) -> set:
        return {self.hosts.agent_of(copy) for copy in self.copies(service)}

    def steady(self) -> None:
        """Waits until each service has its copies, and no other."""

        def is_steady(service: str) -> bool:
            view = self.hosts.view(f"{self.name}-{service}")
            serving = [copy["ready"] and not copy.get("silent") for copy in view["copies"]]
            return view["services"][0]["phase"] == "steady" and serving == [True] * COUNTS[service]

        wait_until(f"all copies of {self.name}", PATIENCE, lambda: all(map(is_steady, COUNTS)), 1)

    def inside(self, service: str, line: str, status: int | None = 0) -> str:
        """What a line of the shell prints in a copy. That may be a secret, so it does not count as output."""
        copy = wait_until(f"a copy of {service}", PATIENCE, lambda: self.copies(service), 1)[0]
        words = "task", "exec", copy["task"], "--", "sh", "-c", line
        done = self.hosts.cluster.conclave(*words, status=status, timeout=PATIENCE)
        return done.stdout + done.stderr

    def rows(self, query: str) -> list:
        line = f"PGPASSWORD=$(cat /run/secrets/db_password) psql -U shop -Atc '{query}'"
        return self.inside("db", line).split()

    def order(self, host: str, tls: bool = False) -> Order:
        """Places one order, and never repeats it."""
        order = Order(f"{self.name}-{next(self._numbers)}", host, time.monotonic())
        try:
            status, body = ask(host, self.ports[tls], "POST", "/orders", f"item=tea&customer={order.customer}", tls)
            if status == 201:
                order.answer = json.loads(body)
            else:
                order.failure = f"{status} {' '.join(body.split())[:80]}"
        except (OSError, http.client.HTTPException) as error:
            order.failure = repr(error)
        order.took = time.monotonic() - order.begun
        self.orders.append(order)
        return order

    def answers(self, count: int = 4) -> list:
        """Of so many orders at each machine, which must succeed."""
        orders = [self.order(agent.host) for agent in self.hosts.agents for _ in range(count)]
        failed = [order for order in orders if order.failure]
        assert not failed, failed
        return [order.answer for order in orders]

    def is_signed(self, answer: dict) -> bool:
        """Whether the receipt was made with the present value of the secret."""
        key, number = self.secrets["receipt_key"].encode(), str(answer["order"]).encode()
        return hmac.new(key, number, "sha256").hexdigest()[:12] == answer["receipt"]

    def missing(self) -> list:
        """The acknowledged orders that the database lacks."""
        acknowledged = {f"{order.answer['order']}|{order.customer}" for order in self.orders if order.answer}
        assert acknowledged
        return sorted(acknowledged - set(self.rows("select id, customer from orders")))


class Customers(threading.Thread):
    """Place orders at these machines in turns, until the block ends. None waits for another's answer."""

    rate = 10  # orders a second

    def __init__(self, shop: Shop, agents: list):
        super().__init__(daemon=True)
        self.orders, self._shop, self._agents, self._over = [], shop, agents, threading.Event()

    def run(self) -> None:
        waiting = []
        for number, agent in enumerate(itertools.cycle(self._agents)):
            if self._over.wait(1 / self.rate):
                break
            waiting = [thread for thread in waiting if thread.is_alive()]
            waiting.append(threading.Thread(target=self._order, args=(agent.host, number % 7 == 0), daemon=True))
            waiting[-1].start()
        for thread in waiting:
            thread.join()

    def _order(self, host: str, tls: bool) -> None:
        self.orders.append(self._shop.order(host, tls))

    def go_on(self, count: int = 30) -> None:
        """Returns when so many orders have begun and ended."""
        now = time.monotonic()
        wait_until("more orders", PATIENCE, lambda: sum(order.begun > now for order in self.orders) >= count, 0.3)

    @property
    def failed(self) -> list:
        return [order for order in self.orders if order.failure]

    def __enter__(self):
        self.start()
        self.go_on(10)
        return self

    def __exit__(self, kind, *_) -> None:
        if not kind:
            self.go_on()
        self._over.set()
        self.join()
