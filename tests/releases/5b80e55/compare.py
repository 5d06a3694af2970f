# SPDX-License-Identifier: Apache-2.0
"""Judges what `conclave upgrade convert` has made by what the real 5b80e55 said of the same files."""
import base64
import hashlib
import json
import os
import pathlib
import stat

from old_scene import ask, must

from claims import check, equal
from cluster import BINARY

FLAGS = ("confirmed", "holds", "kill_wanted", "unacked")
RESTORED = ("incarnation", "applied_index", "applied_n", "member_last", "level", "members")      # a restore sets them; the level is 1


def record_compare(old: dict, new: dict) -> None:
    what, was, now = f"{old['kind']} {old['number']}", dict(old["record"]), new["record"]
    equal({**new, "record": None}, {**old, "record": None}, f"the Mesos messages of {what}")
    for key in "uuid", "cluster_id":
        if key in was:
            was[key] = base64.b64decode(was[key]).hex()
    if "roles" in was:
        was["roles"] = ",".join(was["roles"])
    if old["kind"] == "globals":
        was = {key: value for key, value in was.items() if key not in RESTORED}
        was["config"] = {"changed_index": was["leader"]["index"], "changed_n": 0, **was["config"]}
    if old["kind"] == "task":
        was |= {name: bool(was["flags"] >> bit & 1) for bit, name in enumerate(FLAGS)} | {"has_uuid": "uuid" in was}
        equal([key in now for key in ("message", "mesos_reason", "kill_grace_ms", "ports")],
              [key in was for key in ("message", "mesos_reason", "kill_grace_ms", "ports")], f"the optional fields of {what}")
    equal({key: now.get(key) for key in was}, was, what)


def records_compare(told: list, directory: pathlib.Path) -> dict:
    """Every field of every old record is in the restored directory, and no record was added but roles. Returns their counts."""
    shown = ask(BINARY, "state", "show", "--data-dir", directory)
    new = {(one["kind"], one["number"]): one for one in shown}
    equal({key for key in new if key[0] not in ("leader", "config", "role")}, {(one["kind"], one["number"]) for one in told}, "the records")
    for old in told:
        record_compare(old, new[old["kind"], old["number"]])
        if old["kind"] == "task":
            roles = new["framework", old["record"]["framework"]]["record"]["roles"].split(",")
            check(new["role", new["task", old["number"]]["record"]["role"]]["record"]["name"] in roles, f"the role of {old}")
    equal(new["config", 0]["record"]["level"], 1, "the level")
    return {f"{kind}s": sum(one["kind"] == kind for one in told) for kind in ("agent", "framework", "task")}


def readings_compare(told: dict, where: pathlib.Path) -> None:
    check(told, "there are no readings")
    for line in told:
        check(told[line], f"5b80e55 printed nothing for {line}")
        now, old = must(BINARY, *line.split(), "-o", "jsonl", cwd=where).splitlines(), told[line].splitlines()
        equal(len(now), len(old), f"the rows of {line}")
        for ours, theirs in zip(map(json.loads, now), map(json.loads, old)):
            equal({key: value for key, value in ours.items() if key != "subject" or key in theirs}, theirs, line)


def tree(top: pathlib.Path) -> dict:
    """Everything that a copy must keep of each file."""
    found = {}
    for path in top, *top.rglob("*"):
        st = path.lstat()
        content = hashlib.sha256(path.read_bytes()).hexdigest() if stat.S_ISREG(st.st_mode) else os.readlink(path) if path.is_symlink() else ""
        found[str(path.relative_to(top))] = (st.st_mode, st.st_uid, st.st_gid, st.st_nlink, st.st_mtime_ns, content)
    return found


def sandboxes_compare(old: pathlib.Path, new: pathlib.Path) -> int:
    sandboxes = list(old.glob("tasks/*/*/*/sandbox"))
    for sandbox in sandboxes:
        framework, task, launch = sandbox.parts[-4:-1]
        container = new / "containers" / framework / launch
        equal(tree(container / "tasks" / task / "sandbox"), tree(sandbox), f"the sandbox of {task}")
        equal(container.stat().st_mtime_ns, sandbox.parent.stat().st_mtime_ns, f"the age of {task}")
    equal(len(list(new.glob("containers/*/*"))), len(sandboxes), "containers")
    return len(sandboxes)


def restore(program: str, backup: pathlib.Path, masters: list) -> None:
    must(program, "snapshot", "restore", backup, "--peers", ",".join(f"{i}={node.host}" for i, node in enumerate(masters, 1)),
         *(f"{i}={node.dir}" for i, node in enumerate(masters, 1)))


def named(told: list, kind: str, key: str, value: str) -> dict:
    return [one["record"] for one in told if one["kind"] == kind and one["record"][key] == value][-1]


def ends_collect(framework, ids: set) -> dict:
    """The terminal update of each of these tasks; all updates are acknowledged."""
    ends = {}
    while ids - set(ends):
        status = framework.next("UPDATE", 120)["status"]
        framework.acknowledge(status)
        if status["state"] in ("TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_LOST"):
            ends[status["task_id"]["value"]] = status
    return ends
