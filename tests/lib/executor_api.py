# SPDX-License-Identifier: Apache-2.0
"""The executor API for tests. The executor's container only waits, and the test makes the calls in its name."""
import base64
import json
import os

from claims import equal
from cluster import request
from scheduler_api import JSON, Stream, scalar

EXECUTOR = "/api/v1/executor"
WAITS = "env > env.new; mkfifo orders; mv env.new env; while :; do . ./orders; done"       # It runs what the test writes there.


def executor_info(name: str, command: str = WAITS, **more) -> dict:
    """Without a command it is the default executor."""
    kind = {"command": {"value": command}} if command else {"type": "DEFAULT"}
    return {"executor_id": {"value": name}, "resources": [scalar("cpus", 0.5), scalar("mem", 32)], **kind, **more}


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def status_of(task: str, state: str, **more) -> dict:
    return {"task_id": {"value": task}, "state": state, "uuid": encoded(os.urandom(16)), **more}


class Executor:
    def __init__(self, sandbox):
        self.sandbox, self.stream = sandbox, None
        self.env = dict(line.split("=", 1) for line in (sandbox / "env").read_text().splitlines())
        self.host = self.env["MESOS_AGENT_ENDPOINT"]
        self.ids = {f"{name}_id": {"value": self.env[f"MESOS_{name.upper()}_ID"]} for name in ("framework", "executor")}
        self.headers = {"Authorization": f"Bearer {self.env['MESOS_EXECUTOR_AUTHENTICATION_TOKEN']}"}

    def body(self, kind: str, body: dict) -> bytes:
        return json.dumps({**self.ids, "type": kind, kind.lower(): body}).encode()

    def post(self, body: bytes, headers: dict = None) -> int:
        return request(self.host, "POST", EXECUTOR, body, {"Content-Type": JSON, **(self.headers if headers is None else headers)}, 60)[0]

    def call(self, kind: str, **body) -> int:
        return self.post(self.body(kind, body))

    def subscribe(self, tasks: tuple = (), updates: tuple = ()) -> dict:
        body = self.body("SUBSCRIBE", {"unacknowledged_tasks": tasks, "unacknowledged_updates": [{"status": one} for one in updates]})
        self.stream = Stream(self.host, body, timeout=60, path=EXECUTOR, headers=self.headers)
        equal(self.stream.status, 200, "SUBSCRIBE")
        return self.next("SUBSCRIBED")

    def next(self, kind: str) -> dict:
        """The body of the next event, which must be of this kind."""
        event = json.loads(self.stream.record(60))
        equal(event["type"], kind, event)
        return event.get(kind.lower())

    def report(self, task: str, state: str, **more) -> dict:
        status = status_of(task, state, **more)
        equal(self.call("UPDATE", status=status), 202, "UPDATE")
        equal(self.next("ACKNOWLEDGED"), {key: status[key] for key in ("task_id", "uuid")})
        return status

    def run(self, line: str) -> None:
        (self.sandbox / "orders").write_text(line + "\n")
