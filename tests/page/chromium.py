# SPDX-License-Identifier: Apache-2.0
"""One tab of headless Chromium, driven by Playwright. tests/page/install.sh fetches what it needs."""
import contextlib
import shutil
import sys

from cluster import HTTP, TOP

PACKAGES = TOP / "build" / "page-tests"
if not (PACKAGES / "installed").exists():
    sys.exit("Playwright and axe-core are missing: run bash tests/page/install.sh")
sys.path.insert(0, str(PACKAGES / f"python{sys.version_info.major}.{sys.version_info.minor}"))
from playwright.sync_api import expect, sync_playwright  # noqa: E402

WAIT_MS = 60_000
PHONE, DESKTOP = 390, 1366
LOOKS = (("light", DESKTOP), ("dark", PHONE), ("dark", DESKTOP), ("light", PHONE))
expect.set_options(timeout=WAIT_MS)


class Tab:
    def __init__(self, browser):
        self.browser = browser
        self.page = browser.new_page(viewport={"width": DESKTOP, "height": 800})
        self.page.set_default_timeout(WAIT_MS)
        self.devtools = self.page.context.new_cdp_session(self.page)
        self.errors, self.loads = [], []
        self.page.on("pageerror", lambda error: self.errors.append(error.stack or str(error)))
        self.page.on("console", lambda message: "Security Policy" in message.text and self.errors.append(message.text))
        self.page.on("load", lambda page: self.loads.append(page.url))

    def script(self, source: str):
        """The value of a script. It comes from the debugger, so the page's policy does not forbid it."""
        answer = self.devtools.send("Runtime.evaluate", {"expression": source, "awaitPromise": True, "returnByValue": True})
        if "exceptionDetails" in answer:
            raise AssertionError(answer["exceptionDetails"])
        return answer["result"].get("value")

    def load(self, host: str) -> None:
        self.page.goto(f"http://{host}:{HTTP}/")

    def go(self, screen: str) -> None:
        self.script(f"location.hash = '#/{screen}'; new Promise((done) => requestAnimationFrame(() => setTimeout(done)))")
        expect(self.page.locator(".loading")).to_have_count(0)

    def sees(self, text, within: str = "main") -> None:
        self.page.locator(within, has_text=text).first.wait_for()

    def click(self, name: str, role: str = "button") -> None:
        self.page.get_by_role(role, name=name, exact=True).first.click()

    def look(self, theme: str, width: int) -> None:
        self.page.emulate_media(color_scheme=theme)
        self.page.set_viewport_size({"width": width, "height": 800})

    def flaws(self) -> list:
        """What axe-core finds, and whether the screen is wider than the window."""
        if not self.script("'axe' in window"):
            self.script((PACKAGES / "node_modules" / "axe-core" / "axe.min.js").read_text() + ";0")
        found = self.script("""axe.run({preload: false, resultTypes: ['violations']}).then(({violations}) =>
            violations.map(({id, nodes}) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`))""")
        return found + ["it scrolls sideways"] * self.script("document.documentElement.scrollWidth > innerWidth")


@contextlib.contextmanager
def open_tab(*flags: str):
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"),
                                             args=["--disable-gpu", "--disable-quic", "--no-proxy-server", *flags])
        try:
            yield Tab(browser)
        finally:
            browser.close()
