# SPDX-License-Identifier: Apache-2.0
"""A short test of an off-site backup and its restore, with restic and a directory as the target."""

from backup_site import BackupSite
from marks import needs_root
from testbed import isolate

pytestmark = needs_root


def test_a_backup_is_restored_and_the_restore_is_undone():
    with BackupSite(isolate("test_backup_smoke")) as site:
        site.create_volume("rows")
        backed_up = site.rewrite("rows")
        site.cli("backup", "run")
        assert site.stored("snapshots")

        newest = site.rewrite("rows")
        site.cli(*site.restore_command("rows"))
        assert site.shell("rows-db", "cat /data/word").stdout == backed_up

        [replaced] = site.points("rows", "replaced")
        site.cli("volume", "restore", "rows", "--role", "shop", "--from", replaced)
        assert site.shell("rows-db", "cat /data/word").stdout == newest
