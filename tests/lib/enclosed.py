# SPDX-License-Identifier: Apache-2.0
"""A test in a PID, mount and network namespace of its own, and in control groups of its own in every hierarchy. What it starts ends
with it, whatever happens, and what it kills, mounts or puts into groups is never the machine's. Needs root."""
import os
import pathlib
import secrets
import signal
import subprocess
import sys
import time

INSIDE = "CONCLAVE_TEST_GROUPS"
CPU_WEIGHT = 20  # in processes; a cluster has about that many busy ones
CPU_FILES = {"cpu.shares": 1024, "cpu.weight": 100}  # with the weight of one process

# The shell stays: the first process of a PID namespace reaps what others leave behind.
ENTER = """
for dir in $CONCLAVE_TEST_GROUPS; do echo 0 >"$dir/test/cgroup.procs"; done
exec unshare --net --pid --mount --fork --mount-proc --kill-child sh -euc 'ip link set lo up; "$@" || exit $?' sh "$@"
"""


def own_groups() -> list:
    """This process's directory in each hierarchy of control groups that is mounted writable."""
    own = {}
    for line in pathlib.Path("/proc/self/cgroup").read_text(encoding="ascii").splitlines():
        _, names, path = line.split(":", 2)
        own[names] = path
    found = []
    for line in pathlib.Path("/proc/self/mountinfo").read_text(encoding="utf-8").splitlines():
        fields, _, tail = line.partition(" - ")
        root, point, flags = fields.split()[3:6]
        kind, _, options = tail.split(" ", 2)
        if kind not in ("cgroup", "cgroup2") or "rw" not in flags.split(","):
            continue
        names = [""] if kind == "cgroup2" else [name for name in own if name and set(name.split(",")) <= set(options.split(","))]
        for name in names[:1]:
            if name in own:
                found.append(pathlib.Path(os.path.normpath(f"{point}/{os.path.relpath(own[name], root)}")))
    return found


def make_group(directory: pathlib.Path) -> None:
    directory.mkdir()
    for name in "cpuset.cpus", "cpuset.mems":       # of version 1: nobody may enter while they are empty
        if (directory / name).exists() and not (directory / "cgroup.controllers").exists():
            (directory / name).write_text((directory.parent / name).read_text())


def remove_group(directory: pathlib.Path) -> None:
    """With the groups below it. What was in them may still be dying."""
    for path, _, _ in os.walk(directory, topdown=False):
        for last in [False] * 500 + [True]:
            try:
                os.rmdir(path)
                break
            except OSError:
                if last:
                    raise
                time.sleep(0.01)


def groups() -> list:
    """The directories of the test's own control groups, one a hierarchy."""
    return [pathlib.Path(one) for one in os.environ[INSIDE].split()]


def _weigh(group: pathlib.Path, processes: int) -> None:
    for name, default in CPU_FILES.items():
        if (group / name).exists():
            (group / name).write_text(str(processes * default))


def cpu_weight_set() -> None:
    """An enclosed test has its own cgroup. On a busy machine, all of it would otherwise get the share of one process."""
    for group in groups():
        _weigh(group, CPU_WEIGHT)


def cpu_groups_make(name: str, processes: int) -> list[pathlib.Path]:
    """Creates a group with the weight of that many processes, if this machine has the CPU controller."""
    made = [group / name for group in groups() if any((group / file).exists() for file in CPU_FILES)]
    for group in made:
        make_group(group)
        _weigh(group, processes)
    return made


def enclose() -> None:
    """Returns inside; outside it waits for the test and ends with its status."""
    if INSIDE in os.environ:
        return
    made = [own / f"conclave-test-{secrets.token_hex(4)}" for own in own_groups()]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        for directory in made:
            make_group(directory)
            make_group(directory / "test")
            if (directory / "cgroup.controllers").exists():     # so that limits are real for hosts below, where this machine has them
                controllers = (directory / "cgroup.controllers").read_text(encoding="ascii").split()
                (directory / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in controllers), encoding="ascii")
        status = subprocess.run(["sh", "-euc", ENTER, "sh", sys.executable, *sys.argv], check=False,
                                env={**os.environ, INSIDE: " ".join(map(str, made))}).returncode
    finally:
        for directory in made:
            remove_group(directory)
    sys.exit(status)
