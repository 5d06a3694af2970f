#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A leader whose disk hangs. The test stops the one thread that writes the log, so heartbeats go on."""
import contextlib
import ctypes
import json
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, run_on  # noqa: E402
from cluster import TOP, Cluster, Node, request, wait_until  # noqa: E402

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_FOR_THREADS = 17, 0x4206, 0x4207, 0x40000000


def ptrace(order: int, thread: int) -> None:
    failed = ctypes.CDLL(None, use_errno=True).ptrace(order, thread, None, None)
    check(not failed, f"ptrace: {os.strerror(ctypes.get_errno())}")


@contextlib.contextmanager
def hanging_disk(master: Node):
    threads = pathlib.Path(f"/proc/{master.pid}/task").iterdir()
    writer = next(int(thread.name) for thread in threads if (thread / "comm").read_text() == "log-writer\n")
    ptrace(PTRACE_SEIZE, writer)
    ptrace(PTRACE_INTERRUPT, writer)
    os.waitpid(writer, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, writer)


class DiskStall:
    def __init__(self, cluster: Cluster):
        self._cluster = cluster

    def _write(self) -> bool:
        return self._cluster.conclave("config", "set", "offer_timeout_ms", "20000").returncode == 0

    def _stalled_status(self):
        status = json.loads(self._cluster.conclave("status", "--json").stdout)
        return status if any(alarm["code"] == "DISK_STALLED" for alarm in status.get("alarms", [])) else None

    def the_leader_hands_over_raises_an_alarm_and_resumes(self) -> None:
        wait_until("a first write", 30, self._write)
        wait_until("a quiet log", 30, self._cluster.same_applied)
        old = self._cluster.leading()
        with hanging_disk(old):
            wait_until("a write while the disk hangs", 30, self._write)
            check(wait_until("a leader", 30, self._cluster.likely_leader) is not old, "the master with the hanging disk still leads")
            equal(wait_until("the alarm", 30, self._stalled_status)["tolerance"], 0, "masters that may still die")
            equal([request(old.host, "GET", path)[0] for path in ("/health", "/ready")], [503, 503], "/health and /ready")
        wait_until("a healthy cluster", 30, lambda: self._cluster.conclave("status").returncode == 0)
        equal(len(set(self._cluster.hashes(wait_until("equal positions", 30, self._cluster.same_applied)))), 1, "different hashes")


if __name__ == "__main__":
    sys.exit(run_on(Cluster(TOP / "build" / "disk-stall-run" / os.urandom(3).hex(), agents=0), DiskStall))
