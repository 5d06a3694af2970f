# SPDX-License-Identifier: Apache-2.0
"""Snapshots of the masters' disks, as a cloud provider takes and restores them."""
import shutil
import signal
import struct

from cluster import Cluster, wait_until

WAIT_S = 90
WITNESS_INDEX_AT = 24  # src/agent/store/witness.c


def snapshot(cluster: Cluster) -> None:
    for master in cluster.masters:
        master.kill(signal.SIGSTOP)
    for master in cluster.masters:
        saved = cluster.where / f"{master.name}.snapshot"
        shutil.rmtree(saved, ignore_errors=True)
        shutil.copytree(master.dir, saved)
    for master in cluster.masters:
        master.kill(signal.SIGCONT)


def await_witness(cluster: Cluster) -> None:
    """Waits until the first agent knows of the last log entry."""
    applied, file = int(cluster.status()["applied"]), cluster.agents[0].dir / "meta/witness"

    def saved() -> bool:
        data = file.read_bytes() if file.exists() else b""
        return bool(data) and struct.unpack_from("<Q", data, WITNESS_INDEX_AT)[0] >= applied

    wait_until("the agent has saved the position", WAIT_S, saved)


def restart(cluster: Cluster, from_snapshot: bool = False) -> None:
    """Agents refuse a term below the one that they know, so the masters restart until they have passed it."""
    term = cluster.status(cluster.leading())["term"]
    while True:
        for master in cluster.masters:
            master.kill()
            master.reap(WAIT_S)
        for master in cluster.masters:
            if from_snapshot:
                shutil.rmtree(master.dir)
                shutil.copytree(cluster.where / f"{master.name}.snapshot", master.dir)
            master.start()
        from_snapshot = False
        if int(cluster.status(wait_until("there is a leader", WAIT_S, cluster.leader))["term"]) > int(term):
            return
