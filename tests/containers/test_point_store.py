# SPDX-License-Identifier: Apache-2.0
"""Restores that lack space, a sound source or a machine, and the eviction of restore points."""

import contextlib
import json
import os
import tarfile

import pytest
from images import tool
from marks import needs_root
from testbed import Testbed, isolate, until

pytestmark = needs_root
MB = 1 << 20
DISK_MB = 200  # The agent keeps a tenth free.


@pytest.fixture(scope="module")
def bed():
    """The work directory of a1 is a small file system. On a2, only volumes/ is.

    a2 is drained until a test needs it, so that the restore points of a1 cannot move away."""
    flags = "--agent-timeout-ms", "5000"
    made = Testbed(isolate("test_point_store") / "c", agents=2, images=True, master_flags=flags)
    for disk in made.agents[0].dir, made.agents[1].dir / "volumes":
        disk.mkdir(parents=True)
        tool("mount", "-t", "tmpfs", "-o", f"size={DISK_MB}m", "small", disk)
    with made:
        made.cli("agent", "drain", "a2")
        load(made, "rows", 10)
        db = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "volumes": ["rows:/data"]}
        db |= {"stop_signal": "SIGKILL", "restart": "always", "deploy": {"update_config": {"monitor": "0s"}}}
        made.up("shop", {"services": {"db": db}, "volumes": {"rows": {"external": True}}})
        yield made


def directory(bed, name, agent=0):
    [found] = bed.agents[agent].dir.glob(f"volumes/*/{name}")
    return found


def load(bed, name, megabytes, *flags, agent=0):
    (bed.where / "word").write_text("old")
    with tarfile.open(bed.where / "in.tar", "w") as archive:
        archive.add(bed.where / "word", "word")
    bed.cli("volume", "load", name, bed.where / "in.tar", "--machine", bed.agents[agent].name, *flags)
    (directory(bed, name, agent) / "large").write_bytes(b"x" * megabytes * MB)


def points(bed, name):
    return [point for point in bed.get("restore-points").get("points", []) if point["volume"] == name]


def snapshot(bed, name, *flags):
    return json.loads(bed.must("volume", "snapshot", name, "--json", *flags))["volumes"][0]["point"]


def trash(bed, name, *flags):
    bed.cli("volume", "rm", name, *flags)
    return until("its size", lambda: [one["id"] for one in points(bed, name) if one.get("bytes")])[0]


def purge(bed, name, *flags):
    bed.cli("volume", "rm", "--purge", name, *flags)
    until("the files are deleted", lambda: not list(bed.where.glob("a?/volumes/*/..?*")))


@contextlib.contextmanager
def free_space(bed, megabytes, agent=0):
    ballast = bed.agents[agent].dir / "volumes/.ballast"
    usage = os.statvfs(ballast.parent)
    tool("fallocate", "--length", str(usage.f_bavail * usage.f_frsize - megabytes * MB), ballast)
    try:
        yield
    finally:
        ballast.unlink()


def rejection(bed, point):
    """Returns the error of a restore that must neither stop the service nor change its data."""
    bed.shell("shop-db", "echo new >/data/word")
    [before] = bed.copies("shop-db")
    error = bed.text("volume", "restore", "rows", "--from", point, status=1)
    assert [copy["task"] for copy in bed.copies("shop-db")] == [before["task"]]
    assert bed.shell("shop-db", "cat /data/word").stdout == "new\n"
    return error


def damage(bed, point):
    file = directory(bed, f".@points/{point}") / "data/word"
    before = file.stat()
    file.write_text("?" * before.st_size)
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


def test_a_restore_without_space_or_from_a_damaged_snapshot_stops_nothing(bed):
    point = snapshot(bed, "rows")
    with free_space(bed, 25):
        assert "not enough disk space" in rejection(bed, point)
    damage(bed, point)
    assert "is damaged" in rejection(bed, point)
    assert [one["state"] for one in points(bed, "rows")] == ["damaged"]
    purge(bed, "rows", "--point", point)


def test_nothing_reads_a_half_restored_volume_until_it_is_restored_again(bed):
    point = snapshot(bed, "rows")
    (directory(bed, ".rows") / "restoring").touch()
    refusal = "a restore of the volume has not finished"
    assert refusal in bed.text("volume", "save", "rows", bed.where / "out.tar", "--live", status=1)
    bed.cli("task", "kill", bed.copies("shop-db")[0]["task"])
    until("the next copy is refused", lambda: refusal in bed.agents[0].log.read_text())
    bed.cli("volume", "restore", "rows", "--from", point)
    bed.shell("shop-db", "test -s /data/word")
    for one in points(bed, "rows"):
        purge(bed, "rows", "--point", one["id"])


def test_a_removed_volume_comes_back_without_space_for_a_copy(bed):
    load(bed, "large", 30)
    inode = directory(bed, "large").stat().st_ino
    trash(bed, "large")
    with free_space(bed, 25):
        bed.cli("volume", "restore", "large")
    assert directory(bed, "large").stat().st_ino == inode
    assert not points(bed, "large")
    purge(bed, "large")


def test_the_trash_gives_way_only_to_its_own_role_and_only_on_request(bed):
    for name, role in ("gone", "blue"), ("own", "blue"), ("foreign", "red"):
        load(bed, name, 20, "--role", role)
    removed = trash(bed, "gone", "--role", "blue")
    snapshot(bed, "foreign", "--role", "red")
    with free_space(bed, 25):
        restore = "volume", "restore", "foreign", "--role", "red", "--evict"
        until("the error names the trash", lambda: removed in bed.text(*restore, status=1))
        assert points(bed, "gone")
    purge(bed, "foreign", "--role", "red")
    snapshot(bed, "own", "--role", "blue")
    with free_space(bed, 25):
        assert "--evict" in bed.text("volume", "restore", "own", "--role", "blue", status=1)
        assert points(bed, "gone")
        bed.cli("volume", "restore", "own", "--role", "blue", "--evict")
    assert not points(bed, "gone")
    purge(bed, "own", "--role", "blue")


@pytest.mark.parametrize("agent", [0, 1])
def test_a_full_disk_evicts_the_oldest_snapshot_first_and_the_trash_last(bed, agent):
    if agent == 1:
        bed.cli("agent", "undrain", "a2")
    names = [f"{name}{agent}" for name in ("removed", "older", "newer")]
    for name in names:
        load(bed, name, 20, agent=agent)
    trash(bed, names[0])
    for name in names[1:]:
        snapshot(bed, name)
    remaining = set(names)
    for victim in names[1], names[2], names[0]:
        with free_space(bed, 5, agent):
            until(f"the eviction of {victim}", lambda name=victim: not points(bed, name))
            until("its deletion", lambda: not list(bed.where.glob("a?/volumes/*/..?*")))
        remaining.remove(victim)
        assert {name for name in names if points(bed, name)} == remaining
    for name in names[1:]:
        purge(bed, name)


def test_a_point_is_fetched_from_another_machine_unless_it_is_damaged_or_down(bed):
    bed.shell("shop-db", "echo bad >/data/word")
    damaged = snapshot(bed, "rows")
    damage(bed, damaged)
    bed.shell("shop-db", "echo good >/data/word; chown 12:34 /data; chmod 710 /data")
    (directory(bed, ".rows") / "subpaths").write_text("mword:")
    sound = snapshot(bed, "rows")
    bed.cli("agent", "undrain", "a2")
    bed.cli("volume", "move", "rows", "a2")
    assert "is damaged" in rejection(bed, damaged)

    bed.cli("volume", "restore", "rows", "--from", sound)
    assert bed.shell("shop-db", "cat /data/word; stat -c %u:%g:%a /data").stdout.split() == ["good", "12:34:710"]
    assert (directory(bed, ".rows", 1) / "subpaths").read_text().startswith("mword:")

    load(bed, "stranded", 1)
    snapshot(bed, "stranded")
    bed.agents[0].kill()
    assert "a1" in rejection(bed, sound)
    assert "a1" in bed.text("volume", "restore", "stranded", status=1)
