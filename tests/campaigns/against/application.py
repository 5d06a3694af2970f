# SPDX-License-Identifier: Apache-2.0
"""The stack `shop`, whose features a seed draws, and unrelated stacks."""

import dataclasses
import json
import pathlib
from typing import Any

from product.applications import NEVER, Definition, daemon, health_check, merged, part

from against.hosts import PINNED_CPUS, STORAGE

PORT = 8080
IMAGES = "web", "db", "queue", "tools"  # Placement depends on which services have the same image.
FLAGS = "/mnt/flags"

# The probability of each feature. Every application has the services `web` and `db`.
FEATURES = {
    "unchecked-db": 0.3,  # `db` has no health check
    "slow-db": 0.2,
    "queue": 0.3,  # a second dependency with a volume
    "silent-port": 0.15,  # a dependency without a health check that never listens on its exposed port
    "backup": 0.3,  # a long-running service that depends on `db`, with a volume for dumps
    "migrate": 0.3,
    "report": 0.2,  # a scheduled job that reads the volume of `db`
    "worker": 0.3,  # depends on `web`
    "gallery": 0.15,  # reads a host path on an optional disk
    "recorder": 0.1,  # writes a host path on that disk
    "warehouse": 0.1,  # has a volume that takes much of its disk
    "build": 0.15,
    "secret": 0.4,
    "config": 0.3,  # a relative mount
    "snapshots": 0.25,  # x-backup
    "restart-always": 0.2,
    "reservations": 0.3,  # The scheduler packs services that reserve memory, and spreads the others.
    "plain": 0.1,  # a file for Docker Compose, which has `deploy` and `expose` only where it must
    "git": 0.3,  # Each edit is a commit.
}


@dataclasses.dataclass(frozen=True)
class Files:
    """One edit of the application. A change of a text field changes the service that uses it."""

    features: frozenset[str]
    web: str = "0"
    db: str = "0"
    worker: str = "0"
    secret: str = "0"
    config: str = "0"
    replicas: int = 1
    web_delay: int = 0
    flaw: str = ""  # of `web`: $FLAW in part.c
    has_legacy: bool = False  # a service with a volume that a later edit drops


def service(image: str, command: str, is_pinned: bool = False, **keys: Any) -> Definition:
    common: Definition = {"image": f"images.conclave/{image}:1"}
    if is_pinned:
        placement = {"constraints": [f"node.hostname == {STORAGE}"]}
        common["deploy"] = {"placement": placement, "resources": {"reservations": {"cpus": PINNED_CPUS}}}
    if command.split()[0] in ("migrate", "read"):
        return merged(part(command, **common), keys)
    return merged(daemon(command, **common) | {"x-drain": "0s"}, keys)


def needs(**conditions: str) -> Definition:
    return {name: {"condition": f"service_{condition}"} for name, condition in conditions.items()}


def optional_services(files: Files) -> dict[str, Definition]:
    """By the feature that adds each."""
    idle = "sleep 99999"
    return {
        "queue": service("queue", "db", volumes=["queue:/data"], healthcheck=health_check()),
        "silent-port": service("tools", idle, expose=[9000]),
        "backup": service("tools", idle, volumes=["dumps:/dumps"], depends_on=["db"]),
        "migrate": service("tools", "migrate db", environment={"RELEASE": files.web}, depends_on=needs(db="healthy")),
        "report": service("tools", "read /data/rows", volumes=["db:/data:ro"]) | {"x-schedule": {"cron": NEVER}},
        "worker": service("tools", idle, environment={"RELEASE": files.worker}, depends_on=["web"]),
        "gallery": service("tools", idle, True, volumes=["/mnt/media/photos:/photos:ro"]),
        "recorder": service("tools", idle, True, volumes=["/mnt/media/recordings:/recordings"]),
        "warehouse": service("tools", idle, True, volumes=["warehouse:/data"]),
    }


def apply_style(definition: Definition, features: frozenset[str]) -> Definition:
    deploy = definition.pop("deploy", {})
    if "plain" in features:
        deploy = {key: deploy[key] for key in ("placement", "resources") if key in deploy}
    if "reservations" in features:
        deploy = merged(deploy, {"resources": {"reservations": {"memory": "64M"}}})
    return definition | ({"deploy": deploy} if deploy else {})


def compose_file(files: Files) -> Definition:
    has = files.features.__contains__
    services = {name: one for name, one in optional_services(files).items() if has(name)}
    settings = {"SCHEMA": files.db, "DELAY": "2" if has("slow-db") else "0"}
    db = services["db"] = service("db", "db", environment=settings, volumes=["db:/data"])
    if has("unchecked-db") or not has("plain"):
        db["expose"] = [8000]
    if not has("unchecked-db"):
        db["healthcheck"] = health_check()
    conditions = {"db": "healthy", "queue": "healthy", "silent-port": "healthy", "migrate": "completed_successfully"}
    web = services["web"] = service(
        "web",
        "web",
        environment={"RELEASE": files.web, "DELAY": str(files.web_delay)},
        ports=[f"{PORT}:8000"],
        healthcheck=health_check(),
        scale=files.replicas,
        depends_on=needs(**{name: condition for name, condition in conditions.items() if name in services}),
    )
    file: Definition = {"name": "shop"}
    if files.has_legacy:
        services["legacy"] = service("tools", "sleep 99999", volumes=["legacy:/data"])
    if has("build"):
        del web["image"]
        web["build"] = "web"
    if has("secret"):
        web["secrets"], file["secrets"] = ["token"], {"token": {"file": "./token"}}
    if has("config"):
        web["volumes"] = ["./config:/config:ro"]
    if has("snapshots"):
        file["x-backup"] = True
    if has("restart-always"):
        web["restart"] = db["restart"] = "always"
    services = file["services"] = {name: apply_style(one, files.features) for name, one in services.items()}
    if files.flaw:
        flaw = {"environment": {"FLAW": files.flaw}, "deploy": {"update_config": {"x-deadline": "6s"}}}
        services["web"] = merged(services["web"], flaw)
    sources = [mount.partition(":")[0] for one in services.values() for mount in one.get("volumes", [])]
    return file | {"volumes": {name: {} for name in sources if name.isalpha()}}


def other_stack(name: str) -> Definition:
    """Its only service has the same name, and crashes while the file of that name in FLAGS is missing."""
    watcher = service("tools", f"watch {FLAGS}/{name}", True, volumes=[f"{FLAGS}:{FLAGS}:ro"], restart="always")
    return {"name": name, "services": {name: watcher}}


def write_checkout(directory: pathlib.Path, files: Files, program: pathlib.Path) -> None:
    contents = {
        "compose.yaml": json.dumps(compose_file(files), indent=1),
        "token": files.secret,
        "config/settings": files.config,
        "web/build": files.web,
        "web/Dockerfile": "FROM scratch\nCOPY part build /\n",
    }
    for name, text in contents.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    (directory / "web/part").hardlink_to(program)
