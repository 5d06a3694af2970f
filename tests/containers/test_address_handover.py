# SPDX-License-Identifier: Apache-2.0
"""Planned moves of the floating address with VRRP, and the warning about its peers. The hosts have two interfaces, and
a global BusyBox web server stands in for the proxy. The tests depend on their order."""

import contextlib
import re
import socket
from collections.abc import Iterator

import floating_ip
import pytest
from apart import enter, needs_root
from cluster import Node, wait_until
from public_network import PUBLIC_IP, PublicNetwork
from rig import PATIENCE
from stack_hosts import Load, StackHosts, who

pytestmark = needs_root
TRAEFIK, KEEPALIVED = "proxy-traefik", "floating-ip-keepalived"
PROXY = """
services:
  traefik:
    image: IMAGE
    command: SERVE
    ports: [{published: 80, target: 8000, mode: host}]
    restart: always
    stop_signal: SIGKILL
    x-all-networks: true
    x-proxy: routes
    x-drain: 10m
    deploy: {mode: global, update_config: {monitor: 0s}, placement: {constraints: [node.hostname != EXCLUDED]}}
"""


@pytest.fixture(scope="module")
def hosts():
    enter("test_address_handover")
    floating_ip.host_programs_install()
    with StackHosts() as made:
        made.public = PublicNetwork(made)
        for agent in made.agents:
            made.on(agent, "sysctl", "-w", "net.ipv4.conf.all.rp_filter=1")
        made.up("proxy", PROXY.replace("EXCLUDED", "none").replace("10m", "5s"))
        yield made
        print(made.cli("logs", KEEPALIVED, status=None).stdout)


def address_up(hosts, peers: list[Node]) -> None:
    variables = {"FLOATING_IP": PUBLIC_IP, "FLOATING_EVERY_HOST": "true", "FLOATING_PEERS_ALL": "true"}
    listed = ",".join(agent.host for agent in peers)
    hosts.cli("up", "-p", "floating-ip", "-f", floating_ip.EXAMPLE / "host.yaml", FLOATING_PEERS=listed, **variables)


def holder(hosts, other_than: Node | None = None) -> Node:
    def find() -> Node | None:
        found = [agent for agent in hosts.agents if hosts.on(agent, "ip", "address", "show", "to", PUBLIC_IP)]
        return found[0] if len(found) == 1 and found[0] is not other_than else None

    return wait_until("one holder", PATIENCE, find, 0.2)


def peer_warnings(hosts) -> list[str]:
    warnings = hosts.cluster.status().get("warnings", [])
    return [one["text"] for one in warnings if one["code"] == "FLOATING_IP_PEERS_OUTDATED"]


@contextlib.contextmanager
def moving(hosts) -> Iterator[Node]:
    """Yields the holder. A request that it has begun to receive is completed after the address has left it."""
    old = holder(hosts)
    task = wait_until("the site", PATIENCE, lambda: who(PUBLIC_IP, timeout=1), 0.2)[0]
    with socket.create_connection((PUBLIC_IP, 80), PATIENCE) as connection:
        connection.sendall(b"GET /cgi-bin/who HTTP/1.0\r\n")
        yield old
        holder(hosts, other_than=old)
        wait_until("another proxy", PATIENCE, lambda: who(PUBLIC_IP, timeout=1)[0] != task, 0.2)
        connection.sendall(b"\r\n")
        assert task in connection.makefile().read()


def test_a_host_that_is_not_a_peer_raises_a_warning(hosts):
    address_up(hosts, hosts.agents[:2])
    [text] = wait_until("the warning", PATIENCE, lambda: peer_warnings(hosts), 0.2)
    assert "cannot move to a3" in text
    hosts.cli("status")


def test_adding_a_peer_leaves_the_address_and_its_connections_alone(hosts):
    old = holder(hosts)
    task = wait_until("the site", PATIENCE, lambda: who(PUBLIC_IP, timeout=1), 0.2)[0]
    with socket.create_connection((PUBLIC_IP, 80), PATIENCE) as connection, Load([PUBLIC_IP]) as load:
        connection.sendall(b"GET /cgi-bin/who HTTP/1.0\r\n")
        address_up(hosts, hosts.agents)
        load.goes_on()
        connection.sendall(b"\r\n")
        assert task in connection.makefile().read()
    assert not load.failures and {answer[0] for answer in load.answers} == {task}
    assert holder(hosts) is old and not peer_warnings(hosts)


def test_busy_tasks_cannot_starve_the_copy_that_holds_the_address(hosts):
    specs = [path.read_bytes() for path in holder(hosts).dir.glob("**/containers/*/*/spec")]
    heavy = [spec for spec in specs if re.search(rb"cpu\W65536", spec)]
    assert heavy and all(b"floating-ip.sh" in spec for spec in heavy)


def test_maintenance_drains_the_proxy_first_and_leaves_no_drain(hosts):
    old = holder(hosts)
    hosts.cli("maintenance", "add", old.name)
    with Load([PUBLIC_IP]) as load:
        hosts.cli("maintenance", "down", old.name, "--wait")
        holder(hosts, other_than=old)
        load.goes_on()
    assert not load.failures
    hosts.cli("maintenance", "up", old.name)
    wait_until("all copies", PATIENCE, lambda: len(hosts.copies(TRAEFIK)) == len(hosts.copies(KEEPALIVED)) == 3, 0.2)


def test_the_address_leaves_a_proxy_that_is_being_removed(hosts):
    hosts.down("proxy")
    hosts.up("proxy", PROXY.replace("EXCLUDED", "none"))
    with moving(hosts) as old:
        hosts.up("proxy", PROXY.replace("EXCLUDED", old.name), "--detach")


def test_a_drain_keeps_open_connections(hosts):
    with moving(hosts) as old:
        hosts.cli("agent", "drain", old.name)


def test_a_removed_peer_raises_a_warning(hosts):
    current = holder(hosts)
    removed = next(agent for agent in hosts.agents if agent is not current)
    hosts.cli("agent", "gone", removed.name, "--force")
    [text] = wait_until("the warning", PATIENCE, lambda: peer_warnings(hosts), 0.2)
    assert f"{removed.name}, which has left the cluster" in text


def test_a_kill_leaves_no_rules(hosts):
    def tables() -> list[Node]:
        return [agent for agent in hosts.agents if "floating_ip" in hosts.on(agent, "nft", "list", "tables")]

    assert tables()
    hosts.cli("compose", "-p", "floating-ip", "kill")
    wait_until("no table", PATIENCE, lambda: not tables(), 0.2)
