# SPDX-License-Identifier: Apache-2.0
"""Snapshots of running tasks: their consistency, and the pause. `./dev campaign snapshots` is the long version."""

import contextlib
import itertools
import os
import signal

import crash_points
import pytest
from marks import needs_root
from snapshot_workloads import Mmap, Sqlite, freezer_groups, restored, snapshot, volume_directory
from snapshot_workloads import testbed_on as bed_on
from testbed import PATIENCE, isolate, until

pytestmark = needs_root
NAMES = (f"writer{number}" for number in itertools.count())


@contextlib.contextmanager
def paused(points, workload, limit="10m"):
    """Runs the block while the copier is held in its frozen pass. Afterwards, the snapshot must succeed."""
    points.hold_at(crash_points.sequence("before snapshot pause"))
    client = workload.bed.spawn("volume", "snapshot", workload.name, "--max-pause", limit)
    try:
        assert points.reached.wait(PATIENCE)
        yield
    finally:
        points.release()
    output = client.communicate(timeout=PATIENCE)
    assert client.returncode == 0, output


@pytest.fixture(scope="module")
def where():
    return isolate("volume_snapshots")


@pytest.fixture(scope="module")
def points(where):
    os.environ[crash_points.VARIABLE] = str(where / "points")
    return crash_points.CrashPoints(where / "points")


@pytest.fixture(scope="module", params=["ext4", "xfs-v2"])
def bed(request, where, points):
    file_system, _, unified = request.param.partition("-")
    with bed_on(where / file_system, file_system, bool(unified), images=True) as started:
        yield started


@contextlib.contextmanager
def running(bed, *flags, kind=Mmap):
    workload = kind(bed, next(NAMES))
    workload.start(*flags)
    workload.await_writes()
    yield workload
    if freezer_groups(bed):
        workload.stop()


def test_a_database_passes_its_check_with_every_acknowledged_write(bed):
    with running(bed, kind=Sqlite) as workload:
        assert int(workload.check_snapshot()["pause_us"]) > 0


def test_volumes_written_through_mmap_share_one_instant(bed):
    with running(bed, "-v", "zother:/home", "-e", "MORE_DIRECTORIES=/home") as workload:
        acknowledged = workload.acknowledged()
        first, second = sorted(snapshot(bed, workload.name, "zother"), key=lambda taken: taken["name"])
        with restored(bed, first) as one, restored(bed, second) as other:
            assert workload.check(one, other) >= acknowledged


def test_the_pause_holds_all_writers(bed, points):
    with running(bed) as workload:
        directory, mount = volume_directory(bed, workload.name), f"{workload.name}:/mnt"
        task = until("a ready copy", lambda: bed.copies(workload.name))[0]["task"]
        loop = "until [ -e /mnt/late ]; do echo >>/mnt/{}; sleep 0.02; done"
        clients = [
            bed.spawn("task", "exec", task, "--", "sh", "-c", loop.format("exec")),
            bed.spawn("run", "--image", bed.image, "-v", mount, loop.format("one-off")),
        ]
        until("both have written", lambda: (directory / "exec").exists() and (directory / "one-off").exists())
        with paused(points, workload):
            before = {file.name: file.read_bytes() for file in directory.iterdir()}
            clients.append(bed.spawn("run", "--image", bed.image, "-v", mount, "touch /mnt/late"))
            until("the new writer waits", lambda: "Waiting for a volume snapshot" in bed.agents[0].log.read_text())
            assert all(before.get(file.name) == file.read_bytes() for file in directory.iterdir())
        assert [client.wait(PATIENCE) for client in clients] == [0, 0, 0]


def test_a_health_check_that_overlaps_the_pause_does_not_count(bed):
    gate, log = bed.where / "gate", bed.where / "checks"
    blocked = f"echo blocked >>{log}; while [ -e {gate} ]; do sleep 0.02; done; exit 1"
    check = f"if [ -e {gate} ]; then {blocked}; fi; echo passed >>{log}"
    settings = "--set", "healthcheck.timeout=10m", "--set", "healthcheck.retries=1"
    with running(bed, "--health-cmd", check, "--health-interval", "100ms", *settings) as workload:
        task = until("a ready copy", lambda: bed.copies(workload.name))[0]["task"]
        gate.touch()
        until("a check is in progress", lambda: log.read_text().endswith("blocked\n"))
        snapshot(bed, workload.name)
        gate.unlink()
        until("more checks", lambda: log.read_text().endswith("passed\npassed\n"))
        assert [copy["task"] for copy in bed.copies(workload.name)] == [task]
        assert "health check failed" not in bed.agents[0].log.read_text()


def test_a_task_resumes_when_the_agent_is_killed(bed, points):
    with running(bed) as workload, paused(points, workload):
        bed.agents[0].kill()
        bed.agents[0].reap()
        workload.await_writes()
        bed.agents[0].start()


def test_a_task_resumes_at_the_limit_while_agent_and_copier_hang(bed, points):
    with running(bed) as workload, paused(points, workload, "2s"):
        bed.agents[0].kill(signal.SIGSTOP)
        workload.await_writes()
        bed.agents[0].kill(signal.SIGCONT)


def test_a_frozen_task_can_be_stopped(bed, points):
    with running(bed, "--set", "stop_grace_period=10m") as workload, paused(points, workload):
        workload.stop()


def test_a_frozen_task_is_fenced_when_its_lease_ends(bed, points):
    with running(bed, "--set", "x-exclusive=true", "--set", "x-exclusive-lease=8s") as workload:
        [group] = freezer_groups(bed)
        with paused(points, workload):
            assert (group / "cgroup.procs").read_text()
            bed.agents[0].kill(signal.SIGSTOP)
            until("the task has exited", lambda: not group.exists() or not (group / "cgroup.procs").read_text())
            bed.agents[0].kill(signal.SIGCONT)
        workload.await_writes()


def test_a_pause_above_the_limit_publishes_nothing_and_names_the_remedy(where):
    with bed_on(where / "limit", "tmpfs") as bed, running(bed) as workload:
        (volume_directory(bed, workload.name) / "large").write_bytes(bytes(100 << 20))
        assert "raise max-pause" in bed.text("volume", "snapshot", workload.name, "--max-pause", "1ms", status=1)
        assert not bed.json("volume", "history").get("points")
        workload.await_writes()
