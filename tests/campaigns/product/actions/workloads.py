# SPDX-License-Identifier: Apache-2.0
"""Work that ends: jobs, batches, frameworks, and commands in or beside a service."""

import re
from typing import Any

from product.actions.volumes import bring_together
from product.applications import BASE_IMAGE
from product.catalog import action
from product.model import Violation
from product.turn import Process, Turn


@action("job run", weight=2, needs=("db", "reader"))
def run_reader(turn: Turn) -> None:
    def last_run() -> Any:
        return turn.trial.services(turn.stack).get("reader", {}).get("last_run", {})

    if not bring_together(turn):
        return
    turn.expect("the previous run ends", lambda: last_run().get("result") not in ("waiting", "running"))
    before = last_run()
    turn.change(f"job run {turn.app.name}-reader")
    turn.expect("the job reads all volumes", lambda: (run := last_run()) != before and run["result"] == "finished")


def one_off(turn: Turn) -> str:
    return turn.pick("stack run -T", "compose run --rm -T") + " --beside-exclusive" * turn.app.has("exclusive")


@action("stack run, compose run", weight=2, needs=("db",))
def one_off_read(turn: Turn) -> None:
    acknowledged = set(turn.trial.clients[turn.app.name].rows["db"])
    outcome = turn.change(f"{turn.pick(one_off(turn), 'compose exec -T')} db /part read /data/rows")
    if outcome.ok and (lost := acknowledged.difference(outcome.stdout.split())):
        raise Violation("data", "a one-off command does not see acknowledged rows", f"{outcome.line}: {len(lost)}")


@action("stack run, compose run", needs=("db",))
def one_off_write(turn: Turn) -> None:
    """docs/reference/COMPOSE-COMMANDS.md#volumes-and-exclusive-copies"""
    turn.is_old = False
    line = f"{one_off(turn)} db /part write /data/note {turn.label}"
    outcome = turn.attempt(line)
    if not turn.strict:
        return
    if outcome.ok:
        raise Violation("data", "a one-off command wrote to the volume of a running database", outcome)
    advised = re.search(r"((?:stack|compose) run .*--write.*/part write \S+ \w+)", outcome.stderr)
    if not advised or not turn.attempt(advised[1]).ok:
        raise Violation("remedies", "a command that fails on a read-only volume gets no working remedy", outcome)


@action("compose exec", weight=2, needs=("worker", "linked-mount"))
def write_through_mount(turn: Turn) -> None:
    turn.run(f"compose exec -T worker /part write /files/public/page {turn.label}")
    outcome = turn.run("compose exec -T worker /part read /public/page")
    if turn.strict and outcome.stdout.strip() != turn.label:
        raise Violation("data", "a write is not visible through another mount of the same directory", outcome)


def in_image(turn: Turn) -> str:
    return f"--role {turn.app.role} --image {BASE_IMAGE}"


@action("batch run, batch hold, batch release, batch cancel, batch retry, batch rm", scope="role")
def batch(turn: Turn) -> None:
    name = f"batch{turn.label}x"

    def listed() -> list[Any]:
        return turn.trial.get(f"batches?name={name}").get("batches", [])

    flags = f"-d --hold --retries 20 --name {name} --array 1-2 {in_image(turn)}"
    if not turn.change(f"batch run {flags} /part sleep 1").ok:
        return
    turn.expect("the batch exists once", lambda: len(listed()) == 1)
    verbs = turn.pick(["release"], ["hold", "release"], ["release", "cancel", "wait", "retry"])
    if not [turn.attempt(f"batch {verb} {name}") for verb in verbs][-1].ok or "cancel" in verbs:
        return

    def finish() -> None:
        if turn.trial.calm and listed() and "MASTERS_ROLLED_BACK" not in turn.trial.tolerated_alarms:
            turn.strict = True
            turn.run(f"batch wait {name}")
            turn.run(f"batch rm {name}")
            turn.expect("the batch is removed", lambda: not listed())

    finish()
    turn.trial.undo.append(finish)


@action("run", scope="role")
def run_command(turn: Turn) -> None:
    """Without a name, `conclave run` is a Mesos framework."""
    outcome = turn.run(f"run {in_image(turn)} /part read /build")
    if outcome.ok and outcome.stdout != "1":
        raise Violation("success", "run exited with 0 without the command's output", outcome)


@action("run, framework teardown", scope="role", weight=0.5)
def tear_down_framework(turn: Turn) -> None:
    def frameworks() -> set[str]:
        listed = turn.trial.get("frameworks?live=1").get("frameworks", [])
        return {one["id"] for one in listed if one.get("principal") == turn.app.owner}

    def during(process: Process) -> None:
        turn.expect("the framework subscribes", lambda: frameworks() - before)
        turn.user = ""
        for framework in frameworks() - before:
            turn.run(f"framework teardown {framework}")
        turn.expect("the framework ends", lambda: process.poll() is not None)
        process.kill()

    before = frameworks()
    outcome = turn.attempt(f"run {in_image(turn)} /part sleep 999", during)
    if outcome.ok:
        raise Violation("success", "run exited with 0 although its framework was removed", outcome)
