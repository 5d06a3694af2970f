# SPDX-License-Identifier: Apache-2.0
"""Restore points leave a disk on which they block a backup."""

import shutil

from backup_site import MB, BackupSite
from images import tool
from marks import needs_root
from testbed import isolate, until

pytestmark = needs_root


def test_replaced_data_moves_to_another_machine_if_it_blocks_the_backup():
    bed = BackupSite(isolate("test_blocked_backups"), agents=2)
    small = bed.agents[0].dir
    small.mkdir(parents=True, exist_ok=True)
    tool("mount", "-t", "tmpfs", "-o", "size=100m,mode=755", "small", small)

    def write(word):
        (bed.directory("rows") / "word").write_text(word)
        (bed.directory("rows") / "large").write_bytes(word[0].encode() * 33 * MB)

    with bed:
        bed.create_volume("rows")
        write("monday")
        bed.cli("backup", "run")
        write("tuesday")
        bed.cli(*bed.restore_command("rows"))
        [replaced] = bed.points("rows", "replaced")
        until("the replaced data has left the small disk", lambda: shutil.disk_usage(small).free > 50 * MB)

        write("wednesday")
        bed.cli("backup", "run")
        bed.cli("volume", "restore", "rows", "--from", replaced)
        assert bed.word("rows") == "tuesday"
