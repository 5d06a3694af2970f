# SPDX-License-Identifier: Apache-2.0
"""The upload of a volume with a huge sparse file."""

import re

from backup_site import BackupSite
from images import tool
from marks import needs_root
from testbed import PATIENCE, isolate, until

pytestmark = needs_root


def row(site, volume):
    [found] = (row for row in site.get("backups/status")["volumes"] if row["name"] == volume)
    return found


def warnings(site):
    return [warning["code"] for warning in site.get("backups/status").get("warnings", [])]


def test_a_huge_sparse_file_is_named_delays_no_other_team_and_its_upload_is_canceled():
    with BackupSite(isolate("test_backup_sparse")) as site:
        site.create_volume("rows")
        site.cli("backup", "run")
        earlier = row(site, "rows")["point"]
        tool("truncate", "-s", "8T", site.directory("rows") / "disk.img")
        site.cli("backup", "run", "-d")
        until("the upload runs", lambda: row(site, "rows")["state"] == "uploading")

        site.create_volume("posts", role="blog")
        with site.spawn("backup", "run") as client:
            try:
                until("the other team's backup is complete", lambda: "point" in row(site, "posts"))
                assert row(site, "rows")["state"] == "uploading"
                status = site.must("backup", "status")
                assert "disk.img has 8192 GB of holes" in status and "VOLUME_BACKUP_SLOW" in site.must("status")
                assert "is canceled" in site.must(*re.search(r"conclave (backup cancel .*)", status)[1].split())
                output = "".join(filter(None, client.communicate(timeout=PATIENCE)))
            finally:
                client.kill()
        assert client.returncode == 1 and "disk.img" in output and "canceled" in output
        assert row(site, "rows")["point"] == earlier and not warnings(site)
        assert "no upload" in site.must("backup", "cancel", "rows")

        (site.directory("rows") / "disk.img").unlink()
        site.cli("backup", "run")
        assert row(site, "rows")["point"] != earlier
