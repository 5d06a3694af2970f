# SPDX-License-Identifier: Apache-2.0
"""Address rules of the real Traefik, for clients that enter at any machine. The proxy runs on a1.

The clients' addresses belong to the test's own network namespace, which is the default gateway of the machines."""

import contextlib
import http.client
import shutil

import pytest
import releases
from apart import enter, needs_root
from encrypted_hosts import EncryptedHosts
from images import tool
from rig import PATIENCE, WHERE
from run_cli import BINARY
from traefik_program import program

pytestmark = needs_root

PRIVATE = "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "fc00::/7"
PUBLIC, LAN, VPN, PUBLIC_6, LAN_6 = "203.0.113.9", "192.168.7.9", "100.100.7.9", "2001:db8::9", "fd77::9"
FLOATING = "198.51.100.10"
TIMEOUT = PATIENCE / 4  # leaves time to ask again
RULES = "allow", "white", "match"


def site(ranges=PRIVATE):
    matchers = " || ".join(f"ClientIP(`{one}`)" for one in ranges)
    labels = {
        "services.web.loadbalancer.server.port": "8000",
        "routers.open.rule": "Host(`open.test`)",
        "routers.allow.rule": "Host(`allow.test`)",
        "routers.allow.middlewares": "allow",
        "middlewares.allow.ipallowlist.sourcerange": ", ".join(ranges),
        "routers.white.rule": "Host(`white.test`)",
        "routers.white.middlewares": "white",
        "middlewares.white.ipwhitelist.sourcerange": ",".join(ranges),
        "routers.match.rule": f"Host(`match.test`) && ({matchers})",
    }
    return {"image": "IMAGE", "command": "httpd -f -p 8000 -h /www", "stop_signal": "SIGKILL",
            "labels": {f"traefik.http.{key}": value for key, value in labels.items()}}


@pytest.fixture(scope="module")
def released():
    return releases.program("791b927b")


@pytest.fixture(scope="module")
def bed(released):
    with program().open("rb") as binary:
        enter("client_addresses")
        with (WHERE / "traefik").open("wb") as copy:
            shutil.copyfileobj(binary, copy)
    (WHERE / "traefik").chmod(0o755)
    with EncryptedHosts(agents=2, agent_flags=("--host-paths", str(WHERE / "layout"))) as made:
        for address in PUBLIC, LAN, VPN:
            tool("ip", "address", "add", address, "dev", "hub")
        tool("ip", "address", "add", f"{PUBLIC_6}/64", "dev", "hub", "nodad")
        tool("ip", "address", "add", f"{LAN_6}/64", "dev", "hub", "nodad")
        for number, agent in enumerate(made.agents, 1):
            for prefix in "2001:db8::", "fd77::":
                made.on(agent, "ip", "address", "add", f"{prefix}{number}/64", "dev", "eth0", "nodad")
        made.on(made.agents[1], "ip", "address", "add", FLOATING, "dev", "eth0")
        tool("ip", "route", "add", FLOATING, "via", made.agents[1].host)
        proxy = {
            "command": f"""exec {WHERE / "traefik"} --global.checkNewVersion=false --entryPoints.web.address=:8080
                --providers.http.endpoint=https://{made.leader()}/conclave/v1/traefik --providers.http.pollInterval=1s
                --providers.http.tls.insecureSkipVerify=true
                --providers.providersThrottleDuration=100ms""".replace("\n", " "),
            "ports": ["80:8080"],
            "networks": ["default"],
            "stop_signal": "SIGKILL",
            "deploy": {"placement": {"constraints": ["node.hostname == a1"]},
                       "resources": {"limits": {"memory": "1G"}}},
        }
        made.up("site", {"services": {"traefik": proxy, "web": site()}})
        made.cli("config", "set", "public_ipv6_addresses", "::/0")
        yield made


def status_of(source, target, rule):
    """Returns None if nothing answers."""
    connection = http.client.HTTPConnection(target, 80, TIMEOUT, (source, 0))
    with contextlib.closing(connection), contextlib.suppress(OSError):
        connection.request("GET", "/cgi-bin/who", headers={"Host": f"{rule}.test"})
        return connection.getresponse().status
    return None


def verdicts(bed, source, target):
    bed.until(f"an answer at {target}", lambda: status_of(source, target, "open") == 200)
    return [status_of(source, target, rule) for rule in RULES]


def assert_only_private_clients_pass(bed):
    for target in bed.agents[0].host, bed.agents[1].host, FLOATING:
        assert verdicts(bed, PUBLIC, target) == [403, 403, 404], target
        assert verdicts(bed, LAN, target) == verdicts(bed, VPN, target) == [200] * 3, target
    for number in 1, 2:
        assert verdicts(bed, PUBLIC_6, f"2001:db8::{number}") == [403, 403, 404], number
        assert verdicts(bed, LAN_6, f"fd77::{number}") == [200] * 3, number


def warnings_for(bed, service):
    done = bed.up("other", {"services": {"web": service}}, "--plan", "--take-route", status=None)
    assert "other-web" in done.stdout, done.stderr
    return [line for line in done.stderr.splitlines() if "warning" in line and "cannot be judged" in line]


def test_only_private_clients_pass_at_every_machine(bed):
    assert_only_private_clients_pass(bed)


def test_the_cluster_itself_stays_private(bed):
    for agent in bed.agents:
        for target in "127.0.0.1", agent.host, FLOATING:
            if target != FLOATING or agent is bed.agents[1]:
                assert bed.on(agent, "curl", "-fs", "--noproxy", "*", "-H", "Host: allow.test", f"{target}/cgi-bin/who")
        assert "site-web" in bed.inside("site-web", f"wget -qO- --header 'Host: allow.test' {agent.host}/cgi-bin/who")


@pytest.mark.parametrize(("ranges", "words"), [
    (PRIVATE, None),
    (PRIVATE[:3], None),
    (("0.0.0.0/0", "::/0"), None),
    ((*PRIVATE, "203.0.113.7"), "public addresses never match"),
    ((*PRIVATE, "2001:db8::/32"), "public addresses never match"),
    (("192.168.1.0/24",), "so it never matches"),
    (("10.0.0.0/8",), "matches every private client"),
])
def test_up_warns_of_a_rule_that_cannot_be_judged(bed, ranges, words):
    whole = site(ranges)
    for rule in RULES:
        labels = {key: value for key, value in whole["labels"].items() if f".{rule}." in key or ".services." in key}
        found = warnings_for(bed, whole | {"labels": labels})
        assert len(found) == 1 and words in found[0] if words else not found, rule


def restart(agent, binary):
    agent.kill()
    agent.reap()
    agent.arguments[agent.arguments.index("agent") - 1] = str(binary)
    agent.start()


@pytest.mark.parametrize("position", [0, 1], ids=["old proxy machine", "old forwarding machine"])
def test_an_older_agent_still_forwards_and_its_upgrade_closes_the_gap(bed, released, position):
    agent, target = bed.agents[position], f"2001:db8::{position + 1}"
    bed.cli("config", "set", "public_ipv6_addresses", "")
    bed.until("the IPv6 proxy has stopped", lambda: status_of(PUBLIC_6, target, "open") is None)
    restart(agent, released)
    bed.until("the old rules", lambda: status_of(PUBLIC, bed.agents[1].host, "allow") == 200)
    bed.cli("config", "set", "public_ipv6_addresses", "::/0")
    assert verdicts(bed, LAN, bed.agents[1].host) == verdicts(bed, PUBLIC_6, target) == [200] * 3
    bed.until("the warning", lambda: f"agent {agent.name} (0.5.0" in "".join(warnings_for(bed, site())))
    restart(agent, BINARY)
    bed.until("the new rules", lambda: status_of(PUBLIC, bed.agents[1].host, "allow") == 403)
    bed.until("a new IPv6 proxy", lambda: status_of(PUBLIC_6, target, "allow") == 403)
    assert_only_private_clients_pass(bed)


def test_the_same_holds_with_encryption(bed):
    bed.encryption_await()
    bed.encryption_set(True, bed.agents)
    assert_only_private_clients_pass(bed)
