# SPDX-License-Identifier: Apache-2.0
"""Changes of a stack whose client or leader is killed. Each must end as the old revision or as the new one."""

import contextlib
import dataclasses
import itertools
import json
import pathlib
import signal
import subprocess
from collections.abc import Iterator

from cluster import Endpoint, request
from lossy_proxy import Proxy
from slow_sync import SlowDisk
from testbed import PATIENCE, Testbed, until

STAGING_S = 60  # The leader keeps the uploads of a lost client for this long.
SLOW_SYNC_MS = 120  # A phase lasts for at least one commit, so this makes each of them observable.
QUICK = {"network_mode": "none", "stop_signal": "SIGKILL", "deploy": {"update_config": {"monitor": "0s"}}}
SERVER = QUICK | {"command": "sleep 9000", "restart": "always", "x-drain": "0s"}
UP = "compose up -d"
_numbers = itertools.count(1)


def shop(release: int, database: str = "db", **web: object) -> dict:
    """A database, its migration, and a server with a secret and an anonymous volume."""
    environment = {"environment": {"RELEASE": release}}
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    services = {
        database: SERVER | {"volumes": ["rows:/data"]},
        "migrate": QUICK | environment | {"command": "true", "depends_on": [database]},
        "web": SERVER | environment | {"depends_on": migrated, "secrets": ["key"], "volumes": ["/cache"]} | web,
    }
    return {"services": services, "volumes": {"rows": {}}, "secrets": {"key": {"file": "key"}}, "x-backup": True}


@dataclasses.dataclass(frozen=True)
class Story:
    command: str
    file: dict | None = None  # It replaces shop(1), and the secret changes with it.
    before: str = ""


STORIES = {
    "up": Story("up", shop(2)),
    "up-atomic": Story("up --atomic --remove-orphans", shop(2, "store")),
    "rename": Story(f"{UP} --remove-orphans", shop(2, "store")),
    "renew": Story(f"{UP} -V", shop(2)),
    "idle-dependency": Story(UP, shop(2), before="compose stop db"),
    "renew-idle": Story(f"{UP} -V", shop(2), before="compose stop db"),
    "recreate": Story(f"{UP} --force-recreate"),
    "create": Story("compose create", shop(2)),
    "stop": Story("stop"),
    "restart": Story("restart"),
    "down": Story("down"),
    "compose-stop": Story("compose stop -t 1"),
    "compose-start": Story("compose start", before="compose stop"),
    "compose-restart": Story("compose restart"),
    "compose-down": Story("compose down -v --yes"),
    "rollback": Story("stack rollback", before="second"),
}


class Stack:
    """A new stack in the state before the story's command."""

    def __init__(self, bed: Testbed, story: Story):
        self.bed, self.story, self.name = bed, story, f"s{next(_numbers)}"
        self.directory: pathlib.Path = bed.stack_file(self.name).parent
        self.write(shop(1), "first")
        bed.cli("up", cwd=self.directory)
        if story.before == "second":
            self.write(shop(2), "first")
        if story.before:
            bed.cli(*("up" if story.before == "second" else story.before).split(), cwd=self.directory)
        if story.file:
            self.write(story.file, "second")
        self.tasks, self.volumes = set(self._tasks().values()), set(self._volumes().values())
        self.old = self.settled()

    def write(self, file: dict, secret: str) -> None:
        services = {name: keys | {"image": self.bed.image} for name, keys in file["services"].items()}
        self.bed.stack_file(self.name).write_text(json.dumps(file | {"services": services}))
        (self.directory / "key").write_text(secret)

    def spawn(self, **variables: str) -> subprocess.Popen[str]:
        return self.bed.spawn(*self.story.command.split(), cwd=self.directory, **variables)

    def _services(self) -> list[dict]:
        return self.bed.get(f"services?source={self.name}").get("services", [])

    def _views(self) -> dict[str, dict]:
        found = {one["stack_service"]: self.bed.api("GET", f"services/{one['name']}") for one in self._services()}
        return {key: response.json() for key, response in found.items() if response.status == 200}

    def _tasks(self) -> dict[str, str]:
        copies = ((key, copy) for key, view in self._views().items() for copy in view.get("copies", []))
        return {key: copy["task"] for key, copy in copies if copy.get("ready")}

    def _volumes(self) -> dict[str, int]:
        listed = self.bed.get("volumes").get("volumes", [])
        own = [one for one in listed if one["name"].startswith((f"{self.name}_", f"{self.name}-"))]
        return {"rows" if one["name"].endswith("_rows") else "cache": one["number"] for one in own}

    def observe(self) -> dict:
        """Everything that distinguishes the revisions, in terms that are the same for every stack."""
        tasks, services = self._tasks(), {}
        for key, view in self._views().items():
            spec = next(one for one in view["versions"] if one["wanted"])["spec"]
            release = json.dumps(spec.get("environment", spec.get("env")))
            services[key] = (view["services"][0]["status"], release, tasks.get(key) in self.tasks)
        secrets = [one for one in self.bed.get("secrets").get("secrets", []) if one["name"].startswith(f"{self.name}_")]
        return {
            "services": services,
            "kept volumes": {name: number in self.volumes for name, number in self._volumes().items()},
            "secret": max((one["version"] for one in secrets), default=0),
        }

    def is_busy(self) -> bool:
        settled = "running", "stopped", "finished"
        return any(one.get("stack_phase") or one["status"] not in settled for one in self._services())

    def settled(self) -> dict:
        until(f"{self.name} has settled", lambda: not self.is_busy())
        return self.observe()

    def ends_as(self, *allowed: dict, seconds: float = PATIENCE) -> dict:
        with contextlib.suppress(AssertionError):
            until("the end", lambda: not self.is_busy() and self.observe() in allowed, seconds)
        found = self.observe()
        assert found in allowed and not self.is_busy(), f"{self.name}: {found} is not among {allowed}"
        return found

    def remove(self) -> None:
        self.bed.cli("compose", "down", "-v", "--yes", "--remove-orphans", cwd=self.directory)


class Killer(Proxy):
    """Signals the client at one point: 2N is before its change N reaches the leader, and 2N+1 is after it."""

    def __init__(self, bed: Testbed, point: int, number: signal.Signals):
        self.upstream, self.point, self.number = bed.leader(), point, number
        self.changes: list[str] = []
        self.client: subprocess.Popen[str] | None = None
        super().__init__(None)

    def leader(self) -> Endpoint:
        return self.upstream

    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        assert self.client
        before = 2 * len(self.changes)
        self.changes.append(f"{method} {target}")
        if self.point == before:
            self.client.send_signal(self.number)
            return None
        response = request(self.upstream, method, target, body, headers, PATIENCE)
        if self.point == before + 1:
            self.client.send_signal(self.number)
        return response


def run_killed(stack: Stack, point: int, number: signal.Signals = signal.SIGKILL) -> tuple[int, str, list[str]]:
    """Returns the client's exit status, its errors, and the changes that it has sent. Point -1 is never reached."""
    with Killer(stack.bed, point, number) as proxy:
        try:
            with proxy.lock:
                proxy.client = stack.spawn(CONCLAVE_MASTERS=proxy.address)
            errors = proxy.client.communicate(timeout=3 * PATIENCE)[1]
        finally:
            proxy.shutdown()
    return proxy.client.returncode, errors, proxy.changes


def promised(stack: Stack, new: dict, status: int, errors: str) -> list[dict]:
    """The ends that agree with what the client has said."""
    if status == 0 or "continues in the background" in errors:
        return [new]
    return [stack.old] if "was changed" in errors else [stack.old, new]


def reference(bed: Testbed, story: Story) -> tuple[dict, list[str]]:
    """Runs a story without faults. Returns its end and its changes."""
    stack = Stack(bed, story)
    status, errors, changes = run_killed(stack, -1)
    new = stack.settled()
    assert status == 0 and new != stack.old, errors
    stack.remove()
    return new, changes


@contextlib.contextmanager
def slow_commits(bed: Testbed) -> Iterator[None]:
    disk = SlowDisk(bed.where / "sync")
    for master in bed.masters:
        if master.arguments[0] != "env":
            master.arguments[:0] = disk.prefix()
            restart(bed, master)
    disk.set(SLOW_SYNC_MS)
    try:
        yield
    finally:
        disk.set(0)


def restart(bed: Testbed, master) -> None:
    master.kill()
    master.reap()
    master.start()
    bed.cluster.ready(PATIENCE)


def next_deployment(bed: Testbed) -> int:
    return next(number for number in itertools.count(1) if bed.api("GET", f"deployments/{number}").status == 404)


def kill_leader_in_each_phase(bed: Testbed, number: int) -> tuple[list[str], dict]:
    """Returns the phases in which a leader was killed, and the deployment's last status."""
    phases: list[str] = []

    def has_finished() -> dict | None:
        response = bed.api("GET", f"deployments/{number}")
        status = response.json() if response.status == 200 else None
        if status and not status["finished"] and status["phase"] not in phases:
            phases.append(status["phase"])
            restart(bed, bed.leading())
        return status if status and status["finished"] else None

    return phases, until("the end of the deployment", has_finished, 6 * PATIENCE, pause=0.01)
