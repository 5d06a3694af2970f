# SPDX-License-Identifier: Apache-2.0
"""Draws a plan, and runs it on a new cluster of guests. Even seeds use Linux 6.1, and odd seeds 6.12."""

import concurrent.futures
import dataclasses
import functools
import itertools
import os
import pathlib
from collections.abc import Callable, Collection
from random import Random
from typing import Any

from cluster import Timeout
from testbed import Testbed
from testbed.guests import KERNELS, Guests

from product import remedies, rules
from product.drbd import actions, faults
from product.drbd.actions import ACTIONS, DISK_MB
from product.drbd.database import build_image
from product.drbd.faults import FAULTS
from product.drbd.project import Project, command
from product.model import Violation
from product.plan import Plan, Round, Step
from product.trial import Trial

NAMES = [*ACTIONS, *FAULTS]
SHORT_TIMERS = ("--agent-timeout-ms", "40000", "--agent-brake-ms", "20000")  # A busy guest responds slowly.
PATIENCE = 120
PROJECTS = (("shop", "ada", "red", 8000), ("blog", "bob", "blue", 9000))


@dataclasses.dataclass(frozen=True)
class Choice(Step):
    alternatives: tuple[str, ...] = ()  # tried in order if the action does not apply


def draw(seed: int, length: int, only: Collection[str] = (), without: Collection[str] = ()) -> Plan:
    rng, numbers = Random(seed), itertools.count(1)
    enabled = set(only or [name for name in NAMES if Random(f"{seed} {name}").random() < 0.75]).difference(without)
    action_weights = {name: actions.WEIGHTS[one] for name, one in ACTIONS.items() if name in enabled} or {"deploy": 1}
    fault_weights = {name: faults.WEIGHTS[one] for name, one in FAULTS.items() if name in enabled}

    def step(weights: dict[str, int], lane: str = "") -> Choice:
        name, *alternatives = rng.choices(list(weights), list(weights.values()), k=8)
        return Choice(next(numbers), name, lane, alternatives=(*alternatives, "deploy"))

    rounds = []
    while length:
        lanes = ([project[0] for project in PROJECTS] * rng.randint(1, 4))[:length]
        fault = step(fault_weights) if fault_weights and rng.random() < 0.7 else None
        rounds.append(Round([step(action_weights, lane) for lane in lanes], fault))
        length -= len(lanes)
    return Plan(seed, 3, seed % 10 == 0, rng.choice((0, 0, 0.3)), [], rounds)


class Runner:
    def __init__(self, trial: Trial, keep_going: bool):
        self.trial, self.hosts, self.keep_going = trial, trial.hosts, keep_going
        self.pool = concurrent.futures.ThreadPoolExecutor(4)
        self.projects = [Project(trial, *one) for one in PROJECTS]
        self.pending: dict[str, list[Choice]] = {}  # the rest of the round, by lane
        self.faults = 0

    @property
    def is_over(self) -> bool:
        return bool(self.trial.violations) and not self.keep_going

    def for_each(self, function: Callable[[Project], object], projects: list[Project] | None = None) -> None:
        def judged(project: Project) -> None:
            try:
                function(project)
            except Violation as violation:
                project.is_deployed = False
                self.report(violation)

        if not self.is_over:
            list(self.pool.map(judged, self.projects if projects is None else projects))

    def report(self, violation: Violation) -> None:
        self.trial.report(violation)
        for line in "status", "ps", "volume ls", "events":
            command(self.trial, line)

    def run_lane(self, project: Project, check_success: bool = False, without: str = "") -> None:
        trial, steps = self.trial, self.pending[project.name]
        while steps and not self.is_over:
            step = steps.pop(0)
            rng = Random(f"{trial.plan.seed} {step.number}")
            # The last release's CLI does not report growth that must wait.
            is_old = rng.random() < trial.plan.old_clients and not check_success
            project.program = trial.old_program if is_old else ""
            trial.note(f"# {step.number} on {project.name}")
            names = [name for name in (step.name, *step.alternatives) if name != without]
            trial.performed.append(next(name for name in names if ACTIONS[name](project, rng)))
            if project.is_strict:
                project.settle()
            elif check_success and project.is_deployed:
                trial.eventually(project.check_serving)

    def heal(self) -> None:
        self.trial.note("# All faults are healed.")
        self.hosts.lan.heal()
        try:
            self.hosts.heal()
        except Timeout:
            raise Violation("availability", "the cluster does not recover", rules.alarms(self.trial)) from None
        self.trial.faulty.clear()
        self.trial.forget_leader()

    def run_round(self, one: Round) -> None:
        for project in self.projects:
            self.pending[project.name] = [step for step in one.steps if step.lane == project.name]
        if one.fault:
            self.trial.note(f"# {one.fault.number} {one.fault.name}")
            FAULTS[one.fault.name](self, Random(f"{self.trial.plan.seed} {one.fault.number}"))
            self.faults += 1
            self.heal()
            for project in self.projects:
                project.is_strict = True
            self.for_each(Project.settle)
        self.for_each(self.run_lane)
        self.for_each(Project.remove_retired_volumes)
        self.for_each(Project.settle)

    def remove(self, project: Project) -> None:
        project.down()
        project.remove_volumes({database.volume for database in project.databases + project.retired})

    def run(self) -> None:
        trial = self.trial
        trial.bed.cli("config", "set", "webhook_url", trial.webhook.url("alerts"))
        for project in self.projects:
            permissions = f"run {project.role} as root", "host"
            trial.note(f"{project.owner}=$(conclave user add {project.owner} {' '.join(map(repr, permissions))})")
            trial.bed.user(project.owner, *permissions)
            project.run(f"image push --role {project.role} store.tar store:1")
        self.for_each(Project.settle)
        for one in trial.plan.rounds:
            if not self.is_over:
                self.run_round(one)
        self.for_each(self.remove)
        if not self.is_over:
            for check in rules.check_no_leftovers, rules.check_healthy:
                trial.eventually(functools.partial(check, trial))
            rules.await_alerts_resolved(trial)
            remedies.check_advice(trial)


def linux_of(plan: Plan) -> str:
    return os.environ.get("CONCLAVE_KERNEL") or list(KERNELS)[plan.seed % 2]


def guest_testbed(plan: Plan, where: pathlib.Path, disk_mb: int) -> Testbed:
    hosts = functools.partial(Guests, linux=linux_of(plan), disk_mb=disk_mb)
    timers = () if plan.default_timers else SHORT_TIMERS
    bed = Testbed(where / "cluster", 3, plan.agents, tls=True, hosts=hosts, master_flags=timers)
    for index, machine in enumerate(bed.machines, plan.seed):
        machine.guest.pin(index)
    return bed


def run_plan(plan: Plan, where: pathlib.Path, old_program: str, keep_going: bool) -> dict[str, Any]:
    build_image(where)
    with guest_testbed(plan, where, DISK_MB) as bed:
        trial = Trial(plan, bed, where, old_program)
        trial.patience = PATIENCE
        trial.note(f"# The agents run Linux {linux_of(plan)}.")
        runner = Runner(trial, keep_going)
        try:
            runner.run()
        except Violation as violation:
            runner.report(violation)
        with trial.judging():
            rules.check_no_crashes(trial)
    rows = sum(len(database.rows) for one in runner.projects for database in one.databases + one.retired)
    figures = {"actions": len(trial.performed), "faults": runner.faults, "rows": rows}
    return {"violations": trial.violations, "figures": figures}
