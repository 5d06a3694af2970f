#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""More registrations than there may be agents at a time: each is forgotten, and the next ones are taken.

Usage: CONCLAVE_BIN=build/conclave python3 tests/bench/registrations.py [COUNT] [PATH OF register_load]"""
import json
import os
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import LINK, TOP, Cluster, wait_until  # noqa: E402

WHERE = TOP / "build" / "registrations-run" / str(os.getpid())


def memory_mib(pid: int) -> int:
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(text.split("VmRSS:")[1].split()[0]) // 1024


def main(count: int, program: str) -> int:
    cluster = Cluster(WHERE, masters=3, agents=1, master_flags=("--agent-timeout-ms", "1000"), patient=False)
    try:
        for node in cluster.masters:
            node.start()
        leader = cluster.leading()
        if cluster.conclave("config", "set", "agent_forget_ms", "1000").returncode != 0:
            raise RuntimeError("agent_forget_ms cannot be set")
        run = subprocess.run([program, leader.host, str(LINK), "1", str(count)], capture_output=True, text=True, check=True)
        figures = json.loads(run.stdout)
        cluster.agents[0].start()
        wait_until("one more agent, a real one, and all others forgotten", 60,
                   lambda: cluster.status()["agents"] == {"active": 1, "unreachable": 0, "gone": 0})
        position = wait_until("masters at rest", 20, cluster.same_applied)
        figures["hashes_agree"] = len(set(cluster.hashes(position))) == 1
        figures["memory_mib"] = memory_mib(leader.pid)
        print(json.dumps(figures))
        return 0 if figures["welcome"] == count and figures["hashes_agree"] else 1
    finally:
        cluster.stop()
        shutil.rmtree(WHERE, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if sys.argv[1:] else 110_000,
                  sys.argv[2] if sys.argv[2:] else str(TOP / "build" / "dev" / "tests" / "bench" / "register_load")))
