# SPDX-License-Identifier: Apache-2.0
"""Agents keep a pushed image whose record the masters have lost in a rollback."""

from pushed_images import archive, site_of
from rig import PATIENCE

import master_disks
from apart import needs_root
from cluster import wait_until

pytestmark = needs_root
KEEP_PERIODS = 4  # An agent deletes an unwanted image within two.


def test_an_image_without_a_record_stays_on_disk():
    with site_of("images_after_rollback", masters=1, agents=1) as site:
        master_disks.snapshot(site.cluster)
        site.push(archive("precious"))
        blobs = set(site.blobs())
        master_disks.await_witness(site.cluster)
        master_disks.restart(site.cluster, from_snapshot=True)
        site.cluster.must("run", "true")

        site.cluster.must("config", "set", "image_keep_ms", "1000")
        for period in range(KEEP_PERIODS):
            site.push(archive(f"unused-{period}"))
            wait_until("the unused image expires", PATIENCE, lambda: not site.images(), 0.2)
        assert blobs and blobs <= set(site.blobs())
