# SPDX-License-Identifier: Apache-2.0
"""A shortage evicts no more than it needs on file systems that report freed space late."""

import json
import os
import shutil

import pytest
from images import tool
from marks import needs_root
from testbed import Testbed, isolate

pytestmark = needs_root
MB = 1 << 20
DISK_MB, POINT_MB = 400, 30


@pytest.fixture(scope="module")
def where():
    return isolate("test_delayed_space")


@pytest.fixture(params=["btrfs", "xfs"])
def bed(where, request):
    made, image = Testbed(where / request.param), where / f"{request.param}.img"
    disk = made.agents[0].dir
    disk.mkdir(parents=True, exist_ok=True)
    tool("truncate", "-s", f"{DISK_MB}M", image)
    tool(f"mkfs.{request.param}", "-q", image)
    tool("mount", "-o", "loop", image, disk)
    try:
        with made:
            yield made
    finally:
        tool("umount", "--lazy", disk)
        image.unlink()


def test_a_small_shortage_evicts_only_the_oldest_snapshot(bed):
    disk, snapshots = bed.agents[0].dir, []
    bed.cli("run", "--name", "db", "--volume", "rows:/mnt", "sleep 900")
    [volume] = disk.glob("volumes/*/rows")
    for _ in range(3):
        (volume / "data").write_bytes(os.urandom(POINT_MB * MB))
        snapshots.append(json.loads(bed.must("volume", "snapshot", "rows", "--json"))["volumes"][0]["point"])
    (volume / "data").unlink()
    tool("sync", "-f", disk)

    usage = shutil.disk_usage(disk)
    too_much_mb = (usage.free - usage.total // 10) // MB + POINT_MB // 2
    bed.cli("run", "--name", "large", "--disk", too_much_mb, "sleep 900")
    assert [one for one in snapshots if list(disk.glob(f"volumes/*/.@points/{one}"))] == snapshots[1:]
