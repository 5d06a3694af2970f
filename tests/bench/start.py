# SPDX-License-Identifier: Apache-2.0
"""The start bench: how long an agent takes from a launch order to the running command, beside another program's agent, and what 1,000
tasks on one agent cost.

Both agents belong to one cluster and get their tasks in turns, one at a time, so that a slow second of the machine hits both. The time is the
agent's own, from its metrics: network, log and framework are no part of it. It is taken on agents without tasks, and again when the
measured one has `--tasks` alive."""
import os
import pathlib
import re
import statistics
import sys
import tempfile
import urllib.request

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests" / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from figures import talk  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402

TASKS_EACH_ACCEPT = 100


class Starter(Framework):
    """Launches on the agent of a given host name."""

    def launch(self, hostname: str, count: int, command: str) -> None:
        """Returns when all of them run."""
        held = {}
        while hostname not in held:
            offer = self.offer()
            held[offer["hostname"]] = offer
        offer = held.pop(hostname)
        self.offers += held.values()
        waiting = {f"start-{next(self.numbers)}" for _ in range(count)}
        self.accept(offer, *(task_info(offer, one, command, cpus=0.001, mem=1) for one in waiting))
        while waiting:
            status = self.next("UPDATE", timeout=60)["status"]
            self.acknowledge(status)
            if status["state"] not in ("TASK_RUNNING", "TASK_FINISHED"):
                raise TimeoutError(f"a task did not start: {status}")
            waiting.discard(status["task_id"]["value"])


def launched_ms(agent) -> float:
    """How long all launches of this agent have taken together."""
    with urllib.request.urlopen(f"http://{agent.host}:5051/metrics", timeout=5) as answer:
        return 1000 * float(re.search(rb"^conclave_agent_launch_duration_seconds_sum (\S+)", answer.read(), re.MULTILINE)[1])


def measure(starter: Starter, agents: list, count: int) -> list:
    """Milliseconds of `count` starts for each agent."""
    took = [[] for _ in agents]
    for _ in range(count):
        for agent, times in zip(agents, took):
            before = launched_ms(agent)
            starter.launch(agent.name, 1, "sleep 0.1")
            times.append(launched_ms(agent) - before)
    return took


def shim_kib(directory: pathlib.Path) -> list:
    """The proportional memory of every shim whose task lies below `directory`."""
    found = []
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            words = (entry / "cmdline").read_bytes().split(b"\0")
            if words[1:3] == [b"shim", b"--dir"] and words[3].startswith(os.fsencode(f"{directory}/")):
                found.append(int(re.search(r"^Pss:\s+(\d+)", (entry / "smaps_rollup").read_text(), re.MULTILINE)[1]))
        except OSError:     # it ended meanwhile
            continue
    return found


def run(options, printer) -> int:
    count, alive = options.rounds or 200, options.tasks or 1000
    with tempfile.TemporaryDirectory(prefix="start-", dir=options.dir) as where:
        cluster = Cluster(pathlib.Path(where) / "c", masters=1, agents=2 if options.against else 1, patient=False)
        ours, names = cluster.agents[0], ["conclave", options.against]
        if options.against:
            cluster.agents[1].arguments[0] = options.against
        try:
            cluster.start()
            cluster.ready()
            starter = Starter(cluster.leading().host)
            measure(starter, cluster.agents, 5)     # what the first starts find cold
            for metric in "start_ms", f"start_ms_with_{alive}_alive":
                took = measure(starter, cluster.agents, count)
                for times, name in zip(took, names):
                    ratio = statistics.median(took[0]) / statistics.median(took[1]) if options.against and times is took[0] else None
                    printer.figure(metric, "ms", times, peer=name, timers="agent", ratio=ratio)
                if metric == "start_ms":
                    talk(f"starting {alive} tasks that stay")
                    for _ in range(0, alive, TASKS_EACH_ACCEPT):
                        starter.launch(ours.name, min(alive, TASKS_EACH_ACCEPT), "exec sleep 3600")
            memory = wait_until("every shim is there", 10, lambda: len(found := shim_kib(ours.dir)) >= alive and found)
            printer.figure("shim_pss_kib", "KiB", memory, peer="conclave", timers="agent")
        finally:
            cluster.stop()
    return 0
