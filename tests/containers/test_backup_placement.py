# SPDX-License-Identifier: Apache-2.0
"""Where `backup test` runs. The tests share a cluster, in this order."""

import pytest
from backup_site import BackupSite
from marks import needs_root
from testbed import isolate, until

pytestmark = needs_root
TEST = "backup", "test", "rows"


@pytest.fixture(scope="module")
def site():
    with BackupSite(isolate("test_backup_placement"), agents=2) as made:
        made.create_volume("rows", machine="a1")
        made.cli("backup", "run")
        yield made


def test_an_image_that_only_the_production_machine_has_is_named_and_fails_no_test(site):
    (site.where / "layout").rename(site.where / "gone")
    output = site.text(*TEST)
    (site.where / "gone").rename(site.where / "layout")
    [warning] = (line for line in output.splitlines() if "failed on another machine" in line)
    assert "layout" in warning and "the test runs on a1" in output


def test_a_machine_that_cannot_download_the_backup_fails_no_test(site):
    with site.failing_restic("case $TMPDIR in */a2/*) exit 1; esac"):
        output = site.text(*TEST)
    assert "failed on another machine" in output and "the test runs on a1" in output


def test_another_machine_is_preferred_and_needs_no_production_machine(site):
    site.agents[0].kill()
    until("the leader misses the agent", lambda: site.get("backups/recovery")["machines"])
    output = site.text(*TEST)
    assert "the test runs on a2" in output and "warning" not in output
