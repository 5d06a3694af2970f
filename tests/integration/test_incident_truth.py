# SPDX-License-Identifier: Apache-2.0
"""Incidents name what has failed while there was no quorum, and do not call a planned outage a failure."""

import signal
import time
import uuid

import pytest
from marks import needs_root
from run_cli import run_cli
from testbed import Testbed, until


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    """Host N runs master N, agent aN and the service on-aN."""
    made = Testbed(tmp_path_factory.mktemp("i") / "c", masters=3, agents=3)
    for master, agent in zip(made.masters, made.agents, strict=True):
        agent.arguments = [master.host if word == agent.host else word for word in agent.arguments]
    with made:
        for agent in made.agents:
            pin = f"node.hostname=={agent.name}"
            made.must("run", "--name", f"on-{agent.name}", "--wait", "1m", "--constraint", pin, "sleep 900")
        yield made


def stop(*nodes, how=signal.SIGKILL):
    for node in nodes:
        node.kill(how)
    for node in nodes:
        node.reap()


def incident_with(bed, *subjects):
    """Waits for an incident that has all of these entries, such as "master 2"."""

    def find():
        incidents = bed.get("incidents")["incidents"]
        return next((one for one in incidents if set(subjects) <= set(entries(one))), None)

    return until(f"an incident with {subjects}", find, pause=0.3)


def entries(incident):
    return {f"{entry['kind']} {entry['name']}".strip(): entry for entry in incident["timeline"]}


def active_texts(bed):
    timelines = (entries(incident) for incident in bed.get("incidents")["incidents"])
    return {name: entry["text"] for one in timelines for name, entry in one.items() if "ended_wall_ms" not in entry}


def assert_recorded_as(bed, texts):
    found = until(f"entries for {texts}", lambda: set(texts) <= set(now := active_texts(bed)) and now, pause=0.3)
    assert all(text in found[name] for name, text in texts.items()), found


def booted_as(file):
    """A command prefix that gives a process a new boot ID."""
    file.write_text(f"{uuid.uuid4()}\n")
    mount = f'mount --bind {file} /proc/sys/kernel/random/boot_id; exec "$@"'
    return ["unshare", "--mount", "sh", "-ec", mount, "sh"]


@needs_root
def test_a_power_cut_of_two_hosts_names_them_and_their_services(bed):
    """The leader is among them, and everything is back before a new one can miss it."""
    leader = bed.masters.index(bed.leading())
    hosts = leader, (leader + 1) % 3
    nodes = [node for i in hosts for node in (bed.masters[i], bed.agents[i])]
    stop(*nodes)
    time.sleep(4)  # This is the outage.
    for i in hosts:
        bed.agents[i].arguments[:0] = booted_as(bed.where / f"boot{i}")
    for node in nodes:
        node.start()
    expected = [f"{kind}{i + 1}" for i in hosts for kind in ("master ", "machine a", "service on-a")]
    incident = incident_with(bed, "quorum", *expected)
    assert {name for name in entries(incident) if name.split()[0] in ("master", "machine", "service")} == set(expected)
    assert all(f"on-a{i + 1}" in incident["summary"] for i in hosts) and "(down)" in incident["summary"]
    assert all(entries(incident)[name]["duration_ms"] >= 2500 for name in expected)
    machines = [name for name in expected if not name.startswith("service")]
    until("their end", lambda: not set(machines) & set(active_texts(bed)), pause=0.3)


def test_planned_outages_are_not_failures(bed):
    leader = bed.masters.index(bed.leading())
    stopped, in_window = (leader + 1) % 3, (leader + 2) % 3
    bed.must("maintenance", "add", f"a{in_window + 1}", "--in", "1s", "--for", "1h")
    run_cli("stop-tasks", "--work-dir", bed.agents[leader].dir, "--shutdown")
    stop(bed.agents[leader], bed.agents[stopped], bed.masters[stopped], how=signal.SIGTERM)
    stop(bed.agents[in_window])
    texts = {
        f"machine a{leader + 1}": "has shut down",
        f"machine a{stopped + 1}": "stopped in an orderly way",  # Its agent has not reported a shutdown.
        f"master {stopped + 1}": "stopped in an orderly way",
        f"machine a{in_window + 1}": "maintenance window",
    }
    assert_recorded_as(bed, texts)
    bed.masters[stopped].start()
    until("its return", lambda: f"master {stopped + 1}" not in active_texts(bed), pause=0.3)
    stop(bed.masters[in_window])
    assert_recorded_as(bed, {f"master {in_window + 1}": "maintenance window"})
