# SPDX-License-Identifier: Apache-2.0
"""Runs a cluster through a simulated year of routine work and accidents. Requires root. See docs/internals/YEAR.md."""

import argparse
import contextlib
import math
import pathlib
import sys
import time
import traceback
from collections.abc import Iterator

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parents[1] / one) for one in ("campaigns", "lib", "containers", "kernels")]
sys.path += [str(HERE.parent / one) for one in ("sites", "patch_day")]
import enclosed
from backup_targets import S3
from claims import need_root
from cluster import BINARY, TOP
from cluster_rig import VISITOR
from images import tool
from planted import plant
from production import downloads
from systemd_host import bridge
from testbed import isolate
from tutorial_steps import mirror

from year import guests, plan, report, rules, saved
from year.authority import Authority
from year.life import EVENTS, Life
from year.record import Record
from year.trends import trends
from year.wall_clock import WallClock, first_monday
from year.year_site import NIGHT_S, Site, Webhook

# The bugs of tests/mutants/program_year.c, and the rule that must catch each one.
MUTANTS = {
    "no-renewal": "remedy",  # The first renewal is due in the authority's outage, whose alert then never ends.
    "wrong-retention": "retention",
    "descriptor-leak": "growth",
    "lost-alert": "alert",
    "roll-ignores-quorum": "roll",
}


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev campaign year", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="selects the calendar (default: 1)")
    parser.add_argument("--profile", choices=plan.PROFILES, default="year", help="(default: year)")
    parser.add_argument("--days", type=int, help="stop after this day, and save the run if days are left")
    parser.add_argument("--minutes", type=float, default=math.inf, help="likewise, after the day on which they are up")
    parser.add_argument("--resume", action="store_true", help="continue the saved run of this seed and profile")
    names = [name for name in EVENTS if name not in plan.ENDINGS.values()]
    listing = f"run these events instead of the calendar: {', '.join(names)}"
    parser.add_argument("--events", nargs="+", choices=names, metavar="EVENT", help=listing)
    parser.add_argument("--calendar", action="store_true", help="print the calendar, and run nothing")
    parser.add_argument("--mutant", choices=MUTANTS, help="plant this bug, and succeed only if its rule catches it")
    options = parser.parse_args()
    options.name = f"year_{options.mutant or options.profile}_{options.seed}"
    options.saved = TOP / "build" / f"{options.name}-saved"
    if options.days is not None and options.days < 1:
        parser.error("--days must be at least 1")
    if options.resume and not options.saved.exists():
        parser.error(f"there is no saved run in {options.saved}")
    return options


@contextlib.contextmanager
def running(options: argparse.Namespace, record: Record, state: saved.State | None) -> Iterator[Site]:
    root, database_image = downloads()
    guest_root = guests.downloads() if plan.PROFILES[record.profile].is_replicated else None
    enclosed.enclose()
    enclosed.cpu_weight_set()
    where = isolate(options.name)
    (where / "disks").mkdir()
    tool("mount", "-t", "tmpfs", "disks", where / "disks")
    if state:
        saved.copy(options.saved, where, *saved.EARLY)
    tool("env", "CGO_ENABLED=1", "go", "build", "-o", where / "visitors", *(HERE.parent / "sites").glob("*.go"))
    clock = WallClock(where / "clock")
    clock.advance_to(record.start_s + NIGHT_S + 60)
    bridge(VISITOR)
    site = Site(where, root, guest_root, record, clock)
    if options.mutant:
        site.hosts.program = where / "conclave_mutant"
        plant(options.mutant, pathlib.Path(BINARY).with_name("conclave_mutant"), site.hosts.program)
    site.alerts, site.storage = Webhook(record), S3(where / "s3", VISITOR)
    with (
        Authority(where, VISITOR, site.profile.site_certificate_days, clock) as site.pebble,
        mirror(where / "mirror", site.pebble) as site.registry,
    ):
        if state:
            saved.copy(options.saved, where, saved.STORAGE, saved.REGISTRY)
            site.hosts.restore(*state.hosts)
            site.tokens = state.tokens
        else:
            site.images_push(site.registry, database_image)
        site.names_publish()
        with site.storage, site:
            try:
                if not state:
                    site.install()
                yield site
            finally:
                site.evidence_save()


def is_violated(record: Record, rule: str | None) -> bool:
    return any(one.rule == rule for one in record.violations)


def live(site: Site, last_day: int, deadline: float, expected_rule: str | None) -> bool:
    """Returns whether the run can continue. A violation of the expected rule ends it early."""
    life, record = Life(site), site.record
    try:
        with life.outsiders.active():
            life.begin()
            while record.day < last_day and time.monotonic() < deadline:
                life.next_day()
                if is_violated(record, expected_rule):
                    return False
    except Exception as error:
        traceback.print_exc()
        record.check(False, "completion", f"the run cannot continue: {error}")
        return False
    finally:
        rules.check_crashes(site)
    return True


def main() -> int:
    options = parse()
    profile = plan.PROFILES[options.profile]
    state = saved.load(options.saved) if options.resume else None
    calendar = plan.draw(options.seed, profile)
    record = state.record if state else Record(options.seed, options.profile, calendar, first_monday(time.time()))
    if options.events:
        record.calendar = plan.listed(options.events, record.day + 1, options.seed, profile)
    last_day = options.days or (record.calendar[-1].day if options.events else profile.days)
    if options.calendar:
        print(*(f"day {one.day}: {one.name}" for one in record.calendar if one.day <= last_day), sep="\n")
        return 0
    need_root("year", "hosts of its own")
    expected_rule, deadline = MUTANTS.get(options.mutant), time.monotonic() + 60 * options.minutes
    with running(options, record, state) as site:
        can_continue = live(site, last_day, deadline, expected_rule)
        if can_continue and record.day < (profile.days if options.days else last_day):
            site.evidence_save()
            saved.save(site, options.saved)
            print(f"Saved after day {record.day}. Continue with --resume.")
        for one in trends(record.samples):
            record.check(not one.grows, "growth", f"{one.gauge} of {one.owner}: from {one.before} to {one.after}")
        (site.where / "report").write_text(report.text(record) + "\n")
    print(f"\n{report.text(record)}\n\nThe journals, the transcript and this report are in build/{options.name}-run.")
    if expected_rule:
        is_caught = is_violated(record, expected_rule)
        print(f"The rule {expected_rule} has {'caught' if is_caught else 'missed'} {options.mutant}.")
        return 0 if is_caught else 1
    return 1 if record.violations else 0


if __name__ == "__main__":
    sys.exit(main())
