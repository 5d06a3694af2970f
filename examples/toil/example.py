# SPDX-License-Identifier: Apache-2.0
"""Toil runs a workflow under its own executor. The leader is killed in two of its stages."""
import jvm
from claims import check, equal
from packages import EXAMPLES, PACKAGES

VERSION = "9.6.0"
VARIANTS = ("open",)        # Toil has no option for a credential
AGENT_RESOURCES = "cpus:1;mem:4096;disk:4096;ports:[31000-31999]"      # room for one job
HERE = EXAMPLES / "toil"
VENV = PACKAGES / "toil"


def install() -> None:
    jvm.install(VENV, HERE / "requirements.txt", ["bash", HERE / "install.sh", VENV])


def submit(cluster) -> None:
    cluster.spawn("toil", [VENV / "bin" / "python", HERE / "workflow.py", "file:store", f"--gates={cluster.where}",
                           "--batchSystem=mesos", f"--mesosEndpoint={cluster.masters[0]}", "--mesosRole=science",
                           "--retryCount=0",                # a retry would hide a lost task
                           "--disableChaining=true",        # each job is a task of its own
                           "--logDebug"], TOIL_CHECK_ENV="True", HOME=str(cluster.where))


def logged(cluster, text: str) -> int:
    return (cluster.where / "toil.log").read_text().count(text)


def starts(cluster, stage: str) -> int:
    return len(list(cluster.where.glob(f"{stage}.reached.*")))


def run(cluster) -> str:
    submit(cluster)
    for stage in "search", "count":
        cluster.wait(f"3 jobs are in the {stage} stage", lambda: starts(cluster, stage) >= 3)
        equal(cluster.framework()["roles"], ["science"], "the roles of Toil")
        cluster.kill_leader()
        (cluster.where / f"{stage}.open").touch()
        cluster.wait("they have finished while Toil is away",
                     lambda: all(task["state"] == "TASK_FINISHED" for task in cluster.tasks()))
        cluster.restart_killed()        # Toil asks only the master that it spoke to last
        cluster.wait("Toil is connected to the new leader",
                     lambda: logged(cluster, "Registered with new master") >= cluster.leaders_killed)
    equal(int(cluster.finish("toil")), 25_997, "the primes below 300,000")
    equal((starts(cluster, "search"), starts(cluster, "count")), (3, 3), "the starts of jobs")
    check(logged(cluster, "Got framework message from executor") >= 3, "the messages of 3 executors did not reach Toil")
    tasks = cluster.tasks()
    equal({task["state"] for task in tasks}, {"TASK_FINISHED"}, "the states of the tasks")
    equal(len({task["agent"] for task in tasks}), 3, "agents with a job")
    return "25,997 primes were counted by 8 jobs, under Toil's executor on 3 agents in the role science"
