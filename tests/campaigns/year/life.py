# SPDX-License-Identifier: Apache-2.0
"""Runs the days. Each night and each event ends when the cluster is calm again, and is then judged."""

import contextlib
import re
import time
from collections.abc import Iterator

from cluster import Timeout
from testbed import ANY, until

from year import accidents, gauges, routine, rules
from year.on_call import Operator
from year.outsiders import Outsiders
from year.plan import ENDINGS, Event
from year.rules import Effects
from year.year_site import Site

EVENTS = routine.EVENTS | accidents.EVENTS
ALERT_PATIENCE_S, CALM_PATIENCE_S = 240, 300


class Life:
    def __init__(self, site: Site):
        self.site, self.record = site, site.record
        self.operator, self.outsiders = Operator(site), Outsiders(site)
        self._judged_alerts = site.alerts.earlier

    def await_alert(self, subject: str) -> None:
        """`subject` is a pattern. The operator does nothing without the alert, so the run ends if it does not come."""

        def is_open() -> bool:
            return any(re.fullmatch(subject, one.subject) for one in self.record.open_alerts())

        try:
            until(subject, is_open, ALERT_PATIENCE_S)
        except Timeout:
            self.record.check(False, "alert", f"the alert '{subject}' did not come within {ALERT_PATIENCE_S} s")
            raise

    def _ongoing(self) -> list[Effects]:
        return [EVENTS[name][1] for name in self.record.ongoing]

    def _unrest(self) -> list[str]:
        """What is wrong, other than the effects of an accident that is still going on."""
        status = self.site.json("status", status=ANY)
        subjects = [f"alarm {one['code']}" for one in status.get("alarms", [])]
        subjects += [f"alarm {one['code']}" for one in status.get("warnings", []) if "FLOATING" in one["code"]]
        subjects += [one.subject for one in self.record.open_alerts()]
        if self.site.profile.is_replicated:  # A restored volume has no alarm during its first sync.
            states = [one["replication"] for one in self.site.get("volumes")["volumes"] if "replication" in one]
            subjects += [f"replica {one['state']}" for one in states if not one.get("current")]
        return [one for one in subjects if not any(re.fullmatch(known.alerts, one) for known in self._ongoing())]

    def settle(self) -> None:
        """Lets the operator work until nothing is wrong, and the outsiders are served."""
        deadline, previous = time.monotonic() + CALM_PATIENCE_S, list[str]()
        while True:
            commands = len(self.record.commands)
            self.operator.attend()
            if len(self.record.commands) > commands:
                deadline = time.monotonic() + CALM_PATIENCE_S
            if not (unrest := self._unrest()):
                break
            if unrest != previous:
                print(f"    waiting for the end of {', '.join(previous := unrest)}", flush=True)
            self.record.check(time.monotonic() < deadline, "remedy", f"the operator cannot end {unrest}")
            assert time.monotonic() < deadline, "the cluster does not recover"
            time.sleep(0.5)
        calm = time.time()
        until("the sites and the database respond", lambda: self.outsiders.are_served_since(calm), CALM_PATIENCE_S)

    def begin(self) -> None:
        """Waits for a new or resumed cluster. Its start is not a part of the year."""
        accidents.apply_outages(self.site)
        self.settle()
        self.outsiders.start_counting()
        del self.record.alerts[self._judged_alerts :]

    @contextlib.contextmanager
    def _judged(self, cause: str, effects: Effects) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
            self.settle()
        finally:
            alerts = self.record.alerts[self._judged_alerts :]
            self._judged_alerts += len(alerts)
            rules.check_outages(self.site, cause, effects, self.outsiders.take_failures(), alerts)
            rules.check_causes(self.record, cause, [effects, *self._ongoing()], alerts)
            print(f"day {self.record.day}: {cause} took {time.monotonic() - began:.0f} s", flush=True)

    def _happen(self, event: Event) -> None:
        action, effects = EVENTS[event.name]
        self.record.ongoing -= {name for name, ending in ENDINGS.items() if ending == event.name}
        self.record.ongoing |= {event.name} & set(ENDINGS)
        with self._judged(event.name, effects):
            action(self, event.choice)
        self.record.done.append(event)

    def next_day(self) -> None:
        record, began = self.record, time.monotonic()
        record.day += 1
        try:
            with self._judged("night", routine.NIGHT):
                routine.night(self)
            gauges.measure(self.site)
            for event in record.calendar:
                if event.day == record.day:
                    self._happen(event)
            rules.check_day(self.site, self.outsiders)
        finally:
            record.real_s += time.monotonic() - began
