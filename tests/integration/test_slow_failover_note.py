# SPDX-License-Identifier: Apache-2.0
"""The notes of status, doctor and upgrade check: on a failover that will be slow, and on an agent that is silent."""

import ctypes
import json
import re
import subprocess

import pytest
from cluster import Cluster, request, wait_until
from distance import CLONE_NEWNET, Distance
from marks import needs_root
from slow_sync import SlowDisk

pytestmark = needs_root

PATIENCE = 60


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "a network namespace needs root"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    cluster = Cluster(tmp_path_factory.mktemp("note") / "c", masters=3, agents=1, net="10.48.0")
    for node in *cluster.masters, *cluster.agents:
        subprocess.run(["ip", "address", "add", node.host, "dev", "lo"], check=True)
    cluster.disk = SlowDisk(cluster.where / "m2.sync")
    cluster.masters[1].arguments[:0] = cluster.disk.prefix()
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        yield cluster
    finally:
        print(cluster.tails())
        cluster.stop()


def rows(site, *words):
    return json.loads(site.conclave(*words, "-o", "json").stdout)


def note_with(site, pattern, present=True):
    """Writes until the status has such a note or has it no more, and returns that status."""

    def look():
        site.conclave("config", "set", "history_frameworks", "50")
        status = rows(site, "status")
        found = re.search(pattern, status.get("slow_failover", {}).get("text", ""))
        return status if bool(found) == present and status["health"] == "healthy" else None

    return wait_until(f"the note {pattern}", PATIENCE, look, 0.2)


def assert_only_noted(site, pattern, advice):
    assert re.search(f"note: a failover will be slow.*{pattern}.*{advice}", site.conclave("status", status=0).stdout)
    (found,) = (row for row in rows(site, "doctor") if row["check"] == "failover")
    assert found["verdict"] == "note"
    assert re.search(pattern, found["text"])
    assert advice in found["next"]


def metric(node, name):
    return float(re.search(f"^{name} (.*)$", request(node.host, "GET", "/metrics")[2].decode(), re.MULTILINE)[1])


def test_a_slow_disk_is_noted_while_it_is_slow(site):
    pattern = r"a sync takes .*\b([6-9]\d|\d{3,}) ms on master 2"
    site.disk.set(60)
    assert note_with(site, pattern)["slow_failover"]["within_ms"] >= 2000 + 12 * 60
    assert_only_noted(site, pattern, "faster or dedicated disks")
    assert metric(site.masters[1], "conclave_log_sync_seconds") >= 0.06
    site.disk.set(0)
    note_with(site, pattern, present=False)


def test_a_distant_master_is_noted(site):
    pattern = r"\d{3} ms between masters 1 and 3, \d{3} ms between masters 2 and 3"
    hosts = [master.host for master in site.masters]
    distance = Distance()
    try:
        for host in hosts:
            distance.attach(host, [other for other in hosts if other != host])
        for near in hosts[:2]:
            distance.set(120, between=(near, hosts[2]))
        note_with(site, pattern)
        assert_only_noted(site, pattern, "closer together")
        wait_until("the metric", 60, lambda: metric(site.masters[0], "conclave_master_round_trip_seconds") >= 0.12)
    finally:
        distance.close()


def test_an_agent_that_has_just_died_is_noted_before_an_upgrade(site):
    site.agents[0].kill()
    wait_until("the note", 30, lambda: "agent a1 is not connected" in site.conclave("upgrade", "check").stdout, 0.2)
    assert "nothing is left to upgrade" not in site.conclave("upgrade", "check", status=0).stdout
