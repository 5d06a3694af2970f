# SPDX-License-Identifier: Apache-2.0
"""How long `conclave logs` takes for ten copies with 20 MB each, beside curl for the same files from their agent.

Both write into a file that is in the page cache, and so are the files that they read."""

import argparse
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, paths_below, wait_until
from figures import talk
from machine import CannotMeasure, Meter
from run_cli import BINARY
from secured import SecuredCluster

COPIES, BYTES, RATIO_MAX = 10, 20_000_000, 3


def commands(cluster: Cluster) -> dict:
    tasks = json.loads(cluster.conclave("task", "ls", "--json", status=0).stdout)
    tls = isinstance(cluster, SecuredCluster)
    base = f"{'https' if tls else 'http'}://{cluster.agents[0].host}:5051/files/download?path=/frameworks"
    urls = [f"{base}/{task['framework']}/executors/{task['id']}/runs/latest/stdout" for task in tasks]
    secured = ["--insecure", "--oauth2-bearer", cluster.admin] if tls else []
    variables = [f"CONCLAVE_CA={cluster.ca}", f"CONCLAVE_TOKEN={cluster.admin}", "CONCLAVE_RUN_DIR="] if tls else []
    return {
        "curl": ["curl", "--silent", "--fail", "--noproxy", "*", *secured, *urls],
        "logs": ["env", *variables, BINARY, "logs", "talk", "--master", cluster.http],
    }


def timed(command: list, out: pathlib.Path) -> float:
    with open(out, "wb") as file:
        begun = time.monotonic()
        subprocess.run(command, stdout=file, check=True)
        seconds = time.monotonic() - begun
    if out.stat().st_size < COPIES * BYTES:
        raise CannotMeasure(f"only {out.stat().st_size} bytes have arrived")
    out.unlink()
    return seconds


def run(options: argparse.Namespace, printer: Any) -> int:
    where = pathlib.Path(options.dir) / f"logs-{os.getpid()}"
    cluster = (SecuredCluster if options.tls else Cluster)(where, masters=1, agents=1)
    values: dict = {"curl": [], "logs": []}
    try:
        cluster.start()
        cluster.ready()
        talking = f"yes {'x' * 79} | head -c {BYTES}; sleep 1000"
        cluster.conclave("run", "--name", "talk", "--count", COPIES, talking, status=0)
        sizes = [BYTES] * COPIES
        wait_until("the output", 120, lambda: [p.stat().st_size for p in paths_below(where, "stdout")] == sizes, 0.2)
        meter, lines = Meter([node.pid for node in cluster.masters + cluster.agents]), commands(cluster)
        for _ in range(options.rounds or 7):
            for name, command in lines.items():
                values[name].append(timed(command, where / "out"))
        other = meter.stop()
    finally:
        cluster.stop()
        shutil.rmtree(where)
    ratios = {name: statistics.median(times) / statistics.median(values["curl"]) for name, times in values.items()}
    for name, times in values.items():
        timers = "tls" if options.tls else "plain"
        printer.figure(name, "s", times, ratio=ratios[name], other_cpu=other, peer="conclave", timers=timers)
    if ratios["logs"] <= RATIO_MAX:
        return 0
    talk(f"conclave logs may take {RATIO_MAX} times as long as curl.")
    return 1
