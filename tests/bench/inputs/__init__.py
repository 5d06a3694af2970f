# SPDX-License-Identifier: Apache-2.0
"""The bench of inputs: no request within the limits may hold the state thread for 50 ms, or cost more than its size.

One master has 100,000 tasks and 1,000 services. Each case runs with its largest input and with a quarter of that, and
takes away what it has added. Two figures are judged, both CPU time of the state thread:

    turn     the longest turn, until the master is quiet again
    growth   by what factor the work until the answers grows when the input doubles

The bench also fails if the source has a route, a call or a command for which there is neither a case nor a reason.
"""

import fnmatch
import math

from figures import talk

from . import cluster_cases, marathon_cases, mesos_cases, service_cases, site_cases  # noqa: F401  They add to CASES.
from .scene import CASES, Case, Cost, Scene
from .surface import faults

TURN_MS = 50
GROWTH = 2.5  # Linear work doubles, and quadratic work grows by 4. The rest is for caches.
NOISE_MS = 4  # Less work than that is not measured well.
TRIES = 3  # A neighbour on the processor only ever adds time, so the best try counts.


def growth(quarter: Cost, whole: Cost) -> float:
    return math.sqrt(max(whole.work_ms, NOISE_MS) / max(quarter.work_ms, NOISE_MS))


def measure(scene: Scene, case: Case) -> tuple[Cost, float]:
    quarter = scene.run(case, case.largest // 4) if case.largest >= 4 else None
    whole = scene.run(case, case.largest)
    for _ in range(TRIES - 1 if case.repeats else 0):
        if whole.turn_ms >= 4 * TURN_MS or (whole.turn_ms < TURN_MS and growth(quarter or whole, whole) <= GROWTH):
            break
        again = scene.run(case, case.largest)
        whole = Cost(min(whole.turn_ms, again.turn_ms), min(whole.work_ms, again.work_ms))
    return whole, growth(quarter or whole, whole)


def run(options, printer) -> int:
    wrong = faults(CASES)
    with Scene(options.dir) as scene:
        talk(f"the state is made; its longest turn was {scene.fill():.1f} ms")
        for case in CASES:
            if not any(fnmatch.fnmatch(case.name, pattern) for pattern in options.cases.split(",")):
                continue
            cost, factor = measure(scene, case)
            facts = {"peer": "conclave", "timers": "", "size": case.largest, "work_ms": round(cost.work_ms, 1)}
            printer.figure(case.name, "ms", [cost.turn_ms], ratio=factor, **facts)
            if cost.turn_ms >= TURN_MS:
                wrong.append(f"{case.name} holds the state thread for {cost.turn_ms:.0f} ms")
            if factor > GROWTH:
                wrong.append(f"{case.name} costs {factor:.1f} times as much for twice the input")
    for line in wrong:
        talk(line)
    return 1 if wrong else 0
