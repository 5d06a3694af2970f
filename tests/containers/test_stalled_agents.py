# SPDX-License-Identifier: Apache-2.0
"""Agents that answer but do no work, and machines that return with empty work directories.

The cases mostly wait, so they run side by side, each with its own cluster."""

import concurrent.futures
import contextlib
import json
import shutil
import signal
import time

import pytest
from apart import enter, needs_root
from cluster import Node, request
from images import tool
from silent_site import PartitionTestbed, broken

pytestmark = needs_root
TIMEOUT_S = 10
ON_A1 = {"placement": {"constraints": ["node.hostname == a1"]}}


@contextlib.contextmanager
def large_packets_dropped(node: Node, side: str):
    """Affects the links of agents. `side` is saddr for packets from the node, and daddr for packets to it."""
    table = "mtu_" + node.host.replace(".", "_")
    rules = "".join(f"ip {side} {node.host} tcp {port} 5061 ip length > 1400 drop;" for port in ("sport", "dport"))
    tool("nft", f"table ip {table} {{ chain c {{ type filter hook input priority 0; {rules} }}; }}")
    try:
        yield
    finally:
        tool("nft", f"delete table ip {table}")


def put(site: PartitionTestbed, name: str, **keys) -> None:
    body = json.dumps({"command": "sleep 1000", **keys})
    status, _, text = request(site.leading().host, "PUT", f"/conclave/v1/services/{name}", body)
    assert status == 200, text


def becomes_healthy(site: PartitionTestbed) -> None:
    site.until("status is healthy", lambda: site.cli("status", status=None).returncode == 0)


def work_leaves_an_agent_that_cannot_send_large_packets():
    with PartitionTestbed(2, TIMEOUT_S) as site:
        site.must("agent", "drain", "a2")
        site.serve("web", 2)
        put(site, "leased", **{"x-exclusive": True})
        put(site, "pinned", deploy=ON_A1, **{"x-exclusive": True})
        site.must("batch", "run", "--detach", "--array", "1", "sleep 1000")
        site.runs(5)
        pinned = site.running("pinned")
        site.must("agent", "undrain", "a2")
        with large_packets_dropped(site.agents[0], "saddr"):
            alarm = site.until("the alarm", lambda: site.alarm("AGENT_STALLED"), 60)
            assert "a1" in alarm["text"] and "large packets" in alarm["text"] and "MTU" in alarm["next"]
            assert site.cli("status", status=None).returncode == 2
            assert "stalled" in site.must("agent", "ls")
            assert "a1 is stalled" in site.cli("why", "pinned", status=None).stdout
            assert b"\nconclave_agents_stalled 1\n" in request(site.leading().host, "GET", "/metrics")[2]
            site.until("the work has moved", lambda: list(site.running().values()) == ["a2"] * 4)
            assert [copy["task"] for copy in site.listed("pinned")] == list(pinned)
            assert len(site.marks()) == 1, "a reconnect has brought the agent back"
            assert "large packets" in site.must("events")
        becomes_healthy(site)
        assert site.runs(1, "pinned") == pinned
        put(site, "later", deploy=ON_A1)
        site.runs(1, "later")


def a_copy_serves_until_its_replacement_is_ready():
    with PartitionTestbed(2, None) as site:
        gate, log = site.where / "gate", site.agents[0].log
        gate.touch()
        command = f"until [ -e {gate} ]; do sleep 1; done; touch up; sleep 1000"
        check = {"test": "test -e up", "interval": "2s", "start_period": "10m"}
        put(site, "web", command=command, healthcheck=check, deploy={"replicas": 2})
        site.until("both serve", lambda: {copy["host"] for copy in site.listed("web")} == {"a1", "a2"})
        gate.unlink()
        with large_packets_dropped(site.agents[0], "daddr"):
            site.until("a replacement runs", lambda: list(site.running().values()) == ["a2"] * 2, 60)
        site.until("the agent has recovered", lambda: not site.alarm("AGENT_STALLED"))
        assert "a1 is stalled" in site.must("events")
        assert len(site.listed("web")) == 2 and "task_terminate" not in log.read_text()
        gate.touch()
        site.until("the old copy is stopped", lambda: "task_terminate" in log.read_text())
        becomes_healthy(site)


def a_new_leader_does_not_take_a_stalled_agent_back():
    with PartitionTestbed(2, TIMEOUT_S) as site, large_packets_dropped(site.agents[0], "daddr"):
        site.until("it is unreachable", site.unreachable, 60)
        site.leading().kill()
        site.until("the new leader's alarm", lambda: site.alarm("AGENT_STALLED"))
        assert (site.unreachable(), len(site.marks())) == (1, 1)


def a_fault_at_the_masters_gives_no_agent_up():
    with PartitionTestbed(2, TIMEOUT_S) as site:
        site.serve("web", 2)
        before = site.runs(2)
        with contextlib.ExitStack() as faults:
            for master in site.masters:
                faults.enter_context(large_packets_dropped(master, "saddr"))
            site.until("the brake holds", lambda: site.alarm("AGENTS_BRAKE") and site.alarm("AGENT_STALLED"), 60)
        becomes_healthy(site)
        assert (site.running(), site.marks()) == (before, [])


def an_agent_stays_relayed_while_the_direct_path_drops_large_packets():
    with PartitionTestbed(3, None) as site:
        leader, agent = site.leading(), site.agents[0]
        with large_packets_dropped(agent, f"saddr {leader.host} ip daddr"):
            with broken([leader], [agent]):
                site.until("it is relayed", lambda: " relayed " in agent.log.read_text())
            site.until("the alarm", lambda: "relays" in (site.alarm("LINK_BROKEN") or {}).get("text", ""), 60)
            put(site, "large", command="sleep 1000 #" + "x" * 2000, deploy=ON_A1)
            site.runs(1)
        becomes_healthy(site)


def a_frozen_agent_has_an_alarm_before_its_timeout():
    with PartitionTestbed(1, 600, "--feature-level", "1") as site:
        site.serve("web", 1)
        before, agent = site.runs(1), site.agents[0]
        agent.kill(signal.SIGSTOP)
        assert "restart" in site.until("the alarm", lambda: site.alarm("AGENTS_SILENT"), 60)["next"]
        assert site.cli("status", status=None).returncode == 2
        assert "running (1 unconfirmed)" in site.must("ps")
        assert site.get("services")["services"][0]["unconfirmed"] == 1
        agent.kill()
        agent.reap()
        agent.start()
        becomes_healthy(site)
        assert site.running() == before and "unconfirmed" not in site.must("ps")


def machines_that_return_empty_release_the_brake():
    with PartitionTestbed(3, None) as site:
        site.serve("web", 3)
        before = site.runs(3)
        for agent in site.agents:
            site.power_off(agent)
        second = site.agents[1]  # It also gets another address.
        second.arguments = [word + "0" if word == second.host else word for word in second.arguments]
        for agent in site.agents[:2]:
            shutil.rmtree(agent.dir)
            agent.start()
        site.until("the service is complete", lambda: len(site.running().keys() - before.keys()) == 3, 60)
        assert not site.alarm("AGENTS_BRAKE")


CASES = [
    work_leaves_an_agent_that_cannot_send_large_packets,
    a_copy_serves_until_its_replacement_is_ready,
    a_new_leader_does_not_take_a_stalled_agent_back,
    a_fault_at_the_masters_gives_no_agent_up,
    an_agent_stays_relayed_while_the_direct_path_drops_large_packets,
    a_frozen_agent_has_an_alarm_before_its_timeout,
    machines_that_return_empty_release_the_brake,
]


@pytest.fixture(scope="module")
def results(request):
    enter("test_stalled_agents")
    with concurrent.futures.ThreadPoolExecutor(len(CASES)) as pool:
        begun = {}
        for case in (item.callspec.params["case"] for item in request.session.items):
            begun[case] = pool.submit(case)
            time.sleep(1)  # spreads the load of the starts
        yield begun


@pytest.mark.parametrize("case", CASES)
def test_case(results, case):
    results[case].result()
