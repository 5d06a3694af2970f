# SPDX-License-Identifier: Apache-2.0
"""A machine is given up only if no master hears it, and then quickly. The cases mostly wait, so they run side by side,
each with a cluster of its own.

Cases that must outlast agent_timeout_ms set it to 5 s. With CONCLAVE_TEST_TIMES=1 they have the default of 75 s."""

import concurrent.futures
import json
import os
import time

import pytest
from apart import enter, needs_root
from cluster import wait_until
from images import tool
from rig import PATIENCE, WHERE
from run_cli import run_cli
from silent_site import PartitionTestbed, broken, throttled
from stack_hosts import Load, StackHosts, who

pytestmark = needs_root
TIMEOUT_S = None if os.environ.get("CONCLAVE_TEST_TIMES") else 5
DATABASE = """
services:
  db:
    image: IMAGE
    command: SERVE
    stop_signal: SIGKILL
    environment: {V: VERSION}
    ports: ["80:8000"]
    deploy: {placement: {constraints: [node.hostname == a2]}, update_config: {monitor: 0s}}
"""
CASES = {}
NO_BRAKE = ("--agent-brake-percent", "100") if "--agent-brake" in run_cli("master", "--help").stdout else ()


def case(function):
    CASES[function.__name__] = function
    return function


def database_behind_a_broken_link(hosts: StackHosts) -> None:
    """Each of three hosts has a master and an agent: the leader is with a1, and the database on a2."""
    cluster = hosts.cluster
    timeout_s = TIMEOUT_S or 75
    hosts.cli("config", "set", "agent_timeout_ms", f"{timeout_s}s")
    hosts.up("site", DATABASE.replace("VERSION", "one"))
    first, second, third = hosts.agents
    leader = cluster.leading()
    beside = next(master for master in cluster.masters if master is not leader)
    task = wait_until("the database answers", PATIENCE, lambda: who(third.host))[0]

    def alarms() -> dict:
        return {alarm["code"]: alarm for alarm in cluster.status(leader).get("alarms", [])}

    tool("nsenter", f"--net={hosts.namespace(second)}", "ip", "route", "add", "blackhole", first.host)
    with broken([leader, first], [beside, second]):
        with Load([third.host]) as load:
            time.sleep(10 + timeout_s)
            load.goes_on()
        assert load.failures == []
        assert {answer[0] for answer in load.answers} == {task}
        text = wait_until("the alarm", PATIENCE, lambda: alarms().get("LINK_BROKEN"), 0.5)["text"]
        assert "agent a2 " in text and leader.host in text
        assert "AGENTS_UNREACHABLE" not in alarms()
        hosts.up("site", DATABASE.replace("VERSION", "two"))
        wait_until("the new version answers", PATIENCE, lambda: who(third.host)[1] == "two", 0.5)
        assert cluster.named_leader(leader) is leader
    wait_until("the link is direct again", PATIENCE, lambda: "LINK_BROKEN" not in alarms(), 0.5)


@case
def a_relayed_agent_works_with_tls_and_follows_the_next_leader():
    with PartitionTestbed(3, TIMEOUT_S, tls=True) as site:
        site.serve("web", 3)
        before, leader, far = site.runs(3), site.leading(), site.agents[0]
        with broken([leader], [far]):
            assert "relays traffic" in site.until("the alarm", lambda: site.alarm("LINK_BROKEN"))["text"]
            site.serve("web", 6)
            assert list(site.runs(6).values()).count(far.name) == 2
            leader.kill()
            leader.reap()
            site.serve("web", 3)
            assert site.runs(3) == before
            site.all_connected()
        assert site.marks() == []


@case
def a_leader_that_is_cut_from_all_agents_hands_over_once():
    with PartitionTestbed(3, None) as site:
        leader = site.leading()
        with broken([leader], site.agents):
            site.serve("web", 3)
            site.runs(3, seconds=30)
            successor = site.until("another master leads", lambda: (now := site.cluster.leader()) is not leader and now)
            site.all_connected()
            term = site.get("status")["term"]
            time.sleep(15)
            assert (site.leading(), site.get("status")["term"], site.alarm("LINK_BROKEN")) == (successor, term, None)


@case
def followers_vouch_where_they_cannot_relay():
    with PartitionTestbed(3, TIMEOUT_S) as site:
        site.serve("web", 3)
        before, leader = site.runs(3), site.leading()
        followers = ",".join(master.host for master in site.masters if master is not leader)
        rule = f"ip saddr {{{followers}}} tcp dport 5061 reject with tcp reset"
        tool("nft", f"table ip unrelayed {{ chain c {{ type filter hook input priority 0; {rule}; }}; }}")
        with broken([leader], site.agents[:1]):
            site.outlast_two_timeouts()
            assert "can reach it" in site.until("the alarm", lambda: site.alarm("LINK_BROKEN"))["text"]
        site.all_connected()
        assert (site.running(), site.marks()) == (before, [])


@case
def a_starved_new_leader_gives_nobody_up():
    """The brake is off, because it would hide the fault. The handshakes take the leader longer than the timeout."""
    with PartitionTestbed(40, 5, "--election-ms", "10000", *NO_BRAKE, tls=True) as site:
        successor = next(master for master in site.masters if master is not site.leading())
        with throttled(successor):
            site.cli("members", "transfer", site.masters.index(successor) + 1, status=None)
            site.until("it leads", lambda: "leader_ready" in successor.log.read_text())
            time.sleep(25)
        site.all_connected()
        assert site.marks() == []


@case
def the_brake_holds_while_three_of_four_agents_are_cut_off():
    with PartitionTestbed(4, TIMEOUT_S) as site:
        site.serve("web", 8)
        before = site.runs(8)
        with broken(site.masters, site.agents[1:]):
            site.outlast_two_timeouts()
            alarm = site.until("the alarm", lambda: site.alarm("AGENTS_BRAKE"))
            assert "3 of 4 agents" in alarm["text"] and "release-brake" in alarm["next"]
            assert "release-brake" in site.cli("why", "web", status=None).stdout
        site.all_connected()
        site.until("the alarm ends", lambda: not site.alarm("AGENTS_BRAKE"))
        assert (site.running(), site.marks()) == (before, [])
        assert "does not hold" in site.must("agent", "release-brake")


@case
def an_operator_releases_the_brake():
    with PartitionTestbed(4, TIMEOUT_S) as site:
        site.serve("web", 8)
        site.runs(8)
        with broken(site.masters, site.agents[1:]):
            site.until("the alarm", lambda: site.alarm("AGENTS_BRAKE"))
            assert json.loads(site.must("agent", "release-brake", "-o", "json")) == {"agents": 3}
            assert json.loads(site.must("agent", "release-brake", "-o", "json")).get("agents", 0) == 0
            site.until("all copies are on a1", lambda: list(site.running().values()) == ["a1"] * 8, 200)


@case
def an_agent_can_be_forgotten_while_the_brake_holds():
    with PartitionTestbed(3, 5) as site, broken(site.masters, site.agents):
        site.until("the alarm", lambda: site.alarm("AGENTS_BRAKE"))
        site.until("a1 is forgotten", lambda: site.cli("agent", "forget", "a1", status=None).returncode == 0)
        assert len(site.marks()) == 1


def all_agents_are_cut_off(*flags: str, marked: int) -> None:
    with PartitionTestbed(4, TIMEOUT_S, *flags) as site:
        site.serve("web", 8)
        gate = site.where / "gate"
        line = f"echo run >>{site.where}/runs; until test -e {gate}; do sleep 1; done"
        batch = int(site.must("batch", "run", "-d", "--array", "1-4", "--user", "root", line))
        before = site.runs(12)
        with broken(site.masters, site.agents):
            site.outlast_two_timeouts()
            site.until(f"{marked} agents are unreachable", lambda: site.unreachable() == marked)
            listed = site.listed("web")
            assert [copy.get("unreachable", False) for copy in listed] == [marked > 0] * 8
        site.all_connected()
        assert site.runs(12) == before
        gate.touch()
        site.must("batch", "wait", batch)
        assert (site.where / "runs").read_text().split() == ["run"] * 4
        assert site.get(f"batches/{batch}").get("losses", 0) == 0


@case
def nothing_changes_while_all_agents_are_cut_off():
    all_agents_are_cut_off(marked=0)


@case
def without_the_brake_copies_stay_listed_and_tasks_are_taken_back():
    all_agents_are_cut_off(*NO_BRAKE, marked=4)


@case
def a_service_is_whole_25_s_after_a_machine_has_lost_power():
    with PartitionTestbed(3, None) as site:
        site.serve("web", 3)
        site.serve("patient", 3, **{"x-unreachable-delay": "0s"})
        site.runs(6)
        site.serve("single", 1)
        host = next(iter(site.runs(1, "single").values()))
        lost, before = next(agent for agent in site.agents if agent.name == host), site.running()
        with broken(site.masters, [lost]):
            site.power_off(lost)
            site.until(
                "three copies run elsewhere",
                lambda: set((web := site.running("web")).values()) - {host} == set(web.values()) and len(web) == 3,
                25,
            )
            assert site.running("single").keys() | site.running("patient").keys() <= before.keys()
            assert (len(site.running()), site.unreachable()) == (7, 0)
            assert host in site.until("the alarm", lambda: site.alarm("AGENTS_SILENT"))["text"]


@case
def a_timeout_that_a_flag_has_chosen_comes_before_the_early_replacement():
    with PartitionTestbed(2, 75) as site:
        site.serve("web", 2)
        site.runs(2)
        site.agents[0].kill()
        site.until(
            "why names the timeout", lambda: "unresponsive for 75 s" in site.cli("why", "web", status=None).stdout
        )


@pytest.fixture(scope="module")
def results(request):
    selected = {item.callspec.params["name"] for item in request.session.items}
    enter("test_lost_machines")
    (WHERE / "resolv.conf").write_text("")
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    with StackHosts(masters=3) as hosts, concurrent.futures.ThreadPoolExecutor(len(CASES) + 1) as pool:
        begun = {}
        if "database_behind_a_broken_link" in selected:
            begun["database_behind_a_broken_link"] = pool.submit(database_behind_a_broken_link, hosts)
        for name, function in CASES.items():
            if name in selected:
                begun[name] = pool.submit(function)
                time.sleep(1)
        yield begun


@pytest.mark.parametrize("name", ["database_behind_a_broken_link", *CASES])
def test_case(results, name):
    results[name].result()
