# SPDX-License-Identifier: Apache-2.0
"""A site that a release left in the middle of a repair and a restore starts, and still recognizes its data disk.

As a program, `stored_faults.py RELEASE` creates the archive with the binary that CONCLAVE_BIN names."""

import functools
import sys

import crash_points
import kept_site
import pytest
from images import tool
from marks import needs_root
from testbed import ANY, PATIENCE, Loopback, Testbed, isolate, until

pytestmark = needs_root
KIND = "faults"
SERVICE = {"user": "root", "network_mode": "host", "restart": "always", "stop_signal": "SIGKILL"}
MACHINE_FILES = "a1/meta/machine", "a1/meta/groups"


def new_bed(where):
    """The stored files contain these paths and addresses."""
    hosts = functools.partial(Loopback, net="127.0.77")
    bed = Testbed(where / "c", master_flags=("--segment-mb", "1", "--scrub-interval", "0s"), hosts=hosts)
    kept_site.use_fixed_id(bed.cluster)
    (bed.where / "mnt").mkdir()
    return bed


def disks_of(release):
    """Returns each disk's mount point. From level 6, the agent also guards a disk below a task's host path."""
    return {"disk": "mnt"} | ({"inner": "mnt/inner"} if kept_site.levels()[release] >= 6 else {})


def mount_disk(bed, disk, point):
    (bed.where / point).mkdir(exist_ok=True)
    tool("mount", "-o", "loop", bed.where / disk, bed.where / point)


def repair_segment(bed):
    """Returns the damaged segment and its content, which the repair has made obsolete."""
    bed.cli("role", "set", "precious", "--weight", "2")
    [segment] = [path for path in bed.masters[0].dir.glob("log-*") if b"precious" in path.read_bytes()]
    damaged = segment.read_bytes().replace(b"precious", b"PRECIOUS")
    with segment.open("r+b") as file:
        file.write(damaged)
    assert f"repaired {segment.name}" in bed.must("doctor", "--scrub")
    return segment, damaged


def keep(release):
    bed = new_bed(isolate("releases_stored_faults"))
    points = crash_points.CrashPoints(bed.where / "crash-points")
    bed.agents[0].arguments[:0] = ["env", f"{crash_points.VARIABLE}={bed.where}/crash-points"]
    disks = disks_of(release)
    for disk, point in disks.items():
        tool("mkfs.ext4", "-q", bed.where / disk, "2M")
        mount_disk(bed, disk, point)
    with bed:
        db = SERVICE | {"command": "sleep infinity", "volumes": ["rows:/mnt"]}
        files = SERVICE | {"command": "sleep infinity", "volumes": [f"{bed.where}/mnt:/mnt"]}
        bed.up("app", {"services": {"db": db, "files": files}, "volumes": {"rows": {}}})
        for disk, point in disks.items():
            bed.shell("app-files", f"echo {disk} >/{point}/note")
        bed.shell("app-db", "echo snapshot >/mnt/note")
        bed.cli("volume", "snapshot", "app_rows")
        bed.shell("app-db", "echo replaced >/mnt/note")
        segment, damaged = repair_segment(bed)
        points.hold_at(crash_points.sequence("after restore set aside"))
        bed.cli("volume", "restore", "app_rows", "--detach")
        assert points.reached.wait(PATIENCE)
    segment.write_bytes(damaged)  # A crash just after the repair's rename leaves this file.
    tool("umount", "--recursive", bed.where / "mnt")
    excluded = (f"--exclude={name}" for name in MACHINE_FILES)
    kept_site.pack(bed.where, release, KIND, *excluded, "m1", "a1", *disks)


@pytest.fixture(scope="module")
def where():
    top = isolate("releases_stored_faults")
    tool("mount", "--make-shared", top)  # as under systemd
    return top


@pytest.fixture(scope="module", params=kept_site.releases())
def release(request):
    return request.param


@pytest.fixture(scope="module")
def bed(where, release):
    made = new_bed(where)
    kept_site.unpack(made.where, release, KIND)
    assert list(made.where.glob("a1/volumes/*/.app_rows/restoring")), "the archive has no interrupted restore"
    with made:
        yield made
    made.where.rename(where / release)


def is_missed(bed, point):
    status = bed.json("status", status=ANY)
    alarms = status.get("alarms", []) + status.get("warnings", [])
    return any(one["code"] == "AGENT_MOUNT_MISSING" and f"{bed.where / point} " in one["text"] for one in alarms)


def test_the_master_ignores_the_segment_that_a_repair_has_replaced(bed):
    assert "precious" in bed.must("role", "ls")
    assert "found no damage" in bed.must("doctor", "--scrub")


def test_the_restore_finishes_and_keeps_the_replaced_data(bed):
    assert bed.shell("app-db", "cat /mnt/note").stdout == "snapshot\n"

    def replaced():
        return [one["id"] for one in bed.json("volume", "history", "app_rows")["points"] if one["cause"] == "restore"]

    [point] = until("the replaced data is a restore point", replaced)
    bed.cli("volume", "restore", "app_rows", "--from", point)
    assert bed.shell("app-db", "cat /mnt/note").stdout == "replaced\n"


def test_a_task_waits_for_the_recorded_disk_and_recognizes_it(bed, release):
    try:
        for disk, point in disks_of(release).items():
            until(f"{point} is missed", functools.partial(is_missed, bed, point))
            mount_disk(bed, disk, point)
        for disk, point in disks_of(release).items():
            assert bed.shell("app-files", f"cat /{point}/note").stdout == f"{disk}\n"
        assert not list(bed.where.glob("a1/meta/mounts/notes/*.changed"))
    finally:
        tool("umount", "--lazy", bed.where / "mnt")


if __name__ == "__main__":
    keep(sys.argv[1])
