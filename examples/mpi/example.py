# SPDX-License-Identifier: Apache-2.0
"""A program of MPICH runs as a gang on three hosts. The leader is killed twice between its collective calls."""

import re
import subprocess
from typing import Any

from claims import equal
from packages import EXAMPLES, PACKAGES

VERSION = "MPICH"
VARIANTS = ("hosts",)
AGENT_RESOURCES = "cpus:2;mem:4096;disk:4096;ports:[31000-31999]"  # room for one member
HERE = EXAMPLES / "mpi"
PROGRAM = PACKAGES / "mpi" / "primes"


def install() -> None:
    PROGRAM.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mpicc.mpich", "-O2", "-o", PROGRAM, HERE / "primes.c"], check=True)


def run(cluster: Any) -> str:
    gates = ["first", "second"]
    flags = ["-d", "--gang=3", "--cpus=2", "--mem=1G", f"--workdir={cluster.where}", "--env=UCX_TLS=tcp,self"]
    number = cluster.run("batch", "run", *flags, str(HERE / "gang_mpiexec.py"), "2", str(PROGRAM), *gates).strip()
    cluster.wait("3 members run", lambda: [task["state"] for task in cluster.tasks()] == ["TASK_RUNNING"] * 3)
    for gate in gates:
        text = f"all wait for {gate}"
        cluster.wait(f"the ranks have met a {gate} time", lambda text=text: text in output(cluster, number))
        cluster.kill_leader()
        cluster.restart_killed()
        (cluster.where / gate).touch()
    cluster.run("batch", "wait", number)
    said = output(cluster, number)
    equal(said.splitlines()[-1], "6 ranks found 78498 primes", "the result")
    equal(len(set(re.findall(r"runs on (\S+)", said))), 3, "hosts with ranks")
    return "78,498 primes were counted by 6 ranks on 3 hosts"


def output(cluster: Any, number: str) -> str:
    return str(cluster.run("batch", "logs", number, "0"))
