# SPDX-License-Identifier: Apache-2.0
"""Runs a cluster through a simulated year of routine work and accidents. Requires root. See docs/internals/YEAR.md."""

import argparse
import math
import pathlib
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parents[1] / one) for one in ("campaigns", "lib", "containers", "kernels")]
sys.path += [str(HERE.parent / one) for one in ("sites", "patch_day")]
from claims import need_root

from year import guests, plan, run, saved
from year.life import EVENTS
from year.record import Record
from year.wall_clock import first_monday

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
    if options.days is not None and options.days < 1:
        parser.error("--days must be at least 1")
    if options.resume and not saved.directory(options.name).exists():
        parser.error(f"there is no saved run in {saved.directory(options.name)}")
    return options


def main() -> int:
    options = parse()
    profile = plan.PROFILES[options.profile]
    state = saved.load(options.name) if options.resume else None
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
    guest_factory = guests.prepare() if profile.is_replicated else None
    with run.running(options.name, record, state, options.mutant, guest_factory) as site:
        can_continue = run.live(site, last_day, deadline, expected_rule)
        if can_continue and record.day < (profile.days if options.days else last_day):
            site.evidence_save()
            saved.save(site, options.name)
            print(f"Saved after day {record.day}. Continue with --resume.")
        run.conclude(site)
    print(f"The journals, the transcript and this report are in build/{options.name}-run.")
    if expected_rule:
        is_caught = run.is_violated(record, expected_rule)
        print(f"The rule {expected_rule} has {'caught' if is_caught else 'missed'} {options.mutant}.")
        return 0 if is_caught else 1
    return 1 if record.violations else 0


if __name__ == "__main__":
    sys.exit(main())
