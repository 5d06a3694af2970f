# SPDX-License-Identifier: Apache-2.0
"""The parts of the year campaign that need no cluster."""

import collections
import subprocess
import time

import pytest
from year import plan, retention
from year.record import Sample
from year.trends import trends
from year.wall_clock import DAY_S, WallClock, first_monday

MONDAY_S = 1798416000  # 28 December 2026
SEEDS = range(30)


@pytest.mark.parametrize("profile", plan.PROFILES.values(), ids=plan.PROFILES)
def test_a_calendar_has_all_events_of_its_profile(profile):
    for seed in SEEDS:
        events = plan.draw(seed, profile)
        counts = collections.Counter(event.name for event in events)
        wanted = profile.accidents | {ending: profile.accidents[name] for name, ending in plan.ENDINGS.items()}
        wanted |= dict.fromkeys(plan.YEARLY, 1) | dict.fromkeys(plan.MONTHLY, profile.days // profile.month)
        assert {name: counts[name] for name in wanted} == wanted
        assert all(counts[name] for name in plan.DEPLOYMENTS)
        assert sum(counts[name] for name in plan.DEPLOYMENTS) == counts["batch"] >= profile.days // profile.week
        days = [event.day for event in events]
        assert days == sorted(days) and 1 <= days[0] and days[-1] <= profile.days


@pytest.mark.parametrize("profile", plan.PROFILES.values(), ids=plan.PROFILES)
def test_only_routine_work_happens_during_an_accident(profile):
    for seed in SEEDS:
        ongoing = ""
        for event in plan.draw(seed, profile):
            allowed = {*plan.DEPLOYMENTS, "batch", *(() if ongoing == "target-down" else plan.MONTHLY)}
            if event.name not in allowed:
                assert not ongoing or event.name == plan.ENDINGS[ongoing]
                ongoing = event.name if event.name in plan.ENDINGS else ""
        assert not ongoing


def test_the_seed_alone_decides_the_calendar():
    year = plan.PROFILES["year"]
    assert plan.draw(1, year) == plan.draw(1, year) != plan.draw(2, year)


def test_listed_events_follow_each_other():
    events = plan.listed(["roll", "table-dropped", "drill"], 5, 1, plan.PROFILES["year"])
    assert [event[:2] for event in events] == [(5, "roll"), (6, "table-dropped"), (15, "table-missed"), (16, "drill")]


def test_retention_notices_a_missing_and_a_surplus_backup():
    def at(*days):
        return {MONDAY_S + day * DAY_S for day in days}

    written, kept = at(*range(40)), at(3, 20, 27, *range(33, 40))  # Day 3 is the last one of December.
    assert retention.faults(written, kept, False) == []
    assert retention.faults(written, kept - at(27), False) == [
        "the backup of 2027-01-24 00:00:00 is gone, but is a weekly backup"
    ]
    assert retention.faults(written, kept | at(30), False) == [
        "the backup of 2027-01-27 00:00:00 has expired, but is kept"
    ]
    assert retention.faults(written, kept | at(30), True) == []


def test_only_the_last_backup_before_a_recent_restore_may_stay():
    written = {MONDAY_S + day * DAY_S + hour * 3600 for day in range(50) for hour in (1, 2, 3)}

    def surplus(day, hour, lost_day):
        backup_s, lost_s = MONDAY_S + day * DAY_S + hour * 3600, MONDAY_S + lost_day * DAY_S + 9000
        return [one for one in retention.faults(written, {MONDAY_S, backup_s}, True, lost_s) if "expired" in one]

    assert not surplus(45, 2, lost_day=45)
    assert surplus(45, 1, lost_day=45)
    assert surplus(5, 2, lost_day=5)


def test_a_leak_grows_but_a_peak_does_not():
    def grows(values):
        return trends(Sample(day, "descriptors", "agent", value) for day, value in enumerate(values))[0].grows

    assert grows(range(40, 70))
    assert not grows([40] * 28 + [90, 90])
    assert not grows([40, 60, 80])


def test_programs_and_files_follow_the_simulated_date(tmp_path):
    clock, start_s = WallClock(tmp_path / "clock"), first_monday(time.time())

    def seen(*words):
        return int(subprocess.check_output(words, env=clock.variables()))

    clock.advance_to(start_s)
    until_s = time.time() + 0.02  # The times of files come from a coarse clock.
    while (tmp_path / "file").touch() or (tmp_path / "file").stat().st_mtime < until_s:
        pass
    clock.advance_to(start_s + DAY_S)
    assert time.gmtime(start_s).tm_wday == 0
    assert (seen("/bin/date", "+%s") - start_s) // DAY_S == 1
    assert (seen("/usr/bin/stat", "-c", "%Y", tmp_path / "file") - start_s) // DAY_S == 0
    assert clock.real(clock.now()) == pytest.approx(time.time(), abs=60)
