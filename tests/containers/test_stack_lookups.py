# SPDX-License-Identifier: Apache-2.0
"""A stack's lookups have one source of truth, whatever happens to the agent. The client is the real musl."""

import contextlib
import os
import pathlib
import signal
import socket
import socketserver
import struct
import threading

import pytest
import releases
from apart import enter, name_server, needs_root
from images import tool
from rig import PATIENCE, WHERE
from stack_hosts import NET, OUTSIDE, StackHosts, network_inside, network_of

pytestmark = needs_root
OTHER_SERVER, FOUND = f"{NET}.2", "192.0.2.7"
LOOK_UP = WHERE / "look_up"
STACK = "services: {web: {image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s, %s}}"
A, PTR, TRUNCATED = 1, 12, 0x200


def host_uses(server: str) -> None:
    (WHERE / "resolv.conf").write_text(f"nameserver {server}\noptions timeout:30 attempts:10\n")


class Client:
    """Uses a copy's network and resolv.conf without the help of its agent."""

    def __init__(self, hosts: StackHosts, service: str):
        (copy,) = hosts.copies(service)
        self.address, self.network = copy["network_address"], network_inside(hosts, copy)
        self.root = self.network.replace("ns/net", "root")
        tool("cp", LOOK_UP, f"{self.root}/look_up")

    def look_up(self, count: int, *names: str) -> list[str]:
        return tool("nsenter", f"--net={self.network}", f"--root={self.root}", "/look_up", str(count), *names).split()

    def ask(self, name: str, kind: int = A, tcp: bool = False, timeout: float = PATIENCE) -> tuple[int, int]:
        """Sends one query without retries, and returns the flags and the number of answers."""
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        query = struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, kind, 1)
        with network_of(self.network), socket.socket(type=socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as sock:
            sock.settimeout(timeout)
            sock.connect(("127.0.0.11", 53))
            sock.send(struct.pack(">H", len(query)) * tcp + query)
            return struct.unpack_from(">2xH2xH", sock.recv(65535), 2 * tcp)


@pytest.fixture(scope="module")
def released():
    return str(releases.program("9409f4fe"))


@pytest.fixture(scope="module")
def hosts(released):
    enter("stack_lookups")
    tool("musl-gcc", "-static", "-o", LOOK_UP, pathlib.Path(__file__).with_name("look_up.c"))
    host_uses(OUTSIDE)
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    with StackHosts(agents=1) as made, name_server(OUTSIDE, FOUND):
        tool("ip", "address", "add", f"{OTHER_SERVER}/24", "dev", "hub")
        made.up("shop", STACK % "")
        yield made


@pytest.fixture(scope="module")
def client(hosts):
    return Client(hosts, "shop-web")


@pytest.fixture
def other_server(hosts, client):
    host_uses(OTHER_SERVER)
    yield OTHER_SERVER, 53
    host_uses(OUTSIDE)
    hosts.until("the first server", lambda: client.ask("a.example", timeout=5)[1] == 1)


def standbys(hosts) -> list[int]:
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if path.read_bytes().split(b"\0")[1:4] == [b"dns-standby", b"--dir", bytes(hosts.agents[0].dir)]:
                found.append(int(path.parent.name))
    return found


@contextlib.contextmanager
def agent_down(hosts, how: int = signal.SIGKILL, next_program: str = ""):
    (agent,) = hosts.agents
    agent.kill(how)
    agent.reap(PATIENCE)
    try:
        yield
    finally:
        agent.arguments[agent.arguments.index("agent") - 1] = next_program or hosts.program
        agent.start()


@contextlib.contextmanager
def firewall(hosts, rule: str):
    nft = "nsenter", f"--net={hosts.namespace(hosts.agents[0])}", "nft"
    tool(*nft, f"table ip wall {{ chain in {{ type filter hook prerouting priority 0; {rule}; }}; }}")
    try:
        yield
    finally:
        tool(*nft, "delete table ip wall")


def await_new_name(hosts, client, stack: str) -> None:
    hosts.up(stack, STACK % "" + "\nnetworks: {default: {name: shop_default, external: true}}")
    hosts.until("the new name", lambda: client.ask(f"tasks.{stack}-web", timeout=5)[1] == 1)


def test_musl_never_believes_the_server_of_the_host(client):
    assert client.look_up(1000, "tasks.web") == [client.address]
    assert client.look_up(1, "a.example", "tasks.none") == [FOUND, "unknown"]


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGTERM])
def test_lookups_succeed_while_the_agent_restarts(hosts, client, how):
    links = hosts.agents[0].log.read_text().count(" welcome ")
    with agent_down(hosts, how):
        assert client.look_up(20, "tasks.web", "a.example", "tasks.none") == [client.address, FOUND, "unknown"]
        assert client.ask("tasks.web", tcp=True)[1] == client.ask("masters.conclave.internal")[1] == 1

    def is_back() -> bool:
        assert client.look_up(20, "tasks.web") == [client.address]
        return hosts.agents[0].log.read_text().count(" welcome ") > links

    hosts.until("the agent", is_back, pause=0.01)
    await_new_name(hosts, client, f"after{how:d}")


def test_lookups_succeed_while_the_agent_hangs(hosts, client):
    for tcp in False, True:
        hosts.agents[0].kill(signal.SIGSTOP)
        try:
            assert client.ask("tasks.web", tcp=tcp)[1] == 1
            assert client.look_up(20, "tasks.web", "a.example") == [client.address, FOUND]
        finally:
            hosts.agents[0].kill(signal.SIGCONT)
        await_new_name(hosts, client, f"thawed{tcp:d}")


def test_a_killed_standby_is_replaced(hosts, client):
    (first,) = standbys(hosts)
    os.kill(first, signal.SIGKILL)
    hosts.until("another standby", lambda: set(standbys(hosts)) - {first})
    await_new_name(hosts, client, "later")
    with agent_down(hosts):
        assert client.ask("tasks.web")[1] == 1


@pytest.mark.parametrize("old_server", ["drop", "accept"], ids=["gone", "still answers"])
def test_a_running_copy_follows_the_host_to_another_server(hosts, client, other_server, old_server):
    with name_server(OTHER_SERVER, "192.0.2.8"), firewall(hosts, f"ip saddr {OUTSIDE} udp sport 53 {old_server}"):
        hosts.until("the new server", lambda: client.look_up(50, "a.example") == ["192.0.2.8"])


def test_a_virtual_address_has_a_name_without_the_server_of_the_host(hosts, client, other_server):
    hosts.until("no server", lambda: client.ask("a.example")[1] == 0)
    parts = hosts.view("shop-web")["services"][0]["virtual_address"].split(".")
    assert client.ask(".".join(reversed(parts)) + ".in-addr.arpa", PTR)[1] == 1


class Truncating(socketserver.DatagramRequestHandler):
    def handle(self) -> None:
        query = self.rfile.read()
        self.wfile.write(query[:2] + struct.pack(">H", 0x8180 | TRUNCATED) + query[4:])


class Complete(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        query = self.rfile.read(int.from_bytes(self.rfile.read(2)))
        records = b"".join(struct.pack(">HHHIHI", 0xC00C, A, 1, 60, 4, 0xC6120000 + n) for n in range(300))
        reply = query[:2] + struct.pack(">5H", 0x8180, 1, 300, 0, 0) + query[12:] + records
        self.wfile.write(struct.pack(">H", len(reply)) + reply)


def test_a_large_answer_arrives_over_tcp(hosts, client, other_server):
    with contextlib.ExitStack() as servers:
        for server in socketserver.UDPServer(other_server, Truncating), socketserver.TCPServer(other_server, Complete):
            threading.Thread(target=servers.enter_context(server).serve_forever, args=(0.05,), daemon=True).start()
            servers.callback(server.shutdown)
        hosts.until("a truncated reply", lambda: client.ask("many.example", timeout=5)[0] & TRUNCATED)
        assert client.ask("many.example", tcp=True)[1] == 300


def test_copies_that_start_together_all_get_one_server(hosts):
    hosts.up("many", STACK % "scale: 12")
    for copy in hosts.copies("many-web"):
        assert hosts.must("task", "exec", copy["task"], "--", "grep", "-c", "^nameserver", "/etc/resolv.conf") == "1\n"


def test_a_server_that_only_the_copy_can_reach_stays_listed(hosts):
    hosts.up("local", STACK % "dns: [127.0.0.1]")
    assert hosts.inside("local-web", "grep ^nameserver /etc/resolv.conf").split()[1::2] == ["127.0.0.11", "127.0.0.1"]


def test_outside_names_resolve_if_a_firewall_blocks_the_gateway(hosts):
    with firewall(hosts, "fib daddr type local th dport 53 drop"):
        hosts.up("walled", STACK % "")
        assert Client(hosts, "walled-web").look_up(1, "a.example") == [FOUND]


def test_an_older_agent_gets_the_port_back(hosts, client, released):
    with agent_down(hosts, next_program=released):
        assert standbys(hosts)
    hosts.until("the standby has exited", lambda: not standbys(hosts))
    # A query is lost if it arrives while the port changes hands.
    hosts.until("the older agent answers", lambda: client.ask("tasks.web", timeout=1)[1] == 1)
