# SPDX-License-Identifier: Apache-2.0
"""Machines for the networks of stacks. Each is a network namespace with an agent, and a bridge in the caller's own
namespace joins them. The masters and the outside clients are at that bridge. The caller must have entered namespaces
of its own (apart.enter)."""

import contextlib
import ctypes
import functools
import glob
import json
import os
import pathlib
import socket
import subprocess
import tarfile
import threading

from cluster import Cluster, Node, wait_until
from images import BUSYBOX, CLONE_NEWNET, entry, link, tar, tool
from rig import PATIENCE, WHERE

NET = "10.77.0"
NO_LEADER = 3  # the exit status
OUTSIDE = f"{NET}.1"
# It answers with its task, its version, and the address from which the client came.
WHO = b"""#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n%s %s %s\\n' "$MESOS_TASK_ID" "$V" "$REMOTE_ADDR"
"""
SERVE = "[httpd, -f, -p, '0.0.0.0:8000', -h, /www]"


def image_make() -> str:
    """Returns the name of an image of BusyBox on the disk."""
    layout = WHERE / "layout"
    folders = [entry(name, type=tarfile.DIRTYPE) for name in ("bin", "etc", "tmp", "www", "www/cgi-bin")]
    applets = [link(f"bin/{name}", "busybox") for name in tool(BUSYBOX, "--list").split() if name != "busybox"]
    files = [entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), entry("www/cgi-bin/who", WHO)]
    (WHERE / "layer.tar").write_bytes(tar(*folders, *files, *applets, entry("www/large", bytes(200_000))))
    tool("umoci", "init", "--layout", layout)
    tool("umoci", "new", "--image", f"{layout}:base")
    tool("umoci", "raw", "add-layer", "--image", f"{layout}:base", WHERE / "layer.tar")
    return f"oci:{layout}:base"


@contextlib.contextmanager
def network_of(path: str):
    """Sockets that this thread makes meanwhile belong to that network namespace."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net", "rb") as own, open(path, "rb") as other:
        assert setns(other.fileno(), CLONE_NEWNET) == 0
        try:
            yield
        finally:
            assert setns(own.fileno(), CLONE_NEWNET) == 0


def fetch(host: str, port: int, path: str = "/cgi-bin/who", timeout: float = PATIENCE, name: str = "") -> bytes:
    """The body of one request, on a connection of its own."""
    with socket.create_connection((host, port), timeout) as sock:
        sock.sendall(f"GET {path} HTTP/1.0\r\nHost: {name or host}\r\n\r\n".encode())
        head, _, body = b"".join(iter(lambda: sock.recv(65536), b"")).partition(b"\r\n\r\n")
    if b" 200 " not in head:
        raise ConnectionError(f"{host}:{port} answered {head!r}")
    return body


def who(host: str, port: int = 80, **more) -> list:
    return fetch(host, port, **more).decode().split()


class Load(threading.Thread):
    """Asks these machines at a public port in turns, until the block ends."""

    def __init__(self, hosts: list, port: int = 80):
        super().__init__(daemon=True)
        self.hosts, self.port, self.answers, self.failures, self.over = hosts, port, [], [], threading.Event()

    def run(self) -> None:
        while not self.over.wait(0.05):
            for host in self.hosts:
                try:
                    self.answers.append(who(host, self.port))
                except OSError as error:
                    self.failures.append(f"{host}: {error!r}")

    def goes_on(self, count: int = 15) -> None:
        """Returns when so many more requests have ended."""
        wanted = len(self.answers) + len(self.failures) + count
        wait_until("more requests", PATIENCE, lambda: len(self.answers) + len(self.failures) >= wanted, 0.1)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_) -> None:
        self.over.set()
        self.join()


class Stacks:
    """What a user does with stacks. `cli` runs a command of the program."""

    def __init__(self, cli, image: str):
        self.cli, self.image = cli, image

    def ps(self, service: str) -> dict:
        """A slow disk makes a leader hand over, and `ps` does not wait for the next one."""
        ask = functools.partial(self.cli, "ps", service, "-o", "json", status=None)
        done = wait_until("a leader", PATIENCE, lambda: (answer := ask()).returncode != NO_LEADER and answer, 0.2)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def up(self, name: str, text: str, *flags: str, status: int = 0) -> subprocess.CompletedProcess:
        """In the text, IMAGE stands for the image, and SERVE for the command of its web server."""
        path = WHERE / f"{name}.yaml"
        path.write_text(text.replace("IMAGE", self.image).replace("SERVE", SERVE))
        return self.cli("up", "-p", name, "-f", path, *flags, status=status)

    def down(self, name: str) -> None:
        self.cli("down", "-p", name, "-f", WHERE / f"{name}.yaml")

    def copies(self, service: str) -> list:
        return [copy for copy in self.ps(service)["copies"] if copy.get("ready")]

    def inside(self, service: str, line: str, status: int | None = 0) -> str:
        """Runs a line of the shell in the first copy, and returns all that it prints."""
        task = wait_until(f"a copy of {service}", PATIENCE, lambda: self.copies(service), 0.2)[0]["task"]
        done = self.cli("task", "exec", task, "--", "sh", "-c", line, status=status)
        return done.stdout + done.stderr

    def asks(self, service: str, target: str) -> list:
        return self.inside(service, f"wget -qO- http://{target}/cgi-bin/who").split()

    def is_refused(self, service: str, target: str) -> bool:
        return "Connection refused" in self.inside(service, f"wget -qO- http://{target}/cgi-bin/who", status=None)


class Hosts(Stacks):
    """The agents a1, a2 and so on, each in a namespace of that name."""

    directory = "c"

    def __init__(self, masters: int = 1, agents: int = 3, flags: tuple = (), kind: type = Cluster):
        timeout = "--agent-timeout-ms", "600000"
        self.cluster = kind(WHERE / self.directory, masters, agents, net=NET, master_flags=timeout)
        super().__init__(self.conclave, image_make())
        self.agents = self.cluster.agents
        # Without an address of its own, a bridge takes the lowest of its ports, and a new port outdates ARP entries.
        tool("ip", "link", "add", "hub", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        for host in OUTSIDE, *(master.host for master in self.cluster.masters):
            tool("ip", "address", "add", f"{host}/24", "dev", "hub")
        for agent in self.agents:
            tool("ip", "netns", "add", agent.name)
            tool(
                "ip",
                "link",
                "add",
                agent.name,
                "up",
                "master",
                "hub",
                "type",
                "veth",
                "peer",
                "eth0",
                "netns",
                agent.name,
            )
            self.on(
                agent, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {agent.host}/24 dev eth0"
            )
            self.on(agent, "ip", "route", "add", "default", "via", OUTSIDE)
            agent.arguments = ["nsenter", f"--net={self.namespace(agent)}", *agent.arguments, *flags]

    def __enter__(self):
        os.environ["no_proxy"] = "*"
        self.cluster.start()
        self.cluster.ready(PATIENCE)
        return self

    def __exit__(self, *_) -> None:
        print(self.cluster.tails())
        self.cluster.stop()

    def conclave(self, *words, status: int | None = 0) -> subprocess.CompletedProcess:
        return self.cluster.conclave(*words, timeout=3 * PATIENCE, status=status)

    @staticmethod
    def namespace(agent: Node) -> str:
        return f"/run/netns/{agent.name}"

    def on(self, agent: Node, *words) -> str:
        return tool("nsenter", f"--net={self.namespace(agent)}", *words)

    def agent_of(self, copy: dict) -> Node:
        return next(agent for agent in self.agents if agent.name == copy["host"])

    def alarms(self) -> list:
        return [(alarm["code"], alarm["text"]) for alarm in self.cluster.status().get("alarms", [])]

    def alarm(self, code: str, words: str = "") -> None:
        """Waits until the alarm stands."""
        wait_until(code, PATIENCE, lambda: any(one == code and words in text for one, text in self.alarms()), 0.3)

    def calm(self) -> None:
        """Waits until no alarm of networks stands."""
        ours = ("NETWORK", "PUBLIC")
        wait_until("no alarm", PATIENCE, lambda: not any(code.startswith(ours) for code, _ in self.alarms()), 0.3)


def network_inside(hosts: Hosts, copy: dict) -> str:
    name = hosts.cli("task", "exec", copy["task"], "--", "readlink", "/proc/self/ns/net").stdout.strip()
    for path in glob.glob("/proc/[0-9]*/root/www/large"):
        namespace = path.replace("root/www/large", "ns/net")
        with contextlib.suppress(OSError):
            if os.readlink(namespace) == name:
                return namespace
    raise AssertionError(f"no process is in {name}")


def kernel_inventory(run=tool) -> list:
    """The tables, interfaces, routes and next hops of stacks in a network namespace."""
    listed = run("sh", "-c", "nft list tables; ip -o link; ip route; ip nexthop").splitlines()
    return [line for line in listed if "cnv" in line or line.startswith("table ip conclave")]
