# SPDX-License-Identifier: Apache-2.0
"""The differences that the manual lists. Each rule has the name of its row in the table.

A rule is as narrow as its row. A difference that only a particular step provokes has no rule: that step names the
row and the facts under `differs`."""

import dataclasses
import fnmatch
import re
from collections.abc import Callable
from typing import Any

from comparison import Difference
from probes import Facts
from run_cli import TOP
from scenario import Scenario

TABLE = TOP / "docs/reference/COMPOSE-COMMANDS.md"
NET_RAW_AND_MKNOD = 1 << 13 | 1 << 27


@dataclasses.dataclass
class Context:
    scenario: Scenario
    index: int  # of the step
    docker: Facts

    @property
    def line(self) -> str:
        return str(self.scenario.steps[self.index]["run"])

    def service(self, difference: Difference) -> dict[str, Any]:
        """The current definition of the service that a fact is about."""
        model = self.scenario.files.get("compose.yaml")
        for step in self.scenario.steps[: self.index + 1]:
            model = step.get("files", {}).get("compose.yaml", model)
        name = re.split(r"-run|[. ]", difference.key)[0]
        return dict(model["services"].get(name, {})) if isinstance(model, dict) else {}

    def earlier_service(self, difference: Difference) -> dict[str, Any]:
        return dataclasses.replace(self, index=self.index - 1).service(difference)

    def is_in_mount(self, difference: Difference, *keys: str) -> bool:
        """Whether a fact is about a file that one of these keys of its service mounts."""
        targets = []
        for key in keys:
            for mount in self.service(difference).get(key, []):
                target = mount["target"] if isinstance(mount, dict) else mount.split(":")[:2][-1]
                parent = "/run/secrets/" if key == "secrets" else "/"
                targets.append(target.rstrip("/") if target[0] == "/" else parent + target)
        return any(f"{difference.kind}/".startswith(f"file {target}/") for target in targets)


def task_environment(one: Difference, _: Context) -> bool:
    return one.docker is None and bool(re.fullmatch(r"env (MESOS|CONCLAVE)_\w+|file /mnt/mesos", one.kind))


def init_process(one: Difference, _: Context) -> bool:
    if one.kind == "limit pids":
        return isinstance(one.docker, int) and one.conclave == one.docker + 1
    return one.kind in ("first-process", "file /sbin/docker-init") and not one.conclave


def capabilities(one: Difference, _: Context) -> bool:
    return one.kind in ("CapBnd", "CapEff") and int(one.docker, 16) & ~NET_RAW_AND_MKNOD == int(one.conclave, 16)


def default_limits(one: Difference, context: Context) -> bool:
    if one.kind.startswith("ulimit "):
        name = {"ulimit open-files": "nofile", "ulimit core-file-size": "core"}.get(one.kind)
        return name not in context.service(one).get("ulimits", {})
    return one.kind == "limit pids" and one.docker == "none"


def file_ownership(one: Difference, context: Context) -> bool:
    if one.kind.startswith("write "):
        return (one.docker, one.conclave) == ("Read-only file system", "Permission denied")
    if not (one.docker and one.conclave and context.is_in_mount(one, "volumes", "secrets", "configs")):
        return False
    mode, owner, content = one.docker
    modes = [mode, "-r--r--r--"] if context.is_in_mount(one, "secrets", "configs") else [mode]
    return owner == "0:0" and one.conclave[0] in modes and one.conclave[2] == content


def denied_writes(docker: Facts) -> Facts:
    """With another owner these writes would succeed, and all later files would differ, so they are not repeated."""
    return {key: value for key, value in docker.items() if " write " in key and value == "Permission denied"}


def unaffected_copies(one: Difference, context: Context) -> bool:
    old, new = context.earlier_service(one), context.service(one)
    edited = {key for key in {*old, *new} if old.get(key) != new.get(key)}
    was_kept = one.kind.split()[0] in ("starts", "signals", "stops-first", "starts-after") and one.conclave is None
    return was_kept and bool(edited) and edited <= {"logging", "init"}


def rolling_updates(one: Difference, context: Context) -> bool:
    """A copy that is added during an update first runs the old version, so it is replaced too."""
    old, new = (
        each.get("deploy", {}).get("replicas", 1) for each in (context.earlier_service(one), context.service(one))
    )
    if old == 1 and new != 1 and one.kind in ("starts", "signals") and one.docker:
        return bool(one.conclave == (one.docker + 1 if one.kind == "starts" else one.docker * 2))
    return one.kind == "stops-first" and one.conclave is False and bool(re.search(r" (up|restart)\b", context.line))


def virtual_addresses(one: Difference, context: Context) -> bool:
    service = one.kind.removeprefix("name ").split("-")[0]
    return (one.docker, one.conclave) == ("unknown", "unreachable") and f"{service} running-since" not in context.docker


def container_listings(one: Difference, context: Context) -> bool:
    match one.key.split():
        case ["stdout", _, "Labels", label]:
            return label.startswith("com.docker.compose.") and one.conclave is None
        case ["stdout", name, "Command" | "Mounts" | "LocalVolumes" as field]:
            service = context.service(Difference(context.docker.get(f"stdout {name} Service", ""), None, None))
            if field == "Command":
                return "entrypoint" not in service and ("command" not in service or service.get("image") == "$APP")
            unnamed = [mount for mount in service.get("volumes", []) if not re.match(r"[\w-]+:", str(mount))]
            return bool(unnamed or {"secrets", "configs"} & set(service) or service.get("image") == "$DB")
    return False


def tmpfs_mode(one: Difference, context: Context) -> bool:
    is_tmpfs = one.kind.startswith("file ") and one.kind[5:] in str(context.service(one).get("tmpfs"))
    return is_tmpfs and one.docker is not None and one.conclave == ["drwxrwxrwt", *one.docker[1:]]


def anonymous_volumes(one: Difference, context: Context) -> bool:
    was_removed = any(re.search(r" (down$|rm )", step["run"]) for step in context.scenario.steps[: context.index])
    service = context.service(one)
    paths = [mount for mount in service.get("volumes", []) if ":" not in str(mount)]
    paths += ["/var/db"] if service.get("image") == "$DB" else []
    return was_removed and one.docker is None and one.kind in [f"file {path}/written" for path in paths]


RULES: dict[str, Callable[[Difference, Context], bool]] = {
    "Task environment": task_environment,
    "Init process": init_process,
    "Capabilities": capabilities,
    "Default limits": default_limits,
    "File ownership": file_ownership,
    "Container listings": container_listings,
    "Anonymous volumes": anonymous_volumes,
    "Mount options": tmpfs_mode,
    "Unaffected copies": unaffected_copies,
    "Rolling updates": rolling_updates,
    "Virtual addresses": virtual_addresses,
}


def row_of(difference: Difference, context: Context) -> str | None:
    for row, patterns in (context.scenario.differs | context.scenario.steps[context.index].get("differs", {})).items():
        if any(fnmatch.fnmatchcase(difference.key, pattern) for pattern in patterns):
            return str(row)
    return next((row for row, rule in RULES.items() if rule(difference, context)), None)


def documented_rows() -> set[str]:
    return set(re.findall(r"^\| \*\*(.+?)\*\* \|", TABLE.read_text(), re.M))
