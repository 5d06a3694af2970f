# SPDX-License-Identifier: Apache-2.0
"""Gangs among small tasks, and guarantees that batches borrow. Each experiment takes a testbed and yields Figures."""

import concurrent.futures
import time

from rig import CPUS, ScaleTestbed
from verdicts import Figure

ENDLESS = "--array=1-1000000"
GRACE_S = 3


def _submit(rig: ScaleTestbed, role: str, cpus: int, *words: str) -> int:
    return int(rig.cli("batch", "run", "-d", f"--role={role}", f"--cpus={cpus}", "--mem=256M", *words).stdout)


def _stream(rig: ScaleTestbed) -> None:
    """The framework's random times keep the batch's tasks from ending together."""
    rig.add_agents(10)
    rig.add_frameworks(1, role="small", shortest_ms=2000, longest_ms=6000)
    rig.until("the cluster is full", lambda: rig.share() > 0.95, 60)
    _submit(rig, "stream", 1, ENDLESS, "sleep 4")
    rig.until("the batch has its share", lambda: rig.share("stream") > 0.45, 60)


def gang(rig: ScaleTestbed):
    """A gang of 8 half machines, among a stream of small tasks."""
    _stream(rig)
    yield Figure("small tasks use", 100 * rig.mean_share(None, 4), "%", least=90)
    _submit(rig, "gang", CPUS // 2, "--gang=8", "serve")
    yield Figure("its first member runs after", rig.time_until(60, lambda: rig.tasks("gang"), 0.02), "s", most=10)
    yield Figure("all 8 run after another", rig.time_until(5, lambda: len(rig.tasks("gang")) == 8, 0.02), "s", most=0.5)
    yield Figure("evicted tasks", rig.count()["killed"], most=0)


def _time_for_both(rig: ScaleTestbed) -> float:
    numbers = [_submit(rig, "a", CPUS, "--gang=8", "sleep 3"), _submit(rig, "b", CPUS // 2, "--gang=16", "sleep 3")]
    return rig.time_until(90, lambda: all(rig.get(f"batches/{n}?brief=1")["state"] == "succeeded" for n in numbers))


def two_gangs(rig: ScaleTestbed):
    """Two gangs each need 8 of 10 machines, among a stream of small tasks."""
    _stream(rig)
    yield Figure(
        "both have run, in the worst of 3 rounds, after", max(_time_for_both(rig) for _ in range(3)), "s", most=30
    )
    yield Figure("small tasks fill the cluster again after", rig.time_until(10, lambda: rig.share() > 0.9), "s", most=2)


def lending(rig: ScaleTestbed):
    """Services use half of their guarantee, a batch takes the rest, and then the services double."""
    services, copies, cpus = 20, 16, 2
    half = services * copies

    def scale(count: int) -> None:
        with concurrent.futures.ThreadPoolExecutor(services) as threads:
            list(threads.map(lambda number: rig.put_service(f"web{number}", "shop", count, cpus), range(services)))

    rig.add_agents(100)
    rig.cli("role", "set", "shop", "--guarantee", f"cpus:{2 * half * cpus};mem:{2 * half * 256}")
    scale(copies)
    rig.until("the copies run", lambda: len(rig.tasks("shop")) == half, 60)
    yield Figure("the services use", 100 * rig.share(), "%")
    short = _submit(rig, "lab", 1, ENDLESS, "sleep 5")
    rig.until("the batch has filled the cluster once", lambda: rig.share() > 0.95, 60)
    yield Figure("with a batch of tasks of 5 s, the cluster is used to", 100 * rig.mean_share(None, 20), "%", least=95)
    rig.cli("batch", "cancel", str(short))
    rig.until("that batch has ended", lambda: not rig.tasks("lab"), 60)
    endless = _submit(rig, "lab", 1, ENDLESS, f"--grace={GRACE_S}s", "linger")
    rig.until("a batch of endless tasks fills the cluster", lambda: rig.share() == 1, 60)
    killed, begun = rig.count()["killed"], time.monotonic()
    scale(2 * copies)
    seconds = time.monotonic() - begun + rig.time_until(60, lambda: len(rig.tasks("shop")) == 2 * half)
    yield Figure(f"{half} further copies run after", seconds, "s", least=GRACE_S, most=GRACE_S + 2)
    time.sleep(GRACE_S + 2)
    yield Figure("evicted tasks", rig.count()["killed"] - killed, most=half * cpus)
    yield Figure("failed tasks", rig.get(f"batches/{endless}?brief=1")["failed"], most=0)
    scale(copies)
    seconds = rig.time_until(60, lambda: len(rig.tasks("shop")) == half and rig.share() >= 0.95)
    yield Figure("the services halve, and 95% are used again after", seconds, "s", most=10)


EXPERIMENTS = [gang, two_gangs, lending]
