# SPDX-License-Identifier: Apache-2.0
"""Testbeds and clients for stack networks. The caller must have entered its own namespaces (apart.enter)."""

import contextlib
import ctypes
import glob
import os
import pathlib
import socket
import threading

from cluster import Node, wait_until
from images import CLONE_NEWNET, tool
from rig import PATIENCE, WHERE
from testbed import Namespaces, Testbed
from testbed.busybox import busybox_image
from testbed.namespaces import NET as NET
from testbed.namespaces import OUTSIDE as OUTSIDE


def image_make() -> str:
    """Builds the BusyBox image in WHERE/layout, and returns its reference."""
    return busybox_image(WHERE)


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


class Stacks(Testbed):
    """Sends requests from inside copies. Relative paths in Compose files start at WHERE."""

    def stack_file(self, name: str) -> pathlib.Path:
        return WHERE / f"{name}.yaml"

    def inside(self, service: str, line: str, status: int | None = 0) -> str:
        """Runs a line of the shell in the first copy, and returns all that it prints."""
        done = self.shell(service, line, status=status)
        return done.stdout + done.stderr

    def asks(self, service: str, target: str) -> list:
        return self.inside(service, f"wget -qO- http://{target}/cgi-bin/who").split()

    def is_refused(self, service: str, target: str) -> bool:
        return "Connection refused" in self.inside(service, f"wget -qO- http://{target}/cgi-bin/who", status=None)


class StackHosts(Stacks):
    """The agents a1, a2 and so on, each in a namespace of that name."""

    def __init__(self, masters: int = 1, agents: int = 3, directory: str = "c", **options):
        timeout = "--agent-timeout-ms", "600000"
        super().__init__(WHERE / directory, masters, agents, master_flags=timeout, hosts=Namespaces, **options)
        self.image, self.namespace, self.on = image_make(), self.hosts.namespace, self.hosts.on

    def agent_of(self, copy: dict) -> Node:
        return self.machine(copy["host"])

    def alarms(self) -> list:
        return [(alarm["code"], alarm["text"]) for alarm in self.cluster.status().get("alarms", [])]

    def alarm(self, code: str, words: str = "") -> None:
        """Waits until the alarm stands."""
        wait_until(code, PATIENCE, lambda: any(one == code and words in text for one, text in self.alarms()), 0.3)

    def calm(self) -> None:
        """Waits until no alarm of networks stands."""
        ours = ("NETWORK", "PUBLIC")
        wait_until("no alarm", PATIENCE, lambda: not any(code.startswith(ours) for code, _ in self.alarms()), 0.3)


def network_inside(hosts: StackHosts, copy: dict) -> str:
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
