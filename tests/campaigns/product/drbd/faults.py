# SPDX-License-Identifier: Apache-2.0
"""Each fault runs one round: it decides when the users act, and what they may expect. The runner heals afterward."""

import contextlib
import functools
import json
import time
from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING

from testbed.machine import Machine

from product.drbd.project import Project, command
from product.model import Violation

if TYPE_CHECKING:
    from product.drbd.runner import Runner


def inject(runner: "Runner", machine: Machine, method: str, *arguments: object) -> None:
    runner.trial.note(f"# Fault on {machine.name}: {method} {' '.join(map(str, arguments))}".strip())
    if method in ("power_cut", "cut_link", "restore_disk"):
        runner.trial.faulty.add(machine.name)
    getattr(machine, method)(*arguments)


def start_flushing(runner: "Runner", rng: Random) -> None:
    for project in runner.projects:
        database = rng.choice(project.databases)
        with contextlib.suppress(Violation):
            database.ask("flush")
            runner.trial.note(f"# The application calls fsync in a loop on {database.volume}.")


def machine_loss(runner: "Runner", rng: Random) -> None:
    """Checks the promise of `doctor --survives`. The owners of surviving stacks then act without the machine."""
    trial, machine = runner.trial, rng.choice(runner.hosts.machines)
    report = json.loads(command(trial, f"doctor --survives --machine {machine.name} -o json").stdout)
    doomed = [one.get("service", "") for one in report["machines"][0].get("outages", []) if "ms" not in one]
    survivors = [one for one in runner.projects if not any(name.startswith(f"{one.name}-") for name in doomed)]
    # A job whose volumes are on different machines cannot run even before the loss.
    together = [one for one in survivors if len({one.volume(database)["machine"] for database in one.databases}) == 1]

    def check_and_act(project: Project) -> None:
        trial.eventually(project.check_serving)
        if project.wanted.has_backup and project in together:
            project.run_backup("a job does not run after a loss that doctor --survives had passed")
        project.is_strict = False
        runner.run_lane(project, check_success=True)

    if rng.random() < 0.5:
        start_flushing(runner, rng)
    inject(runner, machine, rng.choice(("power_cut", "cut_link")))
    runner.for_each(check_and_act, survivors)


def during_actions(fault: Callable[["Runner", Random], None]) -> Callable[["Runner", Random], None]:
    """The fault begins and ends at random moments while the users act."""

    @functools.wraps(fault)
    def run(runner: "Runner", rng: Random) -> None:
        for project in runner.projects:
            project.is_strict = False
        lanes = runner.pool.submit(runner.for_each, runner.run_lane)
        time.sleep(rng.uniform(0, 6))
        fault(runner, rng)
        time.sleep(rng.choice((1, 4, 8, 20)))
        runner.heal()
        lanes.result()

    return run


@during_actions
def power_cut(runner: "Runner", rng: Random) -> None:
    for machine in rng.sample(runner.hosts.machines, rng.choice((1, 1, 2, 3))):
        inject(runner, machine, "power_cut")


@during_actions
def cut_link(runner: "Runner", rng: Random) -> None:
    """The clients still reach the machine, so a primary that is not fenced would acknowledge their rows."""
    machine = rng.choice(runner.hosts.machines)
    runner.trial.note(f"# Fault on {machine.name}: only clients can reach it")
    runner.hosts.lan.isolate(machine.name)


@during_actions
def agent_failure(runner: "Runner", rng: Random) -> None:
    inject(runner, rng.choice(runner.hosts.machines), rng.choice(("kill", "stop", "freeze")), "agent")


@during_actions
def master_failure(runner: "Runner", rng: Random) -> None:
    for master in rng.sample(runner.hosts.masters, rng.randint(1, 3)):
        inject(runner, master, rng.choice(("power_cut", "cut_link")))


@during_actions
def full_disk(runner: "Runner", rng: Random) -> None:
    inject(runner, rng.choice(runner.hosts.machines), "fill_disk")


@during_actions
def clock_jump(runner: "Runner", rng: Random) -> None:
    inject(runner, rng.choice(runner.hosts.all_machines), "jump_clock", rng.choice((-120, 3600)))


def drain(runner: "Runner", rng: Random) -> None:
    machine = rng.choice(runner.hosts.machines)
    command(runner.trial, f"agent drain --wait {machine.name} --move-volumes")
    runner.for_each(lambda project: runner.trial.eventually(project.check_serving))
    command(runner.trial, f"agent undrain {machine.name}")


def restored_host(runner: "Runner", rng: Random) -> None:
    """No row may be lost, because every volume on the machine has a current replica elsewhere."""
    machine = rng.choice(runner.hosts.machines)
    runner.trial.note(f"# The disk of {machine.name} is saved.")
    saved = machine.save_disk()
    runner.for_each(runner.run_lane)
    rows = [project.volume(database) for project in runner.projects for database in project.databases]
    if all("replication" in row or row.get("machine") != machine.name for row in rows):
        inject(runner, machine, "restore_disk", saved)
    saved.path.unlink()


def restored_masters(runner: "Runner", rng: Random) -> None:
    """The users deploy again afterward, as docs/reference/RECOVERY-RULES.md#all-masters-were-rolled-back says."""
    trial, term = runner.trial, runner.trial.get("status")["term"]
    trial.note("# The disks of all masters are saved.")
    for master in runner.hosts.masters:  # A master is rejected if a later snapshot knows that its log was longer.
        master.freeze("master")
    saved = {master: master.save_disk() for master in runner.hosts.masters}
    # The record of a removed volume would come back, and hide a newer volume of that name until it is removed again.
    runner.for_each(functools.partial(runner.run_lane, without="recreate"))
    if trial.get("status")["term"] != term:
        return  # Agents that have seen a later election reject the masters.
    for master, disk in saved.items():
        inject(runner, master, "restore_disk", disk)
    trial.tolerated_alarms.add("MASTERS_ROLLED_BACK")
    trial.webhook.posts.clear()  # The masters cannot resolve the alerts that they have forgotten.
    for project in runner.projects:
        project.is_deployed = False


def stale_secondary(runner: "Runner", rng: Random) -> None:
    """The primary is lost while the secondary is stale. Only `volume choose` may discard the rows in between."""
    trial, project = runner.trial, rng.choice(runner.projects)
    database = rng.choice(project.databases)
    row, replicated_rows = project.volume(database), len(database.rows)
    if "replication" not in row:
        return
    primary, secondary = map(runner.hosts.machine, (row["machine"], row["replication"]["secondary"]))
    inject(runner, secondary, "cut_link")
    trial.eventually(lambda: database.ask("put probe"))
    inject(runner, primary, "power_cut")
    inject(runner, secondary, "restore_link")
    trial.faulty.remove(secondary.name)
    if rng.random() < 0.5:
        time.sleep(rng.choice((4, 20)))
        return
    trial.eventually(lambda: project.run(f"volume choose --role {project.role} {database.volume} {secondary.name}"))
    del database.rows[replicated_rows:]
    trial.eventually(lambda: database.ask("put probe"))


WEIGHTS = {
    machine_loss: 5,
    **dict.fromkeys((power_cut, restored_host, restored_masters), 2),
    **dict.fromkeys((cut_link, agent_failure, master_failure, full_disk, clock_jump, drain, stale_secondary), 1),
}
FAULTS = {fault.__name__.replace("_", "-"): fault for fault in WEIGHTS}
