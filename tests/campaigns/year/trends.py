# SPDX-License-Identifier: Apache-2.0
"""Whether the gauges level off. Pure."""

import collections
from collections.abc import Iterable
from typing import NamedTuple

from year.record import Sample

MB = 1 << 20


class Bound(NamedTuple):
    days: int  # a series must have this many samples
    amount: int
    share: float


# Memory and descriptors are judged within one life of a process, because the monthly reboot would hide a leak.
# The state and the disks may grow until the monthly retention is full.
BOUNDS = {
    "descriptors": Bound(8, 4, 0),
    "memory": Bound(20, 4 * MB, 0.1),
    "state": Bound(300, 16 << 10, 0.05),
    "disk": Bound(300, 16 * MB, 0.05),
}


class Trend(NamedTuple):
    gauge: str
    owner: str
    days: int
    before: int
    after: int

    @property
    def is_judged(self) -> bool:
        return self.days >= BOUNDS[self.gauge].days

    @property
    def grows(self) -> bool:
        bound = BOUNDS[self.gauge]
        return self.is_judged and self.after - self.before > bound.amount + bound.share * self.before


def trends(samples: Iterable[Sample]) -> list[Trend]:
    """Compares the lowest values of the middle and the last third of each series, so that a peak does not count."""
    series = collections.defaultdict(list)
    for sample in samples:
        series[sample.gauge, sample.owner].append(sample.value)
    found = []
    for (gauge, owner), values in series.items():
        if third := len(values) // 3:
            found.append(Trend(gauge, owner, len(values), min(values[-2 * third : -third]), min(values[-third:])))
    return found
