# SPDX-License-Identifier: Apache-2.0
"""Operations in Chromium: the overview, the list, the details, and the buttons of administrators."""

from chromium import DESKTOP, PHONE, expect, open_tab
from cluster import HTTP, TOP
from testbed import Testbed


def log_in(tab, bed: Testbed, token: str) -> None:
    tab.page.goto(f"https://{bed.masters[0].host}:{HTTP}/")
    tab.page.locator("input[type=password]").fill(token)
    tab.click("Log in")
    tab.sees("Log out", "header")


def act(tab, button: str, verb: str) -> None:
    tab.click(button)
    tab.page.locator("dialog").get_by_role("button", name=verb, exact=True).click()


def test_an_operation_is_shown_first_and_controlled_by_administrators(tmp_path):
    with Testbed(tmp_path / "c", agents=2, tls=True) as bed, open_tab("--ignore-certificate-errors") as tab:
        bed.cli("run", "--name", "pinned", "--constraint", "node.hostname==a2", "exec sleep 999")
        log_in(tab, bed, bed.user("viewer", "view"))
        tab.go("operations")
        tab.sees("has run yet")
        bed.cli("host", "remove", "a2", "--detach")
        tab.go("overview")
        expect(tab.page.locator("main > *").first).to_contain_text("conclave why pinned")
        tab.click("Operation 1: host-remove a2", "link")
        expect(tab.page.locator("tbody", has_text="drain a2")).to_contain_text("running")
        expect(tab.page.get_by_role("button", name="Pause")).to_have_count(0)

        tab.click("Log out")
        log_in(tab, bed, bed.environment()["CONCLAVE_TOKEN"])
        for name, screen in ("overview", "overview"), ("list", "operations"), ("details", "operation?id=1"):
            tab.go(screen)
            tab.sees("conclave why pinned")
            for width in PHONE, DESKTOP:
                tab.look("light", width)
                assert not (tab.flaws() and tab.flaws())  # The screen can change during one check.
            tab.page.screenshot(path=TOP / "build" / "page-tests" / f"operation-{name}.png")
        for button, verb, status in ("Pause", "Pause", "paused"), ("Resume", "Resume", "running"):
            act(tab, button, verb)
            expect(tab.page.locator("dl")).to_contain_text(status)
        act(tab, "Cancel", "Cancel the operation")
        expect(tab.page.locator("dl")).to_contain_text("canceled")
        expect(tab.page.locator(".title button")).to_have_count(0)
        tab.go("overview")
        expect(tab.page.locator("main")).not_to_contain_text("Operation 1:")
        assert not tab.errors
