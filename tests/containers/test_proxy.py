# SPDX-License-Identifier: Apache-2.0
"""Types docs/FLOATING-IP.md on hosts with two interfaces, with the real keepalived and mocks of the clouds.

A BusyBox web server stands in for Traefik, which test_https.py runs. failover.py has the power cuts. The tests depend
on their order."""

import json

import floating_ip
import pytest
from apart import enter, needs_root
from cluster import TOP, wait_until
from floating_site import dropping
from images import entry
from openstack_mock import OpenStack
from public_network import GATEWAY, PUBLIC_IP, PublicNetwork
from rig import PATIENCE, WHERE
from stack_hosts import StackHosts, who
from testbed import Testbed
from testbed.busybox import busybox_image
from typist import replaced, typist

pytestmark = needs_root
PROXY, KEEPALIVED = "proxy-traefik", "floating-ip-keepalived"


@pytest.fixture(scope="module")
def hosts():
    enter("test_proxy")
    floating_ip.host_programs_install()
    with StackHosts(agents=2, tls=True, agent_flags=("--host-paths", str(WHERE))) as made:
        made.public = PublicNetwork(made)
        yield made
        print(made.cli("logs", KEEPALIVED, status=None).stdout)


@pytest.fixture(scope="module")
def user(hosts):
    """Has deployed an edited copy of the example."""
    made = typist("FLOATING-IP.md", "home", hosts.cluster)
    made.run("conclave proxy status", "not deployed; run conclave proxy up", status=1)
    (WHERE / "traefik").mkdir()
    image = busybox_image(WHERE / "traefik", entry("bin/traefik", b"#!/bin/sh\nexec httpd -f -p 0.0.0.0:80 -h /www\n"))
    example = (TOP / "examples/proxy/compose.yaml").read_text()
    edits = ("traefik:v3.8", image), ("INFO", "DEBUG"), ("x-failover: {volume-size: 128M}", "x-backup: true")
    made.write("compose.yaml", replaced(example, *edits))
    made.run("conclave user add proxy view >token")
    made.run(f"conclave proxy up --image {image}", "user proxy already exists", status=1)
    made.run("conclave secret set proxy-token token && conclave up")
    return made


def tasks(hosts, service: str) -> list[str]:
    return sorted(copy["task"] for copy in hosts.copies(service))


def proxy_host(hosts):
    return hosts.agent_of(hosts.copies(PROXY)[0])


def settled(hosts) -> None:
    wanted = [{"address": PUBLIC_IP, "holders": [proxy_host(hosts).name]}]
    wait_until("the holder", PATIENCE, lambda: hosts.cluster.status().get("floating_ips") == wanted, 0.3)
    assert GATEWAY in wait_until("the site", PATIENCE, lambda: who(PUBLIC_IP, timeout=1), 0.2)
    assert not [code for code, _ in hosts.alarms() if code.startswith("FLOATING")]


def is_rolled_back(hosts, change) -> None:
    """The masters undo the change without a client."""

    def state() -> tuple:
        [row] = hosts.view(KEEPALIVED)["services"]
        return row["version"], row["status"], len(hosts.copies(KEEPALIVED))

    version, before = state()[0], tasks(hosts, KEEPALIVED)
    change()
    wait_until("a new copy", PATIENCE, lambda: tasks(hosts, KEEPALIVED) != before, 0.1)
    wait_until("the rollback", PATIENCE, lambda: state() == (version, "running", len(before)), 0.2)
    settled(hosts)


def test_failover_is_added_where_the_masters_accept_it(hosts):
    """Agents on loopback addresses accept x-failover without DRBD. The result must equal the example."""
    example = WHERE / "example.yaml"
    example.write_text(replaced((TOP / "examples/proxy/compose.yaml").read_text(), ("traefik:v3.8", hosts.image)))
    with Testbed(WHERE / "loopback", 1, 1, tls=True) as bed:
        bed.cli("agent", "drain", "a1")  # The image has no Traefik, so a started copy would roll the update back.
        bed.cli("proxy", "up", "-d", "--image", hosts.image, "--no-failover")
        assert not bed.json("proxy", "status", status=None)["failover"]
        assert "will not survive" not in bed.cli("proxy", "up", "-d").stderr
        assert bed.json("proxy", "status", status=None)["failover"]
        assert f"{PROXY}: update" not in bed.cli("up", "--plan", example).stdout
        assert "already has failover" in bed.cli("proxy", "up", "--no-failover", status=1).stderr


def test_invalid_flags_change_nothing(hosts, user):
    for flags, message in (
        (f"--address {PUBLIC_IP}/24", "invalid --address"),
        (f"--address {hosts.agents[0].host}", "is the address of a1"),
        (f"--address {PUBLIC_IP} --peers a1", "invalid --peers"),
        (f"--address {PUBLIC_IP} --cloud other", "unknown cloud"),
        (f"--address {PUBLIC_IP} --cloud hetzner", "HCLOUD_TOKEN"),
        ("--interface eth1", "require --address"),
        ("--acme-server pebble", "invalid --acme-server"),
    ):
        user.run(f"conclave proxy up {flags}", message, status=64)
    user.run(f"conclave proxy up --address {PUBLIC_IP} --acme-ca missing.pem", "missing.pem", status=1)
    assert KEEPALIVED not in user.run("conclave ps")


def test_an_adopted_proxy_keeps_running_and_gets_the_address_on_the_public_interface(hosts, user):
    before = tasks(hosts, PROXY)
    user.type("proxy up", f"{PROXY}: unchanged", "will not survive.*DRBD", f"{PUBLIC_IP} is held by")
    settled(hosts)
    assert PUBLIC_IP in hosts.on(proxy_host(hosts), "ip", "address", "show", "eth1")
    user.type("proxy status", f"{PUBLIC_IP} is held by {proxy_host(hosts).name}")
    user.run("conclave proxy up -d", f"{KEEPALIVED}: unchanged")
    assert "x-backup" not in user.run("conclave up --plan", f"{PROXY}: unchanged")
    assert tasks(hosts, PROXY) == before


def test_blocked_vrrp_raises_an_alarm_and_stops_nothing(hosts, user):
    before = tasks(hosts, KEEPALIVED)
    with dropping(hosts, hosts.agents[0], "ip protocol vrrp", "ip protocol vrrp"):
        hosts.alarm("FLOATING_IP_CONFLICT", "a1")
        user.run("conclave proxy status", "IP protocol 112", status=2)
    settled(hosts)
    assert tasks(hosts, KEEPALIVED) == before


def test_hetzner_needs_no_vrrp_and_a_read_only_token_is_reported_before_it_is_needed(hosts, user):
    with hosts.public.hetzner() as cloud, dropping(hosts, hosts.agents[0], "ip protocol vrrp", "ip protocol vrrp"):
        user.variables["HCLOUD_ENDPOINT"] = cloud.variables["HCLOUD_ENDPOINT"]
        user.write("hetzner-token", cloud.token)
        user.type("--cloud hetzner")
        settled(hosts)
        assert cloud.token not in user.run(f"conclave inspect {KEEPALIVED}; conclave logs {KEEPALIVED}")
        user.run("HCLOUD_TOKEN=unrelated conclave proxy up -d", f"{KEEPALIVED}: unchanged")

        replace_token = f"HCLOUD_TOKEN={cloud.read_only_token} conclave proxy up --cloud hetzner"
        user.run(replace_token, "HTTP 403", "rolled back", status=1)
        user.run("conclave proxy up", f"{KEEPALIVED}: unchanged")
        settled(hosts)

        is_rolled_back(hosts, lambda: user.run(f"{replace_token} --detach"))
        assert who(PUBLIC_IP)
        assert cloud.assignments == [hosts.public.addresses[proxy_host(hosts)]]


def test_openstack_replaces_the_hook_whose_cloud_is_gone(hosts, user):
    links = {agent.name: hosts.on(agent, "ip", "-json", "link", "show", "eth1") for agent in hosts.agents}
    ports = {name: json.loads(link)[0]["address"] for name, link in links.items()}
    with OpenStack(GATEWAY, PUBLIC_IP, ports) as cloud:
        user.variables |= cloud.variables
        user.type("--cloud openstack")
        wait_until("the association", PATIENCE, lambda: cloud.floating["port_id"] == proxy_host(hosts).name, 0.2)
        settled(hosts)


def test_only_the_holder_calls_a_custom_hook_and_keeps_the_address_when_it_fails(hosts, user):
    calls = WHERE / "calls"
    script = f'#!/bin/sh\necho "$@" >>{calls}\necho quota exceeded >&2\ntest $(wc -l <{calls}) = 1\n'
    user.write("move-ip.sh", script)
    user.run("conclave proxy up -d --hook move-ip.sh")
    hosts.alarm("FLOATING_IP_FAILED", "quota exceeded")
    assert who(PUBLIC_IP)
    assert set(calls.read_text().splitlines()) == {f"{PUBLIC_IP} {hosts.public.addresses[proxy_host(hosts)]} eth1"}
    user.run("conclave proxy up -d", f"{KEEPALIVED}: unchanged")
    user.finish()
    wait_until("no address", PATIENCE, lambda: not hosts.cluster.status().get("floating_ips"), 0.3)
