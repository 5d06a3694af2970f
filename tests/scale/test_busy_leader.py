# SPDX-License-Identifier: Apache-2.0
"""Real masters keep their live agents and give up dead ones, under frequent elections and bursts of handshakes."""

import contextlib
import resource
import socket

import pytest
from cluster import LINK
from rig import ScaleTestbed, Setup

PENDING_MAX = 1024  # the unfinished connections that a master accepts
TIMEOUT_MS = 8000
TERM_MS = 2000


@pytest.fixture(name="rig", scope="module")
def three_masters(tmp_path_factory):
    with ScaleTestbed(Setup(tls=True, election_ms=3000, real_agents=1, where=tmp_path_factory.mktemp("rig"))) as made:
        made.add_agents(5)
        yield made


def test_a_burst_of_handshakes_relays_no_agent_and_drops_no_link(rig):
    """The leader rejects the new agents until the other handshakes time out. Meanwhile they ask the followers."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    leader = rig.leading()
    with contextlib.ExitStack() as burst:
        for _ in range(PENDING_MAX):
            burst.enter_context(socket.create_connection((leader.host, LINK), timeout=30))
        rig.add_agents(10)
    assert sum(master.log.read_text().count("relay_begun") for master in rig.cluster.masters) == 0
    assert rig.count()["links_lost"] == 0


def test_frequent_elections_do_not_keep_a_dead_agent(rig):
    def unreachable() -> int:
        return rig.get("status")["agents"].get("unreachable", 0)

    rig.cli("config", "set", "agent_timeout_ms", str(TIMEOUT_MS))
    rig.cluster.agents[0].kill()
    for _ in range(20):
        rig.cli("members", "transfer")
        rig.time_until(TERM_MS / 1000, unreachable, pause=0.25)
        if unreachable():
            break
    assert unreachable() == 1
    assert rig.cli("log", "ls", "--limit", "10000").stdout.count("agent_unreachable") == 1
