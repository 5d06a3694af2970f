# SPDX-License-Identifier: Apache-2.0
"""What becomes of packets and connections when rules change, copies go and machines fail, and which addresses and ports
a stack takes. The tests share one cluster and the stack `base`. Their servers are sockets in the copies' namespaces."""

import contextlib
import functools
import select
import socket
import threading
import time

import pytest
from apart import enter, needs_root
from cluster import wait_until
from images import tool
from rig import PATIENCE
from stack_hosts import OUTSIDE, StackHosts, fetch, network_inside, network_of, who

pytestmark = needs_root
SERVED_S = 5  # after its port is published
TIMEOUTS = "net.netfilter.nf_conntrack_tcp_timeout_established={} net.netfilter.nf_conntrack_tcp_timeout_close_wait={}"


def service(name: str, where: str, more: str = "", drain: str = "0s") -> str:
    deploy = f"{{placement: {{constraints: [node.hostname {where}]}}, update_config: {{monitor: 0s}}}}"
    usual = f"image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: {drain}, deploy: {deploy}"
    return f"  {name}: {{{usual}, {more}}}\n"


BASE = "services:\n" + service("client", "== a1", "ports: ['8000:8000']")


@pytest.fixture(scope="module")
def hosts():
    enter("test_packets")
    with StackHosts() as made:
        made.up("base", BASE)
        for agent in made.agents:
            wait_until(f"port 8000 of {agent.name}", PATIENCE, functools.partial(who, agent.host, 8000))
        yield made


@pytest.fixture
def held():
    with contextlib.ExitStack() as sockets:
        yield sockets.enter_context


def inside(hosts: StackHosts, name: str):
    return network_of(network_inside(hosts, hosts.copies(name)[0]))


def udp_server(place, port: int) -> socket.socket:
    with place:
        server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("", port))
    return server


@contextlib.contextmanager
def device(targets: list):
    """Sends each target its own address, always from one port."""
    over = threading.Event()

    def send() -> None:
        while not over.wait(0.1):
            for host, port in targets:
                sock.sendto(host.encode(), (host, port))

    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        thread = threading.Thread(target=send)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()


def hears(server: socket.socket, wanted: set) -> None:
    heard, end = set(), time.monotonic() + SERVED_S
    while heard < wanted and select.select([server], [], [], max(0, end - time.monotonic()))[0]:
        heard.add(server.recv(99).decode())
    assert heard == wanted


def test_a_device_that_keeps_sending_follows_its_port(hosts, held):
    a1, a2, a3 = hosts.agents
    machines = {a1.host, a2.host}

    def publish(first: str, second: str) -> None:
        both = service("first", "== a2", f"ports: [{first}]") + service("second", "== a2", f"ports: [{second}]")
        hosts.up("udp", "services:\n" + both)

    with device([(agent.host, 5140) for agent in hosts.agents]):
        a3.kill()
        a3.reap()
        publish("5140:514/udp", "")
        server = held(udp_server(inside(hosts, "udp-first"), 514))
        hears(server, machines)
        a3.start()
        machines.add(a3.host)
        wait_until("the rules of a3", PATIENCE, lambda: "udp . 5140" in hosts.on(a3, "nft", "list", "ruleset"), 0.2)
        hears(server, machines)
        publish("", "5140:515/udp")
        hears(held(udp_server(inside(hosts, "udp-second"), 515)), machines)
        hosts.down("udp")
        hears(held(udp_server(network_of(hosts.namespace(a1)), 5140)), {a1.host})


def test_a_port_with_mode_host_keeps_the_clients_address(hosts):
    a1, a2, _ = hosts.agents
    ports = "ports: [{target: 8000, published: 80, mode: host}], healthcheck: {x-tcp: true, interval: 1s}"
    edge = "services:\n" + service("proxy", "== a2", ports + ", environment: {V: VERSION}")
    for version in "one", "two":
        done = hosts.up("edge", edge.replace("VERSION", version))
        assert "note:" not in done.stdout + done.stderr
        wait_until(version, PATIENCE, lambda version=version: who(a2.host)[1:] == [version, OUTSIDE])
    assert "unchanged" in hosts.up("edge", edge.replace("VERSION", "two"), "--plan").stdout
    assert f"{a2.host}:80" in hosts.cli("ps", "edge-proxy").stdout
    with pytest.raises(ConnectionRefusedError):
        fetch(a1.host, 80)
    for rival in ports, "ports: ['80:8000']":
        done = hosts.up("rival", "services:\n" + service("one", "== a1", rival), status=1)
        assert "already published by edge-proxy" in done.stderr
    hosts.down("edge")


def test_services_with_one_port_of_mode_host_get_a_machine_each(hosts):
    ports = "ports: [{target: 8000, published: 5432, mode: host}]"
    text = "services:\n" + service("one", "!= a1", ports) + service("two", "!= a1", ports)
    hosts.up("pair", text)
    for name in "pair-one", "pair-two":
        copy = hosts.copies(name)[0]
        answer = wait_until(name, PATIENCE, functools.partial(who, hosts.agent_of(copy).host, 5432))
        assert answer == [copy["task"], OUTSIDE]
    hosts.up("pair", text + service("three", "!= a1", ports), "--detach")
    assert "the host-mode port to pair-" in hosts.cli("why", "pair-three", status=None).stdout
    hosts.cli("scale", "pair-one", "0")
    wait_until("the third", PATIENCE, lambda: hosts.copies("pair-three"), 0.2)
    hosts.down("pair")


def test_mode_host_gives_no_port_that_could_not_be_published(hosts, held):
    a2 = hosts.agents[1]
    text = "services:\n" + service("one", "== a2", "ports: [{target: 8000, published: PORT, mode: host}]")
    done = hosts.up("taker", text.replace("PORT", "22"), "--plan", status=None)
    assert "no agent offers the port 22" in done.stdout + done.stderr
    with network_of(hosts.namespace(a2)):
        server = held(socket.create_server(("", 2222)))
    hosts.up("taker", text.replace("PORT", "2222"))
    hosts.alarm("PUBLIC_PORT_TAKEN", "a2: cannot publish public port 2222/tcp")
    server.settimeout(PATIENCE)
    held(socket.create_connection((a2.host, 2222), PATIENCE))
    held(server.accept()[0])
    hosts.down("taker")


def test_the_plan_says_which_address_a_copy_sees(hosts):
    done = hosts.up("base", BASE, "--plan")
    assert "appear to come from a private network_pool address" in done.stdout + done.stderr


@pytest.mark.parametrize("address", ["10.200.5.5", "10.208.77.7"])
def test_a_server_in_an_unused_part_of_a_pool_is_reached_and_served(hosts, held, address):
    a1, a2, _ = hosts.agents
    tool("ip", "address", "add", f"{address}/32", "dev", "hub")
    server = held(socket.create_server((address, 0)))
    server.settimeout(PATIENCE)
    for place in inside(hosts, "base-client"), network_of(hosts.namespace(a1)):
        with place:
            held(socket.create_connection(server.getsockname(), PATIENCE))
        assert held(server.accept()[0]).getpeername()[0] == a1.host
    for agent in a1, a2:
        client = held(socket.create_connection((agent.host, 8000), PATIENCE, (address, 0)))
        client.sendall(b"GET /cgi-bin/who HTTP/1.0\r\n\r\n")
        assert b" 200 " in client.recv(99)


def connections_open(hosts: StackHosts, held, name: str, port: int) -> list:
    """Pairs of client and server: through a public port, and to the virtual address from a copy and from a host."""
    a1 = hosts.agents[0]
    virtual = hosts.view(name)["services"][0]["virtual_address"], 9000
    with inside(hosts, name):
        server = socket.create_server(("", 9000))
    server.settimeout(PATIENCE)
    ways = [
        (contextlib.nullcontext(), (a1.host, port)),
        (inside(hosts, "base-client"), virtual),
        (network_of(hosts.namespace(a1)), virtual),
    ]
    pairs = []
    for place, target in ways:
        with place:
            client = wait_until("a connection", PATIENCE, functools.partial(socket.create_connection, target, PATIENCE))
        pairs.append((held(client), held(server.accept()[0])))
    server.close()
    return pairs


def all_live(pairs: list) -> None:
    for client, server in pairs:
        server.sendall(b"news")
        assert client.recv(9) == b"news"


JOINED = "networks: {default: {external: true, name: base_default}}\n"


def test_a_connection_lives_as_long_as_its_copy(hosts, held):
    """The kernels forget an idle connection after 4 s here. It waits for longer than that, and than a copy's grace."""
    a1, a2, _ = hosts.agents
    hosts.up("long", "services:\n" + service("db", "== a2", "ports: ['9001:9000']", drain="10m") + JOINED)
    for agent in a1, a2:
        hosts.on(agent, "sysctl", *TIMEOUTS.format(4, 4).split())
    pairs = connections_open(hosts, held, "long-db", 9001)
    pairs[1][0].shutdown(socket.SHUT_WR)
    time.sleep(7)
    all_live(pairs)
    for agent in a1, a2:
        hosts.on(agent, "sysctl", *TIMEOUTS.format(432000, 60).split())
    all_live(pairs)
    hosts.cli("scale", "long-db", "0", "--detach")
    wait_until("the drain", PATIENCE, lambda: "9001 : goto refuse" in hosts.on(a1, "nft", "list", "ruleset"), 0.2)
    a1.kill()
    a1.reap()
    a1.start()
    time.sleep(7)
    all_live(pairs)


def test_a_connection_is_reset_when_the_copy_of_a_machine_without_power_is_replaced(hosts, held):
    a3 = hosts.agents[2]
    hosts.cli("agent", "drain", "a2")
    hosts.up("lost", "services:\n" + service("db", "!= a1", "ports: ['9002:9000']") + JOINED)
    hosts.cli("agent", "undrain", "a2")
    waiting, asking = (connections_open(hosts, held, "lost-db", 9002) for _ in range(2))
    tool("ip", "link", "set", a3.name, "down")
    hosts.alarm("NETWORK_PEER_SILENT", f"a1: {a3.host}")
    for client, _ in asking:
        client.sendall(b"request")
    assert select.select([client for client, _ in waiting + asking], [], [], 2)[0] == []
    hosts.cli("config", "set", "agent_timeout_ms", "10000")
    wait_until("another copy", PATIENCE, lambda: [one["host"] for one in hosts.copies("lost-db")] == ["a2"], 0.3)
    for client, _ in waiting + asking:
        with pytest.raises(ConnectionResetError):
            client.recv(9)
