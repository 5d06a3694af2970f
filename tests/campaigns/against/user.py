# SPDX-License-Identifier: Apache-2.0
"""What an action works with: a user who edits files, runs commands, and records what is visible as observations.

An observation must be the same in every run of a seed on one program. It therefore has no IDs, times, messages or
machine names, and nothing that depends on which services happen to share a machine."""

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from cluster import Timeout, request
from images import tool
from product.clients import ask
from testbed import Testbed, until
from webhook_receiver import Receiver

from against.application import PORT, Files, write_checkout
from against.hosts import Hosts

COMMAND_SECONDS = 120
SETTLE_SECONDS = 40
UNAVAILABLE = "unavailable"
T = TypeVar("T")


def wait_for(check: Callable[[], object], seconds: float = SETTLE_SECONDS) -> bool:
    """A timeout is not an error, because the other program may have the same one."""
    try:
        return bool(until("a condition", check, seconds, 0.25))
    except Timeout:
        return False


def state_of(service: dict[str, Any]) -> str:
    """A word that ends in "ing" is not a final state."""
    if service["job"]:
        return str(service.get("last_run", {}).get("result", "scheduled"))
    if service["status"] in ("stopped", "finished", "paused"):
        return str(service["status"])
    # A service is reported as failing for a minute after it has recovered.
    is_ready = service["status"] in ("running", "failing") and service["phase"] == "steady"
    is_ready = is_ready and service["ready"] == service["count"]
    return f"{service['ready']} ready" if is_ready else "not running"


@dataclasses.dataclass
class Command:
    line: str
    title: str
    process: subprocess.Popen[bytes]
    output: Any


class User:
    def __init__(self, bed: Testbed, webhook: Receiver, old_client: str, features: frozenset[str]):
        assert isinstance(bed.hosts, Hosts)
        self.bed, self.hosts, self.webhook, self.old_client = bed, bed.hosts, webhook, old_client
        self.observations: list[dict[str, Any]] = []
        self.step, self.action, self.rng = 0, "set-up", random.Random()
        self.files, self.directory = Files(features), bed.where
        self._checkouts: dict[Files, pathlib.Path] = {}
        self._tasks: dict[str, set[str]] = {}
        self._rows: set[str] = set()
        self._began = time.monotonic()

    # ---- files ----

    def has(self, feature: str) -> bool:
        return feature in self.files.features

    def pick(self, *choices: T) -> T:
        return self.rng.choice(choices)

    def new_value(self) -> str:
        return f"{self.step}.{len(self._checkouts)}"

    def edit(self, **changes: Any) -> None:
        self.check_out(dataclasses.replace(self.files, **changes))

    def check_out(self, files: Files) -> None:
        """Each edit has its own directory, so that a running command keeps its files."""
        if files not in self._checkouts:
            directory = self._checkouts[files] = self.bed.where / f"shop-{len(self._checkouts)}"
            write_checkout(directory, files, self.bed.where / "part")
            if self.has("git"):
                script = """cd "$0"; git init -q --template=; git remote add origin https://git.example/shop; git add .
                    git -c user.name=ada -c user.email=ada@shop.example commit -qm edit"""
                tool("sh", "-ec", script, directory)
        self.files, self.directory = files, self._checkouts[files]

    # ---- commands ----

    def note(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:6.1f} {text}", flush=True)

    def start(self, line: str, is_old: bool = False, machine: str = "", **variables: str) -> Command:
        """The word MACHINE in `line` stands for `machine`, which may differ between runs."""
        typed = line.replace("MACHINE", machine)
        name = "old-conclave" if is_old else "conclave"
        self.note(f"{self.directory.name}$ {name} {typed}")
        output = tempfile.TemporaryFile("w+", errors="replace")
        process = subprocess.Popen(
            [self.old_client if is_old else self.bed.program, *shlex.split(typed)],
            cwd=self.directory,
            env=os.environ | self.bed.environment() | variables,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        return Command(typed, f"{name} {line}", process, output)

    def _wait(self, command: Command) -> tuple[str, str]:
        try:
            status = str(command.process.wait(COMMAND_SECONDS))
        except subprocess.TimeoutExpired:
            status = "timeout"
            command.process.kill()
            command.process.wait()
        with command.output as file:
            file.seek(0)
            output = file.read()
        lines = "".join(f"\n         {line}" for line in output.splitlines()[-30:])
        self.note(f"`{command.line}` exited with {status}{lines}")
        return status, output

    def finish(self, command: Command, should_fail: bool = False, output_has: str = "") -> None:
        """Records the exit status. Scripts also rely on a failure, if the command `should_fail`."""
        status, output = self._wait(command)
        facts = {"failure" if should_fail else "status": status}
        if output_has and status == "0":
            facts["output"] = "complete" if output_has in output else "incomplete"
        self.record(command.title, facts)

    def run(self, line: str, should_fail: bool = False, output_has: str = "", **options: Any) -> None:
        self.finish(self.start(line, **options), should_fail, output_has)

    def attempt(self, line: str, **options: Any) -> bool:
        """Runs a command whose result is not compared."""
        return self._wait(self.start(line, **options))[0] == "0"

    @contextlib.contextmanager
    def slow_build(self, line: str, should_fail: bool = False) -> Iterator[None]:
        """Runs the body while this command is building an image."""
        gate = self.bed.where / f"gate-{self.step}"
        command = self.start(line, BUILD_GATE=str(gate))
        wait_for(lambda: gate.with_suffix(".reached").exists() or command.process.poll() is not None)
        yield
        gate.with_suffix(".open").touch()
        self.finish(command, should_fail)

    # ---- machines ----

    def power_cut(self, machine: str) -> None:
        self.note(f"# {machine} loses power")
        self.hosts.power_cut(machine)

    def power_on(self, machine: str) -> None:
        """Returns when the cluster knows that the machine's earlier tasks have ended."""
        self.note(f"# {machine} boots")
        lost = {copy["task"] for copy in self.copies() if copy.get("host") == machine and copy["ready"]}
        self.hosts.power_on(machine)
        wait_for(lambda: not lost.intersection(copy["task"] for copy in self.copies() if copy["ready"]))
        wait_for(lambda: self.get("status")["agents"]["active"] == len(self.hosts.addresses()))

    def volumes(self) -> list[dict[str, Any]]:
        """Without the originals of moved volumes."""
        return [one for one in self.get("volumes").get("volumes", []) if one.get("current")]

    def machine_of(self, volume: str) -> str:
        return next((one["machine"] for one in self.volumes() if one["name"] == f"shop_{volume}"), "")

    # ---- observations ----

    def record(self, title: str, facts: dict[str, str]) -> None:
        self.note(f"# {title}: {json.dumps(facts)}")
        self.observations.append({"step": self.step, "action": self.action, "title": title, "facts": facts})

    def get(self, path: str) -> Any:
        def read() -> list[Any]:
            status, _, body = request(self.bed.masters[0].host, "GET", f"/conclave/v1/{path}")
            if status == 404:
                return [{}]
            return [json.loads(body)] if status == 200 else []

        return until(f"GET {path}", read, SETTLE_SECONDS)[0]

    def services(self) -> dict[str, dict[str, Any]]:
        listed = self.get("services").get("services", [])
        return {one["stack_service"]: one for one in listed if "stack_service" in one and "one_off_of" not in one}

    def copies(self) -> list[dict[str, Any]]:
        names = [one["name"] for one in self.services().values() if not one["job"]]
        return [copy for name in names for copy in self.get(f"services/{name}").get("copies", []) if "task" in copy]

    def visit(self, line: str, seconds: float) -> str:
        """Sends a request to the public port of each machine, until all give the same response."""
        responses: set[str] = set()

        def agree() -> bool:
            responses.clear()
            for address in self.hosts.addresses():
                try:
                    responses.add(" ".join(ask(address, PORT, line, 2).split()))
                except OSError:
                    responses.add(UNAVAILABLE)
            return len(responses) == 1 and UNAVAILABLE not in responses

        wait_for(agree, seconds)
        return " or ".join(sorted(responses))

    def alerts(self, since: int) -> dict[str, str]:
        """The messages that announce a problem, after the webhook's first `since`, by their kind and name."""
        found: dict[str, str] = collections.defaultdict(str)
        for one in self.webhook.tried(200)[since:]:
            if one["event"] == "began":
                found[f"{one['kind']} {one['name']}"] += f"{one['message']}\n"
        return dict(found)

    def alert_for(self, kind_and_name: str, since: int, seconds: float) -> str:
        is_own = wait_for(lambda: kind_and_name in self.alerts(since), seconds)
        self.note(f"# The webhook has received {self.alerts(since)}")
        if is_own:
            return "own"
        return "part of another" if kind_and_name.split()[1] in str(self.alerts(since)) else "none"

    def _check_rows(self) -> str:
        """Compares the database with its rows at the previous call, and then adds one."""
        response = self.visit("db rows", 15)
        if UNAVAILABLE in response:
            return UNAVAILABLE
        expected, found = self._rows, set(response.split())
        self._rows = set(found)
        with contextlib.suppress(OSError):
            ask(self.hosts.addresses()[0], PORT, f"db put {len(self.observations)}")
            self._rows.add(str(len(self.observations)))
        if found == expected:
            return "kept"
        return "changed" if found else "emptied"

    def _check_restarts(self) -> dict[str, str]:
        before, self._tasks = self._tasks, {}
        for copy in self.copies():
            if copy["ready"]:
                self._tasks.setdefault(copy["service"].partition("-")[2], set()).add(copy["task"])
        names = before.keys() & self._tasks.keys()
        return {f"restart of {name}": "no" if before[name] & self._tasks[name] else "yes" for name in names}

    def observe(self, title: str = "result", restarts: bool = True, seconds: float = SETTLE_SECONDS) -> None:
        """Waits for the services to settle, and records their state, and what has happened since the previous call."""
        wait_for(lambda: not any(state_of(one).endswith("ing") for one in self.services().values()), seconds)
        services = self.services()
        for name, one in services.items():
            if one["reason"]:
                self.note(f"# {name} is {one['status']}: {one['reason']}")
        state = {f"state of {name}": state_of(one) for name, one in services.items()}
        state["volumes"] = " ".join(sorted({one["name"] for one in self.volumes()}))
        events = {}
        if services.get("web", {}).get("ready"):
            state["site"] = self.visit("info", 15)
            if services.get("db", {}).get("ready"):
                events["rows"] = self._check_rows()
        restarted = self._check_restarts()
        self.record(title, state | events | (restarted if restarts else {}))
        self.observations[-1]["state"] = state
