# SPDX-License-Identifier: Apache-2.0
"""Interrupts the leader's own work on the cluster repository, and lets another cluster take over the target."""

import json
import os
import signal

import pytest
from backup_site import BackupSite, is_running
from marks import needs_root
from testbed import PATIENCE, isolate, until
from testbed.machine import CRASH

pytestmark = needs_root
LEASE_S = 20
# With a file hold-COMMAND, the next such call changes the repository, but its worker never learns the result.
WRAPPER = """#!/bin/sh
rm {where}/hold-$1 2>/dev/null || exec {restic} "$@"
{restic} "$@"
echo $$ $PPID >{where}/pids
exec sleep 900
"""


@pytest.fixture(scope="module")
def site():
    where = isolate("test_backup_leader")
    made = BackupSite(where, masters=3, master_flags=("--election-ms", "1000"))
    wrapper = made.control / "masters" / "restic"
    wrapper.parent.mkdir()
    wrapper.write_text(WRAPPER.format(where=made.control, restic=where / "bin" / "restic"))
    wrapper.chmod(0o755)
    for master in made.masters:
        master.arguments.insert(2, f"PATH={wrapper.parent}:{os.environ['PATH']}")
    with made:
        made.create_volume("rows")
        run_and_retain(made)
        yield made
        for node in made.masters:
            assert not CRASH.findall(node.log.read_text())


def run_and_retain(site):
    site.cli("backup", "run")
    until("only the latest backup is kept", lambda: len(site.points("rows")) == 1)


def word_in_latest_manifest(site):
    manifest = json.loads(site.target.restic(site.key, None, "dump", "--no-lock", "latest", "/manifest.json"))
    return site.target.restic(site.key, "shop", "dump", "--no-lock", manifest["volumes"][0]["snapshot"], "/data/word")


@pytest.mark.parametrize("step, fault, status", [("backup", "worker", 1), ("backup", "kill", 0), ("forget", "stop", 0)])
def test_the_leaders_work_is_repeated_after_an_interruption(site, step, fault, status):
    word, pids, leader = site.rewrite("rows"), site.control / "pids", site.leading()
    pids.write_text("")
    (site.control / f"hold-{step}").touch()
    with site.spawn("backup", "run") as client:
        try:
            restic, worker = map(int, until(f"restic {step} has run", pids.read_text).split())
            if fault == "worker":
                os.kill(worker, signal.SIGKILL)
            else:
                leader.kill(signal.SIGKILL if fault == "kill" else signal.SIGTERM)
                leader.reap()
                leader.start()
            until("restic exits", lambda: not is_running(restic))
            assert word_in_latest_manifest(site) == word
            output = client.communicate(timeout=PATIENCE + LEASE_S)
        finally:
            client.kill()
    assert client.returncode == status, output
    until("retention has finished", lambda: len(site.points("rows")) == 1, seconds=PATIENCE + LEASE_S)
    assert site.restored_word("rows") == word


def test_a_superseded_cluster_stops_with_an_alarm(site):
    run_and_retain(site)
    [latest] = json.loads(site.target.restic(site.key, None, "snapshots", "--no-lock", "--json"))
    tags = ["conclave-incarnation=7" if tag.startswith("conclave-incarnation=") else tag for tag in latest["tags"]]
    site.target.restic(site.key, None, "tag", "--set", ",".join(tags), latest["id"])
    word = site.word("rows")
    site.rewrite("rows")
    before = site.stored("snapshots")
    site.cli("backup", "run", status=1)
    assert site.stored("snapshots") <= before, "it must find out before it uploads"
    site.cli("backup", "setup", site.target.url, status=1)
    assert "BACKUP_SUSPENDED" in json.dumps(site.get("status"))
    assert word_in_latest_manifest(site) == word

    site.cli("backup", "setup", "--take-over")
    site.cli("backup", "run")
    assert int(site.json("backup", "ls")["backups"][0]["incarnation"]) == 8
    assert "conclave-incarnation=8" in site.target.restic(site.key, "shop", "snapshots", "--no-lock", "--json")
    assert "BACKUP_SUSPENDED" not in json.dumps(site.get("status"))
