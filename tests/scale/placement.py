# SPDX-License-Identifier: Apache-2.0
"""Where the copies of services and the runs of jobs go. Each experiment takes a ScaleTestbed and yields Figures."""

import json
import math
import re
import time

from rig import CPUS, ScaleTestbed, process_cpu_us, resident_mib
from run_cli import ANY
from verdicts import Figure, holds

EVERY_2_S = {"command": "sleep 0.5", "x-schedule": {"cron": "*/2 * * * * *"}}


def _run(rig: ScaleTestbed, name: str, role: str, copies: int, **keys) -> None:
    """Puts a service, and waits for its copies."""
    wanted = len(rig.tasks(role)) + copies
    rig.put_service(name, role, copies, **keys)
    rig.until(f"the copies of {name} run", lambda: len(rig.tasks(role)) == wanted, 60)


def packing(rig: ScaleTestbed):
    """20 machines; ten services of 8 copies with 2 cpus; then 10 copies with 12 cpus."""
    rig.add_agents(20)
    for number in range(10):
        _run(rig, f"small{number}", "*", 8, cpus=2)
    rig.put_service("large", copies=10, cpus=12)
    rig.time_until(15, lambda: len(rig.tasks()) == 90)
    yield Figure("large copies that run", sum(task["cpus"] == 12 for task in rig.tasks()), least=10, most=10)


def room(rig: ScaleTestbed):
    """The cluster is full, another role waits, and a copy exits once."""
    rig.add_agents(3)
    copies = rig.agent_count * CPUS // 4
    _run(rig, "web", "web", copies, cpus=4)
    rig.add_frameworks(1, role="other", refuse_ms=100)
    time.sleep(2)
    rig.tell_agents("exit", role="web")
    rig.time_until(20, lambda: len(rig.tasks("web")) == copies)
    yield Figure("copies that run again", len(rig.tasks("web")), least=copies, most=copies)


def unfit(rig: ScaleTestbed):
    """Ten services of 100,000 copies that fit nowhere, and a job that is due every 2 s."""
    rig.add_agents(3)
    rig.put_service("tick", copies=None, **EVERY_2_S)
    rig.until("the job runs", lambda: rig.count()["launched"], 30)
    pid = rig.leading().pid
    memory, cpu, begun = resident_mib(pid, "VmRSS"), process_cpu_us(pid), time.monotonic()
    for number in range(10):
        rig.put_service(f"huge{number}", copies=100_000, cpus=4 * CPUS)
    time.sleep(20)
    before = rig.count()["launched"]
    time.sleep(20)
    yield Figure("the leader has grown by", resident_mib(pid, "VmRSS") - memory, "MiB", most=16)
    yield Figure("its CPU", (process_cpu_us(pid) - cpu) / 1e4 / (time.monotonic() - begun), "% of a core", most=3)
    yield Figure("runs of the job at 10 due times", rig.count()["launched"] - before, least=9)


def failing(rig: ScaleTestbed):
    """A job fails at once on one of three machines, which is therefore the emptiest."""
    runs = 13
    rig.add_agents(2)
    _run(rig, "web", "*", 2)
    rig.add_agents(1)
    rig.tell_agents("agent", host="e3", failing="true")
    rig.put_service("tick", copies=None, **EVERY_2_S)
    rig.until(f"{runs} runs", lambda: rig.count()["launched"] >= 2 + runs, 90)
    yield Figure(f"of {runs} runs it gets", rig.launches()["e3"], most=runs // 3)
    named = rig.time_until(10, lambda: re.search(r"\be3\b", json.dumps(rig.get("status").get("alarms", []))))
    yield holds("an alarm names it", math.isfinite(named))


def rebalance(rig: ScaleTestbed):
    """Two of three machines are drained, and return."""
    rig.add_agents(3)
    _run(rig, "web", "*", 6, cpus=1, deploy={"update_config": {"monitor": "500ms"}})
    for host in "e2", "e3":
        rig.cli("agent", "drain", host)
    rig.until("all copies are on one machine", lambda: rig.tasks_by_host() == [6, 0, 0], 90)
    for host in "e2", "e3":
        rig.cli("agent", "undrain", host)

    def remarks() -> bool:
        said = rig.cli("ps", "web", status=ANY)
        return "rebalance" in said.stdout + said.stderr

    yield holds("ps advises to rebalance", math.isfinite(rig.time_until(10, remarks, 1)))
    if rig.cli("rebalance", "web", status=ANY).returncode == 0:
        rig.time_until(90, lambda: rig.tasks_by_host() == [2, 2, 2])
    yield Figure("after rebalance the fullest machine has", rig.tasks_by_host()[0], "of 6 copies", least=2, most=2)


def attribute(rig: ScaleTestbed):
    """A machine's attribute changes against a copy's constraint."""
    rig.add_agents(2)
    _run(rig, "web", "*", 1, cpus=1, deploy={"placement": {"constraints": ["node.attributes.zone == a"]}})
    host = rig.tasks()[0]["host"]
    rig.tell_agents("agent", host=host, zone="b")

    def noticed() -> bool:
        hosts = {task["host"] for task in rig.tasks()}
        return bool(hosts and host not in hosts) or rig.get("services/web")["services"][0]["trouble"]

    yield Figure("the copy has moved, or its service is in trouble, after", rig.time_until(30, noticed), "s", most=30)


def spread(rig: ScaleTestbed):
    """Six services that state no size, on three machines."""
    rig.add_agents(3)
    for number in range(6):
        _run(rig, f"web{number}", "*", 1)
    yield Figure("the fullest machine has", rig.tasks_by_host()[0], "of 6 copies", least=2, most=2)


EXPERIMENTS = [packing, room, unfit, failing, rebalance, attribute, spread]
