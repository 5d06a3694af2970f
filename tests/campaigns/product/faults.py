# SPDX-License-Identifier: Apache-2.0
"""Faults of machines and processes. Each injects its fault and then yields; the runner heals the cluster afterwards.

A fault yields True if the cluster must notice its effects, so that the runner can judge problems and alerts."""

import time
from collections.abc import Iterator
from typing import Any

from product import rules
from product.actions.workloads import run_reader
from product.catalog import fault
from product.model import Stack, Violation
from product.recovery import recover, start_empty
from product.turn import Turn


def apply(turn: Turn, machine: Any, operation: str, *arguments: object) -> None:
    turn.trial.note(f"# {turn.label} fault on {machine.name}: {operation} {' '.join(map(str, arguments))}")
    getattr(machine, operation)(*arguments)


def victim(turn: Turn, process: str = "agent") -> Any:
    """Chooses a machine. Clients avoid it, as they would behind a load balancer."""
    machine = turn.pick(*(turn.trial.hosts.masters if process == "master" else turn.trial.hosts.machines))
    turn.trial.faulty.add(machine.name)
    return machine


def check_survival(turn: Turn, stack: Stack) -> None:
    trial = turn.trial
    try:
        # docs/reference/SURVIVAL.md#how-downtime-is-estimated: a replacement takes up to 80 seconds.
        trial.eventually(lambda: rules.check_serving(trial, stack), 80 + trial.patience)
        if stack.app.has("db", "reader"):
            owner = turn.on_behalf_of(stack)
            owner.strict = True
            run_reader(owner)
    except Violation as violation:
        details = f"{violation}: {violation.details}"
        raise Violation("availability", "doctor --survives passed, but the stack did not survive", details) from None


@fault(weight=3)
def power_cut(turn: Turn) -> Iterator[bool]:
    trial, machine = turn.trial, victim(turn)
    line = f"doctor --survives --machine {machine.name}"
    survivors = [stack for stack in trial.idle if turn.on_behalf_of(stack).attempt(line).ok]
    apply(turn, machine, "power_cut")
    yield True
    for stack in survivors:
        with trial.judging(stack):
            check_survival(turn, stack)


@fault(weight=0.5)
def blackout(turn: Turn) -> Iterator[bool]:
    for machine in turn.trial.hosts.machines:
        apply(turn, machine, "power_cut")
    yield False


@fault(weight=2)
def cut_link(turn: Turn) -> Iterator[bool]:
    apply(turn, victim(turn), "cut_link")
    yield True


def leader_in_phase(turn: Turn) -> Any:
    """Returns the leader's machine once a stack is in a phase of a deployment, or None if the round ends first."""
    trial, passed = turn.trial, turn.pick((), ("staging",), ("staging", "checking"), ("staging", "deploying"))
    while not trial.lanes_done.wait(0.05):
        phases = {one.get("stack_phase") for one in trial.get("services").get("services", [])}
        if found := phases - {None, *passed}:
            trial.note(f"# {turn.label} A deployment is in the phase {min(found)}.")
            address = trial.bed.leader().partition(":")[0]
            return next((machine for machine in trial.hosts.masters if machine.address == address), None)
    return None


@fault(weight=2, harmless=True)  # docs/OPERATING.md#restart-a-master, and AGENTS_SILENT in docs/ALARMS.md
def killed_process(turn: Turn) -> Iterator[bool]:
    process = turn.pick("master", "master", "agent")
    if process == "agent":
        for stack in turn.trial.stacks.values():
            stack.disrupt(rules.Guarantee.WEB)  # The agent is the name server of its containers.
    leader = leader_in_phase(turn) if process == "master" and turn.rng.random() < 0.8 else None
    if leader:
        turn.trial.faulty.add(leader.name)
    apply(turn, leader or victim(turn, process), "kill", process)
    yield False


@fault(weight=2)
def frozen_process(turn: Turn) -> Iterator[bool]:
    process = turn.pick("master", "agent")
    apply(turn, victim(turn, process), "freeze", process)
    yield True


@fault()
def full_disk(turn: Turn) -> Iterator[bool]:
    apply(turn, victim(turn), "fill_disk")
    yield False  # The databases fail writes, but their health checks pass.


@fault()
def clock_jump(turn: Turn) -> Iterator[bool]:
    apply(turn, victim(turn), "jump_clock", turn.pick(-600, -45, 45, 3600))
    yield False


@fault()
def restored_host(turn: Turn) -> Iterator[bool]:
    trial, machine, saved_at = turn.trial, victim(turn), time.monotonic()
    trial.note(f"# {turn.label} The disk of {machine.name} is saved.")
    before = {(name, db): trial.volumes(one, db) for name, one in trial.stacks.items() for db in one.app.databases}
    disk = machine.save_disk()
    yield False
    trial.lanes_done.wait()
    after = {(name, database): trial.volumes(trial.stacks[name], database) for name, database in before}
    apply(turn, machine, "restore_disk", disk)
    lost = []
    for (name, database), volumes in after.items():
        old = {one["number"] for one in before[name, database] if one["state"] == "kept"}
        for volume in volumes:
            if volume["machine"] == machine.name and volume["current"]:
                trial.clients[name].release_rows(database, saved_at if volume["number"] in old else 0)
                if volume["number"] not in old:
                    lost.append((trial.stacks[name], database))
    machine.power_on()
    recover(turn, saved_at)
    for stack, database in lost:
        start_empty(turn.on_behalf_of(stack), database)


@fault()
def restored_masters(turn: Turn) -> Iterator[bool]:
    trial, masters, saved_at = turn.trial, turn.trial.hosts.masters, time.monotonic()
    trial.note(f"# {turn.label} The disks of all masters are saved.")
    running = {one["name"] for one in trial.get("services").get("services", []) if one["running"]}
    # Disks from different instants can contradict each other, and the masters then stop by design:
    # docs/RECOVERY.md#a-data-directory-was-rolled-back
    for machine in masters:
        machine.freeze("master")
    disks = [machine.save_disk(master_only=True) for machine in masters]
    for machine in masters:
        machine.thaw("master")
    yield False
    trial.lanes_done.wait()
    for machine, disk in zip(masters, disks, strict=True):
        apply(turn, machine, "restore_disk", disk)
    # docs/reference/RECOVERY-RULES.md#all-masters-were-rolled-back: users repeat changes; no volume is deleted.
    trial.tolerated_alarms.add("MASTERS_ROLLED_BACK")
    trial.webhook.posts.clear()
    for fact in [*trial.facts.values(), *(fact for stack in trial.stacks.values() for fact in stack.facts)]:
        fact.forget()
    for name, stack in trial.stacks.items():
        # The successful exit of a set-up service after the snapshot is such a change.
        if stack not in trial.idle or f"{name}-setup" in running:
            stack.withdraw()
    for machine in masters:
        machine.start("master")
    recover(turn, saved_at)
