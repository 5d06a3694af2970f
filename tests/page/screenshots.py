#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""screenshots.py [--no-axe]: pictures of every screen in build/screenshots, each checked by axe-core.

The cluster is empty, busy and then in trouble. Each screen is taken in both themes, at 1,366 and 390 pixels."""
import os
import pathlib
import random
import shutil
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from chromium import LOOKS, open_tab  # noqa: E402
from cluster import TOP  # noqa: E402
from framework import Framework  # noqa: E402
from own_api import get  # noqa: E402
from shop import Shop, shop_spec, spec  # noqa: E402

OUT = TOP / "build" / "screenshots"
LISTS = {name: name for name in ("overview", "stacks", "services", "sites", "batches", "tasks", "volumes", "secrets", "machines", "masters", "frameworks", "roles", "incidents", "operations", "history")}


def stage_processors(node, percent: int) -> None:
    """Gives an agent a made-up /proc/stat. Otherwise all machines would show how busy Chromium keeps this host."""
    path = node.dir.with_suffix(".stat")
    file = os.open(path, os.O_CREAT | os.O_WRONLY, 0o644)
    node.percent = percent
    node.arguments = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/stat && exec "$@"', str(path), *node.arguments]

    def count() -> None:
        busy = idle = 0
        while True:
            now = min(100, max(0, node.percent + random.randint(-8, 8)))
            busy, idle = busy + now, idle + 100 - now
            os.pwrite(file, f"cpu  {busy} 0 0 {idle} 0 0 0 0 0 0\n".encode(), 0)
            time.sleep(0.5)
    threading.Thread(target=count, daemon=True).start()


def take(tab, name: str) -> list:
    flaws = []
    for theme, width in LOOKS:
        tab.look(theme, width)
        tab.page.screenshot(path=OUT / f"{name}-{theme}-{width}.png", full_page=True)
        if "--no-axe" not in sys.argv:
            flaws += [f"{name}, {theme}, {width}: {flaw}" for flaw in tab.flaws()]
    return flaws


def tour(tab, scene: str, screens: dict) -> list:
    flaws = []
    for name, screen in screens.items():
        tab.go(screen)
        tab.page.wait_for_timeout(500)
        flaws += take(tab, f"{scene}-{name}")
    return flaws


def details(cluster: Shop, name: str) -> dict:
    copy = cluster.service(name)["copies"][0]
    return {**{f"service-{tab}": f"service?id={name}&tab={tab}" for tab in ("summary", "logs", "usage", "versions", "placement")},
            "task": f"task?id={copy['task']}", "machine": f"machine?id={copy['agent']}"}


def busy(cluster: Shop, tab) -> list:
    cluster.start_agents()
    with Framework(cluster.leading().host, "analytics") as framework:
        framework.run("clicks-by-hour", "sleep 3000")
        framework.must("SUPPRESS")
        cluster.put("shop", shop_spec(4, 20))
        cluster.put("search", spec("sleep 3000", 6, 2, "1G"))
        cluster.put("orders", spec("date >/mnt/rows; sleep 3000", volumes=["orders:/mnt"]))
        cluster.change("PUT", "secrets/blog_password", {"text": "made up"})
        cluster.put("blog-db", {**spec("sleep 3000", volumes=["blog_rows:/mnt"], secrets=[{"source": "blog_password"}]), "x-stack": "blog", "x-stack-service": "db"})
        cluster.put("backup", {"command": "echo done", "x-schedule": {"cron": "0 3 * * *"}})
        resize = "case $CONCLAVE_INDEX in 7|23) echo 'cannot read the image' >&2; exit 3 ;; 4?) sleep 3000 ;; esac"
        cluster.change("POST", "batches", {"name": "thumbnails", "array": "1-100", "max_running": 4, "task": {"command": resize}})
        cluster.service("shop", ready=4)
        before = cluster.status()["commit"]
        cluster.put("shop", shop_spec(4, 50))
        cluster.service("shop", ready=4, phase="steady")
        flaws = tour(tab, "busy", {**LISTS, **details(cluster, "shop"), "stack": "stack?id=blog", "job": "service?id=backup", "batch": "batch?id=1",
                                   "comparison": f"history?from={before}&to={before + 1}"})
    tab.go("services")
    for name, button in (("run", "Run a command"), ("update", "Update shop"), ("find", "Find")):
        tab.click(button)
        tab.page.locator("dialog").wait_for()
        flaws += take(tab, f"busy-{name}")
        tab.page.keyboard.press("Escape")
    return flaws


def teams(cluster: Shop, tab) -> list:
    terms = {"analytics": {"limit": "cpus:6;mem:16G"}, "data": {"guarantee": "cpus:12;mem:12G"},
             "data/cassandra": {"guarantee": "cpus:6;mem:6G", "weight": 2},
             "web": {"guarantee": "cpus:6;mem:4G", "limit": "cpus:16;mem:12G", "weight": 2}}
    cluster.change("POST", "roles", {"roles": [{"role": role, **one} for role, one in terms.items()]})
    work = {"reports": ("analytics", 3, 2, "2G"), "ring": ("data/cassandra", 3, 2, "2G"), "hdfs": ("data/hadoop", 2, 2, "2G"),
            "site": ("web", 3, 1, "512M")}
    for name, (role, copies, cpus, memory) in work.items():
        cluster.put(name, spec("sleep 3000", copies, cpus, memory, **{"x-role": role}))
        cluster.service(name, ready=copies)
    cluster.put("more", spec("sleep 3000", cpus=2, **{"x-role": "analytics"}))
    flaws = tour(tab, "teams", {"roles": "roles"})
    for name in [*work, "more"]:
        cluster.change("DELETE", f"services/{name}", {})
    cluster.change("POST", "roles", {"roles": [{"role": role, "weight": 0, "guarantee": "", "limit": ""} for role in terms]})
    return flaws


def maintenance(cluster: Shop, tab) -> list:
    """One machine has a far window, one a near one, and one is down."""
    far, near, down = ({"machines": [{"hostname": node.name}]} for node in cluster.agents[:3])
    starts = ((far, 3000), (near, 30), (down, 0))
    windows = [{**one, "start_ns": time.time_ns() + minutes * 60 * 10**9} for one, minutes in starts]
    cluster.change("POST", "maintenance/schedule", {"windows": windows})
    cluster.change("POST", "maintenance/down", down)
    ids = {one["hostname"]: one["id"] for one in get(cluster.leading(), "machines")["machines"]}
    screens = {f"machine-{node.name}": f"machine?id={ids[node.name]}" for node in cluster.agents[:3]}
    flaws = tour(tab, "maintenance", {"overview": "overview", "machines": "machines", **screens})
    cluster.change("POST", "maintenance/up", down)
    cluster.change("POST", "maintenance/schedule", {"windows": [], "replace": True})
    return flaws


def trouble(cluster: Shop, tab) -> list:
    tab.go("overview")
    cluster.add_trouble()
    cluster.crash(cluster.leading())
    cluster.change("PUT", "config", {"agent_timeout_ms": 5000})
    cluster.crash(cluster.agents[-1])
    tab.sees("unreachable", "h1")
    flaws = tour(tab, "trouble", LISTS)
    # The masters keep only a copy's latest tasks, so the task is chosen when the restarts have become rare.
    flaws += tour(tab, "trouble", {**details(cluster, "mailer"), "service-placement": "service?id=trainer&tab=placement"})
    cluster.crash(cluster.leading())
    tab.sees("No leader", "header")
    flaws += tour(tab, "leaderless", {"overview": "overview", "masters": "masters"})
    tab.go("overview")
    cluster.stop()
    tab.sees("Offline", "header")
    return flaws + take(tab, "offline-overview")


def main() -> int:
    shutil.rmtree(OUT, ignore_errors=True)
    cluster = Shop(OUT / "cluster", agents=6)
    for number, node in enumerate(cluster.agents if os.geteuid() == 0 else []):
        stage_processors(node, 12 + 5 * number)
    try:
        cluster.start_masters()
        with open_tab() as tab:
            tab.load(cluster.masters[0].host)
            flaws = tour(tab, "empty", LISTS) + busy(cluster, tab) + teams(cluster, tab) + maintenance(cluster, tab)
            flaws += trouble(cluster, tab) + tab.errors
    finally:
        cluster.stop()
    shutil.rmtree(cluster.where)
    print("\n".join([*flaws, f"{len(list(OUT.iterdir()))} pictures in {OUT}, {len(flaws)} flaws"]))
    return 1 if flaws else 0


if __name__ == "__main__":
    sys.exit(main())
