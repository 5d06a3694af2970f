#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Event streams that nobody reads: they cost the leader little memory, and who reads late misses nothing."""
import os
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run_on  # noqa: E402
from cluster import TOP, Cluster  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402

WHERE = TOP / "build" / "unread-run" / os.urandom(3).hex()
STREAMS, NAMES = 24, 20_000
MIB_A_STREAM = 3        # 1 MiB waits in a buffer that doubles, the names beside it


def memory_mib(pid: int) -> int:
    """The most that the process ever had."""
    status = pathlib.Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    return int(status.split("VmHWM:")[1].split()[0]) // 1024


class Unread:
    def __init__(self, cluster: Cluster):
        self.cluster, self.late = cluster, None

    def streams_that_nobody_reads_cost_little_memory(self) -> None:
        leader = self.cluster.leading()
        before = memory_mib(leader.pid)
        streams = [Framework(leader.host, f"unread-{i}") for i in range(STREAMS)]
        self.late = streams[0]
        offer = self.late.next("OFFERS")["offers"][0]
        tasks = [{"task_id": {"value": f"t{i}"}} for i in range(NAMES)]
        for stream in streams:
            check(stream.call("RECONCILE", {"tasks": tasks}) == 202, "a RECONCILE was refused")
            if stream is self.late:     # at once: others could use the offer, so it is taken back after 3 s
                check(self.late.accept(offer, task_info(offer, "late", "sleep 600")) == 202, "ACCEPT was refused")
        more = memory_mib(leader.pid) - before
        print(f"    {more} MiB for {STREAMS} streams")
        check(more < STREAMS * MIB_A_STREAM, f"{STREAMS} streams that nobody reads took {more} MiB")

    def who_reads_late_misses_nothing(self) -> None:
        told, running, offered = [], False, False
        while len(told) < NAMES or not running or not offered:
            event = self.late.read()
            status = event.get("update", {}).get("status")
            if status and "uuid" in status:
                running = running or (status["task_id"]["value"], status["state"]) == ("late", "TASK_RUNNING")
                self.late.acknowledge(status)
            elif status:
                told.append(status["task_id"]["value"])
            offered = offered or bool(told and event["type"] == "OFFERS")
        check(told == [f"t{i}" for i in range(NAMES)], "an answer is missing, doubled or out of order")


if __name__ == "__main__":
    shutil.rmtree(WHERE, ignore_errors=True)
    sys.exit(run_on(Cluster(WHERE, masters=1, agents=1), Unread))
