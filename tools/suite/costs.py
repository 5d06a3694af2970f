# SPDX-License-Identifier: Apache-2.0
"""Measures and stores the seconds of .ci/run that each program and build accounts for.

Programs run in parallel, so their own durations do not add up. The cost of a program is therefore its share of the
wall time of its area, in proportion to its duration.

Only the reference run, which is `.ci/run .` in a fresh clone, replaces recorded costs. Other runs may have warm caches
or only a part of the work, so they only supply costs that are missing."""
import collections
import os
import statistics
from pathlib import Path

from areas import LOGS, TIMES
from lanes import costs_read
from programs import Program
from source_rules import TOP

RECORDED = TOP / "tests/ci-costs.tsv"
REFERENCE = LOGS / "costs.tsv"
SUPPLEMENT = LOGS / "missing-costs.tsv"
DOWNLOADS = "prepare/downloads"     # All preparation that is not a cold build.
HEADER = "# Seconds of .ci/run that each program and build accounts for. Written by ./dev costs --record.\n"


def read(path: Path) -> dict[str, float]:
    """Reads lines of SECONDS<TAB>NAME, and adds up those with the same name."""
    costs: dict[str, float] = collections.defaultdict(float)
    for line in path.read_text().splitlines() if path.exists() else []:
        if not line.startswith("#"):
            seconds, name = line.split("\t")
            costs[name] += float(seconds)
    return dict(costs)


def _lines(costs: dict[str, float]) -> str:
    return "".join(f"{seconds:.1f}\t{name}\n" for name, seconds in sorted(costs.items()))


def _note(costs: dict[str, float]) -> None:
    if os.environ.get("CONCLAVE_CI_REFERENCE"):
        with REFERENCE.open("a") as file:       # What runs in several steps of .ci/run costs their sum.
            file.write(_lines(costs))
    else:
        SUPPLEMENT.write_text(_lines(read(SUPPLEMENT) | costs))


def note_area(programs: list[Program], passed: list[Program], seconds: float) -> None:
    """A program that failed may have stopped early or hung, so it gets no cost."""
    durations = read(TIMES)
    weights = {program: durations.get(str(program), 0) + 0.01 for program in programs}
    total = sum(weights.values())
    _note({str(program): seconds * weights[program] / total for program in passed})


def note_preparation(cold_builds: dict[str, float], seconds: float) -> None:
    if os.environ.get("CMAKE_C_COMPILER_LAUNCHER") and not os.environ.get("CCACHE_DISABLE"):
        return      # A compiler cache can speed up a build in an empty directory too.
    costs = {f"prepare/{title}": cost for title, cost in cold_builds.items()}
    _note(costs | {DOWNLOADS: seconds - sum(costs.values())})


def known() -> dict[str, float]:
    """The recorded costs, merged with the measurements of this checkout."""
    return read(SUPPLEMENT) | read(RECORDED) | read(REFERENCE)


def record(existing: set[str]) -> None:
    RECORDED.write_text(HEADER + _lines({name: cost for name, cost in known().items() if name in existing}))


def estimate(name: str, recorded: dict[str, float]) -> float:
    """Without a record, a program's duration in tests/costs.tsv is scaled like the others of its area. Without a
    duration, it counts as the mean of its area."""
    if name in recorded:
        return recorded[name]
    area = name.partition("/")[0]
    peers = {other: cost for other, cost in recorded.items() if other.startswith(f"{area}/")}
    durations: dict[str, float] = {other: cost.seconds for other, cost in costs_read().items()}
    timed = [other for other in peers if durations.get(other)]
    if name in durations and timed:
        return durations[name] * sum(peers[other] for other in timed) / sum(durations[other] for other in timed)
    return statistics.fmean(peers.values() or [0])
