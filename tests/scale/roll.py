# SPDX-License-Identifier: Apache-2.0
"""A roll that reboots many hosts at once, judged by what runs on the emulated agents."""

import collections
import dataclasses
import time

from rig import Failed, ScaleTestbed, Setup, moments
from size import Size
from verdicts import Figure

PARALLEL = 50
COPIES = 2, 3, 10, 85  # of the services in turn
LIMIT_S = 3600


def _services_put(rig: ScaleTestbed, tasks: int) -> set[str]:
    names: set[str] = set()
    while tasks >= (copies := COPIES[len(names) % len(COPIES)]):
        name = f"s{len(names)}"
        deploy = {"update_config": {"monitor": "0s"}}
        rig.put_service(name, copies=copies, cpus=0.5, deploy=deploy, restart="always", **{"x-drain": "0s"})
        names.add(name)
        tasks -= copies
    return names


def roll(setup: Setup, size: Size):
    """1,000 agents are rebooted, 50 at a time, under services of 2 to 85 copies."""
    with ScaleTestbed(dataclasses.replace(setup, masters=1)) as rig:
        rig.add_agents(size.agents)
        services = _services_put(rig, size.tasks // sum(COPIES) * sum(COPIES))
        rig.until("all copies run", lambda: rig.count()["running"] == size.tasks // sum(COPIES) * sum(COPIES), 600)
        socket = {"CONCLAVE_SOCKET": str(next((rig.where.parent / "run").glob("*.sock")))}
        hosts = [f"e{number + 1}" for number in range(size.agents)]
        begun, unavailable = time.monotonic(), set()
        words = "maintenance", "roll", "--reboot", "--parallel", PARALLEL, "--detach", *hosts
        rig.cli(*words, **socket)
        for _ in moments(LIMIT_S):
            running = collections.Counter(task["id"].partition(".")[0] for task in rig.tasks())
            unavailable |= services - running.keys()
            report = rig.json("operation", "show", status=None, **socket)
            if report["status"] != "running":
                break
        if report["status"] != "succeeded":
            raise Failed(f"the roll is {report['status']}: {report['message']}; {report.get('waiting_for')}")
        counts = rig.count()
        status = rig.must("status", "--json", **socket)
        assert '"healthy"' in status, status
        yield Figure("the roll took", time.monotonic() - begun, "s")
        yield Figure("reboots", counts["reboots"], least=size.agents, most=size.agents)
        yield Figure("tasks that a reboot has ended", counts["rebooted_tasks"], most=0)
        yield Figure("services without a running copy at some moment", len(unavailable), most=0)
        yield Figure("services without a ready copy, by the report", len(report.get("downtimes", [])), most=0)
        longest_s = rig.metrics(rig.leading())["conclave_loop_cpu_max_seconds"]
        yield Figure("the longest turn of the leader", 1000 * longest_s, "ms", most=50)
