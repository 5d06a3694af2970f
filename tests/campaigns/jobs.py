# SPDX-License-Identifier: Apache-2.0
"""Each due time of a job gets one run, while masters and agents die, clocks are wrong, and a back-up is restored.

Each job is due every 30 s. The rules:

  twice, early, never-due  A due time gets at most one run, not before its time, and nothing else gets any. A restore makes nothing up.
  not-started              Each due time gets its run while only masters die, and in both nights in which Berlin changes its time.
  not-named                The job's history has each run that did not start.
  no-alarm                 CLOCK stands while the leader's clock is a year ahead, and each due time still gets its run."""
import collections
import dataclasses
import datetime
import functools
import json
import math
import random
import shutil
import time

import judges
from claims import check
from faketime import clock_fake, clock_set
from world import World, until

YEAR_S = 365 * 86400

Size = collections.namedtuple("Size", "jobs period_s")      # the period divides a minute


def job_put(world: World, name: str, **schedule) -> None:
    world.put(name, {**world.spec("job"), "x-schedule": {"overlap": "queue", "keep": 1000, **schedule}})


def wait_scheduled(world: World, after: float) -> None:
    until("every job has its next due time", lambda: all(job.get("next_due_wall_ms", 0) > after * 1000 for job in world.services().values()))


def history_until(world: World, end: float) -> dict:
    """The runs of each job, once all that were due by `end` are over."""
    def ended() -> dict:
        found = {name: [copy["run"] for copy in world.get(f"services/{name}")["copies"]] for name in world.services()}
        return all(run["result"] not in ("waiting", "running") or run["due_wall_ms"] > end * 1000
                   for runs in found.values() for run in runs) and found
    wait_scheduled(world, end)
    return until("all runs end", ended, pause=1)


def sleep_until_runs_begin() -> None:
    """Runs are due at full seconds, so a fault just behind one meets them on their way."""
    time.sleep(1 - time.time() % 1 + random.uniform(0, 0.12))


class Jobs:
    """Jobs whose due times are spread evenly over the seconds."""

    def __init__(self, world: World, size: Size):
        self.world, self.size, self.created = world, size, time.time()
        world.begin()
        for number in range(size.jobs):
            job_put(world, f"j{number}", cron=f"{number % size.period_s}-59/{size.period_s} * * * * *")
        wait_scheduled(world, 0)
        self.begun = time.time()

    def due(self, after: float, end: float) -> set:
        return {(f"j{number}", second) for second in range(int(after) + 1, int(end) + 1)
                for number in range(second % self.size.period_s, self.size.jobs, self.size.period_s)}

    def finish(self, after: float) -> tuple:
        """The due times from `after` until now, the ledger, the history, and the breaches of what holds under every fault."""
        end = time.time()
        due, history = self.due(after, end), history_until(self.world, end)
        self.world.check_whole()
        lives = self.world.ledger.lives()
        check(len(judges.missing(lives, due)) < len(due), "no run has started")
        return due, lives, history, [*judges.twice_or_early(lives), *judges.never_due(lives, self.due(self.created, time.time())),
                                     *judges.not_named(lives, due, history)]


def fail_over(world: World) -> None:
    leader = world.leading()
    sleep_until_runs_begin()
    world.crash(leader)
    world.leading()
    leader.start()
    time.sleep(random.uniform(0.5, 2))


def failovers(size: Size, count: int, where) -> tuple:
    jobs = Jobs(World(where, 3), size)
    for _ in range(count):
        fail_over(jobs.world)
    due, lives, _, broken = jobs.finish(jobs.begun)
    return [*broken, *judges.not_started(lives, due)], {
        "failovers": count, "due_times": len(due), "max_start_delay_s": round(max(life.start - life.due for life in lives), 2)}


def agents_die(size: Size, count: int, where) -> tuple:
    """Each failover comes while an agent is dead. Every other time its machine is lost, too."""
    world = World(where, 3, ("--agent-timeout-ms", "2000"))
    jobs = Jobs(world, size)
    for number in range(count):
        agent = random.choice(world.agents)
        sleep_until_runs_begin()
        (world.crash if number % 2 else world.lose)(agent)
        fail_over(world)
        if number % 4 == 0:
            until("the machine is unreachable", lambda: world.status()["agents"]["unreachable"])
        world.heal()
        agent.start()
        until("every agent is back", lambda: world.status().get("agents_back") == len(world.agents))
    due, lives, _, broken = jobs.finish(jobs.begun)
    return broken, {"failovers": count, "agents_killed": count // 2, "machines_lost": count - count // 2, "due_times": len(due),
                    "missing_runs": len(judges.missing(lives, due))}


def year_ahead(size: Size, seconds: int, where) -> tuple:
    world = World(where, 3, ("--election-ms", "4000"))      # so that a crowded machine does not depose the leader
    for master in world.masters:
        clock_fake(master, 0)
    jobs, leader = Jobs(world, size), world.leading()

    def alarm_stands() -> bool:
        return "CLOCK" in json.dumps(json.loads(world.conclave("status", "-o", "json").stdout).get("alarms"))
    clock_set(leader, YEAR_S)
    until("the alarm CLOCK", alarm_stands)
    begin, alarms = time.time(), []
    while time.time() < begin + seconds:
        time.sleep(1)
        alarms.append(alarm_stands())
        check(world.leading() is leader, "the master with the wrong clock does not lead any more")
    wrong_clock_s = round(time.time() - begin)
    clock_set(leader, 0)
    time.sleep(size.period_s)
    until("the alarm ends", lambda: not alarm_stands())
    due, lives, history, broken = jobs.finish(jobs.begun)
    broken += [] if all(alarms) else [f"no-alarm: CLOCK was missing {alarms.count(False)} times"]
    return [*broken, *judges.not_started(lives, due)], {
        "wrong_clock_s": wrong_clock_s, "due_times": len(due), "missing_runs": len(judges.missing(lives, due)),
        "late_runs": sum(run["late"] for runs in history.values() for run in runs)}


def restore(size: Size, where) -> tuple:
    """Every job runs after the back-up, so the restored cluster finds all of them overdue."""
    world, backup = World(where, 3), str(where / "backup")
    jobs = Jobs(world, size)
    until("a first run", world.ledger.lives)
    sleep_until_runs_begin()
    world.command("snapshot", "save", backup)
    saved = time.time()
    until("every job has run since", lambda: len({life.service for life in world.ledger.lives() if life.due > saved}) == size.jobs)
    world.crash(*world.masters)
    lost, same = time.time(), []
    for number, master in enumerate(world.masters, 1):
        shutil.rmtree(master.dir)
        report = world.command("snapshot", "restore", backup, "--peers", master.arguments[master.arguments.index("--peers") + 1],
                               "--node", str(number), "--data-dir", str(master.dir), "-o", "json", *same)
        same = ["--incarnation", str(json.loads(report)["incarnation"])]
    time.sleep(1)
    restored = time.time()
    for master in world.masters:
        master.start()
    wait_scheduled(world, restored)
    scheduled = time.time()
    until("every job runs again", lambda: len({life.service for life in world.ledger.lives() if life.due > scheduled}) == size.jobs)
    for words in ("events", "-n", "1000"), ("job", "history"):
        check("The cluster was restored" in world.command(*words, world.ledger.lives()[0].service), f"{words} does not tell of the restore")
    due, lives, _, broken = jobs.finish(scheduled)
    broken += judges.never_due(lives, jobs.due(jobs.created, lost) | jobs.due(restored, time.time()))
    return broken, {"runs_unknown_to_backup": sum(saved < life.due <= lost for life in lives), "due_times": len(due),
                    "missing_runs": len(judges.missing(lives, due))}


# Berlin changes its time at 01:00 UTC: from 02:00 to 03:00 in March, and from 03:00 to 02:00 in October.
# Each cron entry has the times in UTC at which it must run.
STOPS = ["00:30", "01:00", "01:30", "02:00", "02:30"]
SPRING = "2027-03-28", {"30 1 * * *": ["00:30"], "30 2 * * *": ["01:00"], "30 3 * * *": ["01:30"], "30 * * * *": ["00:30", "01:30", "02:30"]}
AUTUMN = "2027-10-31", {"30 2 * * *": ["00:30"], "0 3 * * *": ["02:00"], "30 3 * * *": ["02:30"], "30 * * * *": ["00:30", "01:30", "02:30"]}


def daylight_saving(day: str, wanted: dict, where) -> tuple:
    """The masters' clocks jump to just before each half hour of the night. Another master leads each time."""
    def utc(clock: str) -> int:
        return int(datetime.datetime.fromisoformat(f"{day}T{clock}Z").timestamp())
    world, jumps = World(where, 1), [(0, utc("00:05") - int(time.time()))]
    for master in world.masters:
        clock_fake(master, jumps[0][1])
    world.begin()
    for number, cron in enumerate(wanted):
        job_put(world, f"j{number}", cron=cron, zone="Europe/Berlin")
    wait_scheduled(world, 0)
    for stop in STOPS:
        jumps.append((time.time(), utc(stop) - math.ceil(time.time()) - 2))
        for master in world.masters:
            clock_set(master, jumps[-1][1])
        leader = world.leading()
        world.crash(leader)
        world.leading()
        leader.start()
        time.sleep(max(0, utc(stop) - jumps[-1][1] - time.time()))
        wait_scheduled(world, utc(stop))
    history_until(world, utc(STOPS[-1]))
    world.check_whole()
    lives = [dataclasses.replace(life, start=life.start + max(ahead for since, ahead in jumps if since <= life.start))
             for life in world.ledger.lives()]
    due = {(f"j{number}", utc(clock)) for number, clocks in enumerate(wanted.values()) for clock in clocks}
    return [*judges.twice_or_early(lives), *judges.never_due(lives, due), *judges.not_started(lives, due)], {"due_times": len(due)}


def parts(size: Size, dense: Size, faults: int, wrong_clock_s: int) -> dict:
    return {"failovers": functools.partial(failovers, size, faults), "agents-die": functools.partial(agents_die, size, faults),
            "year-ahead": functools.partial(year_ahead, dense, wrong_clock_s), "restore": functools.partial(restore, dense),
            "spring": functools.partial(daylight_saving, *SPRING), "autumn": functools.partial(daylight_saving, *AUTUMN)}


FULL = parts(Size(300, 30), Size(300, 30), faults=50, wrong_clock_s=180)
SHORT = parts(Size(90, 30), Size(6, 3), faults=4, wrong_clock_s=7)
