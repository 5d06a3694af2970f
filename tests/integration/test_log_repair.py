# SPDX-License-Identifier: Apache-2.0
"""Masters notice logs that lost synced writes or were damaged while they were off, and repair them from each other."""

import itertools
import signal

import pytest
from damaged_logs import (
    SMALL_LOG,
    Logs,
    PoweredDisk,
    cut_repairs,
    flip,
    groups_of,
    offset_of,
    segment_of,
    start,
    stop,
    zero_from,
)
from images import tool
from marks import needs_root
from releases import program
from scheduler_api import subscribe_and_leave
from testbed import Testbed, isolate
from testbed.machine import MemoryDisk

CORRUPT = 4


def running(where, masters=3):
    return Testbed(where / "c", masters=masters, agents=0, master_flags=SMALL_LOG)


@pytest.fixture
def logs(tmp_path):
    with running(tmp_path) as bed:
        yield Logs(bed)


def last_archived(master):
    return max((int(path.name.split("-")[2], 16) for path in master.dir.glob("archive/entries-*-*")), default=0)


def files_of(master):
    return {path.name: path.read_bytes() for path in master.dir.iterdir() if path.name != "LOCK" and path.is_file()}


def test_a_shortened_log_cannot_elect_a_leader_that_lacks_an_acknowledged_change(logs):
    logs.write("earlier")
    logs.await_proofs()
    a = logs.bed.leading()
    b, c = (master for master in logs.masters if master is not a)
    stop(c)
    logs.write("acknowledged")
    logs.await_proofs()
    stop(a, b)
    zero_from(b, offset_of(b, "acknowledged"))
    before = files_of(b)
    assert "the log is truncated" in logs.bed.text("log", "verify", "--data-dir", b.dir, status=CORRUPT)
    assert files_of(b) == before
    c.log.write_text("")
    start(b, c)
    logs.bed.until("the lagging master campaigns", lambda: "role=candidate" in c.log.read_text())
    logs.bed.until("it waits", lambda: "start the other masters" in logs.alarms().get("CATCHING_UP", ""))
    assert not logs.bed.cluster.leader()
    a.start()
    logs.assert_repaired()
    assert any(b.dir.glob("aside-1-log-*"))


def test_the_only_intact_log_refills_a_damaged_majority(logs):
    logs.fill()
    for master in logs.masters[1:]:
        zero_from(master, offset_of(master, "role-2"))
    start(*logs.masters)
    logs.assert_repaired()


def test_the_reinstall_flag_does_not_discard_what_a_repair_needs(logs):
    logs.fill()
    for master, role in zip(logs.masters, ["role-0", "role-2", "role-5"], strict=True):
        flip(segment_of(master), offset_of(master, role) + 100)
        master.arguments.append("--reinstall")
    start(*logs.masters)
    logs.assert_repaired()


def test_masters_that_have_lost_everything_ask_for_a_backup(logs):
    logs.fill()
    for master in logs.masters:
        zero_from(master, 0)
    start(*logs.masters)
    assert "restore a backup" in logs.bed.until("the alarm", lambda: logs.alarms().get("LOG_ENTRIES_MISSING"))
    refusal = logs.bed.text("recover", "accept-loss", "--data-dir", logs.masters[0].dir, status=CORRUPT)
    assert "nothing would remain" in refusal


def test_a_cluster_is_recovered_from_a_repaired_master_if_a_voter_is_gone(logs):
    logs.fill()
    survivor, other, _ = logs.masters
    flip(segment_of(survivor), offset_of(survivor, "role-1") + 100)
    flip(segment_of(other), offset_of(other, "role-4") + 100)
    start(survivor, other)
    logs.bed.until("it has the entry", lambda: "entries_adopted from=2" in survivor.log.read_text())
    logs.bed.until("it has all", lambda: b"role-5" in segment_of(survivor).read_bytes())
    stop(survivor, other)
    plan = survivor.dir.with_suffix(".json")
    logs.bed.cli("recover", "plan", "--data-dir", survivor.dir, "--out", plan)
    logs.bed.cli("recover", "apply", plan)
    survivor.start()
    assert logs.stored_roles() == logs.roles


def test_a_damaged_block_and_damage_on_every_master_are_repaired(logs):
    logs.fill()
    assert logs.try_blocks(["flipped", "misdirected", "zeroed"], stride=17) > 2
    for seed in range(3):
        logs.try_combination(seed)


def test_damaged_snapshots_are_repaired(logs):
    logs.write("in-snapshot")
    damaged = logs.masters[0]
    for master in logs.masters:  # A scrub replaces a damaged log with a snapshot.
        logs.await_proofs()
        flip(segment_of(master), offset_of(master, "in-snapshot") + 100)
    logs.bed.cli("doctor", "--scrub")
    logs.write("in-log")
    stop(damaged)
    snapshots = list(damaged.dir.glob("snapshot-*"))
    assert snapshots
    for path in snapshots:
        flip(path, 40)
    damaged.start()
    logs.assert_repaired()


def test_entries_that_nobody_has_are_named_and_their_loss_must_be_accepted(logs):
    logs.fill()
    first = logs.masters[0]
    assert "has lost no entries" in logs.bed.text("recover", "accept-loss", "--data-dir", first.dir, status=1)
    index = next(group for group in groups_of(first) if group.offset == offset_of(first, "role-5")).entries[0]
    for master in logs.masters:
        zero_from(master, offset_of(master, "role-5"))
    start(*logs.masters)
    alarm = logs.bed.until("the alarm", lambda: logs.alarms().get("LOG_ENTRIES_MISSING"))
    assert f"entries {index} to" in alarm
    assert "conclave recover accept-loss" in alarm
    assert "conclave recover accept-loss" in logs.bed.text("status", status=None)
    logs.bed.cli("recover", "accept-loss", "--data-dir", first.dir)
    logs.assert_repaired(lost=["role-5"])
    assert not any(first.dir.glob("accept-loss-*"))


def test_a_single_master_names_its_loss_and_changes_nothing_until_that_is_accepted(tmp_path):
    with running(tmp_path, masters=1) as bed:
        logs, (master,) = Logs(bed), bed.masters
        logs.fill()
        zero_from(master, offset_of(master, "role-5"))
        before = files_of(master)
        master.start()
        assert master.reap(60) == CORRUPT
        assert "are missing" in master.log.read_text()
        assert "conclave recover accept-loss" in master.log.read_text()
        assert files_of(master) == before
        bed.cli("recover", "accept-loss", "--data-dir", master.dir)
        zero_from(master, offset_of(master, "role-4"))
        master.start()
        assert master.reap(60) == CORRUPT, "the acceptance covers a larger loss"
        bed.cli("recover", "accept-loss", "--data-dir", master.dir)
        master.start()
        logs.assert_repaired(lost=["role-4", "role-5"])


def test_a_single_master_replaces_its_snapshots_with_its_archive(tmp_path):
    with Testbed(tmp_path / "c", agents=0, master_flags=(*SMALL_LOG, "--snapshot-mb", "1")) as bed:
        logs, (master,) = Logs(bed), bed.masters
        logs.write("archived")
        first = segment_of(master)
        for number in itertools.takewhile(lambda _: first.exists(), range(400)):
            subscribe_and_leave(bed.cluster, f"filler-{number}", 62_500)
        assert not first.exists()
        newest = max(int(path.name.split("-")[1], 16) for path in master.dir.glob("snapshot-*"))
        bed.until("the archive", lambda: last_archived(master) >= newest)
        logs.write("only-in-the-log")
        stop(master)
        for path in master.dir.glob("snapshot-*"):
            flip(path, 40)
        master.start()
        logs.assert_repaired()


@pytest.fixture(scope="module")
def isolated():
    return isolate("log-repair")


@needs_root
def test_a_damaged_master_starts_on_a_full_disk(isolated):
    bed = running(isolated / "full")
    damaged = bed.masters[0]
    damaged.dir.mkdir()
    tool("mount", "-t", "tmpfs", "-o", "mode=700", "none", damaged.dir)
    with bed:
        logs = Logs(bed)
        logs.fill()
        zero_from(damaged, offset_of(damaged, "role-2"))
        disk = MemoryDisk(damaged.dir)
        disk.fill()
        start(*logs.masters)
        bed.until("it has started", lambda: "DISK_HARD" in logs.alarms())
        disk.free()
        logs.assert_repaired()


def test_a_cluster_of_mixed_versions_repairs_a_master_and_goes_back(tmp_path):
    bed, release = running(tmp_path), str(program("791b927b"))
    upgraded = bed.masters[0]
    current = upgraded.arguments[0]
    for master in bed.masters:
        master.arguments[0] = release
    with bed:
        logs = Logs(bed)
        logs.write("before-upgrade")
        stop(upgraded)
        upgraded.arguments[0] = current
        upgraded.start()
        logs.write("after-upgrade")
        bed.until("equal logs", bed.cluster.same_applied)
        upgraded.kill(signal.SIGTERM)
        upgraded.reap(60)
        assert not any(upgraded.dir.glob("aside-*"))
        zero_from(upgraded, offset_of(upgraded, "after-upgrade"))
        upgraded.start()
        logs.assert_repaired()
        assert any(upgraded.dir.glob("aside-*"))
        for version in (release, current):  # The release writes entries that the proof does not cover.
            upgraded.arguments[0] = version
            start(*bed.masters)
            logs.write(f"role-{len(logs.roles)}")
            logs.assert_repaired()
        assert not any(upgraded.dir.glob("aside-2-*"))


@needs_root
def test_a_power_cut_during_a_repair_loses_nothing(isolated):
    bed = running(isolated / "power")
    disk = PoweredDisk(bed, bed.masters[0])
    with bed:
        logs = Logs(bed)
        logs.fill()
        assert cut_repairs(logs, disk, [3, 7, 12]) == 3
