# SPDX-License-Identifier: Apache-2.0
"""The backup worker on a directory target, with the distribution's restic and with the current one."""

import base64
import os
import pathlib
import signal
import subprocess
import tempfile

import pytest

from backup_engine import KEY, ROLE, VERSIONS, Engine
from backup_targets import Directory, password
from cluster import wait_until
from images import tool
from marks import needs_root
from testbed import isolate

pytestmark = needs_root
one_version = pytest.mark.parametrize("engine", VERSIONS[:1], indirect=True)
TWO_DAYS = {"daily": 2, "weekly": 0, "monthly": 0}


@pytest.fixture(scope="module")
def top():
    return isolate("backup-engine")


@pytest.fixture(params=VERSIONS)
def engine(top, request):
    where = pathlib.Path(tempfile.mkdtemp(dir=top))
    engine = Engine(where, Directory(where), request.param)
    engine.create_repositories()
    return engine


def corrupt(path: pathlib.Path) -> None:
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def children(pid: int) -> list[int]:
    return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def is_dead(pid: int) -> bool:
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except FileNotFoundError:
        return True


def start_endless_upload(engine: Engine, lease_ms: int = 60_000) -> tuple[subprocess.Popen, int, int]:
    """Returns the driver, and the IDs of the worker and of restic, which is stopped while it holds its lock."""
    with open(engine.data / "file", "wb") as file:
        file.truncate(1 << 40)
    driver = engine.start("UPLOAD", lease_ms, directory=engine.data.parent, names=["data"])
    wait_until("restic holds its lock", 60, lambda: list(engine.repository().glob("locks/" + "?" * 64)))
    [worker] = children(driver.pid)
    [restic] = children(worker)
    os.kill(restic, signal.SIGSTOP)
    return driver, worker, restic


def test_a_volume_keeps_its_metadata(engine):
    other = engine.data / "other"
    other.write_text("x")
    os.chown(other, 70, 71)
    other.chmod(0o2750)
    os.setxattr(other, "user.note", b"kept")
    os.link(other, engine.data / "hard")
    (engine.data / "soft").symlink_to("other")
    os.mkfifo(engine.data / "fifo")
    (engine.data / os.fsdecode(b"-\xff\n")).touch()
    snapshot = engine.upload(b"rows")
    stored = engine.target.files()

    restored = engine.download(snapshot).parent

    for path in engine.data.iterdir():
        for field in "st_mode", "st_uid", "st_gid", "st_nlink", "st_size", "st_mtime_ns":
            assert getattr((restored / path.name).lstat(), field) == getattr(path.lstat(), field), (path, field)
    assert os.getxattr(restored / "soft", "user.note") == b"kept"
    engine.run("DOWNLOAD", "OTHER", snapshot=snapshot, directory=restored)
    engine.download(snapshot, "LOCAL_FULL", min_free_bytes=1 << 60)
    engine.run("UPLOAD", "OTHER", directory=engine.data.parent, names=["data", "missing"])
    assert engine.target.files() == stored


def test_retention_deletes_only_what_no_kept_backup_names(engine):
    assert not engine.run("RETAIN", retention=TWO_DAYS, prune=True)["entries"]
    engine.run("FETCH", "NO_SNAPSHOT")
    old, offline = engine.upload(b"old"), engine.upload(b"its machine is down")
    engine.target.restic(KEY, ROLE, "backup", "--tag=manual", engine.data)
    backups = [engine.write(1, old, offline), engine.write(2, offline), engine.write(3, offline)]
    [packed] = engine.run("RETAIN", retention=TWO_DAYS, pack_volumes=True)["packed_volumes"]
    assert offline.encode() in base64.b64decode(packed)
    assert engine.run("FETCH", snapshot=backups[0][:8])["manifest"]["index"] == 1

    kept = engine.run("RETAIN", retention=TWO_DAYS, prune=True, check_parts=1)
    engine.run("MAINTAIN", "OTHER", prune=True, keep=[offline[:8]])
    pruned = engine.run("MAINTAIN", prune=True, keep=["f" * 64, offline], check_parts=7, check_round=13)

    assert [volume["snapshot"] for volume in kept["volumes"]] == [offline]
    assert [entry["snapshot"] for entry in engine.run("LIST")["entries"]] == [backups[2], backups[1]]
    assert (pruned["forgotten"], pruned["absent"]) == (1, ["f" * 64])
    assert engine.download(offline).read_bytes() == b"its machine is down"
    engine.download(old, "NO_SNAPSHOT")
    directory = engine.empty_directory()
    engine.run("FETCH", directory=directory)
    assert (directory / "state").read_text() == "day 3"


@one_version
def test_a_superseded_or_foreign_cluster_changes_nothing(engine):
    engine.write(1, engine.upload(b"new", incarnation=2), incarnation=2)
    (engine.repository(None) / "locks" / ("a" * 64)).write_text("held")
    stored = engine.target.files()
    engine.write(2, failure="SUPERSEDED")
    engine.write(2, failure="SUPERSEDED", incarnation=3, cluster="d" * 32)
    engine.run("RETAIN", "SUPERSEDED", prune=True, unlock=True)
    engine.run("MAINTAIN", "SUPERSEDED", prune=True, unlock=True)
    assert engine.target.files() == stored


def test_only_setup_creates_a_target(engine):
    engine.target.stop()
    engine.run("PROBE", "MISSING")
    engine.run("MAINTAIN", "MISSING")
    engine.upload(b"rows", "MISSING")
    engine.write(1, failure="MISSING")
    assert not list(engine.target.root.iterdir())
    assert engine.run("INIT")["created"]
    assert "created" not in engine.run("INIT")
    engine.run("PROBE")
    engine.run("MAINTAIN", prune=True)
    engine.upload(b"rows", unlock=True)


def test_an_interrupted_init_is_repaired_but_the_key_of_existing_backups_is_kept(engine):
    for role in None, ROLE:
        (engine.repository(role) / "config").unlink()
    assert engine.run("INIT")["created"]
    assert engine.download(engine.upload(b"rows")).read_bytes() == b"rows"
    assert [len(os.listdir(engine.repository(role) / "keys")) for role in (None, ROLE)] == [1, 1]

    (engine.repository() / "config").unlink()
    stored = engine.target.files()
    engine.upload(b"more rows", "DAMAGED")
    assert engine.target.files() == stored


@one_version
def test_restic_is_stopped_before_the_master_runs_out_of_memory(engine):
    """The worker sees a host whose memory runs out while restic is running."""
    meminfo = engine.where / "meminfo"
    meminfo.write_text(pathlib.Path("/proc/meminfo").read_text())
    (engine.where / "bin" / "restic").write_text(f"""#!/bin/sh
[ "$1" = backup ] || exec /usr/bin/restic "$@"
echo $GOMAXPROCS $(cat /proc/self/oom_score_adj) >{engine.where}/limits
printf 'MemTotal: 1000000 kB\\nMemAvailable: 20000 kB\\n' >{meminfo}
exec sleep 900
""")
    tool("mount", "--bind", meminfo, "/proc/meminfo")
    try:
        engine.write(1, failure="OTHER")
        assert "nearly out of memory" in engine.run("RETAIN", "OTHER")["error"]
    finally:
        tool("umount", "/proc/meminfo")
    assert (engine.where / "limits").read_text() == "1 1000\n"


def test_a_wrong_key_and_a_missing_restic_are_named(engine):
    engine.key = KEY[::-1]
    engine.run("INIT", "WRONG_KEY")
    engine.upload(b"rows", "WRONG_KEY")
    engine.path = str(engine.data)
    engine.run("PROBE", "NO_RESTIC")


def test_a_full_target_keeps_earlier_backups(engine):
    tool("mount", "-t", "tmpfs", "-o", "size=256k", "target", engine.target.root)
    engine.create_repositories()
    earlier = engine.upload(b"rows")
    engine.upload(os.urandom(500_000), "FULL")
    assert engine.download(earlier).read_bytes() == b"rows"


def test_damaged_and_missing_data_is_reported(engine):
    snapshot = engine.upload(os.urandom(100_000))
    pack = max(engine.repository().glob("data/*/*"), key=lambda path: path.stat().st_size)
    corrupt(pack)
    engine.download(snapshot, "DAMAGED")
    engine.run("MAINTAIN", "DAMAGED", check_parts=1)
    pack.unlink()
    engine.download(snapshot, "DAMAGED")


def test_a_new_backup_does_not_depend_on_lost_or_damaged_data(engine):
    def largest_pack() -> pathlib.Path:
        return max(engine.repository().glob("data/*/*"), key=lambda path: path.stat().st_size)

    content = os.urandom(100_000)
    engine.upload(content, verify=True)
    corrupt(largest_pack())
    engine.upload(content, "DAMAGED", verify=True, read_back=True)
    largest_pack().unlink()
    assert engine.download(engine.upload(content, verify=True, read_back=True)).read_bytes() == content

    engine.write(1)
    for pack in engine.repository(None).glob("data/*/*"):
        pack.write_bytes(b"truncated")
    engine.run("FETCH", snapshot=engine.write(1), directory=engine.empty_directory())


def test_an_unreadable_backup_stops_retention_but_not_new_backups(engine):
    """restic lists the other snapshots and exits with 0, as if the damaged one had never existed."""
    first, second = engine.write(1), engine.write(2)
    corrupt(engine.repository(None) / "snapshots" / second)
    engine.run("RETAIN", "DAMAGED", retention=TWO_DAYS)
    assert first[:8] in engine.run("FETCH", "DAMAGED")["error"]
    engine.run("FETCH", snapshot=first[:8])
    engine.write(3)


@one_version
def test_a_restore_cannot_write_through_a_symbolic_link(engine):
    """The script does what a snapshot with a link and a directory of the same name would make restic do."""
    (engine.where / "bin" / "restic").write_text(f"""#!/bin/sh
[ "$1" = restore ] || exec /usr/bin/restic "$@"
ln -s {engine.data} data && touch data/file
""")
    assert engine.download("a" * 64, "OTHER").parent.is_symlink()
    assert not (engine.data / "file").exists()


def test_a_live_lock_is_respected_and_a_stale_one_is_removed(engine):
    driver, _, restic = start_endless_upload(engine)
    assert os.getpriority(os.PRIO_PROCESS, restic) >= 10
    assert password(KEY, ROLE) not in pathlib.Path(f"/proc/{restic}/cmdline").read_text()
    engine.finish(engine.start("MAINTAIN", prune=True), "LOCKED")
    driver.terminate()
    engine.finish(driver, "EXPIRED")
    assert is_dead(restic)
    engine.run("MAINTAIN", prune=True)


@one_version
@pytest.mark.parametrize("fault", ["parent stopped", "worker stopped", "parent killed", "worker killed"])
def test_restic_does_not_outlive_its_lease(engine, fault):
    stops = fault.endswith("stopped")
    driver, worker, restic = start_endless_upload(engine, 3000 if stops else 600_000)
    os.kill(driver.pid if fault.startswith("parent") else worker, signal.SIGSTOP if stops else signal.SIGKILL)

    wait_until("restic and the worker have exited", 20, lambda: is_dead(restic) and is_dead(worker))

    driver.send_signal(signal.SIGCONT)
    assert b'"snapshot"' not in driver.communicate(timeout=60)[0]
    engine.upload(b"rows", unlock=True)
    assert not list(engine.repository().glob("locks/*"))
