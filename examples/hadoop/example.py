# SPDX-License-Identifier: Apache-2.0
"""Singularity runs HDFS and YARN. The leader is killed twice while a MapReduce job counts words."""
import collections
import json
import random
import zipfile

from claims import check, equal
from cluster import request
from packages import EXAMPLES, PACKAGES, from_maven
from singularity.client import Singularity

VERSION = "3.3.6"
VARIANTS = ("open", "access")
AGENT_RESOURCES = "cpus:4;mem:6144;disk:8192;ports:[31000-31999]"
HADOOP = EXAMPLES / "hadoop" / "hadoop.sh"


def install() -> None:
    for profile in "singularity", "hadoop", "hadoop-pages":
        from_maven(profile)
    pages = PACKAGES / "hadoop-pages"
    with zipfile.ZipFile(next(pages.glob("*.jar"))) as jar:
        jar.extractall(pages, [name for name in jar.namelist() if name.startswith(("webapps/hdfs/", "webapps/datanode/"))])


def metrics(address: str, bean: str) -> dict:
    beans = json.loads(request(address, "GET", f"/jmx?qry=Hadoop:{bean}", timeout=60)[2])["beans"]
    return beans[0] if beans else {}


def start_daemons(singularity) -> dict:
    """Returns the environment by which clients find them."""
    env = {}
    for name, memory_mb, count in ("namenode", 768, 1), ("resourcemanager", 768, 1), ("datanode", 768, 3), ("nodemanager", 2304, 2):
        hosts = singularity.deploy_workers(name, f"exec bash {HADOOP} {name}", memory_mb, count, **env)
        if count == 1:
            env[name.upper()] = hosts[0]
    singularity.cluster.wait("HDFS has 3 DataNodes", lambda: metrics(
        f"{env['NAMENODE']}:9870", "service=NameNode,name=FSNamesystemState").get("NumLiveDataNodes") == 3)
    singularity.cluster.wait("YARN has 2 NodeManagers", lambda: metrics(
        f"{env['RESOURCEMANAGER']}:8088", "service=ResourceManager,name=ClusterMetrics").get("NumActiveNMs") == 2)
    return env


def store_words(cluster, env: dict) -> collections.Counter:
    words = [f"word{random.randrange(500)}" for _ in range(200_000)]
    (cluster.where / "words").write_text("\n".join(words))
    cluster.spawn("upload", ["bash", HADOOP, "fs", "-put", "words", "/words"], **env)
    cluster.finish("upload")
    return collections.Counter(words)


def start_count(cluster, env: dict, output: str):
    job = cluster.spawn("wordcount", ["bash", HADOOP, "wordcount", "-Dmapreduce.job.reduces=2", "/words", output], **env)
    cluster.wait("YARN has the job", lambda: "Running job" in (cluster.where / "wordcount.log").read_text())
    return job


def check_count(cluster, env: dict, output: str, words: collections.Counter) -> None:
    cluster.finish("wordcount")
    cluster.spawn("download", ["bash", HADOOP, "fs", "-cat", f"{output}/part-*"], **env)
    counts = {word: int(count) for word, count in map(str.split, cluster.finish("download").splitlines())}
    check(counts == words, "the counts are wrong")


def run(cluster) -> str:
    singularity = Singularity(cluster)
    env = {**start_daemons(singularity), "PACKAGES": str(PACKAGES)}
    words = store_words(cluster, env)
    job = start_count(cluster, env, "/counts")
    for _ in range(2):
        check(job.poll() is None, "the job ended before the leader could be killed")
        singularity.kill_leader()
    check_count(cluster, env, "/counts", words)
    equal(len(cluster.tasks()), 7, "tasks")
    return "200,000 words were stored in HDFS and counted by MapReduce on YARN"
