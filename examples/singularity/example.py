# SPDX-License-Identifier: Apache-2.0
"""Singularity keeps a web service up, and runs a job under each new leader."""
import sys

from claims import equal
from cluster import request
from packages import from_maven
from singularity.client import Singularity

VERSION = "1.5.0"
VARIANTS = ("open", "access")
AGENT_RESOURCES = "cpus:4;mem:4096;disk:8192;ports:[31000-31999]"


def install() -> None:
    from_maven("singularity")


def check_service(tasks: list) -> None:
    for task in tasks:
        env = {one["name"]: one["value"] for one in task["mesosTask"]["command"]["environment"]["variables"]}
        equal(request(f"{env['TASK_HOST']}:{env['PORT']}", "GET", "/", timeout=60)[2].decode().strip(), task["taskId"]["id"], "the page")


def run_job(singularity, last: int) -> None:
    singularity.ask("requests/request/sum/run", {"runId": f"to{last}", "envOverrides": {"LAST": str(last)}})

    def finished():
        history = singularity.ask(f"history/request/sum/run/to{last}")
        return history and history.get("lastTaskState") == "TASK_FINISHED" and history["taskId"]["id"]
    task = singularity.cluster.wait("the job has finished", finished)
    if singularity.cluster.access:      # Singularity asks agents for files without its credential
        output = singularity.cluster.output({"id": task})
    else:
        output = singularity.cluster.wait("Singularity shows its output",
                                          lambda: singularity.ask(f"sandbox/{task}/read?path=stdout&offset=0&length=1000"))["data"]
    equal(output.strip(), str(sum(range(last + 1))), "the output of the job")


def run(cluster) -> str:
    singularity = Singularity(cluster)
    singularity.deploy("web", f"echo $TASK_ID >index.html; exec {sys.executable} -m http.server --bind $TASK_HOST $PORT", 128,
                       {"requestType": "SERVICE", "instances": 2}, ports=1, healthcheck={"uri": "/", "responseTimeoutSeconds": 60})
    singularity.deploy("sum", "echo $(($(seq -s+ $LAST)))", 64, {"requestType": "ON_DEMAND"})
    web = singularity.healthy("web", 2)
    for last in 100, 1000:
        singularity.kill_leader()
        check_service(web)
        run_job(singularity, last)
    equal(len(cluster.tasks()), 4, "tasks")
    return "2 healthy web servers kept answering, and a job under each new leader printed the right sum"
