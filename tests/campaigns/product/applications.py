# SPDX-License-Identifier: Apache-2.0
"""The stacks that users deploy: their parts, images and Compose files."""

import dataclasses
import hashlib
import json
import pathlib
import platform
from typing import Any

from images import entry, tar, tool

BASE_IMAGE = "images.conclave/part:1"
NEVER = "0 3 29 2 *"  # A schedule for jobs that only run on request.
Definition = dict[str, Any]

# The probability that a stack has each feature. Every stack has the service `web`.
FEATURES = {
    "db": 0.8,
    "db2": 0.3,  # a second database with its own volume
    "slow-db": 0.2,
    "unchecked-db": 0.25,  # without a health check
    "migrate": 0.4,
    "reader": 0.5,  # a job that mounts every database's volume
    "worker": 0.4,
    "linked-mount": 0.3,  # one of the worker's relative mounts is a symbolic link into another
    "setup": 0.15,  # a step that becomes healthy, and then exits with 0
    "build": 0.45,
    "secret": 0.7,
    "external-secret": 0.6,
    "route": 0.5,
    "exclusive": 0.2,
    "failover": 0.3,
    "backup": 0.5,
}

# Definitions that can never start, and files that must be rejected.
MISTAKES: dict[str, Definition] = {
    "user": {"user": "postgers"},
    "device": {"devices": ["/dev/missing0:/dev/missing0"]},
    "image": {"image": "images.conclave/prat:1"},
    "constraint": {"deploy": {"placement": {"constraints": ["node.hostname == nowhere"]}}},
}
INVALID: dict[str, Definition] = {
    "key": {"enviroment": {"A": "1"}},
    "port": {"ports": ["22:8000"]},
    "dependency": {"depends_on": {"missing": {"condition": "service_started"}}},
}


@dataclasses.dataclass(frozen=True)
class Application:
    """What stays the same in all releases of a stack."""

    name: str
    owner: str
    role: str
    port: int
    features: frozenset[str]

    def has(self, *features: str) -> bool:
        return self.features.issuperset(features)

    @property
    def databases(self) -> list[str]:
        return [name for name in ("db", "db2") if self.has("db", name)]

    @property
    def site(self) -> str:
        return f"{self.name}.example"

    def volume(self, database: str) -> str:
        return f"{self.name}_{database}"


@dataclasses.dataclass(frozen=True)
class Release:
    """One edit of a stack's files."""

    number: str = "0"
    image: str = BASE_IMAGE  # of `web`, unless it is built
    schema: str = "0"  # A change restarts the databases.
    secret: str = "0"
    replicas: int = 1
    flawed_service: str = ""
    flaw: str = ""  # a key of MISTAKES or INVALID, or a value for $FLAW in part.c


def merged(base: Definition, changes: Definition) -> Definition:
    result = dict(base)
    for key, value in changes.items():
        both = isinstance(value, dict) and isinstance(base.get(key), dict)
        result[key] = merged(base[key], value) if both else value
    return result


def part(command: str, **keys: Any) -> Definition:
    return {"image": BASE_IMAGE, "command": ["/part", *command.split()], **keys}


def daemon(command: str, **keys: Any) -> Definition:
    quick = {"monitor": "1s"}
    return merged(part(command, deploy={"update_config": quick, "rollback_config": quick}), keys)


def health_check(command: str = "check") -> Definition:
    return {"test": ["CMD", "/part", command], "interval": "20s", "start_period": "60s", "start_interval": "500ms"}


def route(app: Application) -> Definition:
    return {"traefik.http.routers.site.rule": f"Host(`{app.site}`)"}


def supporting_services(app: Application, release: Release) -> dict[str, Definition]:
    services, environment = {}, {"RELEASE": release.number}
    for name in app.databases:
        settings = {"SCHEMA": release.schema, "DELAY": "3" if app.has("slow-db") else "0"}
        services[name] = daemon("db", environment=settings, volumes=[f"{name}:/data"], expose=[8000])
        services[name] |= {"x-exclusive": app.has("exclusive"), "x-drain": "0s"}
        if not app.has("unchecked-db"):
            services[name]["healthcheck"] = health_check()
    if app.has("db", "migrate"):
        needs = {"db": {"condition": "service_healthy"}}
        services["migrate"] = part("migrate db", environment=environment, depends_on=needs)
    if app.has("db", "reader"):
        files = " ".join(f"/{name}/rows" for name in app.databases)
        services["reader"] = part(f"read {files}", volumes=[f"{name}:/{name}:ro" for name in app.databases])
        services["reader"]["x-schedule"] = {"cron": NEVER}
    if app.has("worker"):
        services["worker"] = daemon("sleep 99999", environment=environment) | {"x-exclusive": app.has("exclusive")}
        if app.has("linked-mount"):
            services["worker"]["volumes"] = ["./files:/files", "./public:/public"]
    if app.has("setup"):
        services["setup"] = part("sleep 5", healthcheck=health_check("read"), restart="no")
    return services


def with_flaw(service: Definition, flaw: str) -> Definition:
    service = merged(service, (MISTAKES | INVALID).get(flaw, {"environment": {"FLAW": flaw}}))
    if flaw == "exit":
        return merged(service, {"deploy": {"replicas": 1, "restart_policy": {"condition": "any", "delay": "12s"}}})
    if flaw == "image":
        service.pop("build", None)
    return merged(service, {"deploy": {"update_config": {"x-deadline": "8s"}}}) if "deploy" in service else service


def compose_file(app: Application, release: Release) -> Definition:
    services = supporting_services(app, release)
    conditions = dict.fromkeys([*app.databases, "setup"], "service_healthy")
    conditions["migrate"] = "service_completed_successfully"
    web = services["web"] = daemon(
        "web",
        image=release.image,
        environment={"RELEASE": release.number},
        ports=[f"{app.port}:8000"],
        healthcheck=health_check(),
        deploy={"replicas": release.replicas},
        depends_on={name: {"condition": condition} for name, condition in conditions.items() if name in services},
    )
    file: Definition = {"name": app.name, "services": services, "volumes": {name: {} for name in app.databases}}
    if app.has("build"):
        del web["image"]
        web["build"] = "web"
    if app.has("route"):
        web["labels"] = route(app)
    if app.has("secret"):
        web["secrets"] = ["token"]
        file["secrets"] = {"token": {"external": True} if app.has("external-secret") else {"file": "./token"}}
    if app.has("failover"):
        file["x-failover"] = True
        file["volumes"] = {name: {"x-replicated": False} for name in app.databases}  # The hosts have no DRBD.
    if app.has("backup"):
        file["x-backup"] = True
    if release.flaw:
        services[release.flawed_service] = with_flaw(services[release.flawed_service], release.flaw)
    for service in services.values():
        service["x-role"] = app.role
    return file


def write_checkout(directory: pathlib.Path, file: Definition, release: Release, program: pathlib.Path) -> None:
    (directory / "web").mkdir(parents=True)
    (directory / "web/part").hardlink_to(program)
    (directory / "web/build").write_text(release.number)
    (directory / "web/Dockerfile").write_text("FROM scratch\nCOPY part build /\n")
    (directory / "files/public").mkdir(parents=True)
    (directory / "files/public/page").write_text("first")
    (directory / "public").symlink_to("files/public")
    (directory / "token").write_text(release.secret)
    (directory / "compose.yaml").write_text(json.dumps(file, indent=1))


def compile_part(program: pathlib.Path) -> None:
    tool("musl-gcc", "-static", "-s", "-o", program, pathlib.Path(__file__).with_name("part.c"))


def image_archive(program: pathlib.Path, build: str) -> bytes:
    """An image in the format of `docker save`, whose web part reports `build`."""
    return archive_of(tar(entry("part", program.read_bytes()), entry("build", build.encode())))


def archive_of(layer: bytes) -> bytes:
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = b'[{"Config": "config", "Layers": ["layer"]}]'
    return tar(entry("layer", layer), entry("config", json.dumps(config).encode()), entry("manifest.json", manifest))
