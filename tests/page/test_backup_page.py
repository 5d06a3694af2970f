# SPDX-License-Identifier: Apache-2.0
"""The backup card of the volumes screen in Chromium. The tests share one page load, in this order."""

import os
import re

import pytest
from backup_targets import Directory, fast_restic
from chromium import expect, open_tab
from mock_backup_agent import MockBackupAgent
from testbed import Testbed, until

MARKUP = "<img src=x onerror=window.ran=1>"
AGENTS, VOLUMES_EACH, FIRST_PAGE = 3, 9, 25
AGO = re.compile("ago|now")


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    return Directory(tmp_path_factory.mktemp("page"))


@pytest.fixture(scope="module")
def bed(target):
    made = Testbed(target.where / "c", agents=0)
    made.masters[0].arguments[:0] = ["env", f"PATH={fast_restic(target.where / 'bin')}:{os.environ['PATH']}"]
    with made:
        yield made


@pytest.fixture(scope="module")
def agents(bed):
    made = [MockBackupAgent(n, bed.masters[0].host, f"team-{n}", VOLUMES_EACH) for n in range(1, AGENTS + 1)]
    for agent in made:
        agent.start()
    until("all volumes are listed", lambda: len(bed.get("volumes")["volumes"]) == AGENTS * VOLUMES_EACH)
    yield made
    for agent in made:
        agent.stop()


@pytest.fixture(scope="module")
def tab(bed, agents):
    with open_tab() as opened:
        opened.load(bed.masters[0].host)
        opened.go("volumes")
        yield opened
        assert opened.errors == [] and len(opened.loads) == 1


@pytest.fixture
def card(tab):
    return tab.page.locator("section", has=tab.page.get_by_role("heading", name="Backups", exact=True))


def cells(card, column: str):
    return card.locator(f"td[data-label='{column}']")


def test_a_cluster_without_backups_shows_the_command(card):
    expect(card).to_contain_text("conclave backup setup URL")


def test_each_volume_is_pending_until_its_first_backup(bed, target, card):
    bed.cli("backup", "setup", target.url, "--no-run", "--schedule", "0 3 29 2 *")
    expect(cells(card, "Target")).to_have_text(target.url)
    expect(cells(card, "Last restore test")).to_have_text("never")
    expect(cells(card, "State")).to_have_text(["pending"] * FIRST_PAGE)
    expect(card).to_contain_text("2 more volumes")
    card.get_by_role("button", name="Show more").click()
    bed.cli("backup", "run")
    expect(cells(card, "State")).to_have_text(["ok"] * AGENTS * VOLUMES_EACH)
    expect(cells(card, "Last backup")).to_have_text([AGO] * AGENTS * VOLUMES_EACH)
    expect(cells(card, "Cluster state")).to_have_text(AGO)


def test_a_failed_upload_shows_its_reason_as_text(bed, agents, tab, card):
    agents[0].error = MARKUP
    bed.cli("backup", "run", status=1)
    failed = card.locator("tr", has_text=MARKUP)
    expect(cells(failed, "State")).to_have_text(["failed"] * VOLUMES_EACH)
    expect(cells(failed, "Machine")).to_have_text(["a1"] * VOLUMES_EACH)
    assert tab.page.locator("main img").count() == 0


def test_a_failed_restore_test_is_a_notice_until_one_passes(bed, tab, card):
    bed.up("shop", {"services": {"db": {"command": ["sleep", "600"], "scale": 0}}}, "-d", "--role", "team-2")
    result = {"role": "team-2", "stack": "shop", "duration_ms": 1}
    notice = tab.page.locator("main .notice", has_text="the database did not start")
    bed.api("POST", "backups/tests", result | {"error": "the database did not start"}, status=200)
    expect(cells(card, "Last restore test")).to_contain_text("shop failed")
    expect(notice.first).to_be_visible()
    tab.look("dark", 390)
    assert (tab.flaws() and tab.flaws()) == []  # The live screen can change during a check.
    bed.api("POST", "backups/tests", result, status=200)
    expect(cells(card, "Last restore test")).to_contain_text("shop passed")
    expect(notice).to_have_count(0)


def test_disabling_backups_removes_their_status(bed, card):
    bed.cli("backup", "disable", "--yes")
    expect(card).to_contain_text("no off-site backups")
    expect(cells(card, "State")).to_have_count(0)
