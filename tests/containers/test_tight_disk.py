# SPDX-License-Identifier: Apache-2.0
"""Backups and restores of volumes that take a large part of their disk. The tests share a cluster."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

import pytest
from backup_site import MB, BackupSite
from images import tool
from marks import needs_root
from testbed import ANY, PATIENCE, isolate, until

pytestmark = needs_root
DISK_MB = 100  # The agent keeps a tenth free.
MANY_FILES = 20000
NO_UPLOADS = 'test "$1" != backup || exit 1'


@pytest.fixture(scope="module")
def cluster():
    made = BackupSite(isolate("test_tight_disk"))
    made.agents[0].dir.mkdir(parents=True, exist_ok=True)
    tool("mount", "-t", "tmpfs", "-o", f"size={DISK_MB}m,mode=755", "small", made.agents[0].dir)
    with made:
        yield made


@pytest.fixture
def site(cluster, request):
    """Each test has the disk to itself, and a volume that is named after its parameter."""
    cluster.create_volume(request.param)
    yield cluster
    cluster.down(request.param, "--role", "shop")
    cluster.cli("volume", "rm", "--purge", request.param, "--role", "shop")
    cluster.await_cleanup()


def write(site, volume, megabytes, word):
    """Changes every block in place, as a database does."""
    (site.directory(volume) / "word").write_text(word)
    path = site.directory(volume) / "large"
    path.touch()
    with path.open("r+b") as file:
        file.write(word[0].encode() * megabytes * MB)


def back_up(site, volume, megabytes, word):
    write(site, volume, megabytes, word)
    site.cli("backup", "run")
    return site.points(volume)[0]


def snapshot(site, volume):
    return json.loads(site.must("volume", "snapshot", volume, "--json"))["volumes"][0]["point"]


def free_mb(site):
    return shutil.disk_usage(site.agents[0].dir).free // MB


def measured_bytes(site, volume):
    return next(int(row["bytes"]) for row in site.get("volumes")["volumes"] if row["name"] == volume)


@pytest.mark.parametrize("site", ["third"], indirect=True)
def test_a_volume_of_a_third_of_its_disk_is_backed_up_every_time(site):
    assert len({back_up(site, "third", 33, word) for word in "abc"}) == 3


@contextlib.contextmanager
def slow_deletions(site: BackupSite, path: str, seconds: int) -> Iterator[None]:
    """Delays the agent's removal of files with this name. A large file on a busy disk behaves in the same way."""
    pid = site.agents[0].pid
    trace = "strace", "-qq", "-f", "-b", "execve", "-o", os.devnull, "-P", path, "-e", "trace=unlinkat"
    with subprocess.Popen([*trace, "-e", f"inject=unlinkat:delay_enter={seconds}s:when=1", "-p", str(pid)]) as strace:
        try:
            threads = list(pathlib.Path(f"/proc/{pid}/task").glob("*/status"))
            until("strace", lambda: all(f"TracerPid:\t{strace.pid}\n" in thread.read_text() for thread in threads))
            yield
        finally:
            strace.terminate()


@pytest.mark.parametrize("site", ["purged"], indirect=True)
def test_a_backup_waits_for_the_deletion_of_an_earlier_snapshot(site: BackupSite) -> None:
    write(site, "purged", 35, "monday")
    earlier = snapshot(site, "purged")
    write(site, "purged", 35, "tuesday")
    with slow_deletions(site, "large", 6):
        site.cli("volume", "rm", "--purge", "purged", "--point", earlier)
        assert free_mb(site) < 35
        site.cli("backup", "run")


@pytest.mark.parametrize("site", ["hasty"], indirect=True)
def test_a_backup_waits_for_the_upload_of_the_previous_snapshot(site: BackupSite) -> None:
    write(site, "hasty", 35, "monday")
    with site.failing_restic('test "$1" != backup || sleep 5'), site.spawn("backup", "run") as first:
        until("the upload", lambda: "uploading" in site.text("backup", "status", status=ANY))
        write(site, "hasty", 35, "tuesday")
        site.cli("backup", "run")
        first.communicate(timeout=PATIENCE)
    assert site.points("hasty") and "volume_snapshot_failed volume=hasty" not in site.agents[0].log.read_text()


@pytest.mark.parametrize("site", ["based"], indirect=True)
def test_a_manual_snapshot_takes_the_space_of_the_spare_that_precedes_it(site: BackupSite) -> None:
    back_up(site, "based", 12, "monday")
    write(site, "based", 41, "tuesday")
    assert site.points("based", "snapshot") and free_mb(site) < 51
    assert snapshot(site, "based") in site.points("based", "snapshot")


@pytest.fixture
def longer_retention(site):
    site.cli("backup", "setup", "--keep-last=9")
    yield
    site.cli("backup", "setup", "--keep-last=1", "--yes")


@pytest.mark.parametrize("site", ["twice"], indirect=True)
def test_a_second_restore_keeps_the_undo_of_the_first(site, longer_retention):
    def back_up_without_spare(word):
        backup = back_up(site, "twice", 33, word)
        for spare in site.points("twice", "snapshot"):
            site.cli("volume", "rm", "--purge", "twice", "--point", spare, status=None)  # The agent may be faster.
        site.await_cleanup()
        return backup

    monday, tuesday = map(back_up_without_spare, ("monday", "tuesday"))
    write(site, "twice", 33, "wednesday")

    restore = "volume", "restore", "twice", "--from"
    undo = re.search(r"to undo this, run: conclave (.*)", site.text(*restore, monday))[1].split()
    second = site.cli(*restore, tuesday, status=None)
    assert undo[-1] in site.points("twice", "replaced")
    assert second.returncode == 1 and "--evict" in second.stderr and site.word("twice") == "monday"
    site.cli(*undo)
    assert site.word("twice") == "wednesday"
    site.cli(*restore, tuesday, "--evict")
    assert site.word("twice") == "tuesday"


@pytest.mark.parametrize("site", ["small"], indirect=True)
def test_spare_snapshots_leave_the_space_to_the_application(site):
    for word in "abcd":
        back_up(site, "small", 15, word)
    until("all spares but one are deleted", lambda: free_mb(site) > 60)
    with (site.directory("small") / "more").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, 50 * MB)


@pytest.mark.parametrize("site", ["limited"], indirect=True)
def test_spare_snapshots_do_not_count_toward_a_disk_limit(site):
    site.cli("role", "set", "shop", "--limit", "disk:5")
    for word in "abcd":
        back_up(site, "limited", 2, word)
    site.cli("role", "set", "shop", "--limit", "disk:1000")


@pytest.mark.parametrize("site", ["stranded"], indirect=True)
def test_a_snapshot_that_was_never_uploaded_yields_to_the_next_backup(site):
    back_up(site, "stranded", 1, "sunday")
    with site.failing_restic(NO_UPLOADS):
        for word in "monday", "tuesday":
            write(site, "stranded", 35, word)
            before = site.points("stranded", "snapshot")[:1]
            site.cli("backup", "run", status=1)
            assert site.points("stranded", "snapshot")[:1] not in (before, [])
    backup = back_up(site, "stranded", 35, "wednesday")
    write(site, "stranded", 1, "thursday")
    site.cli("volume", "restore", "stranded", "--from", backup)
    assert site.word("stranded") == "wednesday"


@pytest.mark.parametrize("site", ["capped"], indirect=True)
def test_snapshots_that_were_never_uploaded_do_not_use_up_a_disk_limit(site):
    site.cli("role", "set", "shop", "--limit", "disk:3")
    with site.failing_restic(NO_UPLOADS):
        for word in "ab":
            write(site, "capped", 2, word)
            site.cli("backup", "run", status=1)
    back_up(site, "capped", 2, "c")
    site.cli("role", "set", "shop", "--limit", "disk:1000")


@pytest.mark.parametrize("site", ["manual"], indirect=True)
def test_a_manual_snapshot_stays_although_it_blocks_the_backup(site):
    write(site, "manual", 35, "monday")
    kept = snapshot(site, "manual")
    write(site, "manual", 35, "tuesday")
    assert "free disk space" in site.text("backup", "run", status=1)
    assert kept in site.points("manual", "snapshot")


def deploy(site, release):
    db = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "volumes": ["rows:/data"]}
    db |= {"stop_signal": "SIGKILL", "restart": "always", "environment": {"RELEASE": release}}
    db["deploy"] = {"update_config": {"monitor": "0s"}}
    migrate = {"image": "IMAGE", "command": f"echo {release}", "network_mode": "none", "volumes": ["rows:/data"]}
    db["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    file = {"services": {"db": db, "migrate": migrate}, "volumes": {"rows": {"x-backup": True}}}
    site.up("app", file, "--role", "shop")


@pytest.mark.parametrize("site", ["idle"], indirect=True)
def test_a_deployment_snapshot_stays_and_a_rollback_evicts_only_on_request(site):
    write(site, "idle", 18, "replaced")
    manual = snapshot(site, "idle")
    site.cli("volume", "restore", "idle", "--from", manual)
    [replaced] = site.points("idle", "replaced")
    site.cli("volume", "rm", "--purge", "idle", "--point", manual)
    deploy(site, "1")
    write(site, "app_rows", 20, "before")
    deploy(site, "2")
    kept = site.points("app_rows", "snapshot")[0]
    write(site, "app_rows", 20, "migrated")
    site.await_cleanup()
    assert "free disk space" in site.text("backup", "run", status=1)
    assert kept in site.points("app_rows", "snapshot")

    rollback = "stack", "rollback", "app", "--role", "shop", "--with-data"
    assert "--evict" in site.text(*rollback, status=1)
    assert site.word("app_rows") == "migrated" and site.points("idle", "replaced") == [replaced]
    site.cli(*rollback, "--evict")
    assert site.word("app_rows") == "before"
    site.down("app", "--role", "shop")
    site.cli("volume", "rm", "--purge", "app_rows", "--role", "shop")


@pytest.mark.parametrize("site", ["growing"], indirect=True)
def test_doctor_warns_before_a_growing_volume_stops_fitting(site):
    def warns():
        return "VOLUME_BACKUP_SPACE" in site.text("doctor", status=ANY)

    back_up(site, "growing", 20, "monday")
    site.cli("backup", "pin", "growing")  # The growth is derived from earlier backups, and this site keeps only one.
    assert not warns()
    back_up(site, "growing", 38, "tuesday")
    until("the warning", warns, pause=0.5)
    assert "VOLUME_BACKUP_SPACE" in [row["code"] for row in site.get("status")["warnings"]]
    (site.directory("growing") / "large").write_bytes(bytes(20 * MB))
    until("the warning ends", lambda: not warns(), pause=0.5)


@pytest.mark.parametrize("site", ["busy"], indirect=True)
def test_the_restores_of_one_role_leave_the_snapshot_of_another(site):
    site.create_volume("theirs", role="blog")
    write(site, "theirs", 12, "theirs")
    write(site, "busy", 12, "ours")
    theirs, ours = snapshot(site, "theirs"), snapshot(site, "busy")

    restore = "volume", "restore", "busy", "--from", ours
    statuses = [site.cli(*restore, status=None).returncode for _ in range(5)]
    assert theirs in site.points("theirs", "snapshot")
    assert statuses[-1] == 1
    for _ in range(2):
        site.cli(*restore, "--evict")
    assert theirs in site.points("theirs", "snapshot") and ours in site.points("busy", "snapshot")


@pytest.mark.parametrize("site", ["snug"], indirect=True)
def test_a_snapshot_that_just_fits_survives_the_next_write_and_start(site):
    write(site, "snug", 10, "monday")
    kept = snapshot(site, "snug")
    with (site.directory("snug") / "more").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(site.agents[0].dir).free - DISK_MB * MB * 95 // 1000)
    for _ in range(2):
        site.cli("restart", "snug-db")
    assert kept in site.points("snug", "snapshot")


@pytest.mark.parametrize("site", ["crowded"], indirect=True)
def test_a_volume_with_many_files_displaces_only_the_snapshot_of_its_own_role(site):
    site.create_volume("bystander", role="news")
    write(site, "bystander", 10, "theirs")
    write(site, "crowded", 10, "ours")
    theirs, ours = snapshot(site, "bystander"), snapshot(site, "crowded")
    until(  # Until then, all of its data counts as new growth, which exceeds the disk's reserve.
        "the other volume is measured",
        lambda: measured_bytes(site, "bystander") >= 10 * MB,
    )
    large = site.directory("crowded") / "more"
    large.touch()
    for number in range(MANY_FILES):  # tmpfs lists the newest file first, so the large one is measured last
        large.with_name(str(number)).touch()
    write(site, "bystander", 12, "theirs")
    with large.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, (free_mb(site) - 3) * MB)
    until("a snapshot is deleted", lambda: ours not in site.points("crowded", "snapshot"))
    assert theirs in site.points("bystander", "snapshot")
    site.down("bystander", "--role", "news")
    site.cli("volume", "rm", "--purge", "bystander", "--role", "news")


@pytest.mark.parametrize("site", ["fleeting"], indirect=True)
def test_a_shortage_that_ends_while_the_agent_looks_for_its_cause_evicts_nothing(site):
    write(site, "fleeting", 10, "kept")
    kept, directory, pid = snapshot(site, "fleeting"), site.directory("fleeting"), site.agents[0].pid
    ballast, calls = site.agents[0].dir / "ballast", site.where / "listings"
    (directory / "slow").mkdir()
    # The main thread lists that directory for the blame, and stays in the call until strace ends.
    trace = "strace", "-qq", "-o", calls, "-P", directory / "slow", "-e", "trace=getdents64", "-p", str(pid)
    with subprocess.Popen([*trace, "-e", f"inject=getdents64:delay_enter={int(PATIENCE)}s"]) as strace:
        try:
            until("strace", lambda: f"TracerPid:\t{strace.pid}\n" in pathlib.Path(f"/proc/{pid}/status").read_text())
            tool("fallocate", "-l", f"{free_mb(site) - 3}M", ballast)
            until("the agent looks for the cause", lambda: "getdents64" in calls.read_text())
        finally:
            ballast.unlink(missing_ok=True)
            strace.terminate()
    snapshot(site, "fleeting")
    assert kept in site.points("fleeting", "snapshot")


@pytest.mark.parametrize("site", ["former"], indirect=True)
def test_a_snapshot_is_no_spare_after_backups_are_disabled(site):
    """This test ends the cluster's backups."""
    back_up(site, "former", 10, "monday")
    uploaded = site.points("former", "snapshot")
    site.cli("backup", "disable", "--yes")
    with (site.agents[0].dir / "ballast").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, (free_mb(site) - 25) * MB)
    # The agent trims spares whenever it reports a new size.
    (site.directory("former") / "more").write_bytes(bytes(2 * MB))
    until("the new size", lambda: any(int(row.get("bytes", 0)) >= 12 * MB for row in site.get("volumes")["volumes"]))
    assert site.points("former", "snapshot") == uploaded != []
