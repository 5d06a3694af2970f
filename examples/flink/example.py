# SPDX-License-Identifier: Apache-2.0
"""Flink runs a streaming job on three workers, through libmesos.so. The leader is killed twice in mid-stream."""
import json

import jvm
from claims import equal
from packages import EXAMPLES, PACKAGES, from_maven, from_pypi

VERSION = "1.13.6"
VARIANTS = ("open", "access")
AGENT_RESOURCES = "cpus:1;mem:2048;disk:4096;ports:[31000-31999]"      # room for one worker
HERE = EXAMPLES / "flink"


def install() -> None:
    # Only scripts and jars are used, so a wheel for another Python and processor will do.
    from_pypi("flink", HERE / "requirements.txt", "--python-version=3.8", "--platform=manylinux1_x86_64")
    from_maven("hadoop")


def subscriptions(cluster) -> int:
    return (cluster.where / "session.log").read_text().count(" is subscribed at ")


def start_session(cluster) -> None:
    environment = {"MESOS_NATIVE_JAVA_LIBRARY": jvm.LIBMESOS, "PACKAGES": str(PACKAGES), "SECRET": ""}
    if cluster.access:
        environment.update(CONCLAVE_CA=cluster.ca, SECRET=cluster.add_principal("flink", f"run streams as {cluster.user}"))
    # Flink is told only of the master that dies first.
    cluster.spawn("session", ["bash", HERE / "flink.sh", "session", cluster.masters[0]], **environment)
    cluster.wait("Flink is up at http://127.0.0.1:8081/", lambda: subscriptions(cluster))


def run(cluster) -> str:
    start_session(cluster)
    cluster.spawn("job", ["bash", HERE / "flink.sh", "job", cluster.where], PACKAGES=str(PACKAGES))
    for part in 1, 2:
        cluster.wait(f"3 workers have sent {part} of 3 parts", lambda: len(list(cluster.where.glob(f"part{part}.reached.*"))) == 3)
        before = subscriptions(cluster)
        cluster.kill_leader()
        cluster.wait("Flink is connected to the new leader", lambda: subscriptions(cluster) > before)
        cluster.restart_killed()
        (cluster.where / f"part{part}.open").touch()
    sums = json.loads(cluster.finish("job").splitlines()[-1])
    equal(sums, [sum(n * n for n in range(digit, 300_000, 10)) for digit in range(10)], "the sums")
    equal(cluster.framework()["roles"], ["streams"], "the roles of Flink")
    tasks = cluster.tasks()
    equal([task["state"] for task in tasks], ["TASK_RUNNING"] * 3, "the workers")
    equal(len({task["agent"] for task in tasks}), 3, "agents with a worker")
    return "10 sums of 300,000 squares, streamed by 3 workers on 3 agents in the role streams"
