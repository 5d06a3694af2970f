# SPDX-License-Identifier: Apache-2.0
"""Apps of Marathon find each other by the names of Mesos-DNS and DC/OS, and the CLI names what does not work."""

import json
import subprocess

import pytest
from apart import enter, name_server, needs_root, one_agent
from cluster import wait_until
from images import tool
from marathon_api import call
from rig import PATIENCE, WHERE

pytestmark = needs_root
AGENT, UPSTREAM = "127.64.0.53", "10.1.1.3"
SLEEPER = {"cmd": "exec sleep 900", "cpus": 0.1, "mem": 32}
DB = {
    "id": "/shop/db",
    "instances": 2,
    "portDefinitions": [
        {"port": 0, "name": "sql", "labels": {"VIP_0": "/shop/db:5432"}},
        {"port": 0},
        {"port": 0, "protocol": "udp"},
    ],
    **SLEEPER,
}
VIP = "shopdb.marathon.l4lb.thisdcos.directory"


@pytest.fixture(scope="module")
def c():
    enter("app_names")
    (WHERE / "resolv.conf").write_text(f"nameserver {UPSTREAM}\noptions timeout:30\n")
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    tool("ip", "address", "add", f"{UPSTREAM}/32", "dev", "lo")
    ipam = {"type": "host-local", "subnet": "10.99.0.0/24", "dataDir": str(WHERE / "addresses")}
    (WHERE / "cni").mkdir()
    blue = {"cniVersion": "0.4.0", "name": "blue", "type": "bridge", "bridge": "blue0", "ipam": ipam}
    (WHERE / "cni/blue.conf").write_text(json.dumps(blue))
    with name_server(UPSTREAM, "192.0.2.7"), one_agent("c", "--dns", "--cni-config", str(WHERE / "cni")) as tasks:
        tasks.framework.close()
        up(tasks.cluster, DB)
        yield tasks.cluster


def file_of(app: dict) -> str:
    (WHERE / "app.json").write_text(json.dumps(app))
    return str(WHERE / "app.json")


def up(c, app: dict) -> str:
    return c.conclave("up", file_of({"user": "root", **app}), "--wait", "2m", status=0, timeout=2 * PATIENCE).stderr


def dig(name: str, kind: str = "A") -> list:
    words = ["dig", "-r", f"@{AGENT}", "+tries=1", "+timeout=30", "+short", name, kind]
    return sorted(subprocess.run(words, capture_output=True, text=True, check=True).stdout.splitlines())


def tasks_of(c, app: str) -> list:
    return call(c.masters[0], "GET", f"/v2/apps/{app}/tasks")["tasks"]


def test_a_task_finds_its_peer_and_the_plan_names_the_rest(c):
    names = "db-shop.marathon.mesos", VIP, "shop-db.conclave"
    command = f"for n in {' '.join(names)}; do getent hosts $n || echo none for $n; done; echo end; exec sleep 900"
    said = up(c, {**SLEEPER, "id": "/shop/client", "cmd": command})
    assert f"{VIP} does not resolve here" in said
    assert "such as db-shop.marathon.mesos resolve only on agents started with --dns" in said
    wait_until("its lines", PATIENCE, lambda: "end" in c.conclave("logs", "shop-client").stdout, 0.2)
    log = c.conclave("logs", "shop-client").stdout
    assert [line.split()[-2:] for line in log.splitlines()[:3]] == [
        [c.agents[0].host, names[0]],
        ["for", VIP],
        [c.agents[0].host, names[2]],
    ]


def test_import_names_a_virtual_address(c):
    said = c.conclave("import", "marathon", file_of(DB), status=0).stdout
    assert f"labels/VIP_0: virtual IPs are not supported, so {VIP} does not reach this app" in said


def test_each_form_of_the_name_gives_the_machine(c):
    zones = ["mesos", "slave.mesos", *(f"{kind}ip.dcos.thisdcos.directory" for kind in ("auto", "agent", "container"))]
    for name in "DB.Shop.marathon.mesos", *(f"db-shop.marathon.{zone}" for zone in zones):
        assert dig(name) == [c.agents[0].host], name
    assert dig("shop-db.marathon.mesos") == []


def test_srv_records_have_every_port(c):
    def ports(name: str) -> list:
        return sorted(int(record.split()[2]) for record in dig(name, "SRV"))

    first, second, datagrams = zip(*(task["ports"] for task in tasks_of(c, "shop/db")), strict=True)
    wait_until("both tasks", PATIENCE, lambda: ports("_db-shop._tcp.marathon.mesos") == sorted(first + second))
    assert ports("_sql._db-shop._tcp.marathon.mesos") == sorted(first)
    assert ports("_db-shop._udp.marathon.slave.mesos") == sorted(datagrams)
    assert dig(dig("_db-shop._tcp.marathon.mesos", "SRV")[0].split()[3]) == [c.agents[0].host]


def test_on_a_network_of_its_own_a_name_gives_the_container(c):
    networks = [{"mode": "container", "name": "blue"}]
    up(c, {"id": "/own", "container": {"type": "MESOS", "portMappings": []}, "networks": networks, **SLEEPER})
    (task,) = tasks_of(c, "own")
    address = task["ipAddresses"][0]["ipAddress"]
    assert address.startswith("10.99.0.")
    assert dig("own.marathon.mesos") == dig("own.marathon.containerip.dcos.thisdcos.directory") == [address]
    assert dig("own.marathon.agentip.dcos.thisdcos.directory") == [c.agents[0].host]


def test_a_newer_app_cannot_take_a_name_until_the_older_one_is_gone(c):
    def ports() -> list:
        return [int(record.split()[2]) for record in dig("_api-pay._tcp.marathon.mesos", "SRV")]

    up(c, {"id": "/pay/api", "portDefinitions": [{"port": 0}], **SLEEPER})
    up(c, {"id": "/api-pay", "role": "other", "portDefinitions": [{"port": 0}], **SLEEPER})
    assert ports() == tasks_of(c, "pay/api")[0]["ports"]
    call(c.masters[0], "DELETE", "/v2/apps/pay/api?force=true")
    wait_until("the newer one", PATIENCE, lambda: ports() == tasks_of(c, "api-pay")[0]["ports"], 0.5)


def test_an_older_service_cannot_take_a_name_by_claiming_the_apps_id(c):
    def put(more: dict) -> None:
        service = {"command": "exec sleep 900", "user": "root", "x-role": "other", "deploy": {"replicas": 0}}
        call(c.masters[0], "PUT", "/conclave/v1/services/older", service | more)

    put({})
    up(c, {"id": "/bank/api", **SLEEPER})
    put({"x-marathon": {"id": "/bank/api"}})
    assert dig("api-bank.marathon.mesos") == [c.agents[0].host]
