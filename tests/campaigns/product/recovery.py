# SPDX-License-Identifier: Apache-2.0
"""What the administrator does after disks were restored, as the alarms and docs/RECOVERY.md advise."""

import re

from testbed.machine import Machine

from product import rules
from product.model import Violation
from product.turn import Turn


def type_on(turn: Turn, machine: Machine, script: str) -> str:
    status, output = machine.attempt(script)
    turn.trial.note(f"ssh {machine.name} '{script}'", output)
    if status:
        raise Violation("remedies", "a documented recovery step fails", f"{script}: {output}")
    return output


def join_again(turn: Turn, machine: Machine, member: Machine) -> None:
    token = re.findall(r"cvj_\w+", type_on(turn, member, "conclave join-token create"))[0]
    script = f"systemctl stop conclave-master; rm -rf /var/lib/conclave/*; conclave join {member.address} {token}"
    type_on(turn, machine, script)


def replace_master(turn: Turn, machine: Machine) -> None:
    """The other masters reject a data directory that is an older copy."""
    trial = turn.trial
    other = next(one for one in trial.hosts.masters if one is not machine)
    number = next(one["id"] for one in trial.get("members")["members"] if f"{machine.address}:" in str(one))
    trial.eventually(lambda: type_on(turn, other, f"conclave members remove {number}"))
    join_again(turn, machine, other)


def keep_restored_state(turn: Turn, alarm: str) -> None:
    """The remedy for AGENTS_REFUSED."""
    first, *others = turn.trial.hosts.masters
    incarnation = re.findall(r"--incarnation \d+", alarm)[0]
    type_on(turn, first, f"conclave snapshot save /root/{turn.label}")
    for machine in first, *others:
        type_on(turn, machine, "systemctl stop conclave-master")
    flags = f"--peers 1={first.address} --node 1 --data-dir /var/lib/conclave --set-aside {incarnation}"
    type_on(turn, first, f"conclave snapshot restore /root/{turn.label} {flags}; conclave init")
    type_on(turn, first, "conclave user ls --confirm")
    for machine in others:
        join_again(turn, machine, first)


def start_empty(turn: Turn, database: str) -> None:
    """Removes a volume whose data no longer exists."""
    turn.stack.withdraw()
    turn.stack.tag.permit(None)
    turn.strict = True
    turn.attempt("down")
    for one in turn.trial.volumes(turn.stack, database):
        turn.run(f"volume rm --role {one['role']} --machine {one['machine']} {one['name']}")
    turn.trial.clients[turn.app.name].release_rows(database)


def recover(turn: Turn, saved_at: float) -> None:
    """Brings back all masters and agents, and repeats the volume removals that the restore has undone."""
    trial = turn.trial

    def attempt() -> None:
        for machine in trial.hosts.masters:
            if machine.run("systemctl show --value -p ExecMainStatus conclave-master") == "4":
                replace_master(turn, machine)
        if alarm := rules.alarms(trial).get("AGENTS_REFUSED"):
            keep_restored_state(turn, alarm)
        rules.check_members(trial)

    trial.eventually(attempt)
    for stack in trial.stacks.values():
        if stack.emptied_at > saved_at:
            for database in stack.app.databases:
                start_empty(turn.on_behalf_of(stack), database)
    for one in trial.get("volumes").get("volumes", []):
        if one["name"].startswith("copy"):  # Nobody needs the volumes of copy-volume.
            turn.attempt(f"volume rm --role {one['role']} --machine {one['machine']} {one['name']}")
