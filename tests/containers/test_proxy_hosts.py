# SPDX-License-Identifier: Apache-2.0
"""Which hosts run the proxy on every host, and which image it gets. A BusyBox web server stands in for Traefik."""

import re
import shutil

import pytest
import releases
from images import entry
from marks import needs_root
from run_cli import TOP
from testbed import Namespaces, Testbed, isolate, until
from testbed.busybox import busybox_image

pytestmark = needs_root
PROXY = "proxy-traefik"
# Like Traefik, it serves the path that names the version of its routes, which draining copies wait for.
TRAEFIK = b"""#!/bin/sh
echo OK >/www/ping
mkdir -p /www/conclave-routes
while sleep 0.2; do
  for path in $(grep -so '/conclave-routes/[0-9a-f]*' /run/conclave-proxy/routes.yml); do : >/www$path; done
done &
exec httpd -f -p 0.0.0.0:8082 -h /www
"""


@pytest.fixture(scope="module")
def bed():
    where = isolate("test_proxy_hosts")
    (where / "traefik").mkdir()
    flags = "--host-paths", str(where)
    made = Testbed(where / "c", agents=3, agent_flags=flags, tls=True, hosts=Namespaces)
    made.image = busybox_image(where / "traefik", entry("bin/traefik", TRAEFIK))
    with made:
        yield made


def hosts_become(bed, *names: str) -> None:
    def serving() -> list[str]:
        return sorted(host["host"] for host in bed.json("proxy", "status", status=None)["hosts"] if host["serving"])

    until(f"a proxy on {names}", lambda: serving() == list(names))


def master_add(bed, host: str) -> int:
    """The master is never started."""
    bed.cli("members", "add", "--peer", host)
    return max(member["id"] for member in bed.get("members")["members"])


def test_invalid_flags_change_nothing(bed):
    for flags, message, status in (
        ("--every-host", "name the proxy's hosts with --hosts", 1),
        ("--every-host --hosts a1,a9", "host 'a9' not found", 1),
        ("--hosts a1", "require --every-host", 64),
        ("--trust 10.0.0.0/33", "invalid --trust", 64),
        ("--trust none --trust 10.0.0.0/8", "invalid --trust", 64),
        ("--acme-email nobody", "invalid --acme-email", 64),
    ):
        assert message in bed.text("proxy", "up", *flags.split(), status=status)
    assert not bed.get("services").get("services")


def test_the_proxy_follows_the_masters_and_not_an_agents_own_claim(bed):
    a1, a2, a3 = bed.agents
    a3.kill()
    a3.reap()
    a3.arguments[a3.arguments.index("--advertise") + 1] = str(bed.masters[0].host)
    a3.start()
    address = f"{bed.masters[0].host}:"
    until("the claim", lambda: any(one["http"].startswith(address) for one in bed.get("agents")["agents"]))

    first = master_add(bed, a1.host)
    bed.cli("proxy", "up", "--every-host", "--image", bed.image, "--acme-order-limit", 7, "--acme-email", "a@b.test")
    hosts_become(bed, "a1")
    assert bed.get("acme") == {"server": "", "ca": "", "email": "a@b.test", "order_limit": 7}
    assert "proxy" not in bed.text("user", "ls").split()

    master_add(bed, a2.host)
    hosts_become(bed, "a1", "a2")
    bed.cli("members", "remove", first)
    hosts_become(bed, "a2")
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up")

    bed.cli("proxy", "up", "--hosts", "masters,a1", "--detach")
    hosts_become(bed, "a1", "a2")
    assert "running on a1" in bed.text("proxy", "status", status=None)
    assert re.findall(r"was placed on (a\d)", bed.text("events", "--count", 1000))[:2] == ["a1", "a2"]
    assert "was placed on a3" not in bed.text("events", "--count", 1000)


def masters_restore(bed) -> None:
    """Returns when the planner has judged every agent, which it does before a new global service gets its copies."""
    master = bed.masters[0]
    bed.cli("snapshot", "save", bed.where / "state")
    master.kill()
    master.reap()
    shutil.rmtree(master.dir)
    bed.cli("snapshot", "restore", bed.where / "state", "--peers", f"1={master.host}", f"1={master.dir}")
    master.start()
    bed.leader()
    service = {"image": bed.image, "command": "sleep 999", "deploy": {"mode": "global"}}
    bed.up("all", {"services": {"one": service}}, "-d")
    until("the global service", lambda: sum(copy["ready"] for copy in bed.copies("all-one", status=None)) == 3)


def test_a_restore_keeps_the_proxies_of_former_masters_until_an_operator_decides(bed):
    def tasks() -> dict[str, str]:
        return {copy["host"]: copy["task"] for copy in bed.copies(PROXY, status=None) if copy["ready"]}

    a1, a2, _ = bed.agents
    master_add(bed, a1.host)
    bed.cli("proxy", "up", "--hosts", "masters")
    hosts_become(bed, "a1", "a2")
    before = tasks()
    masters_restore(bed)
    assert len(bed.get("members")["members"]) == 1 and tasks() == before

    a1.kill()
    a1.reap()
    a1.arguments += ["--attributes", "registers:again"]
    a1.start()
    rejoined = master_add(bed, a2.host)
    hosts_become(bed, "a1", "a2")
    assert tasks() == before

    bed.cli("members", "remove", rejoined)
    hosts_become(bed, "a1")
    assert tasks() == {"a1": before["a1"]}
    bed.cli("proxy", "up", "--hosts", "a2", "--detach")
    hosts_become(bed, "a2")


def test_a_client_that_does_not_know_the_proxys_key_cannot_drop_it(bed):
    before = bed.view(PROXY)["services"][0]["version"]
    release = releases.program("791b927b")
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up", program=release)
    assert "x-proxy" in bed.text("inspect", PROXY)
    assert bed.view(PROXY)["services"][0]["version"] == before
    bed.cli("update", PROXY, "--env", "A=1", "--detach", program=release)
    assert "x-proxy" in bed.text("inspect", PROXY)


def test_an_update_never_downgrades(bed):
    """The cluster has no agent, so nothing is pulled."""
    with Testbed(bed.where.parent / "empty", agents=0, tls=True) as empty:
        example = TOP / "examples/proxy/every-host.yaml"
        assert "lacks x-proxy" in empty.text("up", "-d", example, program=releases.program("791b927b"), status=1)
        for before, after in (
            ("traefik:v3.7", "traefik:v3.8"),
            ("docker.io/library/traefik:3.7.9", "traefik:v3.8"),
            ("traefik:v3.8.1", "traefik:v3.8.1"),
            ("traefik:v3.10", "traefik:v3.10"),
            ("traefik:v4.0", "traefik:v4.0"),
            ("traefik:latest", "traefik:latest"),
            ("registry.test/traefik:v3.7", "registry.test/traefik:v3.7"),
        ):
            empty.cli("proxy", "up", "-d", "--no-failover", "--image", before)
            empty.cli("proxy", "up", "-d", "--no-failover", "--update")
            assert empty.view(PROXY, status=None)["services"][0]["image"] == after
