# SPDX-License-Identifier: Apache-2.0
"""The administrator's work on agents and masters."""

import json
from typing import Any

from command_table import commands

from product.catalog import action
from product.model import Guarantee, Violation
from product.turn import Turn


@action("agent drain, agent undrain", scope="cluster", leaves=Guarantee.WEB)
def drain(turn: Turn) -> None:
    """docs/OPERATING.md#drain-or-remove-a-host: without a deadline, copies move without downtime."""
    machine, flags = turn.machine(), turn.pick("", " --move-volumes", " --within 3s")
    if turn.trial.proxy:
        turn.trial.proxy.before_drain(machine)
    if "--within" in flags:
        for stack in turn.trial.stacks.values():
            stack.disrupt()
    turn.change(f"agent drain --wait {machine}{flags}", may_fail=True)
    turn.finish_with(f"agent undrain {machine}")


@action("maintenance add, maintenance down, maintenance up", scope="cluster", leaves=Guarantee.NONE, weight=0.5)
def maintain(turn: Turn) -> None:
    machine = turn.machine()
    turn.run(f"maintenance add {machine} --in 1s --for 1h")
    turn.change(f"maintenance down --force {machine}")
    turn.finish_with(f"maintenance up {machine}")
    turn.finish_with(f"maintenance cancel {machine}")


@action("maintenance add, maintenance cancel", scope="cluster")
def plan_maintenance(turn: Turn) -> None:
    machine = turn.machine()
    turn.change(f"maintenance add {machine} --in 90h --for 1h")
    turn.expect("the window is listed", lambda: f"'{machine}'" in str(turn.trial.get("maintenance")))
    turn.finish_with(f"maintenance cancel {machine}")


@action("agent release-brake", scope="cluster", weight=0.3)
def release_brake(turn: Turn) -> None:
    turn.change("agent release-brake", may_fail=True)


@action("incidents", scope="cluster")
def read_incidents(turn: Turn) -> None:
    """In a healed cluster, every incident of a machine or a master must end."""

    def check() -> None:
        outcome = turn.run("incidents -o json")
        incidents = json.loads(outcome.stdout) if outcome.ok else []
        for incident in incidents:
            active = [entry["kind"] for entry in incident["timeline"] if "ended_wall_ms" not in entry]
            if bool(active) != (incident["state"] == "active"):
                raise Violation("truth", "an incident and its timeline disagree", incident)
            if turn.strict and {"machine", "machines", "master", "quorum"}.intersection(active):
                raise Violation("truth", "an incident stays active after healing", incident)

    turn.is_old = False
    if "incidents" in commands():
        turn.trial.eventually(check)


@action("members transfer", scope="cluster", leaves=Guarantee.ALL)
def transfer_leadership(turn: Turn) -> None:
    turn.change("members transfer")


@action("members demote, members promote", scope="cluster", weight=0.5)
def demote_master(turn: Turn) -> None:
    if turn.trial.calm:  # With two voters, a fault would cost the quorum.
        leader = turn.trial.bed.leader().partition(":")[0]
        members: list[Any] = turn.trial.get("members")["members"]
        follower = turn.pick(*(one["id"] for one in members if f"{leader}:" not in str(one)))
        if turn.attempt(f"members demote {follower}").ok:
            turn.expect("the master can be promoted", lambda: turn.attempt(f"members promote {follower}").ok)
