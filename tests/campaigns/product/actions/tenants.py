# SPDX-License-Identifier: Apache-2.0
"""Mistakes of one tenant that must not affect another."""

import json

from product.applications import MISTAKES, daemon, route
from product.catalog import action
from product.model import Violation
from product.turn import Turn


@action("down, stop, scale, stack rollback, secret set, up", weight=2)
def wrong_role(turn: Turn) -> None:
    """A user of another role types a command for this stack, or deploys a file with its name, port or route."""
    app, before = turn.app, turn.trial.fingerprint(turn.stack)
    turn.user, own_role = ("ada", "red") if app.owner == "bob" else ("bob", "blue")
    lines = ["down", "compose stop", f"scale {app.name}-web 0", "stack rollback", "compose down -v --yes"]
    lines += [f"secret set --role {app.role} token compose.yaml", f"image prune --role {app.role}"]
    lines += [f"down --purge -p {app.name} --role {own_role}"]
    if turn.stack.clean:
        keys = {"labels": route(app)} if app.has("route") else {"ports": [f"{app.port}:8000"]}
        file = turn.file("copied.yaml", json.dumps({"services": {"web": daemon("web", **keys)}}))
        lines += [f"up -d --take-over --take-route --role {own_role} -f {file} -p {one}" for one in (app.name, "twin")]
    outcome = turn.attempt(turn.pick(*lines))
    is_accepted = outcome.ok and outcome.line.startswith(("up", "secret", "scale"))
    if is_accepted or turn.strict and turn.trial.fingerprint(turn.stack) != before:
        raise Violation("separation", "a user changed a stack of another role", outcome)


@action("up", scope="role", weight=0.3)
def failing_child_roles(turn: Turn) -> None:
    """Services in many child roles have problems for the rest of the round. Other users must still get alerts."""
    service = daemon("web", **MISTAKES["constraint"])
    services = {f"s{index}": service | {"x-role": f"{turn.app.role}/team{index}"} for index in range(12)}
    flags = f"-p noise{turn.label} -f {turn.file('noise.yaml', json.dumps({'services': services}))}"
    turn.change(f"up -d {flags}")
    turn.trial.undo.append(lambda: turn.attempt(f"down {flags}"))
