# SPDX-License-Identifier: Apache-2.0
"""Draws and runs a plan with tight disks. Its steps run one at a time, so that the free space is known before each."""

import contextlib
import dataclasses
import itertools
import pathlib
from collections.abc import Callable, Collection, Iterable
from random import Random
from typing import Any

from testbed import Testbed
from testbed.installed import Installed
from testbed.machine import SHORT_TIMERS

from product import remedies
from product import rules as common_rules
from product.drbd import runner as drbd
from product.drbd.database import build_image
from product.model import Violation
from product.plan import Plan, Round
from product.runner import SMALL_SOCKET_TABLES
from product.tight import actions, faults, rules
from product.tight.site import LOCAL_DISK_MB, REPLICATED_DISK_MB, Profile, Site, require
from product.trial import Trial

FEATURE = "tight-disks"
LOST_MACHINE = "tight-lost-machine"
TEAMS = "shop", "hoard"  # The second is greedy.
# The percentages of a local disk that the two tables take.
LOCAL_SHARES = (15, 10), (18, 12), (28, 3), (30, 3), (33, 3), (36, 8), (45, 4), (55, 4)
REPLICATED_SHARES = (8, 4), (12, 8), (25, 4)
EXT4_OVERHEAD_MB = 32


def by_name(functions: Iterable[Callable[..., Any]]) -> dict[str, Any]:
    return {f"tight-{function.__name__.replace('_', '-')}": function for function in functions}


ACTIONS, FAULTS = by_name(actions.WEIGHTS), by_name(faults.REPLICATED_WEIGHTS)
NAMES = [FEATURE, *ACTIONS, *FAULTS, LOST_MACHINE]


@dataclasses.dataclass
class TightPlan(Plan):
    is_replicated: bool
    teams: list[Profile]
    kept_backups: int
    loses_machine: bool


def is_selected(seed: int, only: Collection[str], without: Collection[str]) -> bool:
    if only:
        return any(name in NAMES for name in only)
    return seed % 3 == 0 and FEATURE not in without


def draw(seed: int, length: int, only: Collection[str], without: Collection[str], is_replicated: bool) -> TightPlan:
    rng, numbers = Random(f"{seed} {FEATURE}"), itertools.count(1)
    enabled = (set(only) - {FEATURE} or set(NAMES)).difference(without)
    fault_weights = faults.REPLICATED_WEIGHTS if is_replicated else faults.LOCAL_WEIGHTS
    fault_names = [name for name, fault in FAULTS.items() if name in enabled and fault in fault_weights]

    def step(team: int) -> drbd.Choice:
        weights = {name: actions.WEIGHTS[one][team] * (name in enabled) for name, one in ACTIONS.items()}
        names = rng.choices(list(weights), list(weights.values()), k=6) if any(weights.values()) else []
        name, *alternatives = *names, "tight-rewrite"
        return drbd.Choice(next(numbers), name, TEAMS[team], alternatives=tuple(alternatives))

    shares, is_pinned = rng.choice(REPLICATED_SHARES if is_replicated else LOCAL_SHARES), rng.random() < 0.6
    teams = [
        Profile(TEAMS[0], "ada", "red", 8000, LOCAL_DISK_MB * shares[0] // 100, is_pinned),
        Profile(TEAMS[1], "bob", "blue", 9000, LOCAL_DISK_MB * shares[1] // 100, is_pinned),
    ]
    kept_backups, loses_machine = rng.choice((3, 24)), LOST_MACHINE in enabled and not is_replicated
    rounds = []
    while length:
        one = Round([])
        if fault_names and rounds and rng.random() < (0.4 if is_replicated else 0.1):
            [name] = rng.choices(fault_names, [fault_weights[FAULTS[name]] for name in fault_names])
            one.fault = drbd.Choice(next(numbers), name)
        one.steps = [step(rng.random() < 0.4) for _ in range(min(rng.randint(3, 6), length))]
        rounds.append(one)
        length -= len(one.steps)
    return TightPlan(seed, 3, False, 0, [], rounds, is_replicated, teams, kept_backups, loses_machine)


class Runner:
    def __init__(self, trial: Trial, plan: TightPlan, keep_going: bool):
        self.trial, self.plan, self.keep_going = trial, plan, keep_going
        self.site = Site(trial, plan.teams, plan.is_replicated)
        self.faults = 0

    @property
    def is_over(self) -> bool:
        return bool(self.trial.violations) and not self.keep_going

    def set_up(self) -> None:
        trial, site, storage = self.trial, self.site, self.trial.storage
        trial.bed.cli("config", "set", "webhook_url", trial.webhook.url("alerts"))
        for team in site.teams:
            owner, permissions = team.profile.owner, (f"run {team.role} as root", "host")
            trial.note(f"{owner}=$(conclave user add {owner} {' '.join(map(repr, permissions))})")
            trial.bed.user(owner, *permissions)
            require(team.attempt(f"image push --role {team.role} store.tar store:1"), "an image cannot be pushed")
            team.set_password()
            team.create()
            team.add_row()
            actions.resize_table(team, team.profile.size_mb)
        keep = f"--keep-last {self.plan.kept_backups} --keep-daily 0 --keep-weekly 0 --keep-monthly 0"
        line = f"backup setup {storage.target.url} --key-file {storage.key_file} --no-run --yes {keep}"
        require(site.administer(line), "backups cannot be set up")
        rules.check_all(site)

    def perform(self, step: Any) -> None:
        trial, site, team = self.trial, self.site, self.site.teams[TEAMS.index(step.lane)]
        rng = Random(f"{self.plan.seed} {step.number}")
        trial.note(f"# {step.number} by {team.name}; free MB: { {one: site.free_mb(one) for one in site.machines} }")
        try:
            for name in step.name, *step.alternatives:
                if ACTIONS[name](team, rng):
                    break
        except Violation as violation:
            violation.details = f"step {step.number}, {name} by {team.name}: {violation.details}"
            trial.report(violation)
            if not self.is_over:
                team.up()
                team.observe()
        trial.performed.append(name)
        trial.note(f"# {step.number} was {name}.")
        if not self.is_over:
            rules.check_all(site)

    def run_round(self, one: Round) -> None:
        fault: Any = contextlib.nullcontext()
        if one.fault:
            self.trial.note(f"# {one.fault.number} {one.fault.name}")
            self.faults += 1
            rng = Random(f"{self.plan.seed} {one.fault.number}")
            fault = contextlib.contextmanager(FAULTS[one.fault.name])(self.site, rng)
        with fault:
            for step in one.steps:
                if not self.is_over:
                    self.perform(step)
        if not self.is_over:
            faults.heal(self.site)

    def run(self) -> None:
        self.set_up()
        for one in self.plan.rounds:
            if not self.is_over:
                self.run_round(one)
        if not self.is_over:
            rules.check_alerts(self.site, wait=True)
            remedies.check_advice(self.trial)
        if not self.is_over and self.plan.loses_machine:
            faults.lose_machine(self.site.teams[0])


def run_plan(plan: TightPlan, where: pathlib.Path, old_program: str, keep_going: bool) -> dict[str, Any]:
    build_image(where)
    roles = [team.role for team in plan.teams]
    if plan.is_replicated:
        bed = drbd.guest_testbed(plan, where, REPLICATED_DISK_MB + EXT4_OVERHEAD_MB)
    else:
        bed = Testbed(where / "cluster", 3, plan.agents, tls=True, hosts=Installed, master_flags=SHORT_TIMERS)
    with bed:
        trial = Trial(plan, bed, where, old_program)
        trial.note(f"# The teams are {plan.teams}.")
        if plan.is_replicated:
            trial.patience = drbd.PATIENCE
            trial.storage.create(roles)
        else:
            trial.storage.install(roles)
            for machine in trial.hosts.machines:
                machine.run(SMALL_SOCKET_TABLES)
                machine.resize_disk(LOCAL_DISK_MB)
        runner = Runner(trial, plan, keep_going)
        with trial.judging():
            runner.run()
        if trial.violations:
            for line in "status", "volume ls", "volume history", "events":
                runner.site.administer(line)
        with trial.judging():
            common_rules.check_no_crashes(trial)
    return {"violations": trial.violations, "figures": {"actions": len(trial.performed), "faults": runner.faults}}
