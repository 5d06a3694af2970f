# SPDX-License-Identifier: Apache-2.0
"""Commands that move, replace or remove the volumes of a stack."""

import time
from typing import Any

from product.catalog import action
from product.model import Guarantee
from product.turn import COLLEAGUE, Turn


def home(turn: Turn, database: str = "db") -> Any:
    return next((one["machine"] for one in turn.trial.volumes(turn.stack, database) if one["current"]), None)


def volume(turn: Turn, database: str = "db") -> str:
    return f"--role {turn.app.role} {turn.app.volume(database)}"


def remove_old_directories(turn: Turn) -> None:
    """docs/VOLUMES.md#move-a-volume: a machine holds one directory for each name."""
    for database in turn.app.databases:
        for one in turn.trial.volumes(turn.stack, database):
            if one["state"] == "moved":
                turn.run(f"volume rm {volume(turn, database)} --machine {one['machine']}")


def bring_together(turn: Turn) -> bool:
    """docs/reference/STORAGE.md#volume-moves: a job needs its volumes on one machine. Returns whether they are."""
    if len({home(turn, database) for database in turn.app.databases}) == 1:
        return True
    if turn.strict:
        remove_old_directories(turn)
        turn.stack.disrupt(Guarantee.WEB)
        turn.stack.clean &= turn.run(f"volume move {volume(turn, 'db2')} {home(turn)}").ok
    return turn.strict


@action("volume move, volume rm", weight=2, needs=("db",))
def move_volume(turn: Turn) -> None:
    database = turn.pick(*turn.app.databases)
    source = home(turn, database)
    target = turn.pick(*(machine.name for machine in turn.trial.hosts.machines if machine.name != source))
    remove_old_directories(turn)
    turn.stack.disrupt(Guarantee.WEB)
    turn.stack.clean &= turn.change(f"volume move {volume(turn, database)} {target}").ok
    turn.expect("the volume is on the new machine", lambda: home(turn, database) == target)


@action("volume rm, secret rm, image rm", needs=("db",))
def remove_in_use(turn: Turn) -> None:
    """The cluster must protect what a running service uses."""
    lines = [f"volume rm {volume(turn)} --machine {home(turn)}", f"image rm --force --role {turn.app.role} part:1"]
    if turn.app.has("secret", "external-secret"):
        lines.append(f"secret rm --role {turn.app.role} token")
    if turn.stack.clean:
        outcome = turn.change(turn.pick(*lines), may_fail=True)
        turn.expect("something that is in use cannot be removed", lambda: not outcome.ok, "data")


@action("compose down", weight=0.5, needs=("db",))
def remove_data(turn: Turn) -> None:
    turn.stack.withdraw()
    turn.stack.tag.permit(None)
    turn.change("compose down -v --yes")
    turn.stack.emptied_at = time.monotonic()
    for database in turn.app.databases:
        turn.trial.clients[turn.app.name].release_rows(database)
    turn.expect("the volume is removed", lambda: not home(turn))


@action("volume abandon, volume choose", weight=0.5, needs=("db",))
def abandon_and_choose(turn: Turn) -> None:
    """docs/reference/STORAGE.md#recover-a-missing-or-conflicting-volume: `choose` undoes `abandon`."""
    machine = home(turn)
    if turn.strict:
        turn.stack.withdraw()
        turn.run("stop")
        turn.run(f"volume abandon {volume(turn)} --machine {machine}")
        turn.run(f"volume choose {volume(turn)} {machine}")


@action("volume save, volume load, volume give, volume rm", needs=("db",))
def copy_volume(turn: Turn) -> None:
    """Restores a backup under a new name, and hands it to a child role."""
    name, role, machine = f"copy{turn.label}", turn.app.role, turn.machine()
    acknowledged = set(turn.trial.clients[turn.app.name].rows["db"])
    turn.user = COLLEAGUE
    lines = [
        f"volume save --live --machine {home(turn)} {volume(turn)} {name}.tar",
        f"volume load --role {role} --machine {machine} {name} {name}.tar",
        f"volume give --role {role} {name} {role}/archive",
        f"volume rm --role {role} {name}",
        f"volume save --role {role}/archive {name} {name}.tar",
    ]
    if all(turn.run(line).ok for line in lines):
        rows = (turn.directory / f"{name}.tar").read_text(errors="replace").split()
        turn.expect("a backup has the acknowledged rows", lambda: acknowledged.issubset(rows), "data")
