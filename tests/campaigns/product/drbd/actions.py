# SPDX-License-Identifier: Apache-2.0
"""What users do with their volumes. An action returns False if it does not apply."""

import contextlib
import dataclasses
import json
from collections.abc import Iterator
from random import Random

from product.drbd.project import STORAGE, Project
from product.model import Violation
from product.remedies import help_of

DISK_MB = 2048
LARGEST_MB = 256


@contextlib.contextmanager
def without_restart(project: Project, cause: str) -> Iterator[None]:
    before = project.processes() if project.is_strict else []
    yield
    if not before:
        return
    try:
        after = project.processes()
    except Violation:
        after = []
    if after != before:
        raise Violation("availability", f"{cause} stopped a database", project.name)


def deploy(project: Project, rng: Random) -> bool:
    project.deploy(release=str(rng.randrange(10**6)))
    return True


def toggle_backup(project: Project, rng: Random) -> bool:
    project.deploy(has_backup=not project.wanted.has_backup)
    return True


def convert(project: Project, rng: Random) -> bool:
    project.deploy(storage=rng.choice([one for one in STORAGE if one != project.wanted.storage]))
    return True


def grow(project: Project, rng: Random) -> bool:
    if project.wanted.storage == "local" or project.wanted.size_mb >= LARGEST_MB:
        return False
    with contextlib.suppress(Violation):
        if rng.random() < 0.5 and project.databases[0].info().size_mb <= LARGEST_MB:
            project.trial.note(f"# The application fills {project.databases[0].volume}.")
            project.databases[0].ask("fill")
    project.deploy(size_mb=project.wanted.size_mb + 32)
    return True


def oversize(project: Project, rng: Random) -> bool:
    if project.wanted.storage != "local" or not project.is_strict:
        return False
    definition = dataclasses.replace(project.wanted, storage="failover", size_mb=2 * DISK_MB)
    with without_restart(project, "a volume that fits on no disk"):
        outcome = project.up(definition, rng.choice(("--plan", "")))
    if outcome.ok:
        raise Violation("success", "a volume that fits on no disk was accepted", outcome)
    return True


def mistype_user(project: Project, rng: Random) -> bool:
    if not project.is_strict:
        return False
    with without_restart(project, "an update that cannot start"):
        outcome = project.up(dataclasses.replace(project.wanted, user="postgers"))
    if outcome.ok:
        raise Violation("success", "an update that cannot start succeeded", outcome)
    project.deploy()
    return True


def restart(project: Project, rng: Random) -> bool:
    project.run(f"restart {project.name}-{rng.choice(project.services)}")
    return True


def down_and_up(project: Project, rng: Random) -> bool:
    project.down()
    project.deploy()
    return True


def recreate(project: Project, rng: Random) -> bool:
    """Deletes the volumes, and deploys new ones with the same names."""
    if not project.is_strict:
        return False
    project.down()
    project.remove_volumes({database.volume for database in project.databases})
    project.replace_databases(rename=False)
    project.deploy(size_mb=64)
    return True


def new_volumes(project: Project, rng: Random) -> bool:
    """The previous volumes are removed at the end of the round."""
    project.replace_databases(rename=True)
    project.deploy(size_mb=64)
    return True


def move(project: Project, rng: Random) -> bool:
    database = rng.choice(project.databases)
    excluded = {project.volume(database).get("machine"), *project.trial.faulty}
    targets = [machine.name for machine in project.trial.hosts.machines if machine.name not in excluded]
    if not targets:
        return False
    target = rng.choice(targets)
    project.remove_old_directories()
    outcome = project.run(f"volume move --role {project.role} {database.volume} {target}")
    if project.is_strict and project.volume(database).get("machine") != target:
        raise Violation("success", "a moved volume is not on its target", f"{outcome} {project.volume(database)}")
    return True


def verify(project: Project, rng: Random) -> bool:
    if project.wanted.storage == "local":
        return False
    with without_restart(project, "volume verify"):
        project.run(f"volume verify --role {project.role} {rng.choice(project.databases).volume}")
    return True


def repair(project: Project, rng: Random) -> bool:
    if project.wanted.storage == "local":
        return False
    project.down()
    project.run(f"volume repair --role {project.role} {rng.choice(project.databases).volume}")
    project.deploy()
    return True


def choose_secondary(project: Project, rng: Random) -> bool:
    """A replica cannot be promoted while the primary serves (docs/reference/REPLICATION.md#manual-promotion)."""
    database = rng.choice(project.databases)
    secondary = project.volume(database).get("replication", {}).get("secondary")
    if not secondary or not project.is_strict:
        return False
    with without_restart(project, "volume choose"):
        outcome = project.attempt(f"volume choose --role {project.role} {database.volume} {secondary}")
    if outcome.ok:
        raise Violation("success", "a replica was chosen while the primary served", outcome)
    return True


def save(project: Project, rng: Random) -> bool:
    if not project.is_strict:
        return False
    database, file = rng.choice(project.databases), project.trial.where / project.name / "saved.tar"

    def read() -> str:
        file.unlink(missing_ok=True)
        project.run(f"volume save --live --role {project.role} {database.volume} {file}")
        return file.read_text(errors="replace")

    with without_restart(project, "volume save --live"):
        database.check_rows(read)
    return True


def snapshot(project: Project, rng: Random) -> bool:
    if project.program or "--purge" not in help_of("volume rm"):
        return False
    with without_restart(project, "volume snapshot"):
        project.run(f"volume snapshot --role {project.role} --stack {project.name}")
    return True


def restore_and_undo(project: Project, rng: Random) -> bool:
    """The database is stopped meanwhile, so every acknowledged row must be back afterward."""
    if not project.is_strict or not snapshot(project, rng):
        return False
    restore = f"volume restore --json --role {project.role} {rng.choice(project.databases).volume}"
    project.down()
    project.run(f"{restore} --from {json.loads(project.run(restore).stdout)['volumes'][0]['replaced']}")
    project.deploy()
    return True


def back_up(project: Project, rng: Random) -> bool:
    machines = {project.volume(database).get("machine") for database in project.databases}
    if not project.wanted.has_backup or not project.is_strict or len(machines) > 1:
        return False
    with without_restart(project, "a job that only reads"):
        project.run_backup("a job does not run, although its volumes are on one machine")
    return True


WEIGHTS = {
    **dict.fromkeys((convert, grow, move), 3),
    **dict.fromkeys((deploy, new_volumes, oversize, verify, back_up, snapshot, restore_and_undo), 2),
    **dict.fromkeys((toggle_backup, mistype_user, restart, down_and_up, recreate, repair, choose_secondary, save), 1),
}
ACTIONS = {action.__name__.replace("_", "-"): action for action in WEIGHTS}
