#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Calls about a task whose ACCEPT is still on its way through the log: the followers are paused for a moment, so that it
cannot commit. RECONCILE must not declare the task lost, and KILL must reach it."""
import os
import pathlib
import shutil
import signal
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run  # noqa: E402
from cluster import TOP, Cluster  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402

WHERE = TOP / "build" / "under-way-run" / os.urandom(3).hex()
TRIES = 10      # on a busy machine the leader may step down meanwhile: then nothing is shown


def paused_launch(cluster: Cluster, task_id: str, command: str, kind: str, fields: dict) -> Framework:
    """Launches a task, and makes the other call, or without one cuts the stream, before the ACCEPT can commit. The framework, once the ACCEPT is answered."""
    leader = cluster.leader()
    framework = Framework(leader.host, task_id)
    if task_id.startswith("reused"):
        framework.run(task_id, "false", cpus=8)
        framework.update(task_id, "TASK_FAILED")
    offer = framework.offer()
    task = task_info(offer, task_id, command)
    answers, others = [], [master for master in cluster.masters if master is not leader]
    launch = threading.Thread(target=lambda: answers.append(framework.accept(offer, task, refuse=3600)))
    second = threading.Thread(target=lambda: answers.append(framework.call(kind, fields)) if kind else framework.close())
    try:
        for master in others:
            master.kill(signal.SIGSTOP)
        launch.start()
        time.sleep(0.03)
        early = list(answers)
        second.start()
        time.sleep(0.03)
    finally:
        for master in others:
            master.kill(signal.SIGCONT)
    launch.join()
    second.join()
    return framework if answers == [202] * (2 if kind else 1) and not early else None


def first_states(framework: Framework, last: str) -> list:
    """States told until `last`, each acknowledged."""
    states = []
    while not states or states[-1] != last:
        status = framework.next("UPDATE")["status"]
        states.append(status["state"])
        framework.acknowledge(status)
        check(len(states) < 10, f"told {states}")
    return states


def tried(cluster: Cluster, name: str, command: str, last: str, kind: str, fields) -> list:
    for number in range(TRIES):
        task_id = f"{name}-{number}"
        cluster.ready()
        framework = paused_launch(cluster, task_id, command, kind, fields(task_id))
        if framework:
            if not kind:
                framework.subscribe(framework.host)
            with framework:
                states = first_states(framework, last)
                framework.offer()       # the filter ends with the task, or with the stream
            return states
    raise AssertionError(f"no launch was under way in {TRIES} tries")


def main() -> int:
    shutil.rmtree(WHERE, ignore_errors=True)
    cluster = Cluster(WHERE, agents=1)

    def reconciled() -> None:
        states = tried(cluster, "asked", "true", "TASK_FINISHED", "RECONCILE",
                       lambda task_id: {"tasks": [{"task_id": {"value": task_id}}]})
        check("TASK_LOST" not in states, f"a task that ran was told {states}")

    def reused() -> None:
        states = tried(cluster, "reused", "true", "TASK_FINISHED", "RECONCILE",
                       lambda task_id: {"tasks": [{"task_id": {"value": task_id}}]})
        check("TASK_FAILED" not in states, f"a task was told the end of an earlier one: {states}")

    def cut() -> None:
        tried(cluster, "cut", "sleep 600", "TASK_RUNNING", "", lambda _: None)

    def killed() -> None:
        states = tried(cluster, "killed", "sleep 600", "TASK_KILLED", "KILL", lambda task_id: {"task_id": {"value": task_id}})
        check("TASK_LOST" not in states, f"a task that was killed was told {states}")
    try:
        cluster.start()
        cluster.ready()
        status = run([("a task whose launch is under way is not declared lost", reconciled),
                      ("a task whose launch is under way can be killed", killed),
                      ("a launch that is under way hides an earlier task with its id", reused),
                      ("the filter of an ACCEPT does not outlive its stream", cut)])
        if status:
            print(cluster.tails())
    finally:
        cluster.stop()
    if status == 0:
        shutil.rmtree(WHERE)
    return status


if __name__ == "__main__":
    sys.exit(main())
