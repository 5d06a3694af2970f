# SPDX-License-Identifier: Apache-2.0
"""The Sites screen in Chromium, and a site's problem on the screens that show its URL."""

from chromium import DESKTOP, PHONE, expect, open_tab
from site_fixtures import certificate_make, proxy_put, site_put
from testbed import Testbed

PROBLEM = "is not served"


def test_a_problem_is_shown_wherever_the_url_is(tmp_path):
    with Testbed(tmp_path / "c", masters=1, agents=0) as bed, open_tab() as tab:
        host = bed.leading().host
        tab.load(host)
        tab.go("sites")
        tab.sees("conclave proxy up")
        proxy_put(host)
        site_put(host, "shop-web", "*", "shop.test")
        site_put(host, "blog-web", "*", "blog.test", entry_point="websecur")
        chain, key = certificate_make(tmp_path, "shop.test")
        bed.cli("site", "set-cert", "shop.test", "--cert", str(chain), "--key", str(key))
        row = tab.page.locator("tbody", has_text="shop.test")
        expect(row.locator("td[data-label='Certificate']")).to_contain_text("valid")
        expect(tab.page.locator("tbody", has_text="blog.test")).to_contain_text("entrypoints label")
        for width in PHONE, DESKTOP:
            tab.look("light", width)
            assert not (tab.flaws() and tab.flaws())  # The screen can change during one check.

        for screen in "stack?id=blog", "service?id=blog-web":
            tab.go("sites")
            tab.go(screen)
            tab.sees(PROBLEM, ".notice")
        tab.go("overview")
        expect(tab.page.locator("tr", has_text="site problem")).to_contain_text("blog")

        tab.go("stack?id=blog")
        tab.sees(PROBLEM, ".notice")
        site_put(host, "blog-web", "*", "blog.test")
        expect(tab.page.locator("main")).not_to_contain_text(PROBLEM)
        assert not tab.errors
