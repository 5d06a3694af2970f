# SPDX-License-Identifier: Apache-2.0
"""The processes that descend from this one, also those whose parents have ended: their memory, and their end."""
import collections
import contextlib
import ctypes
import os
import signal
import time

PR_SET_CHILD_SUBREAPER = 36
GONE = (FileNotFoundError, ProcessLookupError)


def adopt() -> None:
    """From now on, a descendant that loses its parent becomes a child of this process."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot adopt orphans")


def _read(pid: int, name: str) -> str:
    """A file of a process in /proc. It is empty if the process has ended."""
    try:
        with open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
            return file.readall().decode(errors="replace")
    except GONE:
        return ""


def pids(ancestor: int = 0) -> list[int]:
    """The descendants of `ancestor`, or of this process."""
    children = collections.defaultdict(list)
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        if stat := _read(pid, "stat"):
            children[int(stat.rpartition(")")[2].split()[1])].append(pid)
    found = children.pop(ancestor or os.getpid(), [])
    for pid in found:  # The list grows by the children of those in it.
        found += children.pop(pid, [])
    return found


def running(command: list[str]) -> set[int]:
    """The descendants that run exactly this command line."""
    return running_in_namespace(command) & set(pids())


def running_in_namespace(command: list[str]) -> set[int]:
    """The processes that run exactly this command line. The caller has its own PID namespace."""
    wanted = "".join(f"{word}\0" for word in command)
    return {int(name) for name in os.listdir("/proc") if name.isdigit() and _read(int(name), "cmdline") == wanted}


def pss_bytes(pid: int) -> int:
    """The proportional set size: a page that N processes share counts 1/N for each."""
    lines = _read(pid, "smaps_rollup").splitlines()
    return sum(int(line.split()[1]) * 1024 for line in lines if line.startswith("Pss:"))


def end(timeout_s: float = 60) -> None:
    deadline = time.monotonic() + timeout_s
    while left := pids():
        if time.monotonic() > deadline:
            raise TimeoutError(f"{len(left)} processes did not end within {timeout_s} s")
        for pid in left:
            with contextlib.suppress(*GONE, ChildProcessError):
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, os.WNOHANG)
        time.sleep(0.05)
