# SPDX-License-Identifier: Apache-2.0
"""Elections, failed masters and quorum losses are recorded with their cause and duration."""

import json
import signal
import time

import pytest
from cluster import request
from slow_sync import SlowDisk
from testbed import Testbed, until
from webhook_receiver import receiving

HANG = -1
TOLERANCE_MS = 5000


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    made = Testbed(tmp_path_factory.mktemp("i") / "c", masters=3, tls=True)
    made.disks = {master: SlowDisk(made.where / f"{master.name}.sync") for master in made.masters}
    for master, disk in made.disks.items():
        master.arguments[:0] = disk.prefix()
    with receiving() as made.hook, made:
        yield made


@pytest.fixture
def bed(running):
    until("a healthy cluster", lambda: running.cli("status", status=None).returncode == 0, pause=0.5)
    running.began_ms = now_ms()
    yield running
    for disk in running.disks.values():
        disk.set(0)


def now_ms():
    return time.time() * 1000


def number(master):
    return int(master.name[1:])


def stop(*nodes, how=signal.SIGKILL):
    for node in nodes:
        node.kill(how)
    for node in nodes:
        node.reap()


def recorded(bed, ended=True, **fields):
    """Waits for a matching entry of this test, and returns it with its incident."""

    def find():
        # The timeout is short, because a leader with a hung disk may block during the request.
        status, _, body = request(bed.leader(), "GET", "/conclave/v1/incidents", timeout=5)
        for incident in json.loads(body)["incidents"] if status == 200 else []:
            for entry in incident["timeline"]:
                is_current = entry.get("ended_wall_ms", 0) >= bed.began_ms if ended else "ended_wall_ms" not in entry
                if is_current and fields.items() <= entry.items():
                    return entry, incident
        return None

    return until(f"an entry with {fields}", find, pause=0.5)


def events(bed, kind):
    lines = bed.api("GET", f"events?follow=0&type={kind}", status=200).body.splitlines()
    return " ".join(json.loads(line).get("text", "") for line in lines)


def test_a_transfer_names_its_user(bed):
    bed.user("alice", "admin")
    old = bed.leading()
    bed.cli("members", "transfer", user="alice")
    entry, _ = recorded(bed, kind="election", cause="operator", master=number(old))
    assert "by user alice" in entry["text"] and "by user alice" in events(bed, "leader_elected")
    assert "without a leader" in events(bed, "election_completed")


def test_a_dead_leader_and_its_election_are_one_incident(bed):
    old = bed.leading()
    bed.began_ms = now_ms()
    stop(old)
    recorded(bed, ended=False, kind="master", master=number(old))
    assert b"\nconclave_incidents_active 0" not in bed.api("GET", "/metrics").body
    old.start()
    entry, incident = recorded(bed, kind="master", cause="down", machine=str(old.host))
    assert abs(entry["begun_wall_ms"] - bed.began_ms) < TOLERANCE_MS
    assert recorded(bed, kind="election", cause="connection-lost")[1]["id"] == incident["id"]
    assert f"master {number(old)} (down) ended after" in events(bed, "problem_ended")
    assert f"master {number(old)}: the master at" in bed.must("incidents", "--since", "1h", "--search", "down")
    assert "the previous leader's process exited" in bed.must("incidents", incident["id"])


def test_a_shutdown_is_the_cause_of_its_election(bed):
    old = bed.leading()
    stop(old, how=signal.SIGTERM)
    recorded(bed, kind="election", cause="shutdown", master=number(old))
    old.start()


def test_a_hung_disk_is_the_cause_of_its_election(bed):
    old = bed.leading()
    bed.began_ms = now_ms()
    bed.disks[old].set(HANG)
    recorded(bed, kind="election", cause="hung-disk", master=number(old))
    recorded(bed, ended=False, kind="master", cause="disk-stalled", master=number(old))
    bed.disks[old].set(0)
    entry, incident = recorded(bed, kind="master", cause="disk-stalled")
    assert abs(entry["begun_wall_ms"] - bed.began_ms) < TOLERANCE_MS
    assert "hung-disk" in [other["cause"] for other in incident["timeline"]]


def test_a_user_sees_only_the_entries_of_their_roles(bed):
    bed.user("shopper", "view shop")
    for role in "shop", "bank":
        bed.cli("run", "-d", "--name", f"{role}-web", "--role", role, "--cpus", "1000", "sleep 900")
    own, other = (recorded(bed, ended=False, role=role)[1]["id"] for role in ("shop", "bank"))
    assert [incident["id"] for incident in bed.json("incidents", user="shopper")] == [own]
    assert "not found" in bed.text("incidents", other, user="shopper", status=1)
    seen = bed.api("GET", "events?follow=0&type=problem", user="shopper").body
    assert b"shop-web" in seen and b"bank" not in seen and b"with master" not in seen
    for role in "shop", "bank":
        bed.cli("stop", f"{role}-web")


def test_bad_arguments_are_rejected(bed):
    assert "invalid incident ID" in bed.text("incidents", "last", status=64)
    assert "invalid time" in bed.text("incidents", "--since", "yesterday", status=64)


@pytest.mark.parametrize("victims", [2, 3])
def test_a_quorum_loss_is_recorded_and_sent_afterwards(bed, victims):
    bed.cli("config", "set", "webhook_url", bed.hook.url("hook"))
    known = {incident["id"] for incident in bed.json("incidents")}
    time.sleep(8 if victims == 3 else 0)  # The last log entry must be too old to date the power cut.
    lost_ms = now_ms()
    stop(*bed.masters[:victims])
    bed.hook.posts.clear()
    time.sleep(11)  # This is the outage.
    for master in bed.masters[:victims]:
        master.start()
    entry, _ = recorded(bed, kind="quorum")
    assert abs(entry["begun_wall_ms"] - lost_ms) < TOLERANCE_MS and entry["duration_ms"] >= 10000
    assert entry["text"] in events(bed, "quorum_lost")
    bed.hook.hears("began", "alarm", "NO_QUORUM", entry["text"])
    bed.hook.hears("ended", "alarm", "NO_QUORUM")
    assert all(bed.get(f"incidents/{earlier}") for earlier in known)
