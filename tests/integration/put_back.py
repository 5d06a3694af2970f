#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A master's directory is put back from an older copy while another master is down, and nobody is left who could know. What was
acknowledged in between is lost to the cluster; the master that has applied it keeps it, says so, and `conclave status` with it."""
import json
import os
import pathlib
import shutil
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run_on  # noqa: E402
from cluster import TOP, Cluster, wait_until  # noqa: E402
from scheduler_api import subscribe_and_leave  # noqa: E402

WHERE = TOP / "build" / "put-back-run" / os.urandom(3).hex()
DEGRADED = 2


class PutBack:
    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.keeper = cluster.leading()     # so nobody is elected in what will be lost
        self.older, self.away = (node for node in cluster.masters if node is not self.keeper)

    def _write(self, count: int, size: int) -> None:
        """So many frameworks, each acknowledged."""
        for number in range(count):
            subscribe_and_leave(self.cluster, f"f{number}", size)

    @staticmethod
    def _stop(node) -> None:
        node.kill()
        node.reap()

    def acknowledged_work_is_lost_when_nobody_remembers(self) -> None:
        self._stop(self.away)
        self._stop(self.older)
        copy = self.older.dir.with_suffix(".copy")
        shutil.copytree(self.older.dir, copy)
        self.older.start()
        self._write(30, 10)
        applied = self.cluster.status()["applied"]
        time.sleep(0.6)                 # how far it is gets noted now and then, without a sign to the outside
        self._stop(self.keeper)
        self._stop(self.older)
        shutil.rmtree(self.older.dir)
        copy.rename(self.older.dir)
        self.older.start()
        self.away.start()
        self._write(60, 10)
        self._write(90, 60_000)         # several snapshots: the log of before is gone, the keeper will be sent the newest
        taken = [member.get("snapshot_index", 0) for member in self.cluster.status()["members"]]
        check(max(taken) > applied, f"no snapshot behind entry {applied}: {taken}")

    def who_has_applied_it_says_so(self) -> None:
        self.keeper.start()

        def told() -> bool:
            return "HISTORY_REPLACED" in [alarm["code"] for alarm in self.cluster.status(self.keeper).get("alarms", [])]
        wait_until("the alarm", 10, told)
        status = self.cluster.conclave("status")
        check(status.returncode == DEGRADED, f"status ended with {status.returncode}")
        check("HISTORY_REPLACED" in status.stdout and "--reinstall" in status.stdout, status.stdout)
        check(json.loads(self.cluster.conclave("status", "--json").stdout)["tolerance"] == 0, "status counts a master that takes no part")
        check("history_replaced" in self.keeper.log.read_text(), "the log does not say it")
        self._write(1, 10)              # the others serve on


if __name__ == "__main__":
    shutil.rmtree(WHERE, ignore_errors=True)
    sys.exit(run_on(Cluster(WHERE, agents=0, master_flags=("--segment-mb", "1", "--snapshot-mb", "1")), PutBack))
