# SPDX-License-Identifier: Apache-2.0
"""./dev campaign usage-history [-k causes|cost] -s: finds five planted causes of a slow site, and measures what the
usage history costs. CONCLAVE_HISTORY_SERVICES sets the number of services for the second part."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "containers"), str(TESTS / "page")]
from chromium import DESKTOP, PHONE, expect, open_tab
from run_cli import BINARY
from site_rig import PROXY, Sites, sites, visit
from testbed import Testbed, isolate

PHASE_S = 50
# It computes for as many rounds as the query says, and then waits for as long as the release says.
PAGE = """#!/bin/sh
i=0; while [ $$i -lt $$QUERY_STRING ]; do i=$$((i + 1)); done
sleep $$V
printf 'Content-Type: text/plain\\r\\n\\r\\nok\\n'
"""
MACHINES = {"limited": 0, "released": 0, "paused": 0, "crowded": 1, "orphaned": 2}


def deploy(bed: Sites, name: str, machine: int, *flags: str, cpus: float = 0.05, **keys: object) -> None:
    host = next(row["hostname"] for row in bed.get("agents")["agents"] if bed.agents[machine].host in row["http"])
    settings = {
        "placement": {"constraints": [f"node.hostname == {host}"]},
        "resources": {"reservations": {"cpus": str(cpus)}, "limits": keys.pop("limits", {})},
        "update_config": {"monitor": "0s"},
    }
    web = {"image": "IMAGE", "stop_signal": "SIGKILL", "x-drain": "1s", "deploy": settings, **keys}
    stack = {"services": {"web": web}, "configs": {"page": {"content": PAGE}}, "volumes": {"data": None}}
    bed.up(name, stack, *flags)


def site_deploy(bed: Sites, name: str, delay_s: float = 0) -> None:
    keys = {"limited": {"limits": {"cpus": "0.1"}}, "paused": {"volumes": ["data:/data"]}}.get(name, {})
    deploy(
        bed,
        name,
        MACHINES[name],
        command="httpd -f -p 0.0.0.0:8000 -h /www",
        configs=[{"source": "page", "target": "/www/cgi-bin/page", "mode": 0o555}],
        environment={"V": str(delay_s)},
        expose=[8000],
        labels={f"traefik.http.routers.{name}.rule": f"Host(`{name}.test`)"},
        **keys,
    )


@contextlib.contextmanager
def visitors(host: str, rounds: dict[str, int]) -> Iterator[dict[str, int]]:
    """Yields the number of responses for each site. The caller may change `rounds` meanwhile."""
    ending, responses = threading.Event(), dict.fromkeys(rounds, 0)

    def browse(name: str) -> None:
        while not ending.wait(0.4):
            with contextlib.suppress(OSError):
                visit(host, f"{name}.test", f"/cgi-bin/page?{rounds[name]}")
                responses[name] += 1

    threads = [threading.Thread(target=browse, args=(name,)) for name in rounds]
    for thread in threads:
        thread.start()
    try:
        yield responses
    finally:
        ending.set()
        for thread in threads:
            thread.join()


def snapshot_take(bed: Sites) -> None:
    """The file changes all the time, so the snapshot must pause its writer."""
    write = "dd if=/dev/urandom of=/data/rows bs=1M count=%d conv=notrunc"
    bed.shell("paused-web", write % 4000, timeout=600)
    loop = f"until [ -e /tmp/end ]; do {write % 1}; sleep 0.1; done"
    writer = bed.spawn("exec", "paused-web", "--", "sh", "-c", loop)
    bed.cli("volume", "snapshot", "paused_data", "--max-pause", "2m", timeout=300)
    bed.shell("paused-web", "touch /tmp/end")
    writer.wait(60)


def causes_plant(bed: Sites) -> dict[str, int]:
    rounds = dict.fromkeys(MACHINES, 0) | {"crowded": 3000}
    with visitors(bed.agents[0].host, rounds) as responses:
        time.sleep(2 * PHASE_S)
        snapshot_take(bed)
        time.sleep(PHASE_S / 2)
        rounds["limited"] = 30000
        site_deploy(bed, "released", 0.5)
        time.sleep(PHASE_S)
        rounds["limited"] = 0
        spin = "for i in 1 2 3 4 5 6; do while :; do :; done & done; wait"
        deploy(bed, "greedy", MACHINES["crowded"], cpus=2, command=["sh", "-c", spin])
        time.sleep(PHASE_S)
        bed.down("greedy")
        dead = bed.agents[MACHINES["orphaned"]]
        bed.hosts.on(dead, "ip", "link", "set", "eth0", "down")
        dead.kill()
        dead.reap()
        time.sleep(PHASE_S)
    return responses


def everything_restart(bed: Sites) -> None:
    alive = [node for node in bed.masters + bed.agents if node.alive()]
    for node in alive:
        node.kill()
        node.reap()
    for node in alive:
        node.start()
    bed.until("the agents", lambda: sum(bool(row.get("connected")) for row in bed.get("agents")["agents"]) == 2)
    time.sleep(PHASE_S)  # Otherwise the next restarts would be among the causes.
    for service in PROXY, *(f"{name}-web" for name in MACHINES if name != "orphaned"):
        bed.cli("restart", "--detach", service)


def investigate(bed: Sites, name: str) -> str:
    """Starts with the site's URL, and follows the advice of each command."""
    words = ["stats", f"https://{name}.test", "--since", "15m"]
    for _ in range(3):
        text = bed.must(*words)
        print(f"$ conclave {' '.join(words)}\n{text}")
        if words[0] == "why":
            return text.split("\n\n")[1]
        words = text.splitlines()[-1].split()[1:]
    raise AssertionError(f"three commands did not explain {name}")


def page_check(bed: Sites, dead: str) -> None:
    with open_tab("--ignore-certificate-errors") as tab:
        tab.page.goto(f"https://{bed.masters[0].host}:5050/")
        tab.page.get_by_label("API token").fill(bed.cluster.admin)
        tab.click("Log in")
        tab.sees("Log out", "button")

        def open_usage(name: str) -> None:
            tab.go(f"service?id={name}-web&tab=usage")
            tab.sees("Latency", ".chart")
            if where := os.environ.get("CONCLAVE_SCREENSHOTS"):
                tab.page.screenshot(path=f"{where}/{name}.png", full_page=True)

        open_usage("limited")
        tab.sees("by the CPU limit", ".chart")
        open_usage("released")
        tab.sees("update to version 2")
        expect(tab.page.get_by_role("img", name="Latency over time").locator(".mark.deployment")).to_have_count(2)
        open_usage("paused")
        tab.sees("snapshot of volume paused_data, which paused its writers")
        open_usage("crowded")
        expect(tab.page.locator(".card", has_text="What used").locator("tbody").first).to_contain_text("greedy-web")
        open_usage("orphaned")
        tab.sees(dead, ".notice")
        expect(tab.page.get_by_role("img", name="Latency over time").locator(".mark.incident")).not_to_have_count(0)
        tab.page.get_by_role("img", name="Latency over time").click()
        expect(tab.page.get_by_label("From", exact=True)).to_be_visible()
        for width in PHONE, DESKTOP:
            tab.look("light", width)
            assert not (tab.flaws() and tab.flaws())
        assert not tab.errors


def test_five_causes_of_a_slow_site_are_found():
    with sites("usage_history", agents=3) as bed:
        for name in MACHINES:
            site_deploy(bed, name)
            bed.until(name, lambda n=name: visit(bed.agents[0].host, f"{n}.test", "/cgi-bin/page?0")[0] == 200)
        dead = bed.copies("orphaned-web")[0]["host"]
        responses = causes_plant(bed)
        everything_restart(bed)
        found = {name: investigate(bed, name) for name in MACHINES}
        expected = {
            "limited": "CPU limit",
            "released": "after the update to version 2",
            "paused": "snapshot of volume paused_data",
            "crowded": "the largest consumer was greedy-web",
            "orphaned": dead,
        }
        missed = [name for name in MACHINES if expected[name] not in found[name]]
        report = bed.json("stats", "released-web", "--since", "15m")
        print(f"{responses['released']} responses; mean rate {report['figures']['requests']['mean']}/s")
        page_check(bed, dead)
        assert not missed

        machine = bed.agents[MACHINES["orphaned"]]
        bed.hosts.on(machine, "ip", "link", "set", "eth0", "up")
        machine.start()
        bed.until("its history", lambda: not bed.json("stats", "orphaned-web")["missing"], pause=1)
        assert f"{dead} recorded nothing for" in bed.must("stats", "orphaned-web", "--since", "15m")
        copies = bed.json("stats", "orphaned-web", "--since", "15m")["figures"]["copies"]["values"]
        assert None in copies[copies.index(1) :], "the other machines' samples have filled the gap with zeros"


def threads_cpu_s(pid: int) -> dict[int, float]:
    threads = pathlib.Path(f"/proc/{pid}/task").iterdir()
    return {int(path.name): int((path / "schedstat").read_text().split()[0]) / 1e9 for path in threads}


def test_the_cost_of_a_week():
    count = int(os.environ.get("CONCLAVE_HISTORY_SERVICES", "100"))
    bench = os.environ.get("CONCLAVE_HISTORY_BENCH") or pathlib.Path(BINARY).parent / "tests/bench/history_bench"
    where = isolate("usage_history_cost")
    (where / "week").mkdir()
    figures = json.loads(subprocess.run([bench, where / "week", str(count)], capture_output=True, check=True).stdout)
    figures["megabytes"] = sum(file.stat().st_blocks * 512 for file in (where / "week/history").iterdir()) / 1e6
    with Testbed(where / "c", resources="cpus:100;mem:100000;disk:100000") as bed:
        [agent] = bed.agents
        agent.kill()
        agent.reap()
        shutil.rmtree(agent.dir / "history", ignore_errors=True)
        shutil.move(where / "week/history", agent.dir)
        agent.start()
        bed.until("the agent", lambda: bed.cli("stats", status=None).returncode == 0)
        master = bed.leading().pid
        before, begun = threads_cpu_s(master)[master], time.monotonic()
        week = bed.json("stats", "storefront-7", "--since", "7d")
        figures["command_s"] = time.monotonic() - begun
        figures["state_thread_s"] = threads_cpu_s(master)[master] - before
        assert all(week["figures"]["cpus_used"]["values"][1:-1])

        service = {"command": "exec sleep 3600", "deploy": {"resources": {"reservations": {"cpus": "0.01"}}}}
        bed.api("PUT", "services", {"services": {f"s{i}": service for i in range(count)}}, status=200)
        bed.until("all samples", lambda: len(bed.json("stats", "--since", "1m", "--limit", 9999)["consumers"]) > count)
        time.sleep(20)
        before_all = threads_cpu_s(agent.pid)
        time.sleep(60)
        used = {thread: s - before_all.get(thread, 0) for thread, s in threads_cpu_s(agent.pid).items()}
        figures["whole_agent_percent"] = 100 * sum(used.values()) / 60
        figures["main_thread_percent"] = 100 * used[agent.pid] / 60

        bed.cli("batch", "run", "--array", "1-300", "sleep 1", timeout=600)
        rows = bed.json("stats", "--since", "10m", "--limit", 9999)["consumers"]
        figures["series_of_300_tasks"] = sum(row["kind"] == "tasks" for row in rows)
    print(figures)
    assert figures["megabytes"] <= count / 2 and figures["query_cpu_s"] < 1 and figures["series_of_300_tasks"] <= 1
    assert figures["whole_agent_percent"] < count / 100


if __name__ == "__main__":
    sys.exit(pytest.main([__file__, "-p", "no:cacheprovider", *sys.argv[1:]]))
