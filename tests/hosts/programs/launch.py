# SPDX-License-Identifier: Apache-2.0
"""Runs in a guest, as a framework on the master's admin socket, for what `conclave run` cannot ask for.

It reads a list of TaskInfos from stdin, or a LaunchGroup. It prints the last status of each task by its name."""
import glob
import json
import os
import socket
import stat
import sys
from http.client import HTTPConnection, HTTPResponse

ENDS = "TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_ERROR", "TASK_LOST"
[SOCKET] = [path for path in glob.glob("/run/conclave/*") if stat.S_ISSOCK(os.stat(path).st_mode)]


def post(call: dict, headers: dict) -> HTTPResponse:
    connection = HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(SOCKET)
    connection.request("POST", "/api/v1/scheduler", json.dumps(call), {"Content-Type": "application/json", **headers})
    answer = connection.getresponse()
    assert answer.status in (200, 202), answer.read()
    return answer


def main() -> None:
    wanted = json.load(sys.stdin)
    is_group = isinstance(wanted, dict)
    tasks = wanted["task_group"]["tasks"] if is_group else wanted
    stream = post({"type": "SUBSCRIBE", "subscribe": {"framework_info": {"user": "root", "name": "launch"}}}, {})

    def event() -> dict:
        return json.loads(stream.read(int(stream.readline())))

    def call(kind: str, **body) -> None:
        post({"type": kind, "framework_id": framework, **body}, {"Mesos-Stream-Id": stream.headers["Mesos-Stream-Id"]})

    framework = event()["subscribed"]["framework_id"]
    while (offered := event())["type"] != "OFFERS":
        pass
    [offer] = offered["offers"]["offers"]
    for task in tasks:
        task["agent_id"] = offer["agent_id"]
    if is_group:
        wanted["executor"]["framework_id"] = framework
        operation = {"type": "LAUNCH_GROUP", "launch_group": wanted}
    else:
        operation = {"type": "LAUNCH", "launch": {"task_infos": tasks}}
    call("ACCEPT", accept={"offer_ids": [offer["id"]], "operations": [operation]})

    ends = {}
    while len(ends) < len(tasks):
        status = event().get("update", {}).get("status", {})
        if "uuid" in status:
            call("ACKNOWLEDGE", acknowledge={key: status[key] for key in ("agent_id", "task_id", "uuid")})
        if status.get("state") in ENDS:
            ends[status["task_id"]["value"]] = status
    call("TEARDOWN")
    json.dump(ends, sys.stdout)


main()
