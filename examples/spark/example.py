# SPDX-License-Identifier: Apache-2.0
"""Spark runs a shuffle job on three executors, through libmesos.so. The leader is killed in two of its stages."""
import json
import sys

import jvm
from claims import equal
from packages import EXAMPLES, PACKAGES, from_pypi

VERSION = "3.5.10"
VARIANTS = ("open", "access", "zk", "mesos")
AGENT_RESOURCES = "cpus:1;mem:2048;disk:4096;ports:[31000-31999]"      # room for one executor
SPARK_HOME = PACKAGES / "spark" / "pyspark"


def install() -> None:
    from_pypi("spark", EXAMPLES / "spark" / "requirements.txt")


def submit(cluster, role: str, more: dict = None) -> None:
    settings = {"spark.cores.max": 3, "spark.executor.memory": "512m", "spark.driver.memory": "512m",
                "spark.mesos.executor.home": SPARK_HOME, "spark.ui.enabled": "false", "spark.network.timeout": "600s",
                "spark.task.maxFailures": 1,        # a retry would hide a lost task
                "spark.mesos.coarse.shutdownTimeout": "120s",
                "spark.executorEnv.JAVA_HOME": jvm.JAVA_HOME, "spark.executorEnv.SPARK_LOCAL_IP": "127.0.0.1",
                "spark.driver.extraJavaOptions": " ".join(jvm.SMALL), "spark.executor.extraJavaOptions": " ".join(jvm.SMALL)}
    settings.update(more or {})
    environment = {"MESOS_NATIVE_JAVA_LIBRARY": jvm.LIBMESOS, "SPARK_HOME": str(SPARK_HOME),
                   "SPARK_LOCAL_IP": "127.0.0.1", "PYSPARK_PYTHON": sys.executable}
    master = cluster.masters[0]     # Spark is told only of the master that dies first
    if role != "*":
        settings["spark.mesos.role"] = role
    if cluster.variant == "zk":
        master = f"zk://{','.join(cluster.masters).replace(':5050', ':2181')}/mesos"
    if cluster.access:
        master, secret = f"https://{master}", cluster.where / "spark.secret"
        secret.write_text(cluster.add_principal("spark", f"run {role} as {cluster.user}"))
        settings.update({"spark.mesos.principal": "spark", "spark.mesos.secret.file": secret})
        environment["CONCLAVE_CA"] = cluster.ca
    cluster.say(f"spark-submit --master mesos://{master}")
    cluster.spawn("spark", [SPARK_HOME / "bin" / "spark-submit", "--master", f"mesos://{master}",
                            *(f"--conf={key}={value}" for key, value in settings.items()),
                            EXAMPLES / "spark" / "job.py", cluster.where], **environment)


def await_stage(cluster, stage: str, executors: int) -> None:
    cluster.wait(f"{executors} executors are in the {stage} stage",
                 lambda: len(list(cluster.where.glob(f"{stage}.reached.*"))) >= executors)


def await_subscribed(cluster) -> None:
    cluster.wait("Spark is connected to the new leader",
                 lambda: (cluster.where / "spark.log").read_text().count(" is subscribed at ") > cluster.leaders_killed)


def check_sums(cluster) -> None:
    sums = json.loads(cluster.finish("spark").splitlines()[-1])
    equal(sums, [sum(n * n for n in range(digit, 300_000, 10)) for digit in range(10)], "the sums")


def run(cluster) -> str:
    role = "*" if cluster.variant == "open" else "analytics"
    submit(cluster, role)
    for stage in "map", "shuffle":
        await_stage(cluster, stage, 3)
        equal(cluster.framework()["roles"], [role], "the roles of Spark")
        cluster.kill_leader()
        await_subscribed(cluster)
        cluster.restart_killed()
        (cluster.where / f"{stage}.open").touch()
    check_sums(cluster)
    tasks = cluster.tasks()
    equal([task["state"] for task in tasks], ["TASK_FINISHED"] * 3, "the executors")
    equal(len({task["agent"] for task in tasks}), 3, "agents with an executor")
    return f"10 sums of 300,000 squares, from 3 executors on 3 agents in the role {role}"
