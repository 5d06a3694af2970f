# SPDX-License-Identifier: Apache-2.0
"""The shared state of one seed: the cluster, the model, the clients, the transcript and the violations."""

import contextlib
import http.client
import json
import pathlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from cluster import HTTP, Endpoint, connect
from testbed import Testbed
from webhook_receiver import Receiver

from product.clients import Client
from product.model import Fact, Stack, Violation
from product.proxy import Proxy
from product.storage import Storage

if TYPE_CHECKING:
    from product.plan import Plan

LATEST = {"Conclave-Read": "linearizable"}


class Trial:
    patience = 90  # Seconds. Only a failing check waits this long.

    def __init__(self, plan: "Plan", bed: Testbed, where: pathlib.Path, old_program: str):
        self.plan, self.bed, self.where, self.old_program = plan, bed, where, old_program
        self.hosts: Any = bed.hosts
        self.part = where / "part"
        self.stacks = {app.name: Stack(app) for app in plan.applications}
        self.clients = {name: Client(stack, self.addresses, self.report) for name, stack in self.stacks.items()}
        self.facts: dict[tuple[str, str], Fact] = {}  # by lane and subject
        self.webhook = Receiver(self.hosts.own_address)
        self.storage = Storage(bed)
        self.proxy: Proxy | None = None
        self.calm = True  # The round has no fault, so valid commands must succeed.
        self.idle: list[Stack] = []  # working stacks that no step of the round affects
        self.lanes_done = threading.Event()
        self.faulty: set[str] = set()  # names of machines
        self.tolerated_alarms: set[str] = set()
        self.advice: set[str] = set()  # errors, reasons and alarms that are still to be checked
        self.undo: list[Callable[[], object]] = []  # runs after the round's fault has been healed
        self.violations: list[dict[str, Any]] = []
        self.performed: list[str] = []
        self.began = time.monotonic()
        self._leader: Endpoint | None = None
        self._connections: dict[int, http.client.HTTPConnection] = {}  # by thread

    def note(self, line: str, output: str = "") -> None:
        """Adds a line to the transcript. Only the long transcript has times and output."""
        with open(self.where / "commands.sh", "a") as file:
            file.write(f"{line}\n")
        self.log(line, output)

    def log(self, line: str, output: str = "") -> None:
        indented = "".join(f"        {one}\n" for one in output.splitlines()[-40:])
        with open(self.where / "transcript", "a") as file:
            file.write(f"{time.strftime('%T', time.gmtime())} {line}\n{indented}")

    def report(self, violation: Violation) -> None:
        self.note(f"# VIOLATION of {violation}", violation.details)
        progress = {"actions": len(self.performed), "seconds": round(time.monotonic() - self.began)}
        self.violations.append(vars(violation) | progress)

    @contextlib.contextmanager
    def judging(self, stack: Stack | None = None) -> Iterator[None]:
        """Reports a violation, and then expects nothing of the stack until its next deployment."""
        try:
            yield
        except Violation as violation:
            if stack:
                violation.details = f"{stack.app.name}: {violation.details}"
                stack.withdraw()
            self.report(violation)

    def eventually(self, check: Callable[[], object], seconds: float = 0) -> None:
        """Repeats `check` until it raises no violation."""
        deadline, pause = time.monotonic() + (seconds or self.patience), 0.1
        while True:
            is_last = time.monotonic() > deadline
            try:
                check()
                return
            except Violation:
                if is_last:
                    raise
            time.sleep(pause)
            pause = min(pause * 1.5, 2)

    def addresses(self) -> list[str]:
        return [machine.address for machine in self.hosts.machines if machine.name not in self.faulty]

    def get(self, path: str) -> Any:
        """Reads the latest state as the administrator. A missing object is an empty dictionary."""
        deadline = time.monotonic() + 3 * self.patience
        while time.monotonic() < deadline:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, body = self._read(path)
                if status in (200, 404):
                    return json.loads(body) if status == 200 else {}
            self.forget_leader()
            time.sleep(0.5)
        raise Violation("availability", "the API does not respond", path)

    def _read(self, path: str) -> tuple[int, bytes]:
        """Reuses connections, because TLS handshakes would take a large share of the campaign's CPU time."""
        leader = self._leader = self._leader or self.bed.leader()
        connection = self._connections.pop(threading.get_ident(), None)
        if not connection or not connection.sock:
            connection = http.client.HTTPConnection(leader, None if ":" in leader else HTTP)
            connection.sock = connect(leader, 5)
        connection.request("GET", f"/conclave/v1/{path}", headers=leader.headers | LATEST)
        response = connection.getresponse()
        body = response.read()
        self._connections[threading.get_ident()] = connection
        return response.status, body

    def forget_leader(self) -> None:
        self._leader, self._connections = None, {}

    def services(self, stack: Stack) -> dict[str, Any]:
        """The stack's services and jobs, by their names in its file."""
        listed = self.get(f"services?source={stack.app.name}").get("services", [])
        self.advice.update(one["reason"] for one in listed)
        return {one["stack_service"]: one for one in listed if "stack_service" in one and "one_off_of" not in one}

    def copies(self, service: str) -> list[Any]:
        return [copy for copy in self.get(f"services/{service}").get("copies", []) if copy["ready"]]

    def volumes(self, stack: Stack, database: str) -> list[Any]:
        listed = self.get(f"volumes?name={stack.app.volume(database)}").get("volumes", [])
        return [one for one in listed if one["role"] == stack.app.role]

    def fingerprint(self, stack: Stack) -> dict[str, object]:
        services = self.services(stack).items()
        return {name: (one["version"], one["count"], one["stopped"]) for name, one in services}

    def alerts(self) -> dict[tuple[str, str], str]:
        """The messages of each alert that the webhook has received, and that is not resolved, by kind and name."""
        found: dict[tuple[str, str], str] = {}
        for one in self.webhook.tried(200):
            earlier = found.pop((one["kind"], one["name"]), "")
            if one["event"] in ("began", "improved"):
                found[one["kind"], one["name"]] = f"{earlier}{one['message']}\n"
        return found
