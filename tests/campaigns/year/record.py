# SPDX-License-Identifier: Apache-2.0
"""All that the campaign has observed. A saved run stores it. Times are real Unix seconds unless they say otherwise."""

import collections
import dataclasses
from typing import NamedTuple

from year.plan import Event

DATABASE = "database"  # as a service that can have outages, next to the sites
TABLES = "orders", "reviews"


class Alert(NamedTuple):
    day: int
    at: float
    event: str  # began, improved or ended
    subject: str  # the kind and the name, such as "machine h2"
    message: str


class Command(NamedTuple):
    day: int
    reason: str  # "routine", or the alert or mistake that it answers
    words: str
    status: int


class Failure(NamedTuple):
    service: str
    began: float
    ended: float
    error: str


class Outage(NamedTuple):
    day: int
    service: str
    began: float
    seconds: float
    failures: int
    cause: str


class Loss(NamedTuple):
    day: int
    table: str
    rows: int
    reason: str


class Sample(NamedTuple):
    day: int
    gauge: str  # memory, descriptors, state or disk
    owner: str  # A process is a new owner after a restart, and when it gains or loses the leadership.
    value: int


class Violation(NamedTuple):
    day: int
    rule: str
    text: str


@dataclasses.dataclass
class Record:
    seed: int
    profile: str
    calendar: list[Event]
    start_s: int  # the simulated midnight of day 0
    day: int = 0
    real_s: float = 0  # under traffic
    done: list[Event] = dataclasses.field(default_factory=list)
    violations: list[Violation] = dataclasses.field(default_factory=list)
    alerts: list[Alert] = dataclasses.field(default_factory=list)
    commands: list[Command] = dataclasses.field(default_factory=list)
    requests: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    outages: list[Outage] = dataclasses.field(default_factory=list)
    losses: list[Loss] = dataclasses.field(default_factory=list)
    samples: list[Sample] = dataclasses.field(default_factory=list)
    kinds: dict[str, tuple[int, int]] = dataclasses.field(default_factory=dict)  # the latest count and bytes of records
    certificates: set[str] = dataclasses.field(default_factory=set)  # the serial numbers that visitors have seen
    # The simulated time at which each row was acknowledged, by table and number. A row leaves when it counts as lost.
    rows: dict[str, dict[int, float]] = dataclasses.field(default_factory=lambda: {name: {} for name in TABLES})
    last_row: int = 0
    added_hosts: int = 0
    recovery_key: str = ""
    earlier_key: str = ""  # from before the rotation
    backups: set[float] = dataclasses.field(default_factory=set)  # the simulated times of all that were ever listed
    versions: dict[str, int] = dataclasses.field(default_factory=lambda: {"shop": 1, "blog": 1})  # of each team's site
    ongoing: set[str] = dataclasses.field(default_factory=set)  # accidents of several days
    dropped_s: float = 0  # the simulated time at which a table was dropped
    site_lost_s: float = 0  # likewise, all hosts

    def check(self, is_met: object, rule: str, text: str) -> None:
        """A violation fails the run at its end, so that the later days still happen."""
        if not is_met:
            self.violations.append(Violation(self.day, rule, text))
            print(f"VIOLATION of {rule} on day {self.day}: {text}", flush=True)

    def open_alerts(self) -> list[Alert]:
        latest = {alert.subject: alert for alert in list(self.alerts)}
        return [alert for alert in latest.values() if alert.event != "ended"]
