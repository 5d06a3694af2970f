# SPDX-License-Identifier: Apache-2.0
"""The profiles, and the calendar that a seed draws for one. Pure."""

import collections
import dataclasses
import math
import random
from collections.abc import Sequence
from typing import NamedTuple

DEPLOYMENTS = "deploy", "bad-deploy", "interrupted-deploy"
MONTHLY = "roll", "drill", "restore-test"
YEARLY = "upgrade", "cert-rotate", "key-rotate", "machine-drill"
# The event that ends each accident of several days.
ENDINGS = {"target-down": "target-up", "authority-down": "authority-up", "table-dropped": "table-missed"}
TARGET_OUTAGE_DAYS, UNNOTICED_DAYS = 2, 9
FIRST_DAY = 2  # of anything but weekly work, so that there are backups to go back to


class Event(NamedTuple):
    day: int
    name: str
    choice: int  # selects the event's host, site or backup


@dataclasses.dataclass(frozen=True)
class Profile:
    days: int
    week: int  # days between two deployments, and between two batches
    month: int  # days between two rolls, drills and restore tests
    site_certificate_days: int
    cluster_certificate_days: int
    accidents: dict[str, int]  # how often each one happens
    is_replicated: bool = False  # whether the database is on DRBD, between two workers

    @property
    def workers(self) -> int:
        return 2 if self.is_replicated else 1


ONE_DAY = "site-lost", "host-lost", "disk-failed", "clock-error", "power-cut", "roll-in-outage"
ONCE = dict.fromkeys((*ENDINGS, *ONE_DAY), 1)
PROFILES = {
    "year": Profile(365, 7, 30, 90, 90, ONCE | {"target-down": 2, "clock-error": 2, "power-cut": 6}),
    "short": Profile(32, 7, 32, 12, 12, ONCE),
    "drbd": Profile(38, 7, 38, 12, 12, ONCE | {"power-cut": 6}, is_replicated=True),
}


def _length(name: str, profile: Profile) -> int:
    """The days until an accident ends. The authority stays down until less than a quarter of a certificate is left."""
    outage = math.ceil(profile.site_certificate_days / 12) + 3
    return {"target-down": TARGET_OUTAGE_DAYS, "table-dropped": UNNOTICED_DAYS, "authority-down": outage}.get(name, 0)


def _first_days(name: str, profile: Profile) -> Sequence[int]:
    """An outage of the authority matters only if it begins just before a renewal."""
    end = profile.days - _length(name, profile)
    if name != "authority-down":
        return range(FIRST_DAY, end)
    renewal = profile.site_certificate_days * 2 // 3
    return range(renewal - 1, min(end, 2 * renewal), renewal)


def _with_ending(event: Event, profile: Profile) -> list[Event]:
    if event.name not in ENDINGS:
        return [event]
    return [event, Event(event.day + _length(event.name, profile), ENDINGS[event.name], event.choice)]


def _rare_events(chance: random.Random, profile: Profile) -> list[Event] | None:
    """Accidents and yearly changes do not overlap. Returns None if the first ones leave no room for the others."""
    names = [*collections.Counter(profile.accidents).elements(), *YEARLY]
    events, taken = list[Event](), set[int]()
    for name in sorted(names, key=lambda name: (name != "authority-down", -_length(name, profile))):
        days = _length(name, profile) + 1
        free = [day for day in _first_days(name, profile) if taken.isdisjoint(range(day, day + days))]
        if not free:
            return None
        event = Event(chance.choice(free), name, chance.randrange(1000))
        taken.update(range(event.day, event.day + days))
        events += _with_ending(event, profile)
    return events


def draw(seed: int, profile: Profile) -> list[Event]:
    """The events of days 1 to profile.days, in order."""
    chance = random.Random(seed)
    events = next(filter(None, (_rare_events(chance, profile) for _ in range(1000))))
    # Monthly work needs a healthy cluster, and one without its backup target is not.
    unhealthy = {one.day + n for one in events if one.name == "target-down" for n in range(TARGET_OUTAGE_DAYS + 1)}
    for first in range(1, profile.days - profile.month + 2, profile.month):
        free = [day for day in range(max(first, FIRST_DAY), first + profile.month) if day not in unhealthy]
        events += [Event(chance.choice(free), name, chance.randrange(1000)) for name in MONTHLY]
    days = range(1, profile.days + 1, profile.week)
    kinds = [*DEPLOYMENTS, *chance.choices(DEPLOYMENTS, (6, 1, 1), k=len(days))][: len(days)]
    chance.shuffle(kinds)
    for day, kind in zip(days, kinds, strict=True):
        events += Event(day, kind, chance.randrange(1000)), Event(day, "batch", 0)
    return sorted(events, key=lambda event: event.day)


def listed(names: Sequence[str], first_day: int, seed: int, profile: Profile) -> list[Event]:
    """A calendar of the named events, one a day. An accident of several days may begin during another one."""
    chance, events, day = random.Random(seed), list[Event](), first_day - 1
    for name in names:
        day = 1 + (day if name in ENDINGS else max((event.day for event in events), default=day))
        if name == "authority-down":
            day = next((first for first in _first_days(name, profile) if first >= day), day)
        events += _with_ending(Event(day, name, chance.randrange(1000)), profile)
    return sorted(events, key=lambda event: event.day)
