# SPDX-License-Identifier: Apache-2.0
"""Who gets how much. Shares are measured by what runs on the agents. Each experiment takes a testbed and yields
Figures."""

import time

from rig import CPUS, ScaleTestbed, moments
from verdicts import Figure

SHORT = {"shortest_ms": 3000, "longest_ms": 7000}
LARGE_WITHIN_S = 40


def idlers(rig: ScaleTestbed):
    """One busy framework among 200 that decline every offer for 5 s."""
    rig.add_agents(20)
    rig.add_frameworks(200, want=0, think_ms=50, refuse_ms=5000)
    rig.add_frameworks(1, **SHORT)
    time.sleep(10)
    yield Figure("the busy framework has of the cluster", 100 * rig.mean_share("*", 20), "%", least=80)


def roles(rig: ScaleTestbed):
    """One framework in a role, against nine in another."""
    rig.add_agents(10)
    rig.add_frameworks(9, role="nine", **SHORT)
    rig.add_frameworks(1, role="one", **SHORT)
    time.sleep(15)
    yield Figure("the one has of the cluster", 100 * rig.mean_share("one", 15), "%", least=45, most=55)


def quota(rig: ScaleTestbed):
    """Roles of the weights 1 and 3, one with a limit of a tenth, and an idle one that is guaranteed a tenth."""
    rig.add_agents(10)
    tenth = f"cpus:{CPUS}"
    terms = {"three": {"weight": 3}, "small": {"limit": tenth}, "late": {"guarantee": tenth}}
    rig.set_roles([{"role": role, **one} for role, one in terms.items()])
    for role in "one", "three", "small":
        rig.add_frameworks(1, role=role, **SHORT)
    time.sleep(15)
    yield Figure("the role of weight 3 has of the cluster", 100 * rig.mean_share("three", 15), "%", least=54, most=64)
    yield Figure("the limited role has at most", 100 * max(rig.share("small") for _ in moments(10)), "%", 8, 10)
    rig.put_service("web", "late", copies=CPUS, cpus=1)
    took = rig.time_until(30, lambda: len(rig.tasks("late")) == CPUS)
    yield Figure("the late role has its guarantee after", took, "s", most=2)


def service(rig: ScaleTestbed):
    """A framework runs tasks of 5 s. Then a service of another role wants everything too."""
    rig.add_agents(10)
    _fill(rig, 5000)
    rig.put_service("web", "web", copies=rig.agent_count * CPUS, cpus=1)
    time.sleep(55)
    yield Figure("after a minute the service has of the cluster", 100 * rig.mean_share("web", 5), "%", 45, 55)


def greedy(rig: ScaleTestbed):
    """200 hungry frameworks on 50 machines, with tasks of 1 cpu and 10 to 30 s."""
    count, longest_wait = 200, 0.0
    rig.add_agents(50)
    rig.add_frameworks(count, shortest_ms=10000, longest_ms=30000)
    fair = rig.agent_count * CPUS / count
    time.sleep(30)
    samples, content_at = [], [time.monotonic()] * count  # when each last had its share
    for _ in moments(30):
        samples.append(rig.shares())
        now = time.monotonic()
        for index, one in enumerate(samples[-1]):
            if one["alive"] >= fair:
                content_at[index] = now
            longest_wait = max(longest_wait, now - max(content_at[index], one["offered_ms"] / 1000))
    means = [sum(sample[index]["alive"] for sample in samples) / len(samples) / fair for index in range(count)]
    yield Figure("the poorest has of its share, over 30 s", min(means), least=0.75)
    yield Figure("the richest has of its share", max(means), most=1.4)
    yield Figure("the longest wait for an offer below the share", longest_wait, "s", most=10)


def _fill(rig: ScaleTestbed, task_ms: int) -> None:
    """A hungry framework with tasks of 1 cpu, which do not end together."""
    rig.add_frameworks(1, role="small", shortest_ms=task_ms, staggered=rig.agent_count * CPUS)
    rig.until("small tasks fill the cluster", lambda: rig.share("small") > 0.9, 60)


def _large(rig: ScaleTestbed, what: str, begin):
    """begin(role, cpus) asks for one task, first of 8 cpus and then of 16."""
    rig.add_agents(10)
    _fill(rig, 20000)
    for cpus in 8, 16:
        role = f"large{cpus}"
        time.sleep(2)
        begin(role, cpus)
        waited = rig.time_until(LARGE_WITHIN_S + 5, lambda role=role: rig.tasks(role))
        yield Figure(f"{what} of {cpus} cpus starts after", waited, "s", most=LARGE_WITHIN_S)


def large_copy(rig: ScaleTestbed):
    """A copy of 8 or 16 cpus, among tasks of 1 cpu and 20 s."""
    yield from _large(rig, "a copy", lambda role, cpus: rig.put_service(role, role, cpus=cpus))


def large_job(rig: ScaleTestbed):
    """Likewise a job."""
    yield from _large(rig, "a job", lambda role, cpus: rig.put_service(role, role, None, cpus, **{"x-schedule": {}}))


def large_task(rig: ScaleTestbed):
    """Likewise the task of a framework that states its least offer."""

    def begin(role: str, cpus: int) -> None:
        rig.add_frameworks(1, role=role, size=f"cpus:{cpus};mem:256", want=1, states_least="true")

    yield from _large(rig, "a task", begin)


EXPERIMENTS = [idlers, roles, quota, service, greedy, large_copy, large_job, large_task]
