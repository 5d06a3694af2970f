# SPDX-License-Identifier: Apache-2.0
"""conclave doctor --survives on a real cluster. tests/unit/test_survival.c compares its rules with the planner."""

import json
import os

import pytest
import releases
from cluster import Cluster, request, wait_until
from run_cli import run_cli

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a volume")
WAIT_S = 120


@pytest.fixture(name="c", scope="module")
def three_masters(tmp_path_factory):
    """The agent a1 shares its host with master 1."""
    cluster = Cluster(tmp_path_factory.mktemp("survives") / "cluster", masters=3, agents=2)
    a1, host = cluster.agents[0], cluster.masters[0].host
    a1.arguments, a1.host = [host if word == a1.host else word for word in a1.arguments], host
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        yield cluster
    finally:
        cluster.stop()


def doctor(c, *words, status: int | None):
    return c.conclave("doctor", "--survives", *words, status=status, timeout=WAIT_S)


def losses(c, *words, status: int | None) -> dict:
    told = json.loads(doctor(c, "-o", "json", *words, status=status).stdout)
    return {one["machine"]: one for one in told["machines"]}


def serve(c, name: str, **keys) -> str:
    """Returns the host name of its first copy."""
    path, host = f"/conclave/v1/services/{name}", c.masters[0].host
    body = json.dumps({"command": "exec sleep 900", "user": "root", **keys})
    status, _, text = request(host, "PUT", path, body, timeout=WAIT_S)
    assert status == 200, text

    def ready():
        view = json.loads(request(host, "GET", path, timeout=WAIT_S)[2])
        return view["services"][0]["status"] == "running" and view["copies"][0]["host"]

    return wait_until(f"{name} runs", WAIT_S, ready, 0.2)


def test_what_comes_back_by_itself_is_no_problem(c):
    serve(c, "web", deploy={"replicas": 2, "placement": {"max_replicas_per_node": 1}})
    assert "and 3 more: nothing would be down" in doctor(c, status=0).stdout
    host = serve(c, "mailer")
    said = doctor(c, status=0).stdout
    assert "mailer, for about 80 s: The only copy" in said
    assert "Any one of the 4 machines can die." in said
    told = losses(c, status=0)
    assert [(one["service"], one["ms"]) for one in told[host]["outages"]] == [("mailer", 80000)]
    assert {name: one.get("master") for name, one in told.items()} == {
        "a1": 1, "a2": None, c.masters[1].host: 2, c.masters[2].host: 3}  # fmt: skip
    for master in c.masters:
        page = json.loads(request(master.host, "GET", "/conclave/v1/survival?limit=1", timeout=WAIT_S)[2])
        assert page == {"machines": [told[host]], "left_out": 3}


def test_a_plain_volume_is_a_problem_of_its_machine_alone(c):
    host = serve(c, "db", volumes=["rows:/mnt"])
    said = doctor(c, status=2).stdout
    assert said.startswith(f"problem  {host}")
    assert "db, indefinitely: The service needs volume rows" in said
    assert "next: Under volumes.rows, set x-replicated: true and x-size: 5G." in said
    other = ({"a1", "a2"} - {host}).pop()
    assert list(losses(c, "--machine", other, status=0)) == [other]
    assert [json.loads(line)["survives"] for line in doctor(c, "-o", "jsonl", status=2).stdout.splitlines()] == [
        False, True, True, True]  # fmt: skip
    assert "no active machine" in doctor(c, "--machine", "a 9", status=1).stderr
    assert "requires --survives" in c.conclave("doctor", "--machine", "a1", status=64).stderr


def test_an_unreachable_machine_gets_harmless_advice_first(c):
    home = serve(c, "db", volumes=["rows:/mnt"])
    (agent,) = [one for one in c.agents if one.name == home]
    agent.kill()
    agent.reap()
    wait_until("its link has ended", WAIT_S, lambda: c.status().get("agents_back") == 1, 0.2)
    assert "db, indefinitely" in doctor(c, "--machine", home, status=2).stdout  # its copy may still be running
    c.conclave("config", "set", "agent_timeout_ms", "2000", status=0)
    wait_until("it is unreachable", WAIT_S, lambda: c.status()["agents"].get("unreachable"), 0.2)
    c.conclave("config", "set", "agent_timeout_ms", "75000", status=0)
    for command in "volume ls", "volume show rows", "why db", "ps", "status", "doctor":
        done = c.conclave(*command.split(), timeout=WAIT_S)
        said = " ".join((done.stdout + done.stderr).split())
        assert not any(step in said for step in ("volume abandon", "agent gone")), said
        assert "certificate" in said.partition("agent forget")[0], said
    agent.start()
    wait_until("the alarm clears", WAIT_S, lambda: c.conclave("status").returncode == 0, 0.2)
    assert serve(c, "db", volumes=["rows:/mnt"]) == home


def test_with_one_master_down_the_others_must_not_die(c):
    c.masters[2].kill()
    wait_until("its loss is noticed", WAIT_S, lambda: "the masters, indefinitely" in doctor(c, status=None).stdout, 0.2)
    told = losses(c, status=2)
    without_majority = {name for name, one in told.items() if any("service" not in it for it in one["outages"])}
    assert without_majority == {"a1", c.masters[1].host}
    assert "Only 1 of the 3 voting masters" in told["a1"]["outages"][0]["why"]


@pytest.fixture(name="zoned")
def five_masters_in_three_zones(tmp_path):
    """Master 3 has the zone of the agent a1 on its host."""
    cluster = Cluster(tmp_path / "cluster", masters=5, agents=3)
    a1, host = cluster.agents[0], cluster.masters[2].host
    a1.arguments, a1.host = [host if word == a1.host else word for word in a1.arguments], host
    for node, zone in zip(cluster.masters + cluster.agents, "aa bc" + "abb", strict=True):
        node.arguments += ["--zone", zone] if zone.strip() else []
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        wait_until("all masters work", WAIT_S, lambda: cluster.conclave("status").returncode == 0, 0.2)
        yield cluster
    finally:
        cluster.stop()


def test_a_zone_with_most_voters_is_reported(zoned):
    c = zoned
    wait_until("the zones are known", WAIT_S, lambda: sum("zone" in m for m in c.status()["members"]) == 4, 0.2)
    assert "zone a has 3 of the 5 voting masters" in c.conclave("doctor").stdout
    assert "Only 2 of the 5 voting masters" in doctor(c, "--zone", "a", status=2).stdout
    assert "zone c: nothing would be down" in doctor(c, "--zone", "c", status=0).stdout
    assert "no masters or active agents" in doctor(c, "--zone", "d", status=1).stderr
    doctor(c, "--zone", "a", "--machine", "a1", status=64)
    run_cli("doctor", "--survives", status=0, variables={"CONCLAVE_MASTERS": c.http, "CONCLAVE_ZONE": "a"})

    serve(c, "pinned", deploy={"replicas": 2, "placement": {"constraints": ["node.attributes.zone==b"]}})
    c.conclave("agent", "drain", "a1", status=0)
    serve(c, "single")
    c.conclave("agent", "undrain", "a1", status=0)
    serve(c, "spread", deploy={"replicas": 2})
    outages = {one["service"]: one.get("ms") for one in losses(c, "--zone", "b", status=2)["b"]["outages"]}
    assert outages == {"pinned": None, "single": 80000 + 600000}  # two of three agents engage the brake

    for master in [one for one in c.masters[:3] if one is not c.leading()][:2]:
        c.conclave("members", "demote", master.name[1:], status=0)
    assert "every zone has fewer than half" in c.conclave("doctor").stdout
    doctor(c, "--zone", "a", status=0)


def test_masters_of_an_earlier_release_are_named_as_too_old(tmp_path):
    cluster = Cluster(tmp_path / "cluster", masters=1, agents=0)
    cluster.masters[0].arguments[0] = releases.program("16dffd8b")
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        refused = doctor(cluster, status=None)
        assert refused.returncode not in (0, 2)
        assert "requires master version 0.3.0 or later" in refused.stderr
    finally:
        cluster.stop()
