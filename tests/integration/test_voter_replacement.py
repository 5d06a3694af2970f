# SPDX-License-Identifier: Apache-2.0
"""The leader gives the vote of a dead master to a standby. tests/unit/test_voter_policy.c has the conditions."""

import json
import secrets

import pytest
from cluster import BINARY, HTTP, LINK, PATIENT, PEERS, Cluster, Node, request, wait_until

WAIT_S = 90


@pytest.fixture(name="start")
def cluster_starter(tmp_path):
    started = []

    def start(masters: int, *flags: str) -> Cluster:
        started.append(Cluster(tmp_path / "c", masters=masters, agents=0, master_flags=flags))
        started[0].start()
        started[0].ready(WAIT_S)
        return started[0]

    yield start
    for cluster in started:
        print(cluster.tails())
        cluster.stop()


def ask(c: Cluster, *words: str):
    return json.loads(c.conclave(*words, "-o", "json", timeout=WAIT_S).stdout)


def join(c: Cluster) -> Node:
    """Sends the request of conclave join, and starts the master without systemd."""
    host = c.masters[0].host.rpartition(".")[0] + ".14"
    body = {"token": ask(c, "join-token", "create")["token"], "host_secret": f"h.{secrets.token_hex(16)}"}
    body |= {"peer": f"{host}:{PEERS}", "http": f"{host}:{HTTP}", "link": f"{host}:{LINK}"}
    status, _, text = request(c.leading().host, "POST", "/conclave/v1/join", json.dumps(body), timeout=WAIT_S)
    assert status == 200, text
    node = Node("m4", host, c.where, [BINARY, "master", "--join", "--node", "4", "--cluster-id", c.cluster_id])
    c.masters.append(node)
    peers = ",".join(f"{master.name[1:]}={master.host}" for master in c.masters)
    node.arguments += ["--data-dir", str(node.dir), "--peers", peers, *PATIENT]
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


def test_an_upgraded_cluster_must_opt_in(start):
    c = start(1, "--feature-level", "3")
    assert "feature level 4" in c.conclave("config", "set", "voter_replace_ms", "600000", status=1).stderr
    c.conclave("config", "set", "level", "4", status=0)
    assert ask(c, "config", "get")["voter_replace_ms"] == 0
    c.conclave("config", "set", "voter_replace_ms", "600000", status=0)
