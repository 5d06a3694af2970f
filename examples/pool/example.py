# SPDX-License-Identifier: Apache-2.0
"""Three teams share one pool: Hadoop and Cassandra, two versions of Spark, and a web service that comes last."""

import collections
import contextlib
import json
import sys
import threading
from collections.abc import Iterator
from typing import Any

import jvm
import spark4
from cassandra import example as cassandra
from claims import check, equal
from cluster import request
from hadoop import example as hadoop
from packages import PACKAGES
from singularity.client import Singularity
from spark import example as spark

VERSION = f"Spark {spark.VERSION} and {spark4.VERSION}, Hadoop {hadoop.VERSION}, Cassandra {cassandra.VERSION}"
VARIANTS = ("open",)
AGENT_RESOURCES = "cpus:6;mem:12288;disk:8192;ports:[31000-31999]"
HOSTS = ["127.0.0.21", "127.0.0.22", "127.0.0.23"]
TERMS = {
    "data": ["--guarantee", "cpus:10;mem:13056", "--limit", "cpus:10;mem:16G"],
    "web": ["--guarantee", "cpus:3;mem:384", "--limit", "cpus:3;mem:1G", "--weight", "2"],
    "analytics": ["--limit", "cpus:12;mem:12G"],
}
SPARK_CPUS = 18 - 10 - 3  # what no guarantee holds back
SPARK4_CPUS = 2  # borrowed from the idle guarantee of the web service
SPARK_SETTINGS = {
    "spark.cores.max": 100,
    "spark.executor.cores": 1,
    "spark.shuffle.readHostLocalDisk": "false",  # an executor does not see the sandbox of another on its machine
}


def install() -> None:
    for example in spark, spark4, hadoop, cassandra:
        example.install()


def amounts(cluster: Any) -> dict[tuple[str, str], dict[str, Any]]:
    return {(role["name"], one["name"]): one for role in cluster.conclave("role", "ls") for one in role["amounts"]}


def cpus(cluster: Any) -> dict[str, float]:
    return {role: one["consumed"] for (role, name), one in amounts(cluster).items() if name == "cpus"}


@contextlib.contextmanager
def limits_watched(cluster: Any) -> Iterator[None]:
    """Reads all roles each second. What a role consumes must never be above its limit."""
    over, seen = threading.Event(), []

    def watch() -> None:
        while not over.wait(1):
            with contextlib.suppress(AssertionError):  # there is no leader
                seen.append(amounts(cluster))

    thread = threading.Thread(target=watch, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
    check(len(seen) >= 10, "the roles were hardly ever read")
    passed = {key for look in seen for key, one in look.items() if one["consumed"] > one.get("limit", one["total"])}
    equal(passed, set(), "limits that were passed")


def put_service(cluster: Any, name: str, role: str, command: str, copies: int, memory: str, **more: Any) -> None:
    deploy = {"replicas": copies, "resources": {"reservations": {"cpus": "1", "memory": memory}}}
    spec = {"command": command, "user": cluster.user, "x-role": role, **more, "deploy": deploy | more.get("deploy", {})}
    status, _, text = request(cluster.masters[0], "PUT", f"/conclave/v1/services/{name}", json.dumps(spec), timeout=120)
    equal(status, 200, f"{name}: {text!r}")


def service(cluster: Any, name: str) -> Any:
    return json.loads(request(cluster.masters[0], "GET", f"/conclave/v1/services/{name}", timeout=120)[2])


def start_cassandra(cluster: Any) -> None:
    """Each node keeps its data in the volume of its machine."""
    node = "TASK_HOST=${MESOS_AGENT_ENDPOINT%:*} INSTANCE_NO=$CONCLAVE_SLOT"
    put_service(
        cluster,
        "cassandra",
        "data",
        f"cd /mnt && {node} exec bash {cassandra.HERE}/node.sh",
        copies=3,
        memory="1536M",
        volumes=["cassandra:/mnt"],
        environment={"JAVA_HOME": jvm.JAVA_HOME, "PACKAGES": str(PACKAGES)},
        deploy={"placement": {"max_replicas_per_node": 1}},
    )
    cluster.wait("Cassandra has 3 copies", lambda: service(cluster, "cassandra")["services"][0]["ready"] == 3)
    cluster.wait("the ring has 3 nodes", lambda: cassandra.ring_is_up(cluster, HOSTS))


def start_web(cluster: Any) -> list[str]:
    """It wants one copy more than its limit allows. Returns the addresses of the others."""
    put_service(cluster, "web", "web", f"exec {sys.executable} -m http.server $PORT", 4, "128M", ports=["http"])
    cluster.wait("the web service has its guarantee", lambda: service(cluster, "web")["services"][0]["ready"] == 3)
    told = service(cluster, "web")
    check("its limit is cpus:3" in told["services"][0]["reason"], f"the fourth copy: {told['services'][0]}")
    return [f"{copy['address']}:{copy['ports'][0]['port']}" for copy in told["copies"] if copy.get("ready")]


def run_spark4(cluster: Any) -> None:
    """Its executors are batches, which can use capacity that is not offered to frameworks."""
    spark4.submit(cluster, "analytics", SPARK4_CPUS)
    spark4.await_stage(cluster, "map", SPARK4_CPUS)
    equal(cpus(cluster)["analytics"], SPARK_CPUS + SPARK4_CPUS, "processors of both versions of Spark")
    for stage in "map", "shuffle":
        spark4.finish_stage(cluster, stage)
    spark4.check_sums(cluster)


def answers(address: str) -> bool:
    with contextlib.suppress(OSError):
        return bool(request(address, "GET", "/", timeout=60)[0] == 200)
    return False


def run(cluster: Any) -> str:
    for role, flags in TERMS.items():
        cluster.conclave("role", "set", role, *flags)
    with limits_watched(cluster):
        start_cassandra(cluster)
        singularity = Singularity(cluster, "data")
        env = {**hadoop.start_daemons(singularity), "PACKAGES": str(PACKAGES)}
        words: collections.Counter[str] = hadoop.store_words(cluster, env)
        cassandra.start_load(cluster, HOSTS)
        spark.submit(cluster, "analytics", SPARK_SETTINGS)
        spark.await_stage(cluster, "map", SPARK_CPUS)
        run_spark4(cluster)
        equal(cpus(cluster), {"data": 10, "analytics": SPARK_CPUS, "web": 0}, "processors before the web service")
        addresses = start_web(cluster)
        cluster.wait("3 web servers answer", lambda: all(map(answers, addresses)))
        for stage in "map", "shuffle":
            spark.await_stage(cluster, stage, SPARK_CPUS)
            hadoop.start_count(cluster, env, f"/counts-{stage}")
            singularity.kill_leader()
            spark.await_subscribed(cluster)
            cassandra.await_rows(cluster)
            check(all(map(answers, addresses)), "a web server does not answer")
            equal(cpus(cluster), {"data": 10, "analytics": SPARK_CPUS, "web": 3}, "processors under the new leader")
            hadoop.check_count(cluster, env, f"/counts-{stage}", words)
            (cluster.where / f"{stage}.open").touch()
        spark.check_sums(cluster)
        rows = cassandra.finish_load(cluster)
    volumes = json.loads(request(cluster.masters[0], "GET", "/conclave/v1/volumes", timeout=120)[2])["volumes"]
    equal([(one["name"], one["state"]) for one in volumes], [("cassandra", "kept")] * 3, "the volumes")
    return (
        f"Spark summed 300,000 squares on the {SPARK_CPUS} processors that no guarantee held back, and Spark 4 on "
        f"{SPARK4_CPUS} borrowed ones; Hadoop counted 200,000 words twice; Cassandra kept {rows} rows in 3 volumes; "
        "the web service came last and got its 3"
    )
