# SPDX-License-Identifier: Apache-2.0
"""MesosExecutorDriver under a real agent, which starts EchoExecutor."""
import getpass
import pathlib
import shlex
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))

import jvm
from claims import check, equal
from executor_api import encoded, executor_info
from executor_rig import Executors, Ledger


def executor_claims(cluster, class_path: str) -> list:
    command = ["env", f"MESOS_NATIVE_JAVA_LIBRARY={jvm.LIBMESOS}", jvm.JAVA, *jvm.SMALL, "-Xcheck:jni", "-cp", class_path, "EchoExecutor"]

    def an_executor_keeps_its_tasks_and_updates_through_a_restart_of_the_agent():
        rig = Executors(cluster, Ledger(cluster.leading().host, user=getpass.getuser()))
        info = executor_info("echo", shlex.join(command), shutdown_grace_period={"nanoseconds": 60 * 10 ** 9})
        silent, running, killed = rig.launch_all([rig.task_of(info, mem=256) | {"data": encoded(b"silent")}, rig.task_of(info), rig.task_of(info)])
        rig.until(killed, "TASK_RUNNING")
        rig.kill(killed)
        rig.tell("MESSAGE", "echo", data=encoded(b"\0\xff"))
        equal(rig.framework.of_executor("message", "echo")["data"], encoded(b"\0\xff"))
        rig.restart_agent()
        last, = rig.launch_all([rig.task_of(info)])
        rig.until(last, "TASK_RUNNING")
        rig.tell("SHUTDOWN", "echo")
        equal([rig.states(task) for task in (silent, running, last)], [["FINISHED"], ["RUNNING", "FINISHED"], ["RUNNING", "FINISHED"]])
        equal(rig.exit_of("echo"), 0)
        equal(rig.file("executor*echo").splitlines(),
              [f"registered echo {getpass.getuser()} {rig.agent.name}", "disconnected", "reregistered", "shutdown", "DRIVER_ABORTED"])
        rig.framework.must("TEARDOWN")

    def an_executor_without_an_agent_gets_an_error():
        output = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True).stdout
        check(output.startswith("error MESOS_AGENT_ENDPOINT") and output.endswith("DRIVER_ABORTED\n"), output)

    return [an_executor_keeps_its_tasks_and_updates_through_a_restart_of_the_agent, an_executor_without_an_agent_gets_an_error]
