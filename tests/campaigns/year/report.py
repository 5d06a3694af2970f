# SPDX-License-Identifier: Apache-2.0
"""The report of a run. Pure."""

import collections
from collections.abc import Iterable, Iterator

from year.plan import PROFILES
from year.record import DATABASE, Record
from year.retention import DAY_S, KEEP_LAST
from year.trends import BOUNDS, HISTORIES, trends

TIME = f"""\
Followed the simulated date: schedules, the retention of backups, certificates, and the ages of files.
Scaled by settings: trash_keep_ms 3m, history_tasks 50, --keep-last {KEEP_LAST}, the masters' segment-mb 1 and
  snapshot-mb 1, and the agents' keep 20. Each restic repository got a second key with a cheap derivation.
Not scaled: all that uses a monotonic clock, such as timeouts, retries, alert delays, site checks, scrubbing and
  agent_forget_ms. Hourly work ran once a day. restic, the S3 server and the containers had the real date."""
NOT_COVERED = """\
Not covered: a full disk, accidents that overlap, an upgrade to different code, and the rule that one team's work
  delays another's only by a bounded time."""


def _counted(names: Iterable[str]) -> str:
    return ", ".join(f"{name} ({count})" for name, count in collections.Counter(names).most_common()) or "none"


def _availability(record: Record) -> Iterator[str]:
    for service, requests in sorted(record.requests.items()):
        outages = [one for one in record.outages if one.service == service]
        failures, seconds = sum(one.failures for one in outages), sum(one.seconds for one in outages)
        yield (
            f"{service}: {failures} of {requests} {'inserts' if service == DATABASE else 'requests'} failed "
            f"({1 - failures / requests:.3%} succeeded). Outages took {seconds:.1f} real seconds, which is "
            f"{seconds / record.real_s:.3%} of the run and {seconds / (record.day * DAY_S):.5%} of its calendar."
        )
        yield from (f"  day {one.day}, {one.cause}: {one.seconds:.1f} s, {one.failures} failed" for one in outages)


def _rows(record: Record) -> Iterator[str]:
    lost = sum(one.rows for one in record.losses)
    yield f"{lost} of {lost + sum(map(len, record.rows.values()))} acknowledged rows were lost."
    yield from (f"  day {one.day}, {one.rows} {one.table}: {one.reason}" for one in record.losses)


def _commands(record: Record) -> Iterator[str]:
    def name(words: str) -> str:
        return " ".join(word for word in words.split()[:2] if word[0].isalpha())

    yield "Routine: " + _counted(name(one.words) for one in record.commands if one.reason == "routine")
    for one in record.commands:
        if one.reason != "routine":
            yield f"day {one.day}, {one.reason}: {name(one.words)}"


def _trends(record: Record) -> Iterator[str]:
    found = trends(record.samples)
    for gauge, bound in BOUNDS.items():
        series = [one for one in found if one.gauge == gauge]
        judged = [one for one in series if one.is_judged]
        if judged:
            verdict = "GROWS" if any(one.grows for one in judged) else f"levels off in {len(judged)} series"
        else:
            verdict = f"NOT JUDGED, because no series has {bound.days} days"
        steepest = max(judged or series, key=lambda one: one.after - one.before, default=None)
        rise = steepest and f"; largest rise: {steepest.owner}, from {steepest.before:,} to {steepest.after:,}"
        yield f"{gauge}: {verdict}{rise or ''}"
    if record.kinds:
        yield f"The whole state has {sum(size for _, size in record.kinds.values()):,} bytes, with these histories:"
        for name, limit in HISTORIES.items():
            yield f"  {name}: {record.kinds[name][0]:,} of at most {limit:,} records, {record.kinds[name][1]:,} bytes"


def text(record: Record) -> str:
    profile = PROFILES[record.profile]
    sections = {
        "Events": [_counted(one.name for one in record.done)],
        "Availability": _availability(record),
        "Rows": _rows(record),
        "Alerts": [_counted(one.subject for one in record.alerts if one.event == "began")],
        "Commands": _commands(record),
        "Growth": _trends(record),
        "Time": [
            f"Site certificates lasted {profile.site_certificate_days} days, and visitors saw "
            f"{len(record.certificates)}. Those of the cluster lasted {profile.cluster_certificate_days} days.",
            *TIME.splitlines(),
        ],
        "Limits": NOT_COVERED.splitlines(),
        "Violations": [f"day {one.day}, {one.rule}: {one.text}" for one in record.violations] or ["none"],
    }
    lines = [f"Seed {record.seed}, {record.profile}: {record.day} of {profile.days} days in {record.real_s:.0f} s"]
    for title, section in sections.items():
        lines += "", title, *(f"  {line}" for line in section)
    return "\n".join(lines)
