# SPDX-License-Identifier: Apache-2.0
"""Off-site backups, and the loss of a host. See docs/BACKUPS.md."""

import contextlib
import time
from collections.abc import Iterator

from command_table import commands

from product import rules
from product.actions.deployments import repair
from product.actions.restore_points import acknowledged, expect_marker, rewinding, write_marker
from product.actions.volumes import home, volume
from product.catalog import action, fault
from product.model import Guarantee, Outcome, Violation
from product.trial import Trial
from product.turn import Turn


def is_enabled(trial: Trial) -> bool:
    return bool(trial.get("backups/status").get("enabled"))


def setup_line(turn: Turn) -> str:
    """The short retention makes most runs end with a prune."""
    storage, keep = turn.trial.storage, f"--keep-last {turn.pick(1, 3)} --keep-daily 0 --keep-weekly 0 --keep-monthly 0"
    return f"backup setup {storage.target.url} --key-file {storage.key_file} --no-run --yes {keep}"


@contextlib.contextmanager
def as_administrator(turn: Turn) -> Iterator[None]:
    user, turn.user = turn.user, ""
    try:
        yield
    finally:
        turn.user = user


@contextlib.contextmanager
def backups(turn: Turn) -> Iterator[bool]:
    """Sets up backups if necessary, and yields whether they are enabled."""
    turn.is_old = False
    with turn.trial.storage.lock:
        with as_administrator(turn):
            enabled = "backup setup" in commands() and (is_enabled(turn.trial) or turn.run(setup_line(turn)).ok)
        yield enabled


def run_backup(turn: Turn) -> Outcome:
    with as_administrator(turn):
        return turn.run("backup run")


def check_next_backup(turn: Turn) -> None:
    """After any fault, a backup must succeed without repairs."""

    def attempt() -> None:
        if not (outcome := turn.attempt("backup run")).ok:
            raise Violation("availability", "backups do not recover from a fault", outcome)

    turn.is_old = False
    if is_enabled(turn.trial):
        turn.trial.eventually(attempt)


@action("backup setup, backup run", needs=("db",))
def back_up(turn: Turn) -> None:
    """No request may fail meanwhile."""
    trial, rows = turn.trial, acknowledged(turn)

    def check() -> None:
        latest = trial.get("backups")["backups"][0]["id"]
        if missing := rows - trial.storage.rows(latest, turn.app.role, turn.app.volume("db")):
            raise Violation("data", "a backup lacks acknowledged rows", sorted(missing))

    with backups(turn) as enabled, as_administrator(turn):
        if enabled and turn.change("backup run").ok and rows and turn.stack.clean:
            trial.eventually(check)


@action("backup run, backup pin, backup unpin, backup cancel, volume restore", needs=("db",))
def restore_backup(turn: Turn) -> None:
    with backups(turn) as enabled, rewinding(turn):
        if not enabled or not turn.stack.clean or not run_backup(turn).ok:
            return
        listed = turn.trial.get("backups/status")["volumes"]
        points = [one["point"] for one in listed if one["name"] == turn.app.volume("db") and "point" in one]
        if not points:
            raise Violation("success", "a successful backup run leaves a volume without a backup", listed)
        if "backup cancel" in commands():  # The upload has ended, so this must leave its backup usable.
            turn.change(f"backup cancel {volume(turn)}")
        is_pinned = "backup pin" in commands() and turn.change(f"backup pin {volume(turn)} {points[0]}").ok
        marker = write_marker(turn)
        turn.stack.disrupt(Guarantee.WEB)
        turn.stack.clean &= turn.change(f"volume restore --from {points[0]} {volume(turn)}").ok
        expect_marker(turn, marker, present=False)
        if is_pinned:
            turn.change(f"backup unpin {volume(turn)} {points[0]}")


@action("backup run, backup test", needs=("db",))
def try_backup(turn: Turn) -> None:
    """The running stack must not notice the test."""
    with backups(turn) as enabled:
        if enabled and run_backup(turn).ok:
            if not turn.change(f"backup test --role {turn.app.role} {turn.wait} {turn.app.name}").ok:
                turn.trial.tolerated_alarms.add("BACKUP_TEST_FAILED")


@action("backup disable, backup setup", scope="cluster", weight=0.5)
def pause_backups(turn: Turn) -> None:
    def latest() -> list[str]:
        return [one["id"] for one in turn.trial.get("backups").get("backups", [])[:1]]

    with backups(turn) as enabled:
        if not enabled:
            return
        had_backups = bool(latest())
        turn.change("backup disable --yes")
        turn.expect("backups are disabled", lambda: not is_enabled(turn.trial))
        if turn.run(setup_line(turn)).ok and had_backups:
            turn.expect("the earlier backups are listed again", latest, "data")


@action("backup restore", scope="cluster", weight=0.5)
def recover_nothing(turn: Turn) -> None:
    """While no machine is lost, every acknowledged row must survive. A faulty machine returns, so it is only listed."""
    with backups(turn) as enabled:
        if enabled:
            turn.change(f"backup restore --missing {'--yes' if turn.trial.calm else '--dry-run'}")


def remove_unused_directories(turn: Turn) -> None:
    """docs/RECOVERY.md: an old directory keeps its machine from storing another volume of that name."""
    for one in turn.trial.get("volumes").get("volumes", []):
        if one["state"] in ("moved", "set-aside"):
            turn.attempt(f"volume rm --role {one['role']} --machine {one['machine']} {one['name']}")


def recover_host(turn: Turn, owners: list[Turn]) -> None:
    trial, began = turn.trial, time.monotonic()
    if not run_backup(turn).ok:
        return
    machine = trial.bed.machine(home(turn.pick(*owners)))
    lost = [(one, db) for one in owners for db in one.app.databases if home(one, db) == machine.name]
    markers = [write_marker(owner) for owner in owners]
    trial.note(f"# {turn.label} fault on {machine.name}: it loses power until its volumes have been recovered")
    trial.faulty.add(machine.name)
    machine.power_cut()
    trial.forget_leader()
    trial.get("backups/recovery")  # It waits for an election.
    for owner, database in lost:
        trial.clients[owner.app.name].release_rows(database, began)
    recovery = turn.run("backup restore --missing --yes")
    if recovery.ok and any(home(*one) == machine.name for one in lost):
        raise Violation("success", "a recovery leaves a volume on the lost machine")
    # docs/reference/OFFER-OPERATIONS.md: forgetting a machine releases its dynamic reservations.
    for (_, subject), fact in trial.facts.items():
        if subject == f"reservation on {machine.name}":
            fact.record(recovery, None)
    machine.power_on()
    trial.eventually(lambda: rules.check_members(trial))
    for owner, marker in zip(owners, markers, strict=True):
        owner.strict = turn.strict
        expect_marker(owner, marker, present=(owner, "db") not in lost)
    remove_unused_directories(turn)


@fault()
def lost_host(turn: Turn) -> Iterator[bool]:
    """The host's databases must get the rows of the backup, and all others keep theirs, also after it returns."""
    yield False
    trial = turn.trial
    trial.lanes_done.wait()
    trial.calm = turn.strict = True
    while trial.undo:
        trial.undo.pop(0)()
    remove_unused_directories(turn)
    for stack in trial.stacks.values():
        if not stack.clean:
            repair(turn.on_behalf_of(stack, "h"))
        rules.settle(trial, stack)
        stack.disrupt()
    owners = [turn.on_behalf_of(stack) for stack in trial.stacks.values() if stack.app.has("db")]
    with backups(turn) as enabled:
        if enabled and owners:
            recover_host(turn, owners)
