# SPDX-License-Identifier: Apache-2.0
"""Commands for the running services of a stack."""

from product.actions.deployments import edit, keep_secrets, record_return, submit
from product.catalog import action
from product.model import Guarantee, Violation
from product.turn import Turn


def any_server(turn: Turn) -> str:
    """Chooses a service to restart. Only `web` has rolling updates without downtime."""
    service = turn.pick("web", *turn.app.databases)
    if service != "web":
        turn.stack.disrupt(Guarantee.WEB)
    return service


def tasks(turn: Turn, service: str) -> set[str]:
    return {copy["task"] for copy in turn.trial.copies(f"{turn.app.name}-{service}")}


@action("scale", weight=2)
def scale(turn: Turn) -> None:
    count = turn.pick(1, 2, 3)
    turn.stack.clean &= turn.change(f"scale {turn.wait} {turn.app.name}-web {count}").ok
    turn.expect("the service has that many copies", lambda: len(tasks(turn, "web")) == count)


@action("compose scale", weight=0.5)
def compose_scale(turn: Turn) -> None:
    count = turn.pick(1, 2)
    submit(turn, edit(turn), f"compose scale web={count}")
    turn.expect("the service has that many copies", lambda: len(tasks(turn, "web")) == count)


@action("update")
def update(turn: Turn) -> None:
    stack = turn.stack
    if stack.clean:
        stack.builds[turn.label] = set(stack.build.allowed)
    outcome = turn.change(f"update {turn.wait} -e RELEASE={turn.label} {turn.app.name}-web")
    stack.release.record(outcome, turn.label)
    stack.clean &= outcome.ok


def releases_by_version(turn: Turn) -> dict[int, str]:
    versions = turn.trial.get(f"services/{turn.app.name}-web").get("versions", [])
    return {one["version"]: one["spec"]["environment"]["RELEASE"] for one in versions}


@action("rollback")
def rollback(turn: Turn) -> None:
    others = turn.stack.builds.keys() - turn.stack.release.allowed
    earlier = [(version, release) for version, release in releases_by_version(turn).items() if release in others]
    if earlier:
        version, release = turn.pick(*earlier)
        line = f"rollback {turn.wait} --to {version}{keep_secrets(turn)} {turn.app.name}-web"
        outcome = turn.change(line, may_fail=True)
        record_return(turn, outcome, release)
        turn.stack.clean &= outcome.ok


@action("restart, compose restart")
def restart(turn: Turn) -> None:
    service = any_server(turn)
    before = tasks(turn, service)
    line = turn.pick(f"restart {turn.wait} {turn.app.name}-{service}", f"compose restart {service}")
    turn.stack.clean &= turn.change(line).ok
    turn.expect("every copy is replaced", lambda: not before & tasks(turn, service))


@action("rebalance", weight=0.5)
def rebalance(turn: Turn) -> None:
    turn.stack.clean &= turn.change(f"rebalance {turn.wait} {turn.app.name}-web").ok


@action("task kill")
def kill_task(turn: Turn) -> None:
    service = any_server(turn)
    if running := sorted(tasks(turn, service)):
        turn.stack.disrupt()
        turn.user = ""
        turn.stack.clean &= turn.change(f"task kill {running[0]}").ok
        turn.expect("the task ends", lambda: running[0] not in tasks(turn, service))


@action("stop, compose stop, compose kill, compose start")
def stop_and_start(turn: Turn) -> None:
    stack, service, was_clean = turn.stack, any_server(turn), turn.stack.clean
    stack.withdraw()
    stopped = turn.change(turn.pick("stop", f"stop {service}", "compose stop", f"compose kill {service}"))
    turn.expect("the service stops", lambda: not tasks(turn, service))
    if turn.rng.random() < 0.8:
        stack.promised = stack.clean = turn.run("compose start --wait").ok and stopped.ok and was_clean


@action("down, compose down, compose rm, compose create")
def down(turn: Turn) -> None:
    stack, was_clean = turn.stack, turn.stack.clean
    stack.withdraw()
    line = turn.pick("down", "down", "down --purge", "compose down", "compose rm -fs web")
    outcome = turn.change(line)
    turn.expect("the service is removed", lambda: "web" not in turn.trial.services(stack))
    stack.tag.permit(None)
    if line == "down" and outcome.ok and was_clean:
        stack.secret.permit(stack.files.secret)
        stack.promised = stack.clean = turn.run("stack rollback --from-files").ok
    elif turn.pick(True, False):
        submit(turn, edit(turn), "compose create")
        stack.withdraw()


@action("up, compose up, compose down, stack rollback")
def dry_run(turn: Turn) -> None:
    def state() -> object:
        return turn.trial.fingerprint(turn.stack), tasks(turn, "web")

    before, web = state(), turn.trial.services(turn.stack).get("web")
    edit(turn, schema=turn.label, secret=turn.label)
    compose = f"compose --dry-run {turn.pick('up -d --build', 'down -v --yes', 'stop', 'restart', 'kill', 'build')}"
    outcome = turn.attempt(turn.pick("up --plan", "stack rollback --plan", compose, compose))
    if web and (running := sorted(tasks(turn, "web"))):
        kill = ("POST", "commands/task_kill", {"framework_id": web["framework"], "task_id": running[0]})
        service = f"services/{web['name']}"
        method, path, body = turn.pick(kill, ("POST", f"{service}/scale", {"count": 0}), ("DELETE", service, {}))
        turn.api(method, f"{path}?dry_run=1", body)
    if turn.strict and state() != before:
        raise Violation("success", "a dry run changed the stack", f"{before} became {state()}; {outcome}")
