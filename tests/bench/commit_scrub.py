# SPDX-License-Identifier: Apache-2.0
"""The cost of scrubbing: the commit benchmark with scrubbing off, and during a scrub pass.

Each run has a new cluster, so the two kinds start from the same state and never share the disk. A load counts only if
all three masters were in their first pass from its start to its end. That pass reads at least at the default rate."""

import argparse
import json
import statistics
import time
from typing import NamedTuple

import commit
from cluster import request, wait_until
from conclave import Conclave
from figures import Printer, talk
from machine import CannotMeasure, Meter

BUDGET_S = 170
INTERVAL_S = 60
WARM_UP_S = INTERVAL_S / 10  # when the first pass begins


class Sample(NamedTuple):
    per_s: float
    read_mib_per_s: float  # of the master that read least
    valid: bool
    other_cpu: float


class Masters(Conclave):
    def __init__(self, options: argparse.Namespace, scrubs: bool) -> None:
        super().__init__(options.dir, snapshot_mb=commit.SNAPSHOT_MB, election_ms=options.election_ms)
        self.scrubs = scrubs

    def start(self, index: int, *more: str) -> None:
        super().start(index, "--scrub-interval", f"{INTERVAL_S if self.scrubs else 0}s", *more)

    def counters(self, name: str) -> list[int]:
        return [int(json.loads(request(host, "GET", "/conclave/v1/scrub")[2])[name]) for host in self._masters]

    def sample(self, connections: int, depth: int, seconds: int) -> Sample:
        before, began, meter = self.counters("read_bytes"), time.monotonic(), Meter(self.pids())
        per_s = self.load(connections, depth, seconds).per_s
        read = min(after - start for after, start in zip(self.counters("read_bytes"), before, strict=True))
        valid = (read > 0) == self.scrubs and not any(self.counters("passes"))
        return Sample(per_s, read / (1 << 20) / (time.monotonic() - began), valid, meter.stop())


def measure(options: argparse.Namespace, loads: list[tuple[int, int]], scrubs: bool) -> list[Sample]:
    warm = time.monotonic() + WARM_UP_S
    masters = Masters(options, scrubs)
    with masters:
        masters.fill(options.standing)
        time.sleep(max(0, warm - time.monotonic()))
        wait_until("the pass begins", INTERVAL_S, lambda: not scrubs or all(masters.counters("read_bytes")))
        samples = [masters.sample(connections, depth, options.seconds or 2) for connections, depth in loads]
    talk(f"scrubbing {'on' if scrubs else 'off'}: " + ", ".join(f"{sample.per_s:.0f}/s" for sample in samples))
    return samples


def report(printer: Printer, in_flight: int, pairs: list[tuple[Sample, Sample]]) -> None:
    valid = [(off, on) for off, on in pairs if off.valid and on.valid]
    if not valid:
        raise CannotMeasure(f"no load with {in_flight} in flight ran entirely during a pass; use --in-flight")
    for metric, unit, values in (
        ("unscrubbed_per_s", "1/s", [off.per_s for off, _ in valid]),
        ("scrubbed_per_s", "1/s", [on.per_s for _, on in valid]),
        ("scrub_reads", "MiB/s", [on.read_mib_per_s for _, on in valid]),
        ("scrubbed_vs_off", "ratio", [on.per_s / off.per_s for off, on in valid]),
    ):
        printer.figure(
            f"{metric}_{in_flight}",
            unit,
            values,
            peer=Conclave.name,
            timers=Conclave.timers,
            invalid=len(pairs) - len(valid),
            other_cpu=statistics.mean(sample.other_cpu for pair in valid for sample in pair),
        )


def run(options: argparse.Namespace, printer: Printer) -> int:
    if options.tls or options.against or options.only:
        raise CannotMeasure("--scrub cannot be combined with --tls, --against or --only")
    loads = [(links, depth) for links, depth in commit.LOADS if options.in_flight in (None, links * depth)]
    turns: list[dict[bool, list[Sample]]] = []
    deadline, longest = time.monotonic() + BUDGET_S, 0.0
    while len(turns) != options.rounds and time.monotonic() + longest < deadline:
        began = time.monotonic()
        order = (True, False) if len(turns) % 2 else (False, True)
        turns.append({scrubs: measure(options, loads, scrubs) for scrubs in order})
        longest = max(longest, time.monotonic() - began)
    for position, (links, depth) in enumerate(loads):
        report(printer, links * depth, [(turn[False][position], turn[True][position]) for turn in turns])
    return 0
