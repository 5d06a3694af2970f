# SPDX-License-Identifier: Apache-2.0
"""After a power cut, the disks of a release still have a replicated volume, its snapshot, and a replica in the trash.
From feature level 6, they also have the mirrors of both restore points.

As a program, `test_stored_replicas.py RELEASE` creates the archive with the binary that CONCLAVE_BIN names."""

import functools
import pathlib
import sys
import tempfile

import kept_site
import pytest
from stage import PATIENCE_S
from test_undo import VOLUME, expect, job, points, sides, until, write
from testbed import Testbed
from testbed.guests import Guests

KIND = "replicas"
FIRST_TASK = "app-db.1.1"
CAUSES = "manual", "removal"  # Each of these restore points contains the name of its cause.


def new_bed(where):
    hosts = functools.partial(Guests, master_faults=False, disk_mb=1024)
    bed = Testbed(where / "c", agents=2, hosts=hosts)
    kept_site.use_fixed_id(bed.hosts.cluster)
    return bed


def up(bed):
    db = {"command": "sleep infinity", "user": "root", "network_mode": "host", "restart": "always"}
    db |= {"volumes": ["rows:/mnt"], "stop_signal": "SIGKILL"}
    file = {"services": {"db": db}, "volumes": {"rows": {"x-replicated": True, "x-size": "64M"}}}
    bed.up("app", file, timeout=4 * PATIENCE_S)
    sides(bed)


def has_mirrors(release):
    return kept_site.levels()[release] >= 6


def mirrors_await(bed):
    def are_available():
        rows = bed.json("volume", "history", VOLUME)["points"]
        rows = [row for row in rows if row["cause"] in CAUSES]
        return all([mirror["state"] for mirror in row.get("mirrors", [])] == ["available"] for row in rows)

    until("both restore points have a mirror", are_available)


def reserve_zero(machine):
    """The reserve for trash entries consists of random bytes, which would make the archive many times larger."""
    machine.run(f"find {machine.work_dir}/volumes -name '.reserve-*' -exec shred -n 0 -z {{}} +; sync")


def keep(where, release):
    with new_bed(where) as bed:
        up(bed)
        write(bed, "removal")
        bed.down("app")
        bed.cli("volume", "rm", VOLUME)
        until("the replica is in the trash", lambda: points(bed, "removal"))
        up(bed)
        write(bed, "manual")
        job(bed, "snapshot", VOLUME)
        write(bed, "current")
        sides(bed)
        if has_mirrors(release):
            mirrors_await(bed)
        for machine in bed.machines:
            reserve_zero(machine)
        bed.hosts.cluster.stop()
        for machine in bed.machines:
            machine.power_cut()
        kept_site.pack(bed.where, release, KIND, "m1", "h1.disk", "h2.disk")


@pytest.mark.parametrize("release", kept_site.releases())
def test_the_volume_fails_over_and_each_point_is_restored(tmp_path, release):
    bed = new_bed(tmp_path)
    kept_site.unpack(bed.where, release, KIND)
    with bed:
        # The stored state has a running task and a current secondary. Both are out of date until a new task runs.
        until("a new task", lambda: any(copy["task"] != FIRST_TASK for copy in bed.copies("app-db")))
        primary, secondary = sides(bed)
        expect(bed, "current", primary)
        primary.power_cut()
        expect(bed, "current", secondary)
        if has_mirrors(release):
            [point] = points(bed, "manual")
            job(bed, "restore", VOLUME, "--from", point)
            expect(bed, "manual", secondary)
            write(bed, "current")
        primary.power_on()
        sides(bed)
        for cause in CAUSES:
            [point] = points(bed, cause)
            job(bed, "restore", VOLUME, "--from", point)
            expect(bed, cause, sides(bed)[0])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        keep(pathlib.Path(work), sys.argv[1])
