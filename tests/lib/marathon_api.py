# SPDX-License-Identifier: Apache-2.0
"""Asks a master for Marathon's API, without a client of Marathon."""

import json

from cluster import wait_until
from own_api import ask

WAIT_S = 120
SERVER = 'exec python3 -S -m http.server --bind 0.0.0.0 "$PORT0"'
SMALL = {"cpus": 0.1, "mem": 64}
CHECK = {"protocol": "MESOS_HTTP", "path": "/", "intervalSeconds": 1, "timeoutSeconds": 20}


def call(node, method: str, path: str, body=None, status: int = 200):
    """Returns the JSON of the answer, which must have this status."""
    got, headers, text = ask(node, method, path, body)
    assert got == status, f"{method} {path}: {got} {text[:600]}"
    assert not text or headers["Content-Type"] == "application/json"
    return json.loads(text) if text else None


def deployed(node) -> None:
    wait_until("no deployment is under way", WAIT_S, lambda: call(node, "GET", "/v2/deployments") == [], 0.2)


def addresses(node, app: str) -> set:
    return {f"{task['host']}:{task['ports'][0]}" for task in call(node, "GET", f"/v2/apps/{app}/tasks")["tasks"]}
