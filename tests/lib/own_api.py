# SPDX-License-Identifier: Apache-2.0
"""Asks one master below /conclave/v1. An election may come at any time, so a 503 is asked again."""
import json

from claims import equal
from cluster import request, wait_until


def ask(node, method: str, path: str, body=None, **headers) -> tuple:
    """(status, headers, body). A path with a leading slash is taken as it is."""
    target = path if path.startswith("/") else f"/conclave/v1/{path}"
    sent = body if body is None or isinstance(body, bytes) else json.dumps(body)
    fields = {"Content-Type": "application/json", **{name.replace("_", "-"): value for name, value in headers.items()}}

    def once():
        answer = request(node.host, method, target, sent, fields, timeout=60)
        return answer[0] != 503 and answer
    return wait_until(f"{method} {target[:200]} at {node.name}", 60, once, pause=0.1)


def get(node, path: str, **headers):
    status, _, body = ask(node, "GET", path, **headers)
    equal(status, 200, f"{path}: {body[:300]}")
    return json.loads(body)


def get_when(node, path: str, condition):
    """The first answer for which the condition holds."""
    last = [None]

    def once():
        status, _, body = ask(node, "GET", path)
        last[0] = json.loads(body) if status == 200 else body
        return status == 200 and condition(last[0])
    try:
        wait_until(path, 60, once, pause=0.1)
    except Exception:
        print(f"the last answer: {str(last[0])[:3000]}")
        raise
    return last[0]
