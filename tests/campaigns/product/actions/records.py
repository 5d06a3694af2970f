# SPDX-License-Identifier: Apache-2.0
"""Commands that set or remove one record. Each is its own rival: a colleague acts while a response is lost."""

import base64
from collections.abc import Callable, Hashable
from typing import Any

from product.actions.workloads import in_image
from product.catalog import action
from product.turn import Turn


def set_record(turn: Turn, subject: str, read: Callable[[], Hashable], *choices: tuple[str, Hashable]) -> None:
    """Runs one of the commands, each of which comes with the value that it sets. The first one creates the record."""
    current = read()
    fact = turn.fact(subject, read, current)
    line, value = choices[0] if current is None else turn.pick(*(one for one in choices if one[1] != current))
    fact.record(turn.change(line), value)


def find(turn: Turn, path: str, **fields: object) -> Any:
    """The first entry of a list that has these fields, or an empty dictionary."""
    entries = [one for value in turn.trial.get(path).values() if isinstance(value, list) for one in value]
    return next((one for one in entries if isinstance(one, dict) and fields.items() <= one.items()), {})


@action("run, down", scope="role", weight=2, rivals=("plain-service",))
def plain_service(turn: Turn) -> None:
    name = f"{turn.app.owner}-tool"

    def read() -> Hashable:
        def has_settled() -> Any:
            service = find(turn, f"services/{name}", name=name)
            return [service] if service.get("status") != "removing" or not turn.trial.calm else None

        service = turn.trial.bed.until(f"the removal of {name}", has_settled, pause=0.3)[0]
        return service["command"].split()[-1] if service and service["status"] != "removing" else None

    seconds = str(turn.rng.randrange(10**5, 10**6))
    create = (f"run -d --name {name} {in_image(turn)} /part sleep {seconds}", seconds)
    line, value = (f"down -d {name}", None) if read() else create
    turn.fact("plain service", read).record(turn.change(line), value)


@action("secret set, secret rm", scope="role", rivals=("config-file",))
def config_file(turn: Turn) -> None:
    def read() -> Hashable:
        found = turn.trial.get(f"secrets/motd?role={turn.app.role}")
        return base64.b64decode(found.get("secrets", [found])[0].get("value", "")).decode() or None

    name = f"--role {turn.app.role} motd"
    store = f"secret set --config {name} {turn.file(f'motd-{turn.label}', turn.label)}"
    set_record(turn, "config", read, (store, turn.label), (f"secret rm {name}", None))


@action("image push, image rm", scope="role", rivals=("spare-image",))
def spare_image(turn: Turn) -> None:
    def read() -> Hashable:
        return bool(find(turn, "images", role=turn.app.role, name="spare:2")) or None

    remove = f"image rm --role {turn.app.role} spare:2"
    set_record(turn, "spare image", read, (turn.push_line("spare", "2"), True), (remove, None))


@action("role set, role reset, import mesos", scope="cluster", rivals=("role-weight",))
def role_weight(turn: Turn) -> None:
    weight = turn.rng.randrange(2, 100)
    set_record(
        turn,
        "role weight",
        lambda: find(turn, "roles", name="blue").get("weight", 1),
        (f"role set blue --weight {weight}", weight),
        (f"import mesos --apply -- mesos-master --weights=blue={weight + 1} --work_dir=/tmp/none", weight + 1),
        ("role reset blue", 1),
    )


@action("config set", scope="cluster", rivals=("configure",))
def configure(turn: Turn) -> None:
    choices = [(f"config set history_tasks {count}", count) for count in (300, 1000, 5000)]
    set_record(turn, "setting", lambda: turn.trial.get("config")["history_tasks"], *choices)


@action("reservation add, reservation release", scope="cluster", rivals=("reserve",))
def reserve(turn: Turn) -> None:
    host = turn.trial.hosts.machines[0].name
    choices = (f"reservation add {host} green mem:64", True), (f"reservation release {host} green", None)
    set_record(turn, f"reservation on {host}", lambda: bool(find(turn, "reservations", role="green")) or None, *choices)


@action("user add, user import, user grant, user revoke, user token, user rm", scope="cluster", rivals=("guest",))
def guest(turn: Turn) -> None:
    def read() -> Hashable:
        user = find(turn, "users", name="guest")
        return ("operate" if "operate" in str(user) else "view") if user else None

    credentials = turn.file("credentials", "guest a-long-imported-secret\n")
    choices = {
        None: [("user add guest view", "view"), (f"user import {credentials} view", "view")],
        "view": [("user grant guest operate", "operate"), ("user token guest", "view"), ("user rm guest", None)],
        "operate": [("user revoke guest operate", "view"), ("user rm guest", None)],
    }
    line, value = turn.pick(*choices[read()])
    turn.fact("user", read).record(turn.change(line), value)


@action("join-token create, join-token revoke", scope="cluster", weight=0.5)
def join_token(turn: Turn) -> None:
    def tokens() -> set[int]:
        return {one["id"] for one in turn.trial.get("join-tokens").get("tokens", [])}

    before = tokens()
    turn.change("join-token create --agent", may_fail=True)  # A resend cannot show the token again.
    turn.expect("one token is created", lambda: len(tokens() - before) == 1)
    for number in tokens() - before:
        turn.run(f"join-token revoke {number}")
