# SPDX-License-Identifier: Apache-2.0
"""one_task_executor.py LEDGER | --flood: a custom executor for the crash matrix and the figures.

It notes each LAUNCH in LEDGER/starts, finishes the task when LEDGER/gate exists, and exits when the agent has taken that over.
With --flood it sends updates and garbage as fast as it can, and reads no more events."""
import base64
import contextlib
import http.client
import json
import os
import sys
import time

IDS = {f"{name}_id": {"value": os.environ[f"MESOS_{name.upper()}_ID"]} for name in ("framework", "executor")}
unacknowledged = {}


def call(kind: str, **body) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(os.environ["MESOS_AGENT_ENDPOINT"])
    connection.request("POST", "/api/v1/executor", json.dumps({**IDS, "type": kind, kind.lower(): body}), {"Content-Type": "application/json"})
    return connection.getresponse()


def status_of(task: dict, state: str) -> dict:
    return {"task_id": task, "state": state, "uuid": base64.b64encode(os.urandom(16)).decode()}


def report(task: dict, state: str) -> None:
    status = status_of(task, state)
    unacknowledged[status["uuid"]] = status
    call("UPDATE", status=status)


def on_launch(task: dict) -> None:
    while sys.argv[1] == "--flood":
        call("UPDATE", status=status_of(task, "TASK_RUNNING") | {"message": "x" * 50000})
        call("UPDATE", status=[[]] * 1000)
    with open(f"{sys.argv[1]}/starts", "a", encoding="ascii") as starts:
        print(task["value"], file=starts)
    report(task, "TASK_RUNNING")


def on_acknowledged(status: dict) -> None:
    if status["state"] == "TASK_FINISHED":
        sys.exit()
    while not os.path.exists(f"{sys.argv[1]}/gate"):
        time.sleep(0.05)
    report(status["task_id"], "TASK_FINISHED")


while True:
    with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
        stream = call("SUBSCRIBE", unacknowledged_updates=[{"status": status} for status in unacknowledged.values()])
        while True:
            event = json.loads(stream.read(int(stream.readline())))
            if event["type"] == "LAUNCH":
                on_launch(event["launch"]["task"]["task_id"])
            elif event["type"] == "ACKNOWLEDGED":
                on_acknowledged(unacknowledged.pop(event["acknowledged"]["uuid"]))
            elif event["type"] == "SHUTDOWN":
                sys.exit()
    time.sleep(0.05)
