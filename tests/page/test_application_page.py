# SPDX-License-Identifier: Apache-2.0
"""The overview's applications and the navigation in Chromium. The tests share a cluster, and run in order."""

import os

import pytest
from backup_targets import Directory, fast_restic
from chromium import DESKTOP, PHONE, expect, open_tab
from marks import needs_root
from testbed import Namespaces, Testbed, isolate

pytestmark = needs_root
SERVER = {"image": "IMAGE", "command": "httpd -f", "stop_signal": "SIGKILL", "restart": "always", "x-drain": "0s",
          "deploy": {"update_config": {"monitor": "0s"}}}
LABELS = {"traefik.enable": "true", "traefik.http.routers.site.rule": "Host(`site.example`)",
          "traefik.http.routers.site.tls": "true", "traefik.http.services.site.loadbalancer.server.port": "80"}
SCREENS = {"Stacks", "Services", "Batches", "Tasks", "Volumes", "Secrets", "Machines", "Masters", "Roles", "Frameworks",
           "Incidents", "History"}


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
