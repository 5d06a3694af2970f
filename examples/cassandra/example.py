# SPDX-License-Identifier: Apache-2.0
"""Singularity runs a Cassandra ring of three nodes. A client writes at QUORUM while the leader is killed twice."""
import sys

from claims import equal
from packages import EXAMPLES, PACKAGES, from_maven, from_pypi
from singularity.client import Singularity

VERSION = "5.0.9"
VARIANTS = ("open", "access")
AGENT_RESOURCES = "cpus:4;mem:4096;disk:8192;ports:[31000-31999]"
HERE = EXAMPLES / "cassandra"


def install() -> None:
    from_maven("singularity")
    from_maven("cassandra")
    from_pypi("cassandra-driver", HERE / "requirements.txt")


def ring_is_up(cluster, hosts: list) -> bool:
    """Each node must take clients, and must see the other two."""
    logs = [cluster.output(task) for task in cluster.tasks()]
    return all("Startup complete" in log and sum(f"{host}:7000 is now UP" in log for host in hosts) == 2 for log in logs)


def rows_written(cluster) -> int:
    return (cluster.where / "load.out").read_text().count("\n")


def await_rows(cluster) -> None:
    wanted = rows_written(cluster) + 100
    cluster.wait(f"{wanted} rows are written", lambda: rows_written(cluster) >= wanted)


def start_load(cluster, hosts: list) -> None:
    cluster.spawn("load", [sys.executable, HERE / "load.py", *hosts], PYTHONPATH=str(PACKAGES / "cassandra-driver"))
    await_rows(cluster)


def finish_load(cluster) -> int:
    """The client reads all rows back. Returns how many they are."""
    (cluster.where / "stop").touch()
    cluster.finish("load")
    return rows_written(cluster)


def run(cluster) -> str:
    singularity = Singularity(cluster)
    hosts = singularity.deploy_workers("cassandra", f"exec bash {HERE}/node.sh", 1536, 3)
    cluster.wait("the ring has 3 nodes", lambda: ring_is_up(cluster, hosts))
    start_load(cluster, hosts)
    for _ in range(2):
        singularity.kill_leader()
        await_rows(cluster)
    rows = finish_load(cluster)
    equal(len(cluster.tasks()), 3, "tasks")
    return f"{rows} rows were written and read back at QUORUM on 3 nodes, and no request failed"
