# SPDX-License-Identifier: Apache-2.0
"""The lines of 5b80e55's surface that e321a4b had lost and that are back: surface.txt, in the form of ../surface.py."""
import json
import re

from old_scene import HERE, call

from cluster import request

TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}


def listed() -> set:
    return {line for line in (HERE / "surface.txt").read_text().splitlines() if not line.startswith("#")}


def paths(subject: str, value, path: str = "") -> set:
    below = value.items() if isinstance(value, dict) else [(None, item) for item in value] if isinstance(value, list) else []
    return {f"{subject} : {path} {TYPES.get(type(value))}"}.union(
        *(paths(subject, item, path + ("[]" if key is None else f".{key}")) for key, item in below))


def get(node, path: str) -> str:
    return request(f"{node.host}:{5051 if node.name[0] == 'a' else 5050}", "GET", path, timeout=30)[2].decode()


def lines_find(program: str, cluster) -> set:
    """Of a cluster whose first agent has a live task and an ended one."""
    lines, nodes = set(), {"master": cluster.leading(), "agent": cluster.agents[0]}
    for verb in "demote", "promote", "remove", "transfer":
        for flag, value in ("--peer", "127.0.0.2"), ("--http", "127.0.0.2:1"), ("--link", "127.0.0.2:2"), ("--wait", "1"):
            without, given = (call(program, "members", verb, "77", "--master", cluster.http, *more) for more in ((), (flag, value)))
            if "77" in given.stderr and (given.returncode, given.stderr) == (without.returncode, without.stderr):     # there is no master 77
                lines.add(f"flag members {verb} : {flag} VALUE")
    for line in "log grep task", "state show", "status":
        done = call(program, *line.split(), "--master", cluster.http, "-o", "json")     # a degraded cluster has a status too
        lines |= paths(f"json {line}", json.loads(done.stdout))
    for role, path in ("agent", "/state"), ("agent", "/slave(1)/state"), ("master", "/state-summary"), ("master", "/conclave/v1/status"):
        lines |= paths(f"http {role} GET {path}", json.loads(get(nodes[role], path)))
    for role, node in nodes.items():
        text = get(node, "/metrics")
        lines |= {f"metric {role} {name} : {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)}
        for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.M):
            lines |= {f"metric {role} {name} : sample", *(f"metric {role} {name} : label {one}" for one in re.findall(r'(\w+)="', labels))}
    return lines
