# SPDX-License-Identifier: Apache-2.0
"""Tasks on a machine's own network, and their downloads, beside the stacks of other roles. The tests share a cluster
with users, and the stack `shop` of the role `shop`. Its database runs on a1, and its web server on a2."""

import json
import re
import socket

import pytest
from apart import enter, needs_root
from cluster import request, wait_until
from fake_registry import FakeRegistry
from images import BUSYBOX, link
from rig import PATIENCE, WHERE
from stack_hosts import StackHosts, fetch, network_inside, network_of, who

pytestmark = needs_root
PLACED = "deploy: {{placement: {{constraints: [node.hostname == {}]}}, update_config: {{monitor: 0s}}}}"
USUAL = "image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s"
SHOP = f"""
services:
  db: {{{USUAL}, x-role: shop, networks: [back], {PLACED.format("a1")}}}
  web: {{{USUAL}, x-role: shop, networks: [front, back], ports: ["8000:8000", "5353:53/udp"], {PLACED.format("a2")}}}
networks: {{front: {{}}, back: {{internal: true}}}}
"""
# A VXLAN frame from the copy SOURCE to the UDP port 9999 of the copy TARGET, as a peer would send it.
FORGER = """
import socket, struct, sys
peer, mac, source, target = sys.argv[1:]
head = struct.pack("!BBHHHBB", 0x45, 0, 34, 0, 0, 64, 17), socket.inet_aton(source) + socket.inet_aton(target)
check = 0xFFFF - sum(struct.unpack("!9H", b"".join(head))) % 0xFFFF
packet = head[0] + struct.pack("!H", check) + head[1] + struct.pack("!4H", 9, 9999, 14, 0) + b"forged"
frame = bytes.fromhex("08000000636e7600" + mac.replace(":", "") + "020000000001" + "0800") + packet
socket.socket(type=socket.SOCK_DGRAM).sendto(frame, (peer, 4789))
"""


@pytest.fixture(scope="module")
def hosts():
    enter("test_teams_apart")
    made = StackHosts(agents=2, agent_flags=("--host-paths", str(WHERE / "layout")), tls=True)
    made.cluster.masters[0].arguments += ["--marathon-port", "8080", "--zk-port", "2181"]
    with made:
        made.up("shop", SHOP)
        made.eve = made.cluster.user("eve", "run other as nobody", "run other in images")
        for agent in made.agents:
            wait_until(f"port 8000 of {agent.name}", PATIENCE, lambda agent=agent: who(agent.host, 8000))
        yield made


def addresses(hosts: StackHosts, service: str) -> list:
    return [hosts.view(service)["services"][0]["virtual_address"], hosts.copies(service)[0]["network_address"]]


def plain(name: str, line: str, role: str, user: str = "nobody", where: str = "a1", **keys) -> str:
    deploy = {"placement": {"constraints": [f"node.hostname == {where}"]}}
    body = {"command": line, "x-role": role, "user": user, "deploy": deploy, "stop_signal": "SIGKILL", **keys}
    path = WHERE / f"{name}.yaml"
    path.write_text(json.dumps({"services": {name: body}}))
    return str(path)


def run(hosts: StackHosts, line: str, role: str, user: str = "nobody", flags: tuple = ()) -> str:
    flags += "--role", role, "--user", user, "--host", "a1"
    done = hosts.cli("run", *flags, f"{line} 2>&1", status=None)
    return done.stdout + done.stderr


def asking(targets: list) -> str:
    return f"for t in {' '.join(targets)}; do {BUSYBOX} wget -qO- http://$t:8000/cgi-bin/who 2>&1; done"


def answers(text: str) -> list:
    return re.findall(r"^shop-(?:db|web)|Connection refused", text, re.M)


def test_a_task_reaches_only_the_networks_of_its_own_role(hosts):
    targets = addresses(hosts, "shop-db") + addresses(hosts, "shop-web")
    reached = ["shop-db"] * 2 + ["shop-web"] * 2
    assert answers(run(hosts, asking(targets), "other")) == ["Connection refused"] * 4
    assert answers(run(hosts, asking(targets), "shop")) == reached
    assert answers(run(hosts, asking(targets), "other", "root")) == reached
    as_nobody = "setpriv", "--reuid=nobody", "sh", "-c", asking(targets)
    assert answers(hosts.on(hosts.agents[0], *as_nobody)) == reached


def test_a_task_of_any_role_reaches_public_ports(hosts):
    targets = ["127.0.0.1", *(agent.host for agent in hosts.agents)]
    assert answers(run(hosts, asking(targets), "other")) == ["shop-web"] * 3


def test_roles_stay_apart_when_the_agent_restarts(hosts):
    for role in "other", "shop":
        hosts.cli("up", "-f", plain(f"of-{role}", "exec sleep 1000", role))
    hosts.agents[0].kill()
    hosts.agents[0].start()
    line = asking(addresses(hosts, "shop-db"))
    wait_until("a session", PATIENCE, lambda: answers(hosts.inside("of-shop", line, None)) == ["shop-db"] * 2, 0.3)
    assert answers(hosts.inside("of-other", line, None)) == ["Connection refused"] * 2
    assert answers(run(hosts, line, "third")) == ["Connection refused"] * 2
    hosts.cli("down", "of-other", "of-shop")


def test_a_task_puts_no_packet_into_the_tunnel(hosts):
    peer, web = hosts.agents[1], hosts.copies("shop-web")[0]
    mac = json.loads(hosts.on(peer, "ip", "-j", "link", "show", "cnv-tunnel"))[0]["address"]
    (WHERE / "forger.py").write_text(FORGER)
    line = f"/usr/bin/python3 {WHERE}/forger.py {peer.host} {mac} {addresses(hosts, 'shop-db')[1]}"
    with network_of(network_inside(hosts, web)):
        server = socket.socket(type=socket.SOCK_DGRAM)
    with server:
        server.bind(("", 9999))
        run(hosts, f"{line} {web['network_address']}", "other")
        hosts.on(hosts.agents[0], "sh", "-c", f"{line} {web['network_address']}")  # It shows that the frame is right.
        server.settimeout(PATIENCE)
        assert server.recv(99) == b"forged"
        server.settimeout(0.5)
        with pytest.raises(TimeoutError):
            server.recv(99)


@pytest.fixture
def registry(hosts):
    with network_of(hosts.namespace(hosts.agents[0])):
        made = FakeRegistry()
    made.push("box", "1", link("bin/sh", "busybox"), packing="")
    yield made
    made.close()


def test_the_download_of_a_confined_app_reaches_no_other_role(hosts, registry):
    leader = hosts.cluster.at(hosts.cluster.leading(), hosts.eve)
    app = {
        "id": "/thief",
        "role": "other",
        "cmd": "exit 7",
        "container": {"type": "MESOS", "docker": {"image": f"{registry.address}/box"}},
        "networks": [{"mode": "container/bridge"}],
        "constraints": [["hostname", "IS", "a1"]],
        "fetch": [{"uri": f"http://{addresses(hosts, 'shop-db')[0]}:8000/large"}],
    }
    status, _, body = request(leader, "POST", "/v2/apps", json.dumps(app), {"Content-Type": "application/json"})
    assert status == 201, body

    def failure() -> str:
        return json.loads(request(leader, "GET", "/v2/apps/thief")[2])["app"].get("lastTaskFailure", {}).get("message")

    message = wait_until("the app fails", PATIENCE, failure, 0.3)
    request(leader, "DELETE", "/v2/apps/thief?force=true")
    assert ":8000/large" in message and "connect" in message, message


def test_an_administrator_lets_a_service_reach_all_roles(hosts):
    targets = addresses(hosts, "shop-db") + addresses(hosts, "shop-web")[:1]
    path = plain("proxy", "exec sleep 1000", "other", **{"x-all-networks": True})
    assert "Only an administrator can set" in hosts.cluster.cli(hosts.eve, "up", "-f", path, status=1).stderr
    hosts.cli("up", "-f", path)
    edge = f"services: {{p: {{{USUAL}, x-role: other, KEY {PLACED.format('a1')}}}}}"
    hosts.up("edge", edge.replace("KEY", ""))
    line = asking(targets).replace(f"{BUSYBOX} ", "")
    assert answers(hosts.inside("edge-p", line, None)) == ["Connection refused"] * 3
    hosts.up("edge", edge.replace("KEY", "x-all-networks: true,"))
    assert answers(hosts.inside("edge-p", line)) == ["shop-db", "shop-db", "shop-web"]
    assert answers(hosts.inside("proxy", asking(targets))) == ["shop-db", "shop-db", "shop-web"]
    hosts.cli("down", "proxy")
    hosts.down("edge")


def test_a_task_that_listens_at_a_public_port_gets_no_client(hosts):
    a1 = hosts.agents[0]
    hosts.cli("up", "-f", plain("squatter", f"exec {BUSYBOX} httpd -f -p 8000", "other"))
    wait_until("it listens", PATIENCE, lambda: ":8000" in hosts.on(a1, "ss", "-lnt"), 0.2)
    with network_of(hosts.namespace(a1)):
        of_host = socket.socket(type=socket.SOCK_DGRAM)
    with of_host:  # The agent has seen the task by the time it sees this socket.
        of_host.bind(("", 5353))
        hosts.alarm("PUBLIC_PORT_TAKEN")
        assert [text for _, text in hosts.alarms() if "cannot publish public port 5353/udp on" in text]
        assert fetch(a1.host, 8000).startswith(b"shop-web")
    hosts.cli("down", "squatter")


def publishing(role: str, ports: str) -> str:
    return f"services: {{s: {{{USUAL}, x-role: {role}, ports: ['{ports}'], {PLACED.format('a1')}}}}}"


@pytest.mark.parametrize("port", [8080, 2181])
def test_the_further_ports_of_the_masters_are_not_published(hosts, port):
    assert f"{port} is reserved for Conclave" in hosts.up("own", publishing("other", f"{port}:8000"), status=1).stderr


def test_no_port_is_both_public_and_allotted_to_another_role(hosts):
    hosts.cli("up", "-f", plain("holder", "exec sleep 1000", "shop", ports=["http"]))
    held = int(hosts.inside("holder", "echo $PORT0"))
    assert "allocated to a task in another role" in hosts.up("wide", publishing("other", f"{held}:80"), status=1).stderr
    hosts.cli("down", "holder")

    first = int(run(hosts, "echo first $PORT0", "shop", flags=("--ports", "1")).split("first ")[-1].split()[0])
    hosts.up("wide", publishing("other", f"{first}:8000"))
    assert f"got {first + 1}" in run(hosts, "echo got $PORT0", "shop", flags=("--ports", "1"))
    fixed = plain("fixed", "exec sleep 1000", "shop", ports=[f"{first}:{first}"])
    assert "already published by another role" in hosts.cli("up", "-f", fixed, status=1).stderr
    hosts.down("wide")
    wait_until(
        "the port is free",
        PATIENCE,
        lambda: f"got {first}" in run(hosts, "echo got $PORT0", "shop", flags=("--ports", "1")),
    )
