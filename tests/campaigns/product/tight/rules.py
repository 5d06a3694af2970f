# SPDX-License-Identifier: Apache-2.0
"""The checks that follow every step. actions.py judges the result of each command."""

import time

from product.model import Violation
from product.tight.ledger import HELD, Promise
from product.tight.site import OwedAlert, Site, Team

ALERT_SECONDS = 60
SHORTAGE_SECONDS = 3  # for an agent to notice a shortage, and for the masters to list its effects


def check_contents(team: Team) -> None:
    expected = team.ledger.contents
    team.observe()
    if team.ledger.contents != expected:
        raise Violation("data", "a volume has changed by itself", f"{team.volume}: {expected} {team.ledger.contents}")


def expect_alert(site: Site, summary: str, *words: str) -> None:
    site.owed_alerts.append(OwedAlert(summary, words, time.monotonic() + ALERT_SECONDS))


def judge_loss(team: Team, point: str, promise: Promise) -> None:
    """Only running work may displace an only copy. It takes its own role's first, and the owner gets an alert."""
    site, details = team.site, f"{point} of {team.volume} on {promise.machine}"
    if promise.kind == HELD or promise.machine not in site.shortages:
        raise Violation("only-copy", f"{promise.kind} was deleted, although no running work needed its space", details)
    expect_alert(site, "an only copy was deleted without an alert", "deleted", team.volume)
    cause = site.shortages[promise.machine]
    if cause and cause is not team:
        on_disk = [one for one in cause.promised_points() if one["kind"] != "backup"]
        if kept := [one["id"] for one in on_disk if one["machine"] == promise.machine]:
            summary = "a role lost an only copy, while the role that caused the shortage kept its own"
            raise Violation("only-copy", summary, f"{details}; {cause.volume} still has {kept}")


def check_promises(site: Site) -> None:
    for machine in site.machines:
        if site.free_mb(machine) < site.floor_mb:
            site.shortages.setdefault(machine, None)
    for team in site.teams:
        listed = team.points()
        for point, promise in team.ledger.take_missing(listed).items():
            with site.trial.judging():
                judge_loss(team, point, promise)
        for point, promise in team.ledger.promises.items():
            promise.machine = listed[point]["machine"]


def check_available(team: Team) -> None:
    if unusable := [one for one in team.promised_points() if not team.can_use(one)]:
        raise Violation("only-copy", "a restore point stays unavailable after healing", unusable)


def check_alerts(site: Site, wait: bool = False) -> None:
    def check(owed: OwedAlert) -> None:
        messages = [one["message"] for one in site.trial.webhook.tried(200) if one["event"] == "began"]
        if not any(all(word in text for word in owed.words) for text in messages):
            raise Violation("only-copy", owed.summary, f"no alert contains {' and '.join(owed.words)}")

    for owed in list(site.owed_alerts):
        if wait or time.monotonic() > owed.deadline:
            site.owed_alerts.remove(owed)
            with site.trial.judging():
                site.trial.eventually(lambda owed=owed: check(owed), owed.deadline - time.monotonic())


def check_replicas(team: Team) -> None:
    if (row := team.row()).get("replication", {}).get("state") != "current":
        raise Violation("success", "a volume does not become redundant", row)


def end_shortages(site: Site) -> None:
    """A shortage excuses only the losses of its own step, unless the disk stays full."""
    if site.shortages:
        time.sleep(SHORTAGE_SECONDS)
    check_promises(site)
    site.shortages = {name: None for name in site.machines if site.free_mb(name) < site.floor_mb}


def check_all(site: Site) -> None:
    if site.is_replicated and not site.trial.faulty:
        site.trial.eventually(lambda: [check_replicas(team) for team in site.teams])
    end_shortages(site)
    if site.trial.faulty:
        site.expect_replicas()
    check_alerts(site)
    for team in site.teams:
        with site.trial.judging():
            check_contents(team)
