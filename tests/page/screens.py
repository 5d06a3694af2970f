#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The web page in Chromium, against real masters and agents: every screen, every action, hostile text and failovers.

It is one story in one tab, which is loaded once. What an action did is asked of the leader, not of the page."""
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from chromium import LOOKS, expect, open_tab  # noqa: E402
from claims import check, equal, need_root, run  # noqa: E402
from cluster import HTTP, TOP, request, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from own_api import ask, get, get_when  # noqa: E402
from shop import Shop, shop_spec, spec  # noqa: E402

WHERE = TOP / "build" / "page-run" / os.urandom(3).hex()
MARKUP = "<img src=x onerror=window.ran=1>"


class Screens:
    def __init__(self, cluster: Shop, tab):
        self.cluster, self.tab, self.page = cluster, tab, tab.page
        self.looks = itertools.cycle(LOOKS)

    def _accessible(self) -> None:
        """Each call takes the next theme and width; screenshots.py checks every screen in all four.

        The live screen can change while axe-core walks it, so a flaw has to show twice."""
        look = next(self.looks)
        self.tab.look(*look)
        equal(self.tab.flaws() and self.tab.flaws(), [], f"{self.page.url} {look}")

    def _submit(self, button: str, **fields) -> None:
        self.tab.click(button)
        for label, value in fields.items():
            self.page.locator("dialog").get_by_label(re.compile(f"^{label}")).fill(value)
        self.page.locator("dialog .solid").click()

    def _act(self, button: str, **fields) -> None:
        """Tries again, as a person would, if the screen was a moment behind or an election came in between."""
        def accepted() -> bool:
            self._submit(button, **fields)
            expect(self.page.locator("dialog:not(:has([role=alert]))")).to_have_count(0)
            refusals = self.page.get_by_role("alert").all_inner_texts()
            if refusals:
                check(re.search("revision|No leader|Cannot reach the leader", refusals[0]), refusals[0])
                self.tab.click("Cancel")
            return not refusals
        wait_until(button, 60, accepted, pause=0.5)

    def _when(self, path: str, condition):
        return get_when(self.cluster.leading(), path, condition)

    def _own_master(self):
        self.tab.sees("Live", ".connection")
        origin = self.page.locator(".connection").get_attribute("title")
        return next(node for node in self.cluster.masters if origin == f"http://{node.host}:{HTTP}")

    def curl_gets_text_and_a_browser_gets_the_page(self) -> None:
        node = self.cluster.masters[0]
        _, headers, body = ask(node, "GET", "/", Accept="*/*")
        check(headers["Content-Type"].startswith("text/plain") and b"leader" in body and b"<" not in body, body)
        _, headers, body = ask(node, "GET", "/", Accept="text/html")
        check(b"/page/main.js" in body, f"this program was built without the page: {body}")
        check("unsafe" not in headers["Content-Security-Policy"], "the policy is not strict")
        for path in ("/page", "/page/main.js/x", "/page/../state", "/page/" + "x" * 900):
            equal(ask(node, "GET", path)[0], 404, path)

    def a_build_without_network_says_what_is_missing(self) -> None:
        offline = {"npm_config_offline": "true", "npm_config_cache": str(WHERE / "no-cache"), "PIP_NO_INDEX": "1"}
        done = subprocess.run(["bash", TOP / "web" / "build.sh", WHERE / "work", WHERE / "out"], env={**os.environ, **offline},
                              capture_output=True, text=True, check=True)
        check("left out" in done.stderr and "could not fetch" in (WHERE / "out" / "index.html").read_text(), done.stderr)

    def empty_screens_say_what_to_type(self) -> None:
        leader = self.cluster.leading()
        self.tab.load(next(node for node in self.cluster.masters if node is not leader).host)
        for screen, text in (("Apps", "conclave up"), ("Services", "conclave run --name"), ("Tasks", "conclave run 'echo"), ("Cluster", "conclave agent"),
                             ("Frameworks", "/api/v1/scheduler"), ("Overview", "can tolerate the loss of 1 master")):
            self.tab.click(screen, "link")
            self.tab.sees(text)
        self._accessible()
        self.cluster.start_agents()
        self.tab.sees("on 2 machines")

    def a_service_is_run_scaled_updated_rolled_back_and_restarted(self) -> None:
        self._submit("Run a command", Name="..", Command="true")
        self.tab.sees("lowercase letters", "[role=alert]")
        self.tab.click("Cancel")
        self._submit("Run a command", Name="Not A Name", Command="true")
        self.tab.sees("name", "[role=alert]")
        self._accessible()
        self.tab.click("Cancel")
        self._act("Run a command", Name="shop", Command="echo port $PORT; sleep 1000", Copies="1")
        check(self.cluster.service("shop", ready=1)["copies"][0]["ports"], "it has no port")
        responses = []

        def lose_first(route) -> None:
            response = route.fetch()
            responses.append(response.json())
            route.abort() if len(responses) == 1 else route.fulfill(response=response)
        self.page.route(re.compile("/services/shop/scale"), lose_first, times=2)
        self._act("Scale", Copies="2")
        equal(responses[1:], responses[:1], "the response to the resent change")
        check(responses[1]["changed"], "the resend did not get the first outcome")
        self.tab.sees("2 of 2", ".ready")
        for version, pool in ((2, 50), (3, 1)):
            self._act("Update", Definition=json.dumps(shop_spec(2, pool)))
            self.cluster.service("shop", version=version, phase="steady")
        self.tab.sees("environment.DB_POOL50→1")
        self._accessible()
        self.tab.look("dark", 390)
        equal(len({one.bounding_box()["y"] for one in self.page.locator(".title button").all()}), 1, "rows of buttons on a phone")
        self._act("Roll back")
        told = self.cluster.service("shop", phase="steady", ready=2)
        equal(next(one for one in told["versions"] if one["wanted"])["spec"]["environment"], {"DB_POOL": "50"})
        self._act("Restart")
        old = {copy["task"] for copy in told["copies"]}
        self._when("services/shop", lambda now: not old & {copy.get("task") for copy in now["copies"]})
        self.tab.click("versions", "link")
        self.tab.sees("Version 3, compared with 2")
        self.tab.click("placement", "link")
        self.tab.sees("can run another copy")
        hosts = self.page.locator("main a.name").all_inner_texts()
        check(len(hosts) > 1 and hosts == sorted(hosts), f"the machines are not in order: {hosts}")
        self.tab.go("history?type=service")
        self.page.locator(".events li", has_text="now has version 2").first.get_by_role("button", name="From").click()
        self.page.locator(".events li", has_text="updated to version 4").get_by_role("button", name="To").click()
        self.tab.sees("version2→4phasesteady→updating")
        self.tab.sees("restart by (anonymous)")
        self.tab.sees("By (anonymous).", ".events")
        self.tab.go("service?id=shop")

    def an_update_does_not_overwrite_what_changed_meanwhile(self) -> None:
        self.cluster.service("shop", phase="steady")
        self.tab.click("Update")
        self.page.locator("textarea").fill(json.dumps(shop_spec(2, 7)))
        self.cluster.change("POST", "services/shop/scale", {"count": 3})
        self.page.locator("dialog .solid").click()
        self.tab.sees("revision", "[role=alert]")
        self.tab.click("Cancel")

    def _with_log(self, expression: str):
        return self.page.locator(".log").evaluate(f"(log) => {expression}")

    def logs_are_followed_filtered_and_downloaded(self) -> None:
        copies = self.cluster.service("shop", ready=3, phase="steady")["copies"]
        self.tab.click("logs", "link")
        for copy in (one for one in copies if one["ready"]):
            self.tab.sees(f"{copy['task']}listening on {copy['ports'][0]['port']}", ".log")
        self.tab.click(copy["task"], "link")
        self.tab.sees(re.compile(r"leader: master \d"))
        self.tab.sees("listening", ".log")
        lines = self.page.locator(".log .stdout")
        lines.nth(lines.count()).wait_for()
        self.page.get_by_label("Follow").uncheck()      # so that no new line scrolls it
        self._with_log("log.style.maxHeight = log.style.minHeight = '40px'")
        self.tab.look("light", 390)
        check(self.page.locator(".log span").first.bounding_box()["width"] > 280, "log lines are narrow on a phone")
        wait_until("the log is at its end", 30, lambda: self._with_log("log.scrollHeight - log.scrollTop - log.clientHeight < 2"))
        self.tab.look("light", 1366)
        self.page.get_by_label("Filter lines").fill("LISTEN")
        expect(lines).to_have_count(1)
        with self.page.expect_download() as download:
            self.tab.click("Download stdout", "link")
        check("GET /cart" in download.value.path().read_text(), "the download lacks the output")
        self._accessible()

    def a_shell_runs_inside_the_task_and_ends_when_it_is_closed(self) -> None:
        def enter(line: str, wanted) -> None:
            keys.focus()
            self.page.keyboard.insert_text(line)
            keys.press("Enter")
            self.tab.sees(wanted, ".card:has(.shell)")

        keys, mark = self.page.get_by_label("Terminal input"), f"sleep 9{os.getpid()}"
        self.tab.look("light", 1366)
        self.tab.click("Shell")
        keys.press_sequentially("echo /")
        self.tab.sees(re.compile("[$#] echo /"), ".shell")      # so that é arrives alone, as a person types it
        keys.press_sequentially("é$MESOS_TASK_ID")
        enter("; stty size", re.compile(r"/éshop\.[\d.]+\s+24 1\d\d"))
        enter(rf"printf '\033[2J\033[H\033[31m{MARKUP}\033[m'; sh -c 'echo $((6*7))x; exec sleep 900'", f"{MARKUP}42x")
        self.tab.sees(MARKUP, ".shell .ansi1")
        keys.press("Control+c")
        self.tab.sees(re.compile(r"\^C.*[$#] "), ".shell")
        self.tab.look("light", 1)       # no character fits, which must not be an error
        self.tab.script("new Promise((done) => requestAnimationFrame(() => setTimeout(done)))")
        self.tab.look("light", 390)
        enter("until stty size | grep '24 ..$'; do sleep .1; done; exit 3", "exited with status 3")
        self._accessible()
        self.tab.click("Close")
        self.tab.click("Shell")
        enter(mark, "")
        search = ["pgrep", "-fx", mark]
        wait_until("the command runs", 60, lambda: subprocess.run(search, capture_output=True, check=False).stdout)
        self.tab.click("Close")
        wait_until("the command has ended", 60, lambda: not subprocess.run(search, capture_output=True, check=False).stdout)

    def a_task_is_killed_and_its_history_shows_what_changed(self) -> None:
        self._act("Kill")
        self.tab.sees("killed", ".title")
        self.page.locator(".events li", has_text="was killed").get_by_text("What changed").click()
        self.tab.sees("TASK_KILLED")
        self._accessible()
        self.tab.click("Clear")
        self.page.get_by_role("button", name=re.compile(r"^From \d")).last.click()
        self.page.get_by_role("button", name=re.compile(r"^To \d")).first.click()
        self.tab.sees("TASK_KILLED")

    def a_job_is_scheduled_and_run(self) -> None:
        self.tab.go("services")
        self._submit("Run a command", Name="shop", Command="true")
        self.tab.sees("The name shop is already in use", "[role=alert]")
        self.tab.click("Cancel")
        self.tab.click("Run a command")
        self.page.locator("dialog select").select_option("cron")
        for name, value in (("name", "backup"), ("command", "true"), ("cron", "0 3 29 2 *")):
            self.page.locator(f"[name={name}]").fill(value)
        self.tab.click("Run")
        self._act("Run now")
        self.tab.sees("finished", "table")

    def trouble_comes_first_and_its_cause_is_one_click_away(self) -> None:
        self.cluster.add_trouble()
        self.tab.go("overview")
        expect(self.page.locator("td .name")).to_have_text(["mailer", "trainer", "backup", "shop"])
        self.tab.sees("2 services have problems", "h1")
        self.tab.sees("Scaled from 2 to 3", "table")
        self.tab.sees("Failing since", "table")
        self._accessible()
        self.page.locator("tbody", has_text="mailer").get_by_text("View task output").click()
        self.tab.sees("connection refused", ".log")
        self.page.go_back()
        self.tab.click("View placement details", "link")
        self.tab.sees("No machine can run another copy")

    def a_machine_shows_which_task_uses_its_processors(self) -> None:
        self.cluster.put("miner", spec("touch a b c d e f; while :; do :; done", cpus=1))
        copy = self.cluster.service("miner", ready=1)["copies"][0]
        self.tab.go(f"machine?id={copy['agent']}")
        self.tab.sees(re.compile(r"^(?!0\.00)\d\.\d\d CPUs · [\d.]+ [KM]iB"), "tr:has-text('miner') [data-label=Used]")
        self.tab.click(copy["task"], "link")
        expect(self.page.locator("td[data-label=Name] a")).to_have_text([*"abcdef", "stderr", "stdout"])

    def a_failed_version_and_a_waiting_copy_are_told_as_they_are(self) -> None:
        failing = spec("exit 1", cpus=1)
        failing["deploy"]["update_config"] = {"monitor": "1h"}      # On a crowded machine the copy outlives a short one.
        self.cluster.put("miner", failing)
        self.tab.go("service?id=miner&tab=versions")
        self.tab.sees("This version failed: miner.1.")
        self.cluster.service("miner", phase="steady")
        self.cluster.put("miner", spec("exit 1", cpus=16))
        self.tab.click("summary", "link")
        self.tab.sees("Copy 1waiting", "table")
        self.cluster.change("DELETE", "services/miner", None)

    def the_keyboard_finds_a_service_which_is_stopped_and_removed(self) -> None:
        self.page.keyboard.press("/")
        self.page.get_by_role("combobox").press_sequentially("mail")
        self.tab.sees("mailer", "#hits")
        self._accessible()
        self.page.keyboard.press("Enter")
        self.tab.sees("mailer", "h1")
        self._act("Stop")
        self.cluster.service("mailer", status="stopped")
        self._act("Start")
        self.cluster.service("mailer", stopped=False)
        self._act("Stop")
        self._act("Remove")
        self._when("services?search=mailer", lambda told: not told["services"])

    def hostile_text_is_shown_and_never_run(self) -> None:
        name, shown = f"{MARKUP}\u202eevil", f"{MARKUP}\\u202eevil"
        task = f"{MARKUP}&id=#%".replace(" ", "_")
        command = (f"printf '{name} \\033[2J \\377\\n' >&2; touch '{name}'; head -c 1000000 /dev/zero | tr '\\0' x; "
                   "echo; echo the end; sleep 1000")

        def harmless(screen: str, *texts) -> None:
            self.tab.go(screen)
            for text in texts:
                self.tab.sees(text)
            equal(self.tab.script(r"""[!!window.ran, document.images.length, /[\u202e\x1b]/.test(document.body.textContent),
                document.body.textContent.length > 1e5, document.documentElement.scrollWidth > innerWidth]"""),
                  [False, 0, False, False, False], screen)
        self.tab.look("dark", 390)
        self.cluster.put("labels", spec(f"true '{name}'", 0, labels={"note": name + "y" * 900}))
        harmless("service?id=labels&tab=versions", f"labels.note{shown}")
        with Framework(self.cluster.leading().host, name) as framework:
            framework.run(task, command, {"name": name})
            harmless("task?id=" + urllib.parse.quote(task), f"{shown} \\x1b[2J", "more characters)", "the end", f"{shown}0 B")
            harmless("history?type=task", task)
            for screen in ("frameworks", "tasks?live=1"):
                harmless(screen, shown)
                self._accessible()
            self.tab.click(task, "link")
            self.tab.sees("the end", ".log")
        harmless("service?id=" + urllib.parse.quote(name), shown)
        harmless("constructor?%", "Page not found")

    def a_role_is_drawn_against_its_guarantee_and_its_limit(self) -> None:
        terms = {"role": "team/web", "weight": 2, "guarantee": "cpus:0.25", "limit": "cpus:0.5"}
        self.cluster.change("POST", "roles", {"roles": [terms]})
        self.cluster.put("bound", spec("sleep 1000", **{"x-role": "team/web"}))
        self.tab.go("roles?search=team/web")
        self.tab.sees("at its limit", "table")
        self.tab.sees("0.5 CPUs · guarantee 0.25 CPUs · limit 0.5 CPUs", "table")
        used, kept = (self.tab.script(f"parseFloat(document.querySelector('td .{kind}').style.width)")
                      for kind in ("consumed", "guaranteed"))
        check(kept > 0 and abs(used - 2 * kept) < 0.01, f"the bars have {used} and {kept} % of the width")
        self._accessible()
        self.cluster.change("DELETE", "services/bound", {})
        self.cluster.change("POST", "roles", {"roles": [{**terms, "weight": 0, "guarantee": "", "limit": ""}]})

    def a_volume_is_shown_moved_and_deleted(self) -> None:
        self.tab.go("volumes")
        self.tab.sees("No service has a named volume")
        self.cluster.put("orders", spec("sleep 1000", volumes=["rows:/mnt"]))
        home = self.cluster.service("orders", ready=1)["copies"][0]["host"]
        other = "a1" if home == "a2" else "a2"
        self.tab.sees("orders.1", "table")
        self._accessible()
        self._submit(f"Delete rows on {home}")
        self.tab.sees("rders uses this volume", "[role=alert]")
        self.tab.click("Cancel")
        self._act(f"Move rows on {home}", Target=other)
        self._when("services/orders", lambda told: told["copies"][0].get("host") == other and told["copies"][0]["ready"])
        self._act(f"Delete rows on {home}")
        self._when("volumes", lambda told: [one["machine"] for one in told["volumes"]] == [other])
        self.cluster.change("DELETE", "services/orders", {})
        self.tab.sees("orders.1 (down)", "table")

    def a_restore_point_is_listed_and_restored(self) -> None:
        self.tab.sees("trash (leftover)")
        self._accessible()
        [point] = get(self.cluster.leading(), "restore-points")["points"]
        self._submit(f"Restore rows from {point['id']}", New="rows")
        self.tab.sees("already exists", "[role=alert]")
        self.tab.click("Cancel")
        self._act(f"Restore rows from {point['id']}", New="saved")
        [saved] = get(self.cluster.leading(), "volumes?name=saved")["volumes"]
        equal((saved["state"], saved["machine"]), ("kept", point["machine"]), "the restored volume")
        self.cluster.change("DELETE", f"volumes/{saved['number']}", {"purge": True})
        self.cluster.change("DELETE", f"restore-points/{point['id']}", {})
        expect(self.page.get_by_role("heading", name="Restore points")).to_have_count(0)

    def a_replicated_volume_shows_both_sides(self) -> None:
        """This host has no DRBD, so a plain volume's row gets a secondary on its way to the page."""
        sides = {"size": 1 << 30, "epoch": 3, "state": "syncing", "current": False, "synced_percent": 40,
                 "secondary": "far", "secondary_agent_id": "S9"}

        def replicate(route) -> None:
            told = get(self.cluster.leading(), "volumes")
            told["volumes"][0].update(replication=sides, reason="It is catching up.")
            route.fulfill(json=told, headers={"Access-Control-Allow-Origin": "*"})
        self.page.route(re.compile(r"/conclave/v1/volumes(\?|$)"), replicate)
        self.tab.sees(re.compile(r"far\s*syncing"), "table")
        self.tab.sees("of 1", "table")
        expect(self.page.locator("table .bar i")).to_have_attribute("style", re.compile("40%"))
        expect(self.page.get_by_role("button", name=re.compile("^(Verify|Choose|Abandon) rows"))).to_have_count(0)
        self._accessible()
        sides.update(state="current", current=True)
        self.page.get_by_role("button", name=re.compile("^Verify rows")).click()
        self.page.locator("dialog .solid").click()
        self.tab.sees("rows is not a replicated volume", "[role=alert]")
        self.tab.click("Cancel")
        self.page.unroute_all(behavior="wait")

    def a_stack_is_listed_and_shows_its_services(self) -> None:
        self.cluster.put("till-agent", {"command": "sleep 1000", "x-stack": "till", "x-stack-service": "Agent", "deploy": {"mode": "global"}})
        self.tab.go("services")
        self.tab.sees("Public ports")
        self._accessible()
        self.tab.click("till", "link")
        self.tab.sees("Agent", "table")
        self.tab.sees("global", "table")
        self._accessible()
        self.cluster.change("DELETE", "services/till-agent", {})
        self.tab.sees("This stack has no services")

    def a_stack_shows_its_urls_its_images_and_its_logs_merged_by_their_times(self) -> None:
        """No image runs here and no proxy, so the page gets those facts and the times of lines from the test."""
        def with_sites(route) -> None:
            told = route.fetch().json()
            for one in told["services"]:
                one.update(image=f"mill/{one['stack_service']}:{MARKUP}", urls=[f"https://{one['name']}.example/", "javascript:window.ran=1"])
            route.fulfill(json=told)

        def with_times(route) -> None:
            first = 1_800_000_000 + ("mill-b" in route.request.url)
            route.fulfill(json={"timed": True, "offsets": [0, 4], "wall_us": [first * 10**6, (first + 2) * 10**6], "next": 100})

        for key, words in ("a", "one three"), ("b", "two four"):
            self.cluster.put(f"mill-{key}", {"command": f"printf '%s\\n' {words}; sleep 1000", "x-stack": "mill", "x-stack-service": key})
        self.page.route(re.compile(r"/services\?source=mill"), with_sites)
        self.page.route(re.compile(r"/files/times\?"), with_times)
        self.tab.click("Apps", "link")
        self._accessible()
        self.tab.click("mill", "link")
        expect(self.page.locator(".log span")).to_have_text(["one", "two", "three", "four"])
        expect(self.page.locator(".log time").first).to_have_attribute("title", "2027-01-15T08:00:00.000Z")
        self.tab.sees(f"mill/a:{MARKUP}", "table")
        self.tab.sees("javascript:window.ran=1", "table")
        links = self.page.locator("[data-label=URL] a").evaluate_all("(all) => all.map((one) => one.href)")
        equal(sorted(links), ["https://mill-a.example/", "https://mill-b.example/"], "the links")
        self._accessible()
        self.tab.go("stacks")
        self.page.unroute_all(behavior="wait")
        for key in "ab":
            self.cluster.change("DELETE", f"services/mill-{key}", {})

    def a_service_shows_what_it_has_used_and_how_often_it_has_failed(self) -> None:
        held = "case $MESOS_TASK_ID in *.1) exit 1; esac; exec python3 -c 'import time; held = b\"x\" * (30 << 20); time.sleep(1000)'"
        self.cluster.put("holder", spec(held, 2))
        self.tab.go("service?id=holder&tab=usage")
        expect(self.page.locator(".chart", has_text="Memory").locator(".legend")).to_have_text(re.compile(r"^[6-9]\d(\.\d)? MiB used$"))
        expect(self.page.get_by_role("img", name="Memory over time").locator(".mark.failure")).to_have_count(2)
        expect(self.page.get_by_role("img", name="Memory over time").locator(".mark.deployment")).to_have_count(1)
        self._accessible()
        self.cluster.change("DELETE", "services/holder", {})

    def a_batch_shows_its_progress_and_its_failures_and_takes_every_action(self) -> None:
        self.tab.go("batches")
        self.tab.sees("No batches yet")
        command = f"case $CONCLAVE_INDEX.$CONCLAVE_ATTEMPT in [23].1) echo '{MARKUP}' >&2; exit 3 ;; 4.1) exit 4 ;; 4.2) sleep 1000 ;; esac"
        self.cluster.change("POST", "batches", {"name": "thumbnails", "key": "page", "array": "1-5", "held": True, "task": {"command": command}})
        self.tab.click("1 · thumbnails", "link")
        self.tab.sees("is on hold", ".notice")
        self._act("Release")
        self.tab.sees("2 of 5 tasks succeeded")
        self.tab.sees("1 task failed: exit status 4")
        card = self.page.locator(".card", has_text="2 tasks failed: exit status 3")
        expect(card.locator("pre").first).to_contain_text(MARKUP)
        expect(card).to_contain_text("Indices 2-3")
        expect(self.page.get_by_role("progressbar")).to_have_attribute("aria-valuenow", "5")
        self.tab.sees("Batch 1 failed: 3 of 5 tasks failed", ".events")
        self._accessible()
        self._act("Retry")
        self.tab.sees("4 of 5 tasks succeeded")
        self.tab.sees("batch-1.4.2", "table")
        for button, state in ("Hold", "held"), ("Cancel", "cancelled"):
            self._act(button)
            self._when("batches/1", lambda batch, state=state: batch["state"] == state)
        self._act("Remove")
        self.tab.sees("No batches yet")

    def secrets_are_listed_and_a_stack_shows_its_own_and_its_addresses(self) -> None:
        """The service has no copy, so that no agent makes interfaces."""
        self.tab.go("secrets")
        self.tab.sees("No secrets yet")
        for name, value in ("vault_key", "first-value"), ("vault_key", "second-value"), ("spare", "third-value"):
            wait_until("the secret is set", 60, lambda name=name, value=value: ask(self.cluster.leading(), "PUT", f"secrets/{name}", {"text": value})[0] == 200)
        self.cluster.put("vault-app", {"command": "sleep 1000", "x-stack": "vault", "x-stack-service": "app", "networks": ["vault_default"],
                                       "secrets": [{"source": "vault_key"}], "deploy": {"replicas": 0}})
        row = self.page.locator("tbody", has_text="vault_key")
        expect(row.locator("[data-label=Version]")).to_have_text("2")
        expect(row.locator("[data-label='Used by']")).to_have_text("vault-app")
        self._accessible()
        check("-value" not in self.page.content(), "the page has a value")
        self.tab.go("secrets?search=SPA")
        expect(self.page.locator("tbody .name")).to_have_text(["spare"])
        self.tab.go("stack?id=vault")
        self.tab.sees(self.cluster.service("vault-app")["services"][0]["virtual_address"], "table")
        self.tab.sees("vault_key", "table")
        expect(self.page.locator("tbody", has_text="spare")).to_have_count(0)
        self._accessible()
        self.cluster.change("DELETE", "services/vault-app", {})
        self.tab.sees("This stack has no services")

    def stacks_of_one_name_in_two_roles_are_two(self) -> None:
        for role, key in ("red", "web"), ("blue", "db"):
            self.cluster.put(f"twin-{key}", {"command": "sleep 1000", "x-stack": "twin", "x-stack-service": key, "x-role": role, "deploy": {"replicas": 0}})
        self.tab.go("services?search=twin")
        self.page.locator("tbody", has_text="(red)").get_by_role("link", name="twin", exact=True).click()
        expect(self.page.locator("tbody .name")).to_have_text(["web"])
        self.tab.go("stack?id=twin")
        self.tab.sees("Several roles have a stack with this name")
        self._accessible()
        self.page.get_by_role("link", name="blue", exact=True).click()
        expect(self.page.locator("tbody .name")).to_have_text(["db"])
        for key in "web", "db":
            self.cluster.change("DELETE", f"services/twin-{key}", {})

    def the_machines_say_what_their_loss_would_take_down(self) -> None:
        pinned = {"command": "sleep 1000", "deploy": {"placement": {"constraints": ["node.hostname == a1"]}}}
        self.cluster.change("PUT", "services/pinned", pinned)
        self.cluster.service("pinned", ready=1)
        self.tab.go("machines")
        self.tab.sees("a1pinnedindefinitely", "table")
        self.tab.sees("a2 does not meet node.hostname == a1", "table")
        self._accessible()
        self.page.locator("tbody", has_text="pinned").get_by_role("link", name="a1").click()
        self.tab.sees("Impact if this machine fails")
        self.tab.sees("pinnedindefinitely", "table")
        self.cluster.change("DELETE", "services/pinned", {})

    def a_machine_is_vacated_and_brought_up_after_its_maintenance(self) -> None:
        machines = {"machines": [{"hostname": "a2"}]}
        self.cluster.change("POST", "maintenance/schedule", {"windows": [{**machines, "start_ns": 1}]})
        self.tab.go("machines")
        self.tab.sees("vacating", "table")
        self.tab.sees("The maintenance window starts", "table")
        self.cluster.change("POST", "maintenance/down", machines)
        self.tab.sees("down for maintenance", "table")
        self._accessible()
        self._act("Bring up a2")
        self._when("maintenance", lambda told: not told.get("machines"))

    def a_machine_is_drained_undrained_and_forgotten(self) -> None:
        self.tab.go("machines")
        self.tab.sees("% used", "table")
        self._act("Drain a2")
        self._when("machines?search=a2&order=name", lambda told: told["machines"][-1]["drained"])
        self._accessible()
        self.tab.click("a2", "link")
        self.tab.sees("a2", "h1")
        self._act("Undrain a2")
        machine = self._when("machines?order=name", lambda told: not told["machines"][-1]["drained"])["machines"][-1]
        self._accessible()
        self.cluster.crash(self.cluster.agents[1])
        self.cluster.change("POST", "commands/agent_gone", {"agent_id": machine["id"]})
        self._act("Forget a2")
        self.tab.go("history?type=agent_forgotten")
        self.tab.sees("a2", ".events")

    def masters_show_that_their_hashes_agree(self) -> None:
        self.tab.go("masters")
        self.tab.sees("All masters agree")
        self.tab.sees(f"Master {get(self.cluster.leading(), 'status')['leader']['id']}, for ")
        expect(self.page.locator(".chart polyline")).to_have_count(2)
        self._accessible()
        colour = "getComputedStyle(document.body).backgroundColor"
        before = self.tab.script(colour)
        self.tab.click("Switch between dark and light")
        check(self.tab.script(colour) != before, "the theme has not changed")

    def a_chart_marks_a_new_leader_also_after_a_time_without_one(self) -> None:
        points = [{"wall_ms": 5000 * i, "commit": i, "leader": leader, "term": term}
                  for i, (leader, term) in enumerate(((0, 0), (1, 2), (2, 3), (0, 3), (1, 4)))]
        self.page.route("**/series", lambda route: route.fulfill(json={"points": points}))
        expect(self.page.locator(".chart").first.locator(".failover")).to_have_count(2)
        self.page.unroute("**/series")

    def every_event_is_shown_once_while_masters_die(self) -> None:
        self.tab.go("history")
        first, values = get(self.cluster.leading(), "status")["commit"] + 1, itertools.count(100)

        def make_events(node) -> str:
            def change():       # each try has a new value, because a repeated one would make no event
                value = next(values)
                body = json.dumps({"history_frameworks": value})
                return request(node().host, "PUT", "/conclave/v1/config", body)[0] == 200 and f"history_frameworks is {value}"
            return [wait_until("a change", 60, change) for _ in range(10)][-1]
        for victim in (self.cluster.leading, self._own_master):
            make_events(self.cluster.leading)
            node = victim()
            self.cluster.crash(node)
            self.tab.sees(make_events(self.cluster.leading))
            node.start()
        # A master that hangs keeps the page for some seconds, so these events certainly happen while it hears nothing.
        make_events(self.cluster.leading)
        node = self._own_master()
        self.tab.go("masters")
        # Timers fire in order, so a busy host does not change whether the next read comes before this one.
        self.tab.script("""window.readsSoon = new Promise((done) => {
            const real = fetch;
            let left;
            window.fetch = (url, options) => {
                if (url.endsWith('/masters')) {
                    if (left) done(true);
                    options.signal.onabort = () => (left = setTimeout(done, 3000, false));
                }
                return real(url, options);
            }; }); 0""")
        node.kill(signal.SIGSTOP)
        others = itertools.cycle([one for one in self.cluster.masters if one is not node])
        newest = make_events(lambda: next(others))
        check(self.tab.script("readsSoon"), "the screen stayed out of date after the move to another master")
        self.tab.go("history")
        self.tab.sees(newest)
        self.cluster.crash(node)

        shown = self.tab.script("[...document.querySelectorAll('.events li')].map((row) => row.dataset.id).reverse()")
        last = int(shown[-1].split(".")[0])
        lines = map(json.loads, ask(self._own_master(), "GET", "events?after=0&follow=0")[2].splitlines())
        told = [line["id"] for line in lines if "id" in line]
        equal(shown, told[:told.index(shown[-1]) + 1][-300:], "the events on the screen")
        log = self.cluster.conclave("log", "ls", "--from", str(first), "--to", str(last), "-o", "jsonl").stdout.splitlines()
        logged = [row["position"] + ".0" for row in map(json.loads, log) if row["type"] in ("config_set", "leader_started")]
        equal([one for one in shown if one in logged], logged, "the commands of the log")
        check(len(logged) > 60, f"the log has only {logged}")

    def actions_go_on_at_another_master_and_the_page_says_when_none_is_left(self) -> None:
        self.tab.go("overview")
        self.tab.sees("1 master is down", "h1")
        self.tab.sees("Next: ")
        check(not re.search(r"unreachable for \d+ ", self.page.locator(".masters").text_content()), "a line may break before a unit")
        self._act("Scale shop", Copies="1")
        self.cluster.service("shop", count=1)
        self.cluster.crash(self.cluster.leading())
        self.tab.sees("There is no leader", "h1")
        self.tab.sees("Showing data from")
        self.tab.click("Scale shop")
        expect(self.page.locator("dialog .solid")).to_be_disabled()
        self.tab.go("services")
        expect(self.page.locator("dialog")).to_have_count(0)
        self.tab.sees("shop", "table")
        for node in self.cluster.masters:
            self.cluster.crash(node)
        self.tab.sees("No master has responded since")
        self.tab.sees("shop", "table")
        for node in self.cluster.masters:
            node.start()
        self.tab.sees("Live", ".connection")

    def the_page_was_loaded_once_and_its_policy_holds(self) -> None:
        equal(self.tab.errors, [], "errors")
        equal(len(self.tab.loads), 1, "loads")
        equal(self.tab.script("try { document.body.innerHTML = '<b>' } catch (error) { error.name }"), "TypeError", "markup")
        equal(self.tab.script("""new Promise((done) => {
            addEventListener('securitypolicyviolation', (event) => event.effectiveDirective === 'connect-src' && done(true));
            fetch('http://127.0.0.1:5051/').catch(() => setTimeout(done, 30000, false)); })"""), True, "a request elsewhere")


def main() -> int:
    need_root("page", "tasks with volumes")
    shutil.rmtree(WHERE, ignore_errors=True)
    cluster = Shop(WHERE, agents=2)
    try:
        cluster.start_masters()
        with open_tab() as tab:
            test = Screens(cluster, tab)
            status = run([(name, getattr(test, name)) for name in vars(Screens) if name[0] != "_"], story=True)
            if status:
                print(tab.page.url, tab.errors, tab.script("document.body.innerText")[:4000], cluster.tails(4), sep="\n")
    finally:
        cluster.stop()
    if status == 0:
        shutil.rmtree(WHERE)
    return status


if __name__ == "__main__":
    sys.exit(main())
