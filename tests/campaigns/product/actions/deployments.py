# SPDX-License-Identifier: Apache-2.0
"""Deployments and rollbacks of whole stacks, with builds, secrets and mistakes."""

import dataclasses
import json
from collections.abc import Hashable
from typing import Any

from product import rules
from product.applications import BASE_IMAGE, INVALID, MISTAKES, Release, compose_file, daemon, route
from product.catalog import action
from product.model import Guarantee, Outcome, Violation
from product.remedies import follow_flags, help_of
from product.turn import Turn

RENAMED = "renamed"
RIVALS = ("deploy", "stack-rollback") * 2 + ("update", "scale", "restart", "kill-task", "move-volume", "rotate-secret")


def edit(turn: Turn, **changes: Any) -> Release:
    release = dataclasses.replace(turn.stack.files, number=turn.label, **changes)
    turn.check_out(release)
    return release


def up_line(turn: Turn) -> str:
    compose = f"compose up -d --wait --wait-timeout {turn.trial.patience:.0f}"
    line = turn.pick(f"up {turn.wait}", compose, f"{compose} --build")
    return line + turn.pick("", "", " --atomic", " --remove-orphans")


def submit(turn: Turn, release: Release, line: str, may_fail: bool = False) -> Outcome:
    """Deploys the release that is checked out, and updates the model."""
    stack, app = turn.stack, turn.app
    builds = app.has("build") and (line.startswith("up") or "--build" in line)
    if release.schema != stack.schema:
        stack.disrupt(Guarantee.WEB)  # docs/reference/STORAGE.md#how-volumes-affect-updates-and-failures
        stack.schema = None
    images: set[Hashable] = {release.image.rpartition(":")[2]}
    if app.has("build"):
        images = {release.number} if builds else {tag or release.number for tag in stack.tag.allowed}
    if not release.flaw:
        stack.builds[release.number] = images
    if "up" in line.split():
        line += f" --message {release.number}"
    outcome = turn.change(line, may_fail, builds)
    outcome.rejected |= release.flaw in INVALID
    outcome.unordered |= line.startswith("up -d")
    stack.tag.record(outcome, *images)
    if turn.is_old or not line.startswith("compose") and not outcome.is_void:
        stack.tag.permit(*images)  # docs/reference/STACK-REVISIONS.md#overlapping-deployments
    stack.release.record(outcome, release.number)
    stack.build.record(outcome, *images)
    if app.has("secret"):
        stack.secret.record(outcome, *(stack.stored_secret.allowed if app.has("external-secret") else [release.secret]))
    if not outcome.is_void:
        stack.clean = outcome.is_certain and not release.flaw
        stack.promised |= stack.clean
        stack.schema = release.schema if stack.clean else None
    if stack.clean and not outcome.is_void:
        stack.files, stack.was_rolled_back = release, False
    return outcome


def repair(turn: Turn) -> None:
    """Deploys a correct release. Without a fault, that must work whatever has happened before."""
    turn.run(turn.push_line("part", "1"))
    submit(turn, edit(turn, image=BASE_IMAGE), turn.pick(f"up {turn.wait}", "compose up -d --wait"))


@action("up, compose up, image push", weight=5, rivals=RIVALS)
def deploy(turn: Turn) -> None:
    changes = turn.pick({}, {}, {"schema": turn.label}, {"secret": turn.label}, {"replicas": turn.pick(1, 2)})
    if not turn.app.has("build"):
        is_pushed = turn.pick(True, False) and turn.run(turn.push_line("web", turn.label)).ok
        changes["image"] = f"images.conclave/web:{turn.label}" if is_pushed else BASE_IMAGE
    submit(turn, edit(turn, **changes), up_line(turn))


@action("up")
def deploy_detached(turn: Turn) -> None:
    """docs/reference/UPDATES.md#deploy-before-a-push"""
    turn.is_old = False
    release = edit(turn, image=f"images.conclave/web:{turn.label}")
    submit(turn, release, "up -d")
    if not turn.app.has("build") and not turn.run(turn.push_line("web", turn.label)).ok:
        turn.stack.withdraw()
    if turn.strict and turn.pick(True, False):
        turn.expect("the deployment completes", lambda: history(turn)["revisions"][0]["status"] == "deployed")
        turn.stack.release.allowed = {release.number}
        turn.stack.clean, turn.stack.files = True, release


def deploy_flawed(turn: Turn, service: str, flaw: str) -> None:
    """The update must fail, and the previous release must keep serving or come back."""
    if not turn.strict:
        turn.stack.withdraw()
    outcome = submit(turn, edit(turn, flawed_service=service, flaw=flaw), up_line(turn), may_fail=True)
    if outcome.ok and turn.strict:
        raise Violation("success", f"a deployment that cannot work ({flaw}) exited with 0", outcome)
    if turn.strict and (service == "web" or "--atomic" in outcome.line):
        turn.stack.release.allowed.discard(turn.label)


@action("up, compose up", weight=2)
def deploy_mistake(turn: Turn) -> None:
    service, mistake = turn.pick("web", *turn.app.databases * 2), turn.pick(*MISTAKES)
    turn.stack.action += f" ({mistake})"
    deploy_flawed(turn, service, mistake)


@action("up, compose up", weight=1.5)
def deploy_broken(turn: Turn) -> None:
    choices = [("web", "crash"), ("web", "unhealthy")]
    if turn.app.has("db", "migrate"):
        choices.append(("migrate", "crash"))
    if turn.app.has("db") and not turn.app.has("unchecked-db"):
        choices.append(("db", turn.pick("crash", "unhealthy")))
    service, flaw = turn.pick(*choices)
    if service == "db":
        turn.stack.disrupt(Guarantee.WEB)
    deploy_flawed(turn, service, flaw)


@action("up, compose up")
def deploy_invalid(turn: Turn) -> None:
    def state() -> object:
        secret = turn.trial.get(f"secrets/{turn.app.name}_token?role={turn.app.role}")
        return turn.trial.fingerprint(turn.stack), secret

    before = state()
    release = edit(turn, flawed_service="web", flaw=turn.pick(*INVALID), secret=turn.label)
    outcome = submit(turn, release, up_line(turn), may_fail=True)
    if outcome.ok or turn.strict and state() != before:
        raise Violation("success", "an invalid file changed the stack", f"{before} became {state()}; {outcome}")


@action("up", weight=0.4)
def deploy_exiting(turn: Turn) -> None:
    """The release passes its health check, but exits with 0 every few seconds."""
    turn.stack.withdraw()
    turn.attempt(f"down {turn.app.name}-web")  # An update would notice the first exit, and roll back.
    if submit(turn, edit(turn, flawed_service="web", flaw="exit"), up_line(turn), may_fail=True).ok and turn.strict:
        rules.watch_outage(turn.trial, turn.stack)


@action("up")
def rename_service(turn: Turn) -> None:
    """Renames a service, and then undoes that. See docs/reference/UPDATES.md#renamed-services."""
    if not turn.strict:
        return
    name, release = turn.pick("web", *turn.app.databases), edit(turn)
    file = compose_file(turn.app, release)
    services = file["services"]
    services[RENAMED] = services.pop(name) | {"networks": {"default": {"aliases": [name]}}}
    for needs in (one["depends_on"] for one in services.values() if name in one.get("depends_on", {})):
        needs[RENAMED] = needs.pop(name)
    if name != "web" or release.schema != turn.stack.schema:
        turn.stack.disrupt(Guarantee.WEB)
    line = f"up {turn.wait} --remove-orphans{turn.pick('', ' --atomic')}"
    turn.run(f"{line} --message {RENAMED} -f {turn.file('renamed.yaml', json.dumps(file))}")
    submit(turn.on_behalf_of(turn.stack, release=release), release, line)


@action("compose build", needs=("build",))
def build(turn: Turn) -> None:
    edit(turn)
    turn.stack.tag.record(turn.change("compose build"), turn.label)


@action("compose pull", weight=0.5)
def pull(turn: Turn) -> None:
    edit(turn, image=BASE_IMAGE)
    turn.change("compose pull --ignore-buildable")


def history(turn: Turn) -> Any:
    return turn.trial.get(f"stacks/{turn.app.name}/history?role={turn.app.role}")


def keep_secrets(turn: Turn) -> str:
    is_supported = not turn.is_old and "--keep-secrets" in help_of("rollback")
    return " --keep-secrets" if turn.rng.random() < 0.3 and is_supported and turn.stack.clean else ""


def record_return(turn: Turn, outcome: Outcome, release: str | None) -> None:
    """Notes a rollback to `release`, which is None if the model cannot tell."""
    stack = turn.stack
    stack.was_rolled_back = True
    if release and "push" not in outcome.output:  # docs/reference/IMAGE-STORE.md#remove-the-images-of-old-versions
        turn.require(outcome)
    if "--keep-secrets" not in outcome.line:
        stack.secret.forget()
    if release in stack.builds:
        stack.release.record(outcome, release)
        stack.build.record(outcome, *stack.builds[release])
    else:
        stack.release.forget()
        stack.build.forget()
        stack.withdraw()


@action("stack rollback", weight=3)
def stack_rollback(turn: Turn) -> None:
    stack, listed = turn.stack, history(turn)
    revisions = {one["revision"]: one for one in listed.get("revisions", []) if one["status"] == "deployed"}
    if listed.get("rollback_to") not in revisions:
        return
    number = turn.pick(listed["rollback_to"], turn.pick(*sorted(revisions)[:-1] or revisions))
    release = revisions[number].get("message")
    if any(one["name"].endswith(RENAMED) for one in revisions[number].get("services", [])):
        return  # The model knows each service by one name.
    is_sound = release in stack.builds and revisions[number]["action"] == "up"
    stack.disrupt(Guarantee.WEB if is_sound else Guarantee.NONE)
    target = "" if stack.clean and number == listed["rollback_to"] else f" --to {number}"
    target += keep_secrets(turn)
    flags = "--force", "--from-files", "--skip-unreachable-data"
    outcome = follow_flags(turn, turn.change(f"stack rollback{target}", may_fail=True), *flags)
    if "--from-files" in outcome.line:
        stack.secret.permit((turn.directory / "token").read_text())
    record_return(turn, outcome, release if is_sound else None)
    stack.schema = None
    stack.clean = outcome.ok and is_sound
    stack.promised |= stack.clean


@action("secret set", weight=3, needs=("secret", "external-secret"))
def rotate_secret(turn: Turn) -> None:
    stack = turn.stack
    outcome = turn.change(f"secret set {turn.wait} --role {turn.app.role} token {turn.file('new-token', turn.label)}")
    stack.stored_secret.record(outcome, turn.label)
    stack.secret.record(outcome, turn.label)
    stack.clean &= outcome.ok


@action("up, down", needs=("route",))
def duplicate_route(turn: Turn) -> None:
    """docs/reference/TRAEFIK.md#duplicate-routes: a second stack is accepted, and the owner keeps the route."""
    app = turn.app
    web = daemon("web", labels=route(app), expose=[8000]) | {"x-role": app.role}
    flags = f"-p green{turn.label} -f {turn.file('green.yaml', json.dumps({'services': {'web': web}}))}"

    def owners() -> set[str]:
        routers = turn.trial.get("traefik").get("http", {}).get("routers", {})
        return {name.partition(":")[0] for name, one in routers.items() if f"{app.name}.example" in one["rule"]}

    turn.change(f"up {turn.wait} {flags}")
    turn.expect("the running stack keeps its route", lambda: owners() == {f"{app.name}-web"})
    turn.finish_with(f"down {flags}")


@action("image prune", weight=0.5)
def prune_images(turn: Turn) -> None:
    if any(app.role.startswith(f"{turn.app.role}/") for app in turn.trial.plan.applications):
        return  # It would remove images that the child role's user has just pushed.
    outcome = turn.change(f"image prune --role {turn.app.role}")
    turn.stack.tag.permit(None, *turn.stack.tag.past)
    turn.stack.files = dataclasses.replace(turn.stack.files, image=BASE_IMAGE)
    if spare := turn.trial.facts.get((turn.app.name, "spare image")):
        spare.record(outcome, None)
    turn.finish_with(turn.push_line("part", "1"))
