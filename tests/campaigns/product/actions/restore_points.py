# SPDX-License-Identifier: Apache-2.0
"""Snapshots, restores and the trash. See docs/reference/RESTORE-POINTS.md."""

import contextlib
import json
import re
import time
from collections.abc import Iterator

from product import rules
from product.actions.deployments import edit, history, record_return, submit
from product.actions.volumes import home, volume
from product.catalog import action
from product.model import Guarantee, Outcome, Violation
from product.remedies import follow_flags, help_of
from product.turn import COLLEAGUE, Turn


def is_supported(turn: Turn) -> bool:
    turn.is_old = False
    return "--purge" in help_of("volume rm")


def acknowledged(turn: Turn) -> set[str]:
    return set(turn.trial.clients[turn.app.name].rows["db"])


def result(outcome: Outcome, key: str) -> str:
    return json.loads(outcome.stdout)["volumes"][0].get(key, "") if outcome.ok else ""


def ask(turn: Turn, request: str) -> str:
    return rules.ask_site(turn.trial, turn.stack, turn.trial.addresses()[0], f"db {request}")


def write_marker(turn: Turn) -> str:
    """Writes a row that the client's ledger does not contain."""
    row = str(10**6 + turn.step.number)
    if turn.strict:
        turn.trial.eventually(lambda: ask(turn, f"put {row}"))
    return row


def expect_marker(turn: Turn, row: str, present: bool) -> None:
    if turn.strict:
        what = "an undone restore brings the later rows back" if present else "a restore removes the later rows"
        turn.expect(what, lambda: (row in ask(turn, "rows").split()) == present, "data" if present else "success")
        turn.trial.eventually(lambda: rules.check_rows(turn.trial, turn.stack))


@contextlib.contextmanager
def rewinding(turn: Turn) -> Iterator[None]:
    """Rows that are written from now on may be undone, until no restore is in progress. Earlier rows must survive."""
    trial, client = turn.trial, turn.trial.clients[turn.app.name]

    def check_finished() -> None:
        for database in turn.app.databases:
            if running := [one for one in trial.volumes(turn.stack, database) if "restore_job" in one]:
                raise Violation("availability", "a restore does not end", running)

    def resume() -> None:
        trial.eventually(check_finished)
        client.rewinds -= 1

    client.rewinds += 1
    try:
        yield
    finally:
        if trial.calm:
            resume()
        else:
            trial.undo.append(resume)


@action("volume snapshot, volume save, volume rm", weight=2, needs=("db",))
def snapshot(turn: Turn) -> None:
    """No request may fail meanwhile."""
    if not is_supported(turn):
        return
    rows, file = acknowledged(turn), turn.directory / f"snapshot{turn.label}.tar"
    point = result(turn.change(f"volume snapshot --json {volume(turn)}"), "point")
    source = turn.pick(f"--from {point}", "--snapshot")
    if point and turn.run(f"volume save {source} {volume(turn)} {file.name}").ok and turn.trial.calm:
        if missing := rows.difference(file.read_text(errors="replace").replace("\0", " ").split()):
            raise Violation("data", "a snapshot lacks acknowledged rows", sorted(missing))
    if point and turn.pick(True, False):
        turn.run(f"volume rm --purge --point {point} {volume(turn)}")


@action("volume snapshot, volume restore", weight=2, needs=("db",))
def restore(turn: Turn) -> None:
    if not is_supported(turn):
        return
    with rewinding(turn):
        if not (point := result(turn.run(f"volume snapshot --json {volume(turn)}"), "point")):
            return
        marker = write_marker(turn)
        turn.stack.disrupt(Guarantee.WEB)
        outcome = turn.change(f"volume restore --json --from {point} {volume(turn)}")
        expect_marker(turn, marker, present=False)
        if outcome.ok and turn.pick(True, False):
            outcome = turn.run(f"volume restore --from {result(outcome, 'replaced')} {volume(turn)}")
            expect_marker(turn, marker, present=True)
        turn.stack.clean &= outcome.ok


@action("volume restore, volume rm", needs=("db",))
def restore_as(turn: Turn) -> None:
    """Restoring under another name does not affect the database."""
    name, turn.user = f"copy{turn.label}", COLLEAGUE
    if is_supported(turn) and turn.run(f"volume snapshot --role {turn.app.role} --stack {turn.app.name}").ok:
        if turn.change(f"volume restore --as {name} {volume(turn)}").ok:
            turn.run(f"volume rm --purge --role {turn.app.role} {name}")


@action("up, stack rollback", weight=2, needs=("db", "migrate", "backup"))
def roll_back_data(turn: Turn) -> None:
    stack, previous = turn.stack, edit(turn)
    if not is_supported(turn) or not submit(turn.on_behalf_of(stack, "p", previous), previous, f"up {turn.wait}").ok:
        return
    with rewinding(turn):
        author = turn.on_behalf_of(stack, "m")
        author.is_old, author.strict = False, turn.strict
        if not submit(author, edit(author), f"up {turn.wait}").ok:
            return
        marker = write_marker(turn)
        stack.disrupt()
        outcome = turn.change("stack rollback --with-data", may_fail=True)
        record_return(turn, outcome, previous.number)
        expect_marker(turn, marker, present=False)
        if turn.strict and turn.pick(True, False):
            outcome = turn.attempt(re.findall(r"conclave (stack rollback .*--with-data.*)", outcome.stderr)[0])
            record_return(turn, outcome, author.label)
            expect_marker(turn, marker, present=True)
        stack.clean = outcome.ok


@action("compose down, stack rollback", weight=1.5, needs=("db",))
def undo_removal(turn: Turn) -> None:
    stack = turn.stack
    if not is_supported(turn) or not stack.clean or not home(turn):
        return
    latest = history(turn)["revisions"][0]
    if latest["action"] != "up" or latest.get("message") != stack.files.number:
        return
    stack.withdraw()
    stack.tag.permit(None)
    with rewinding(turn):
        outcome = turn.run("compose down -v --yes")
        if outcome.ok:
            outcome = follow_flags(turn, turn.change("stack rollback", may_fail=True), "--from-files")
            record_return(turn, outcome, None)
            turn.require(outcome)
        stack.emptied_at = time.monotonic()
    stack.promised = outcome.ok
    for database in [] if outcome.ok else turn.app.databases:
        turn.trial.clients[turn.app.name].release_rows(database)  # The next deployment may start empty.
