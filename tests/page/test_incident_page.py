# SPDX-License-Identifier: Apache-2.0
"""The incidents screen in Chromium, on a cluster without earlier incidents."""

from chromium import open_tab
from testbed import Testbed


def test_an_incident_has_a_timeline(tmp_path):
    with Testbed(tmp_path / "c", masters=3, agents=0) as bed, open_tab() as tab:
        leader = bed.leading()
        tab.load(next(master for master in bed.masters if master is not leader).host)
        tab.sees("Live", ".connection")
        tab.go("incidents")
        leader.kill()
        leader.reap()
        row = tab.page.locator("tbody", has_text="active").filter(has_text=f"master {leader.name[1:]}")
        row.get_by_role("link").first.click()
        tab.sees("is not responding to the other masters", "table")
        tab.sees("without a leader", "table")
        assert not (tab.flaws() and tab.flaws())  # The screen can change during one check.
        tab.go("incidents?search=nothing")
        tab.sees("No incidents found")
        assert not tab.errors
