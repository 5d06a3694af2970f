# SPDX-License-Identifier: Apache-2.0
"""The overview, the navigation and a stack's deployments in Chromium. The tests share a cluster, and run in order."""

import json
import os

import pytest
from backup_targets import Directory, fast_restic
from chromium import DESKTOP, PHONE, expect, open_tab
from marks import needs_root
from testbed import Namespaces, Testbed, isolate, until

pytestmark = needs_root
SERVER = {"image": "IMAGE", "command": "httpd -f", "stop_signal": "SIGKILL", "restart": "always", "x-drain": "0s",
          "deploy": {"update_config": {"monitor": "0s"}}}
LABELS = {"traefik.enable": "true", "traefik.http.routers.site.rule": "Host(`site.example`)",
          "traefik.http.routers.site.tls": "true", "traefik.http.services.site.loadbalancer.server.port": "80"}
SCREENS = {"Stacks", "Services", "Batches", "Tasks", "Volumes", "Secrets", "Machines", "Masters", "Roles", "Frameworks",
           "Incidents", "Operations", "History", "Sites"}


@pytest.fixture(scope="module")
def bed():
    where = isolate("test_application_page")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(fast_restic(where / "restic")), prepend=os.pathsep)
        with Testbed(where / "c", agents=2, images=True, hosts=Namespaces) as made:
            spread = SERVER["deploy"] | {"replicas": 2, "placement": {"max_replicas_per_node": 1}}
            made.up("site", {"services": {"web": SERVER | {"labels": LABELS, "deploy": spread}}})
            made.up("shop", {"services": {"db": SERVER | {"volumes": ["rows:/data"]}}, "volumes": {"rows": {}}})
            made.up("wiki", {"services": {"db": SERVER | {"volumes": ["rows:/data", "index:/index"]}},
                             "volumes": {"rows": {}, "index": {"x-backup": False}}})
            yield made


@pytest.fixture(scope="module")
def tab(bed):
    with open_tab() as opened:
        opened.load(bed.masters[0].host)
        yield opened
        assert opened.errors == []


def cell(tab, stack: str, column: str):
    row = tab.page.locator("main section").first.locator("tr", has=tab.page.get_by_role("link", name=stack, exact=True))
    return row.locator(f"td[data-label='{column}']")


def test_the_first_card_has_each_stack_with_its_urls_and_fault_tolerance(bed, tab):
    expect(cell(tab, "site", "URLs").get_by_role("link")).to_have_attribute("href", "https://site.example/")
    expect(cell(tab, "site", "State")).to_have_text("running")
    expect(cell(tab, "site", "Survives a machine")).to_have_text("yes")
    home = next(volume["machine"] for volume in bed.get("volumes")["volumes"] if volume["name"] == "shop_rows")
    expect(cell(tab, "shop", "Survives a machine")).to_have_text(f"no needs {home}")


def test_a_backup_that_omits_a_volume_is_partial(bed, tab):
    expect(cell(tab, "site", "Last backup")).to_have_text("no volumes")
    expect(cell(tab, "shop", "Last backup")).to_have_text("unprotected")
    bed.cli("backup", "setup", Directory(bed.where / "storage").url)
    expect(cell(tab, "wiki", "Last backup")).to_contain_text("ago partial")
    expect(cell(tab, "shop", "Last backup")).to_contain_text("ago")
    expect(cell(tab, "shop", "Last backup").locator(".badge")).to_have_count(0)


def test_a_stack_that_is_down_is_not_said_to_survive(bed, tab):
    bed.cli("stop", "site-web")
    expect(cell(tab, "site", "State")).to_have_text("stopped")
    expect(cell(tab, "site", "Survives a machine")).to_have_text("–")


@pytest.mark.parametrize("width", [PHONE, DESKTOP])
def test_two_rows_of_links_reach_every_screen(tab, width):
    tab.look("light", width)
    tab.go("overview")
    expect(cell(tab, "wiki", "Last backup")).to_contain_text("partial")
    assert (tab.flaws() and tab.flaws()) == []  # The live screen can change during a check.
    reached = set()
    for section in tab.page.get_by_label("Main navigation").get_by_role("link").all():
        section.click()
        expect(section).to_have_attribute("aria-current", "true")
        assert len({link.bounding_box()["y"] for link in tab.page.locator("header nav a").all()}) <= 2
        for screen in tab.page.get_by_label("Section navigation").get_by_role("link").all():
            screen.click()
            expect(tab.page).to_have_title(f"{screen.inner_text()} · Conclave")
            reached.add(screen.inner_text())
    assert reached == SCREENS


def confirm(tab) -> list[str]:
    """Confirms the open dialog, and returns the paths of the changes that the page has sent for it."""
    paths = []

    def record(request) -> None:
        if request.method != "GET" and "dry_run=1" not in request.url:
            paths.append(request.url.partition("/conclave/v1/")[2].partition("?")[0])

    tab.page.on("request", record)
    tab.page.locator("dialog .solid").click()
    expect(tab.page.locator("dialog")).to_have_count(0)
    tab.page.remove_listener("request", record)
    return paths


def members(bed, key: str) -> dict:
    return {one["stack_service"]: one[key] for one in bed.get("services?source=blog")["services"]}


def test_each_action_of_a_stack_is_one_deployment(bed, tab):
    bed.up("blog", {"services": {"app": SERVER | {"depends_on": ["db"]}, "db": SERVER}})
    tab.go("stack?id=blog")
    for verb in "Stop", "Start", "Restart":
        before = members(bed, "revision")
        tab.click(verb)
        assert confirm(tab) == ["deployments/submit"]
        assert all(revision > before[name] for name, revision in members(bed, "revision").items())
        status = "stopped" if verb == "Stop" else "running"
        until(f"blog is {status}", lambda wanted=status: set(members(bed, "status").values()) == {wanted})


def test_a_failed_deployment_stays_in_the_dialog(bed, tab):
    tab.click("Stop")
    tab.sees("Services: blog-app, blog-db", "dialog")
    bed.cli("scale", "blog-db", 2, "--detach")
    tab.page.locator("dialog .solid").click()
    tab.sees("db was modified concurrently", "[role=alert]")
    tab.click("Cancel")
    assert members(bed, "stopped") == {"app": False, "db": False}


def test_the_page_sends_each_request_if_the_masters_run_no_deployments(bed, tab):
    older = bed.get("services/blog-app")
    del older["runs_deployments"]
    tab.page.route("**/services/blog-app?limit=1", lambda route: route.fulfill(json=older), times=1)
    tab.click("Stop")
    assert confirm(tab) == ["services/blog-app/stop", "services/blog-db/stop"]
    assert members(bed, "stopped") == {"app": True, "db": True}


def test_an_updated_migration_gets_a_snapshot_and_the_stack_shows_its_phase(bed, tab):
    def update(seconds: int, *, skips_snapshot: bool) -> int:
        """Changes the migration, and returns the number of volumes that were saved for its revision."""
        tab.go("service?id=notes-migrate")
        tab.click("Update")
        field = tab.page.locator("dialog textarea")
        field.fill(json.dumps(json.loads(field.input_value()) | {"command": ["sleep", str(seconds)]}))
        tab.page.get_by_label("Take no snapshot").set_checked(skips_snapshot)
        assert confirm(tab) == ["deployments/submit"]
        return bed.get("stacks/notes/history")["revisions"][0].get("saved_volumes", 0)

    awaited = {"migrate": {"condition": "service_completed_successfully"}}
    db = SERVER | {"volumes": ["rows:/data"], "depends_on": awaited}
    migrate = {"image": "IMAGE", "command": "true", "stop_signal": "SIGKILL"}
    bed.up("notes", {"x-backup": True, "services": {"db": db, "migrate": migrate}, "volumes": {"rows": {}}})
    assert update(0, skips_snapshot=True) == 0
    assert update(600, skips_snapshot=False) == 1
    tab.go("stacks")
    expect(cell(tab, "notes", "State")).to_contain_text("phase: deploying")
    tab.go("stack?id=notes")
    tab.sees("A deployment is in progress (phase: deploying)", ".notice")
    assert (tab.flaws() and tab.flaws()) == []  # The live screen can change during a check.
