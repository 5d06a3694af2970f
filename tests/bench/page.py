# SPDX-License-Identifier: Apache-2.0
"""The page bench: how soon the web page of a large cluster can be used, and how much memory it holds after a while.

The machines are simulated links of commit_load. Their tasks start one by one, so events never stop. The tab moves to
the next screen every 20 seconds."""
import itertools
import pathlib
import re
import subprocess
import sys
import time

from conclave import Conclave
from figures import talk
from machine import TOP, CannotMeasure, Meter

AGENTS, TASKS, SECONDS, LOADS = 1000, 50_000, 600, 5
SCREENS = ("tasks", "machines", "history", "masters", "overview")

# Interactive: the first screen has its machines and events, is painted, and the main thread takes another task.
INTERACTIVE = """window.interactive = new Promise((done) => {
    const look = () => document.querySelector('.tile') && document.querySelector('.events') && !document.querySelector('.loading')
        ? setTimeout(() => done(performance.now())) : requestAnimationFrame(look);
    look(); })"""


def memory(tab) -> dict:
    """Megabytes of the script's heap, and all private memory of the tab's process."""
    processes = tab.browser.new_browser_cdp_session().send("SystemInfo.getProcessInfo")["processInfo"]
    busiest = max((one for one in processes if one["type"] == "renderer"), key=lambda one: one["cpuTime"])
    status = pathlib.Path(f"/proc/{busiest['id']}/status").read_text()
    return {"heap": tab.devtools.send("Runtime.getHeapUsage")["usedSize"] / 1e6,
            "tab": int(re.search(r"RssAnon:\s+(\d+)", status)[1]) * 1024 / 1e6}


def watch(tab, host: str, seconds: int) -> list:
    tab.page.add_init_script(INTERACTIVE)
    loads = []
    for _ in range(LOADS):
        tab.page.goto("about:blank")
        tab.load(host)
        tab.page.locator(".tile").first.wait_for()
        loads.append(tab.script("interactive"))
    figures = [("interactive_ms", "ms", loads)] + [(f"{what}_mb_at_start", "MB", [mb]) for what, mb in memory(tab).items()]
    end, screens = time.monotonic() + seconds, itertools.cycle(SCREENS)
    while time.monotonic() < end:
        tab.go(next(screens))
        tab.page.wait_for_timeout(1000 * max(0, min(20, end - time.monotonic())))
    figures += [(f"{what}_mb_at_end", "MB", [mb]) for what, mb in memory(tab).items()]
    tab.devtools.send("HeapProfiler.collectGarbage")
    return figures + [(f"{what}_mb_collected", "MB", [mb]) for what, mb in memory(tab).items()]


def run(options, printer) -> int:
    subprocess.run(["bash", TOP / "tests" / "page" / "install.sh"], check=True)
    sys.path += [str(TOP / "tests" / "page"), str(TOP / "tests" / "lib")]
    from chromium import open_tab     # needs what was just installed
    agents, tasks, seconds = options.agents or AGENTS, options.tasks or TASKS, options.seconds or SECONDS
    rate = options.rate or max(1, tasks // (seconds + 120))
    with Conclave(options.dir) as peer, open_tab() as tab:
        talk(f"{agents} machines, {tasks} tasks, {rate} events a second for {seconds} s")
        host = peer.hosts()[peer.leader()]
        with subprocess.Popen([peer.load_program(), "--http", f"{host}:5050", "--link", f"{host}:5061", "--connections", str(agents),
                               "--seconds", str(seconds + 120), "--tasks", str(tasks), "--rate", str(rate), "--keep", "--tell"],
                              stdout=subprocess.PIPE, text=True) as load:
            try:
                if load.stdout.readline().strip() != "measuring":
                    raise CannotMeasure(f"the load failed with {load.wait()}")
                meter = Meter(peer.pids())
                figures = watch(tab, host, seconds)
                if load.poll() is not None:
                    raise CannotMeasure(f"the load ended early with {load.returncode}")
            finally:
                load.kill()
        other_cpu = meter.stop()
        for figure in figures:
            printer.figure(*figure, peer="conclave", timers=peer.timers, other_cpu=other_cpu, agents=agents, tasks=tasks, rate=rate)
        for error in tab.errors:
            talk(error)
        return 1 if tab.errors else 0
