# SPDX-License-Identifier: Apache-2.0
"""Snakemake runs 200 steps through its generic cluster executor. The leader is killed twice meanwhile."""

import os
import pathlib
from typing import Any

import jvm
from claims import equal
from packages import EXAMPLES, PACKAGES
from run_cli import BINARY

VERSION = "9.27.2"
VARIANTS = ("open",)
AGENT_RESOURCES = "cpus:1;mem:4096;disk:4096;ports:[31000-31999]"
HERE = EXAMPLES / "snakemake"
VENV = PACKAGES / "snakemake"
STEPS = 200


def install() -> None:
    pins = HERE / "requirements.txt"
    script = 'python3 -m venv "$0" && "$0/bin/pip" install -q --no-deps --use-pep517 -r "$1"'
    jvm.install(VENV, pins, ["sh", "-c", script, VENV, pins])


def run(cluster: Any) -> str:
    starts = cluster.where / "starts"
    starts.touch()
    cluster.spawn(
        "snakemake",
        [VENV / "bin" / "snakemake", "--snakefile", HERE / "Snakefile", "--profile", HERE / "profile"],
        PATH=f"{pathlib.Path(BINARY).parent}:{os.environ['PATH']}",
        CONCLAVE_MASTERS=",".join(cluster.masters),
        HOME=str(cluster.where),
    )
    cluster.wait("Snakemake submits steps", lambda: cluster.tasks())
    cluster.kill_leader()
    cluster.restart_killed()
    cluster.wait("half of the steps have started", lambda: len(starts.read_text().split()) >= STEPS // 2)
    cluster.kill_leader()
    cluster.finish("snakemake")
    equal((cluster.where / "report").read_text(), "135072 primes\n", "the report")
    started = starts.read_text().split()
    equal((len(started), len(set(started))), (STEPS, STEPS), "the starts, and the steps that they are of")
    equal([task["state"] for task in cluster.tasks()], ["TASK_FINISHED"] * STEPS, "the tasks")
    return f"135,072 primes were counted in {STEPS} steps, and each ran once"
