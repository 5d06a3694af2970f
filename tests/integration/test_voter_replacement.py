# SPDX-License-Identifier: Apache-2.0
"""The leader moves votes between voters and standbys. tests/unit/test_voter_policy.c has the conditions."""

import json
import secrets
import signal

import pytest
from cluster import BINARY, HTTP, LINK, PATIENT, PEERS, Cluster, Node, request, wait_until

WAIT_S = 90


@pytest.fixture(name="start")
def cluster_starter(tmp_path):
    started = []

    def start(masters: int, *flags: str, zones: str = "") -> Cluster:
        started.append(Cluster(tmp_path / "c", masters=masters, agents=0, master_flags=flags))
        for master, zone in zip(started[0].masters, zones, strict=False):
            master.arguments += ["--zone", zone]
        started[0].start()
        started[0].ready(WAIT_S)
        return started[0]

    yield start
    for cluster in started:
        print(cluster.tails())
        cluster.stop()


def ask(c: Cluster, *words: str):
    return json.loads(c.conclave(*words, "-o", "json", timeout=WAIT_S).stdout)


def join(c: Cluster, *flags: str) -> Node:
    """Sends the request of conclave join, and starts the master without systemd."""
    number = int(c.masters[-1].name[1:]) + 1
    host = c.masters[0].host.rpartition(".")[0] + f".{10 + number}"
    body = {"token": ask(c, "join-token", "create")["token"], "host_secret": f"h.{secrets.token_hex(16)}"}
    body |= {"peer": f"{host}:{PEERS}", "http": f"{host}:{HTTP}", "link": f"{host}:{LINK}"}
    status, _, text = request(c.leading().host, "POST", "/conclave/v1/join", json.dumps(body), timeout=WAIT_S)
    assert status == 200, text
    node = Node(f"m{number}", host, c.where, [BINARY, "master", "--join", "--node", str(number), *flags])
    c.masters.append(node)
    peers = ",".join(f"{master.name[1:]}={master.host}" for master in c.masters)
    node.arguments += ["--cluster-id", c.cluster_id, "--data-dir", str(node.dir), "--peers", peers, *PATIENT]
    node.start()
    return node


def await_learners(c: Cluster, *learners: Node) -> None:
    wanted = {master.name: "learner" if master in learners else "voter" for master in c.masters}
    wait_until(str(wanted), WAIT_S, lambda: {f"m{m['id']}": m["role"] for m in c.status()["members"]} == wanted, 0.2)


def events(c: Cluster) -> list:
    lines = c.conclave("events", "-o", "jsonl", status=0, timeout=WAIT_S).stdout.splitlines()
    return [kind for line in lines if (kind := json.loads(line)["type"]).startswith("master_")]


def test_a_standby_replaces_a_dead_voter_which_becomes_the_next_standby(start):
    c = start(3)
    standby = join(c)
    await_learners(c, standby)
    assert ask(c, "config", "get")["voter_replace_ms"] == 600000
    c.conclave("config", "set", "voter_replace_ms", "3000", status=0)
    first = c.leading()
    first.kill()
    first.reap()
    await_learners(c, first)
    steps = ["master_replacing", "master_demoted", "master_promoted"]
    wait_until("each step is an event", WAIT_S, lambda: events(c)[-3:] == steps, 0.2)

    second = c.leading()
    second.kill()
    second.reap()
    c.leading()
    c.conclave("config", "set", "history_tasks", "77", status=0, timeout=WAIT_S)  # with two of the first three dead
    first.start()
    await_learners(c, second)
    # The log may end with a Raft configuration entry, which has no state hash.
    c.conclave("config", "set", "history_tasks", "78", status=0, timeout=WAIT_S)
    hashes = c.hashes(wait_until("one state", WAIT_S, c.same_applied))
    assert len(set(hashes)) == 1 and not hashes[0].startswith("404 "), hashes


def alarms(c: Cluster, master: Node) -> dict:
    return {alarm["code"]: alarm["text"] for alarm in c.status(master).get("alarms", [])}


def lead_from(c: Cluster, master: Node) -> None:
    def leads():
        c.conclave("members", "transfer", master.name)
        return c.leader() is master

    wait_until(f"{master.name} leads", WAIT_S, leads, 0.2)


def test_a_zone_gets_its_vote_back(start):
    c = start(3, "--election-ms", "1000", zones="abc")
    in_a, in_b, in_c = c.masters
    standby = join(c, "--zone", "a")
    await_learners(c, standby)
    lead_from(c, in_a)
    c.conclave("config", "set", "voter_replace_ms", "2000", status=0)
    in_c.kill(signal.SIGSTOP)
    wait_until("the standby votes", WAIT_S, lambda: c.status(in_b)["members"][3]["role"] == "voter", 0.2)
    c.conclave("config", "set", "voter_replace_ms", "600000", status=0)
    in_c.kill(signal.SIGCONT)
    wait_until("only the zone alarm", WAIT_S, lambda: list(alarms(c, c.leading())) == ["VOTERS_NOT_SPREAD"], 0.2)
    assert "zone a has 2 of the 3 voters" in c.conclave("status", status=2).stdout

    lead_from(c, in_a)
    c.conclave("config", "set", "voter_replace_ms", "2000", status=0)
    await_learners(c, standby)
    steps = ["master_promoted", "master_rebalancing", "master_standby"]
    wait_until("each step is an event", WAIT_S, lambda: events(c)[-3:] == steps, 0.2)
    wait_until("a healthy cluster", WAIT_S, lambda: c.conclave("status").returncode == 0, 0.2)
    for master in (in_a, standby):
        master.kill()
        master.reap()
    c.leading()
    c.conclave("config", "set", "history_tasks", "77", status=0, timeout=WAIT_S)


def test_replacing_a_master_keeps_three_voters_and_the_standby(start):
    c = start(3)
    standby = join(c)
    await_learners(c, standby)
    wait_until("a healthy cluster", WAIT_S, lambda: c.conclave("status").returncode == 0, 0.2)
    join(c)
    await_learners(c)
    old = next(master for master in c.masters if master is not c.leading())
    c.conclave("members", "remove", old.name, status=0, timeout=WAIT_S)
    old.kill()
    old.reap()
    c.masters.remove(old)
    await_learners(c, standby)
    members = ask(c, "members", "ls")
    assert members["intended_voters"] == 3
    assert [m["id"] for m in members["members"] if m.get("standby")] == [4]

    c.conclave("members", "promote", standby.name, status=0, timeout=WAIT_S)
    members = ask(c, "members", "ls")
    assert members["intended_voters"] == 4
    assert [m["id"] for m in members["members"] if m.get("pinned")] == [4]


def test_an_upgraded_cluster_must_opt_in(start):
    c = start(1, "--feature-level", "3")
    assert "feature level 4" in c.conclave("config", "set", "voter_replace_ms", "600000", status=1).stderr
    c.conclave("config", "set", "level", "4", status=0)
    assert ask(c, "config", "get")["voter_replace_ms"] == 0
    c.conclave("config", "set", "voter_replace_ms", "600000", status=0)
