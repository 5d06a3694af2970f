# SPDX-License-Identifier: Apache-2.0
"""The rules that are checked after each event, and at the end of each day. See docs/internals/YEAR.md."""

import collections
import dataclasses
import math
import re
import time
from collections.abc import Collection, Iterable

import postgres
from testbed import until
from testbed.machine import CRASH

from year import retention
from year.outsiders import Outsiders
from year.record import TABLES, Alert, Failure, Loss, Outage, Record
from year.wall_clock import DAY_S
from year.year_site import ADDRESS, NIGHT_S, Site

OUTAGE_GAP_S = 2  # Failures that are closer than this belong to one outage.


@dataclasses.dataclass(frozen=True)
class Effects:
    """What an event may cause. Anything else is a violation."""

    alerts: str = ""  # a pattern for their subjects
    outages: Collection[str] = ()  # services
    alert_s: float = math.inf  # An outage that lasts this long must have had an alert. A planned one needs none.

    def explains(self, alert: Alert) -> bool:
        return bool(re.fullmatch(self.alerts, alert.subject))


def outages_of(failures: Iterable[Failure], day: int, cause: str) -> list[Outage]:
    """An outage lasts from the start of its first failed request to the end of its last one."""
    outages: list[Outage] = []
    for one in sorted(failures):
        last = outages[-1] if outages else None
        if last and last.service == one.service and one.began <= last.began + last.seconds + OUTAGE_GAP_S:
            outages[-1] = last._replace(seconds=max(last.seconds, one.ended - last.began), failures=last.failures + 1)
        else:
            outages.append(Outage(day, one.service, one.began, one.ended - one.began, 1, cause))
    return outages


def check_outages(site: Site, cause: str, effects: Effects, failures: list[Failure], alerts: list[Alert]) -> None:
    record, clock = site.record, site.clock
    outages = outages_of(failures, record.day, cause)
    record.outages += outages
    for service in sorted({one.service for one in failures} - set(effects.outages)):
        errors = collections.Counter(one.error for one in failures if one.service == service)
        first = min(one.ended for one in failures if one.service == service)
        text = f"{cause} failed requests to {service}, from {time.strftime('%T', time.gmtime(clock.simulated(first)))}"
        record.check(False, "availability", f"{text}: {errors.most_common(3)}")
    for one in outages:
        is_alerted = any(alert.event == "began" and alert.at <= one.began + effects.alert_s for alert in alerts)
        text = f"{one.service} was down for {one.seconds:.0f} s after {cause}, without an alert in time"
        record.check(one.seconds <= effects.alert_s or is_alerted, "alert", text)


def check_causes(record: Record, cause: str, possible: Iterable[Effects], alerts: list[Alert]) -> None:
    for alert in alerts:
        is_explained = alert.event != "began" or any(effects.explains(alert) for effects in possible)
        record.check(is_explained, "cause", f"{cause} does not explain the alert {alert.message}")


def missing_rows(record: Record, server: postgres.Connection, table: str) -> dict[int, float]:
    """The acknowledged rows that the server lacks, with their times."""
    acknowledged = record.rows[table].copy()
    present = set(map(int, "".join(server.query(f"select string_agg(number::text, ' ') from {table}")).split()))
    return {number: at for number, at in acknowledged.items() if number not in present}


def account_rows(record: Record, table: str, since: float = 0, before: float = 0, reason: str = "") -> None:
    """Counts the missing rows as lost. The reason covers only those of the given simulated time."""
    with until("the database", lambda: postgres.Connection(ADDRESS)) as server:
        missing = missing_rows(record, server, table)
    explained = sum(since <= at < before for at in missing.values())
    for count, text in (explained, reason), (len(missing) - explained, "unexplained"):
        if count:
            record.losses.append(Loss(record.day, table, count, text))
    record.check(explained == len(missing), "data", f"{len(missing) - explained} acknowledged {table} are missing")
    for number in missing:
        del record.rows[table][number]


def check_freshness(record: Record, server: postgres.Connection, table: str, point: str, point_s: float) -> None:
    stale = [at for at in missing_rows(record, server, table).values() if at < point_s]
    record.check(not stale, "freshness", f"backup {point} lacks {len(stale)} {table} from before its time")


def _check_backups(site: Site) -> None:
    record = site.record
    listed = {int(one["created_wall_ms"]) / 1000 for one in site.get("backups").get("backups", [])}
    record.backups |= listed
    is_disturbed = any(event.name in ("clock-error", "site-lost") for event in record.done)
    for fault in retention.faults(record.backups, listed, is_disturbed, record.site_lost_s):
        record.check(False, "retention", fault)


def _check_certificates(site: Site, outsiders: Outsiders) -> None:
    """A renewal is due when a third of the lifetime is left, so it must have happened a day later."""
    least_s = site.profile.site_certificate_days * DAY_S / 3 - DAY_S - 3600
    for name, expiry in outsiders.expiry.items():
        left_s = expiry - site.clock.now()
        is_renewed = left_s > least_s or "authority-down" in site.record.ongoing
        site.record.check(is_renewed, "renewal", f"the certificate of {name} has {left_s / DAY_S:.1f} days left")


def check_day(site: Site, outsiders: Outsiders) -> None:
    record = site.record
    for table in TABLES:
        if table != "reviews" or "table-dropped" not in record.ongoing:
            account_rows(record, table)
    runs = len(site.alerts.beats_of(f"/job/{record.start_s + record.day * DAY_S + NIGHT_S}"))
    record.check(runs == 1, "jobs", f"the nightly job ran {runs} times")
    _check_backups(site)
    _check_certificates(site, outsiders)


def check_crashes(site: Site) -> None:
    for host in site.hosts.running():
        journal = host.sh("journalctl -o cat | grep -E 'CHECK failed|has ended with status|code=(killed|dumped)'", None)
        crashes = CRASH.findall(journal) + re.findall(r"^conclave.*status=\d+/(?:SEGV|ABRT|BUS).*", journal, re.M)
        site.record.check(not crashes, "crash", f"{host.name}: {crashes[:3]}")
