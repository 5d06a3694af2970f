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
# The state may grow until the monthly retention is full. No host survives the loss of the site, but one lives for at
# least half of the year.
BOUNDS = {
    "descriptors": Bound(8, 4, 0),
    "memory": Bound(20, 4 * MB, 0.1),
    "state": Bound(300, 16 << 10, 0.05),
    "disk": Bound(150, 16 * MB, 0.05),
}
# The kinds of records that drop their oldest at a limit which one year need not reach, so they cannot level off. Each
# is judged by its limit in src/scheduler/state instead, and the gauge "state" has all other kinds.
HISTORIES = {
    "audit": 1000,
    "batch": 10000,
    "batch_part": 10000,  # Each of the site's batches has one.
    "cluster_op": 64,
    "drill": 50,
    "idempotency_key": 65536,  # They expire after two real hours, which is longer than a run.
    "incident_entry": 1024,
    "volume_job": 384,
    "volume_job_item": 384,  # Each of the site's jobs has one.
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
