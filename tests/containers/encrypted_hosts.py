# SPDX-License-Identifier: Apache-2.0
"""Machines whose cluster has TLS, so that its tunnel can be encrypted."""

import contextlib
import functools
import os
import pathlib
import select
import socket
import threading
import time

import forgery
from cluster import Node, wait_until
from images import tool
from rig import PATIENCE, WHERE
from stack_hosts import NET, OUTSIDE, StackHosts, network_inside, network_of


class EncryptedHosts(StackHosts):
    def __init__(self, agents: int, **options):
        super().__init__(agents=agents, tls=True, users=False, **options)

    def is_encrypted(self, agent: Node) -> bool:
        return "vxlan" not in (shown := self.on(agent, "ip", "-d", "link", "show", "up")) and "cnv-tunnel" in shown

    def encryption_await(self) -> None:
        """Turns it on as soon as the leader knows that all agents can."""
        ask = functools.partial(self.cli, "config", "set", "encryption", "on", status=None)
        wait_until("agents that can encrypt", PATIENCE, lambda: ask().returncode == 0, 0.3)

    def encryption_set(self, on: bool, agents: list) -> None:
        """Returns when these machines have the other tunnel."""
        self.cli("config", "set", "encryption", "on" if on else "off")
        wait_until("the other tunnel", PATIENCE, lambda: all(self.is_encrypted(one) == on for one in agents), 0.1)

    def wireguard_go(self, agent: Node) -> int:
        """The process on that machine, or 0."""
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # It has ended.
                is_there = (path / "ns/net").stat().st_ino == os.stat(self.namespace(agent)).st_ino
                if is_there and (path / "cmdline").read_bytes().startswith(b"wireguard-go\0"):
                    return int(path.name)
        return 0

    def wg(self, agent: Node, field: str) -> list:
        pid = self.wireguard_go(agent)
        place = ("--target", pid, "--mount") if pid else ()
        return self.on(agent, "nsenter", *place, "wg", "show", "cnv-tunnel", field).split()


def capture():
    """Of all that the machines send each other and the master."""
    return forgery.capture(WHERE / "capture", but=OUTSIDE)


def stranger_add() -> forgery.Stranger:
    """One more host on the machines' network."""
    tool("ip", "netns", "add", "stranger")
    tool("ip", *"link add stranger up master hub type veth peer eth0 netns stranger".split())
    tool("ip", "netns", "exec", "stranger", "sh", "-ec", f"ip link set eth0 up; ip address add {NET}.99/24 dev eth0")
    with network_of("/run/netns/stranger"):
        return forgery.Stranger()


class Echo(threading.Thread):
    """A flow of UDP from one network namespace to an address in another and back, until the block ends."""

    TEXT = b"a datagram that is not for strangers"

    def __init__(self, client_namespace: str, server_namespace: str, server_address: str):
        super().__init__(daemon=True)
        with network_of(server_namespace):
            self.server = socket.socket(type=socket.SOCK_DGRAM)
        with network_of(client_namespace):
            self.client = socket.socket(type=socket.SOCK_DGRAM)
        self.server.bind((server_address, 0))
        self.client.connect(self.server.getsockname())
        self.received, self.answered, self._over = [], [], threading.Event()

    def run(self) -> None:
        due = 0.0
        while not self._over.is_set():
            with contextlib.suppress(OSError):  # of ICMP
                if time.monotonic() >= due:
                    due = time.monotonic() + 0.02
                    self.client.send(self.TEXT)
                ready = select.select([self.server, self.client], [], [], 0.02)[0]
                if self.server in ready:
                    datagram, sender = self.server.recvfrom(65536)
                    self.received.append(datagram)
                    self.server.sendto(datagram, sender)
                if self.client in ready and self.client.recv(65536):
                    self.answered.append(time.monotonic())

    def goes_on(self, count: int = 25) -> None:
        wanted = len(self.answered) + count
        wait_until("more answers", PATIENCE, lambda: len(self.answered) >= wanted, 0.1)

    def forged(self, payload: bytes) -> bytes:
        """A packet that belongs to this flow by all its addresses and ports."""
        return forgery.udp_packet(self.client.getsockname(), self.server.getsockname(), payload)

    def __enter__(self):
        self.start()
        self.goes_on(5)
        return self

    def __exit__(self, *_) -> None:
        self._over.set()
        self.join()
        self.server.close()
        self.client.close()


def on_hosts(*names: str) -> str:
    """A file with one service on each host. The functions below expect it to run as the stack `ends`."""
    usual = "image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s"
    deploy = "{{placement: {{constraints: [node.hostname == {}]}}, update_config: {{monitor: 0s}}}}"
    return "services:\n" + "".join(f"  {name}: {{{usual}, deploy: {deploy.format(name)}}}\n" for name in names)


def namespace(hosts: EncryptedHosts, name: str) -> str:
    return network_inside(hosts, hosts.copies(f"ends-{name}")[0])


def address(hosts: EncryptedHosts, name: str) -> str:
    return hosts.copies(f"ends-{name}")[0]["network_address"]


def echo(hosts: EncryptedHosts, client: str = "a1", server: str = "a2") -> Echo:
    return Echo(namespace(hosts, client), namespace(hosts, server), address(hosts, server))
