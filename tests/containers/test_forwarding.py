# SPDX-License-Identifier: Apache-2.0
"""What a host forwards while it runs stacks and bridged tasks. The machine a1 has a private network behind it, to which
the outside has a route through a1."""

import socket
import subprocess

import pytest
from apart import enter, needs_root
from cluster import wait_until
from images import tool
from rig import PATIENCE
from stack_hosts import OUTSIDE, StackHosts, kernel_inventory, network_of, who

pytestmark = needs_root
PRIVATE = "10.78.0"
STACK = """
services:
  web:
    image: IMAGE
    command: SERVE
    stop_signal: SIGKILL
    x-drain: 0s
    ports: ["80:8000"]
    deploy: {replicas: 12, placement: {constraints: [node.hostname == a2]}, update_config: {monitor: 0s}}
"""
CLIENT = """
services:
  client:
    image: IMAGE
    command: SERVE
    stop_signal: SIGKILL
    deploy: {placement: {constraints: [node.hostname == a1]}}
"""


@pytest.fixture(scope="module")
def hosts():
    enter("test_forwarding")
    made = StackHosts(agents=2)
    a1 = made.agents[0]
    tool("ip", "netns", "add", "private")
    made.on(a1, "ip", "link", "add", "eth1", "up", "type", "veth", "peer", "eth0", "netns", "private")
    made.on(a1, "ip", "address", "add", f"{PRIVATE}.1/24", "dev", "eth1")
    line = f"ip link set eth0 up; ip address add {PRIVATE}.2/24 dev eth0; ip route add default via {PRIVATE}.1"
    tool("nsenter", "--net=/run/netns/private", "sh", "-ec", line)
    tool("ip", "route", "add", f"{PRIVATE}.0/24", "via", a1.host)
    for agent in made.agents:
        made.on(agent, "sysctl", "-w", "net.ipv4.ip_forward=0", "net.ipv4.conf.default.forwarding=0")
    with made:
        yield made


@pytest.fixture
def server():
    with network_of("/run/netns/private"):
        sock = socket.socket(type=socket.SOCK_DGRAM)
    with sock:
        sock.bind(("", 9999))
        yield sock


def is_routed(server: socket.socket) -> bool:
    server.settimeout(0.5)
    with socket.socket(type=socket.SOCK_DGRAM) as neighbour:
        neighbour.sendto(b"x", (f"{PRIVATE}.2", 9999))
    try:
        return server.recv(9) == b"x"
    except TimeoutError:
        return False


def settings(hosts: StackHosts) -> set:
    return set(hosts.on(hosts.agents[0], "sh", "-c", "cat /proc/sys/net/ipv4/conf/*/forwarding").split())


def answer(host: str, port: int = 80) -> list:
    return wait_until("an answer", PATIENCE, lambda: who(host, port, timeout=1), 0.2)


def is_clean(hosts: StackHosts) -> bool:
    try:
        return settings(hosts) == {"0"} and not kernel_inventory(lambda *words: hosts.on(hosts.agents[0], *words))
    except subprocess.CalledProcessError:  # An interface has gone while it was read, so the caller looks again.
        return False


def test_a_host_forwards_only_the_packets_of_stacks_and_none_afterwards(hosts, server):
    a1 = hosts.agents[0]
    hosts.up("client", CLIENT)
    hosts.up("site", STACK.replace("12", "1"))
    assert answer(a1.host)
    assert not is_routed(server)
    with network_of("/run/netns/private"):
        assert answer(f"{PRIVATE}.1")
    with socket.create_server((OUTSIDE, 0)) as outside:
        outside.settimeout(PATIENCE)
        hosts.inside("client-client", f"nc {OUTSIDE} {outside.getsockname()[1]} -e true")
        assert outside.accept()[1][0] == a1.host

    hosts.on(a1, "nft", "flush", "ruleset")
    wait_until("the table is back", PATIENCE, lambda: "conclave_host" in hosts.on(a1, "nft", "list", "tables"), 0.2)
    assert not is_routed(server)

    hosts.down("site")
    hosts.down("client")
    wait_until("nothing is left", PATIENCE, lambda: is_clean(hosts), 0.2)
    assert not is_routed(server)


def test_a_host_forwards_what_its_own_settings_say(hosts, server):
    a1 = hosts.agents[0]
    hosts.up("client", CLIENT)
    for setting in "conf.eth0.forwarding", "ip_forward":  # The second is what Docker writes at its start.
        hosts.on(a1, "sysctl", "-w", f"net.ipv4.{setting}=1")
        wait_until("the host routes", PATIENCE, lambda: is_routed(server))
        hosts.on(a1, "sysctl", "-w", f"net.ipv4.{setting}=0")
        wait_until("it routes no more", PATIENCE, lambda: "2" in settings(hosts) and not is_routed(server))
    hosts.on(a1, "sysctl", "-w", "net.ipv4.ip_forward=1")
    hosts.down("client")
    wait_until("no table", PATIENCE, lambda: not kernel_inventory(lambda *words: hosts.on(a1, *words)), 0.2)
    assert is_routed(server)
    hosts.on(a1, "sysctl", "-w", "net.ipv4.ip_forward=0")


def test_a_bridged_task_makes_no_router_of_its_host(hosts, server):
    a1 = hosts.agents[0]
    flags = "--image", hosts.image, "--port", "8000", "--constraint", "node.hostname==a1", "--wait", f"{PATIENCE}s"
    hosts.cli("run", "--name", "bridged", *flags, "httpd -f -p 8000 -h /www")
    assert answer(a1.host, hosts.copies("bridged")[0]["ports"][0]["port"])
    assert not is_routed(server)
