# SPDX-License-Identifier: Apache-2.0
"""Interrupted and changed setups, and which volumes a backup covers. The tests share a cluster, and run in order."""

import json
import os
import shutil
import tarfile

import pytest
from backup_targets import Directory, fast_restic
from marks import needs_root
from testbed import Testbed, isolate, until

pytestmark = needs_root
SERVER = {"image": "IMAGE", "command": "sleep 900", "stop_signal": "SIGKILL", "restart": "always",
          "network_mode": "none", "deploy": {"update_config": {"monitor": "0s"}}}
ONLY_LATEST = "--keep-last=1", "--keep-daily=0", "--keep-weekly=0", "--keep-monthly=0"


@pytest.fixture(scope="module")
def bed():
    """Each master has nothing but its own restic in its PATH."""
    flags = "--election-ms", "1500", "--agent-timeout-ms", "3600000"
    made = Testbed(isolate("test_backup_setup") / "c", masters=3, images=True, master_flags=flags)
    for node in made.masters + made.agents:
        rest = f":{os.environ['PATH']}" if node in made.agents else ""
        node.arguments[:0] = ["env", f"PATH={fast_restic(made.where / f'bin-{node.name}')}{rest}"]
    with made:
        deploy_cache(made, "early")
        yield made


@pytest.fixture(scope="module")
def target(bed):
    return Directory(bed.where / "storage")


def states(bed):
    return {row["name"]: row["state"] for row in bed.get("backups/status")["volumes"]}


def backups(bed):
    return {backup["id"] for backup in bed.get("backups")["backups"]}


def stored(target):
    return set(os.listdir(target.root / "cluster/snapshots"))


def deploy_cache(bed, stack):
    web = SERVER | {"volumes": ["cache:/cache"]}
    bed.up(stack, {"services": {"web": web},
                   "volumes": {"cache": {"x-keep": False}}})
    bed.shell(f"{stack}-web", "echo page >/cache/page")
    until("the agent reports the cache", lambda: f"{stack}_cache" in states(bed))


def test_a_first_setup_can_be_repeated_after_its_client_and_the_leader_are_killed(bed, target):
    leader, restic = bed.leading(), bed.where / "bin-a1/restic"
    script = restic.read_text()
    restic.write_text(f"#!/bin/sh\ntouch {bed.where}/probing\nexec sleep 900\n")
    with bed.spawn("backup", "setup", target.url) as client:
        until("the repository exists, and the agent checks it", (bed.where / "probing").exists)
        client.kill()
    leader.kill()
    leader.reap()
    leader.start()
    restic.write_text(script)
    bed.leading()
    assert not bed.get("backups/status")["enabled"] and (target.root / "cluster/config").exists()

    key = json.loads(bed.must("backup", "setup", target.url, "--json"))["key"]

    bed.cli("backup", "run")
    assert "/manifest.json" in target.restic(key, None, "ls", "--no-lock", "latest")


def test_setup_names_a_follower_without_restic(bed):
    follower = next(master for master in bed.masters if master is not bed.leading())
    (bed.where / f"bin-{follower.name}/restic").unlink()
    output = bed.text("backup", "setup", status=2)
    fast_restic(bed.where / f"bin-{follower.name}")
    assert f"master {follower.host}: restic is not installed" in output and "2 of 3 masters" in output
    assert "3 of 3 masters" in bed.must("backup", "setup")


def test_every_volume_but_a_cache_is_backed_up(bed):
    with tarfile.open(bed.where / "in.tar", "w") as archive:
        archive.addfile(tarfile.TarInfo("word"))
    for name in "loaded", "mounted":
        bed.cli("volume", "load", name, bed.where / "in.tar", "--machine", "a1")
    services = {"dry-run-db": SERVER | {"volumes": ["rows:/rows", "mounted:/mounted:ro"]}}  # like a one-off job's name
    bed.up("shop", {"services": services, "volumes": {"rows": {}, "mounted": {"external": True}}})
    deploy_cache(bed, "late")
    bed.down("late")
    bed.cli("backup", "run")
    assert states(bed) == {"loaded": "ok", "mounted": "ok", "shop_rows": "ok",
                           "early_cache": "unprotected", "late_cache": "unprotected"}


def test_a_missing_directory_fails_the_run(bed):
    shutil.rmtree(next(bed.agents[0].dir.glob("volumes/*/loaded")))
    assert "loaded" in bed.text("backup", "run", status=1)
    assert states(bed)["loaded"] == "failed"
    for name in "loaded", "late_cache":
        bed.cli("volume", "rm", "--purge", name)


@pytest.mark.parametrize("lost", ["roles/_default/data", "roles/_default"])
def test_lost_data_raises_an_alarm_and_is_uploaded_again(bed, target, lost):
    def usable():
        rows = bed.get("restore-points?name=shop_rows")["points"]
        return {row["id"] for row in rows if row["kind"] == "backup" and row["state"] != "damaged"}

    earlier, key = usable(), bed.must("backup", "key").strip()
    for path in (target.root / lost).rglob("*"):
        if path.is_file():
            path.unlink()
    bed.cli("backup", "run")
    assert "word" in target.restic(key, "*", "dump", "--no-lock", "--tag=volume=mounted", "latest", "/data")
    until("the alarm", lambda: "BACKUP_DAMAGED" in bed.must("backup", "status", status=None))
    assert lost.endswith("data") or not usable() & earlier
    bed.cli("backup", "setup")
    assert "BACKUP_DAMAGED" not in bed.must("backup", "status", status=None)


def test_a_lower_retention_needs_a_confirmation_only_if_it_deletes_backups(bed, target):
    before = stored(target)
    bed.cli("backup", "setup", "--keep-last=20", "--keep-monthly=1")
    assert f"delete {len(before) - 1} of the backups" in bed.text("backup", "setup", *ONLY_LATEST, status=64)
    assert bed.get("backups/status")["target"]["retention"]["last"] == 20
    bed.cli("backup", "setup", "--append-only", *ONLY_LATEST)
    bed.cli("backup", "setup", "--prune", status=64)
    assert stored(target) >= before
    bed.cli("backup", "setup", "--prune", "--yes")
    until("the earlier backups are deleted", lambda: len(stored(target)) == 1)


def test_a_new_url_gets_a_full_backup_and_the_old_backups_remain(bed, target):
    second, key, old = Directory(bed.where / "second"), bed.must("backup", "key").strip(), stored(target)
    assert f"backups at {target.url} remain" in bed.text("backup", "setup", second.url, "--keep-last=9", "--no-run")
    bed.shell("shop-dry-run-db", "echo moved >/rows/word")
    bed.cli("backup", "run")
    assert second.restic(key, "*", "dump", "--no-lock", "--tag=volume=shop_rows", "latest", "/data/word") == "moved\n"
    assert stored(target) == old and not backups(bed) & old
    bed.cli("backup", "setup", target.url, "--no-run")
    until("the old backups are listed again", lambda: backups(bed) >= old and states(bed)["shop_rows"] == "ok")


def test_a_run_does_not_wait_for_the_agent_timeout(bed):
    bed.agents[0].kill()
    bed.agents[0].reap()
    assert "machine a1 is not responding" in bed.text("backup", "run", status=1)
