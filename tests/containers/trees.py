# SPDX-License-Identifier: Apache-2.0
"""Describes the files that a running task sees, and those that umoci makes of the same image."""

import collections
import hashlib
import os
import pathlib
import stat
import uuid

from cluster import wait_until
from images import tool
from rig import PATIENCE, WHERE, Tasks, docker

OLD_S = 1_000_000_000  # A later time of a directory is that of its unpacking.


def _row(path: pathlib.Path) -> dict:
    st = path.lstat()
    row = {"mode": stat.filemode(st.st_mode), "owner": (st.st_uid, st.st_gid)}
    row["attributes"] = {
        name: os.getxattr(path, name, follow_symlinks=False) for name in os.listxattr(path, follow_symlinks=False)
    }
    if stat.S_ISREG(st.st_mode):
        row["content"] = hashlib.sha256(path.read_bytes()).hexdigest()
    if stat.S_ISLNK(st.st_mode):
        row["target"] = os.readlink(path)
    row["time"] = None if stat.S_ISDIR(st.st_mode) and st.st_mtime > OLD_S else st.st_mtime_ns
    return row


def described(top: pathlib.Path) -> dict:
    """Has a row for each path below `top`. That of a file with hard links has all its names."""
    rows, names = {}, collections.defaultdict(list)
    for directory, directories, files in os.walk(top):
        for path in (pathlib.Path(directory, name) for name in directories + files):
            name, st = str(path.relative_to(top)), path.lstat()
            rows[name] = _row(path)
            names[st.st_dev, st.st_ino].append(name)
    for same in names.values():
        for name in same:
            rows[name]["names"] = sorted(same)
    return rows


def in_task(tasks: Tasks, image: str, directory: str) -> dict:
    mark = uuid.uuid4().hex

    def root() -> pathlib.Path | None:
        roots = (pathlib.Path("/proc", pid, "root") for pid in os.listdir("/proc") if pid.isdigit())
        return next((one for one in roots if os.path.exists(one / mark)), None)

    task = tasks.launch(f": >/{mark}; exec sleep 600", docker(image))
    tasks.until(task, "TASK_RUNNING")
    rows = described(wait_until("the task's root", PATIENCE, root) / directory)
    tasks.kill(task)
    return rows


def by_umoci(image: str, directory: str) -> dict:
    where = WHERE / uuid.uuid4().hex
    where.mkdir()
    tool("skopeo", "copy", "-q", "--src-tls-verify=false", f"docker://{image}", f"oci:{where}/layout:image")
    tool("umoci", "--log=error", "unpack", "--image", f"{where}/layout:image", where / "bundle")
    rows = described(where / "bundle/rootfs" / directory)
    tool("rm", "-r", where)
    return rows
