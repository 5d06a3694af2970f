# SPDX-License-Identifier: Apache-2.0
"""How many real tasks a second a batch runs, beside Slurm, HyperQueue and xargs. It needs root.

Each runs /bin/true 20,000 times in 256 slots; Slurm a tenth as often. The time is from the submission until the client
knows that all have succeeded. Conclave has three masters and three agents with their default settings, so each task has
namespaces, control groups and a sandbox, and all but the last 3,000 sandboxes are removed meanwhile. batch_peers.py has
the others. CPU time is that of all their processes, without the kernel's own threads.

Under `nice -n -19` all contestants have priority over other work."""

import argparse
import contextlib
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import batch_peers
import enclosed
from batch_peers import COMMAND, PATIENCE, SHARES, Runner
from cluster import Cluster
from figures import talk
from machine import CannotMeasure, busy_seconds

TIMES_SLURM = 7


@contextlib.contextmanager
def conclave(where: pathlib.Path, tasks: int) -> Iterator[Runner]:
    cluster = Cluster(where / "c", agents=len(SHARES), patient=False)
    for agent, slots in zip(cluster.agents, SHARES, strict=True):
        agent.arguments += ["--resources", f"cpus:{slots};mem:8192"]

    def batch(*words: str) -> str:
        return cluster.conclave("batch", *words, status=0, timeout=PATIENCE).stdout

    def run_all() -> int:
        number = batch("run", "-d", "--cpus", "1", "--array", f"1-{tasks}", "--", *COMMAND).strip()
        batch("wait", number)
        return json.loads(batch("show", "-o", "json", number))["succeeded"]

    try:
        cluster.start()
        cluster.ready()
        yield run_all
    finally:
        cluster.stop()


CONTESTANTS = {
    "conclave": conclave,
    "slurm": batch_peers.slurm,
    "hyperqueue": batch_peers.hyperqueue,
    "xargs": batch_peers.xargs,
}


def own_files(name: str) -> list[pathlib.Path]:
    return [group / name for group in enclosed.groups() if (group / name).exists()]


def pass_priority_to_group() -> None:
    """Niceness counts only within a control group. There it would put an agent ahead of its tasks."""
    weight = 1.25 ** -os.getpriority(os.PRIO_PROCESS, 0)
    os.setpriority(os.PRIO_PROCESS, 0, 0)
    for name, usual in ("cpu.shares", 1024), ("cpu.weight", 100):
        for file in own_files(name):
            file.write_text(str(round(usual * weight)))


def clocks() -> tuple[float, float, float]:
    """Seconds: of the wall, of the CPUs for this bench, and of the CPUs for anything."""
    v1 = own_files("cpuacct.usage")
    own = int(v1[0].read_text()) / 1e9 if v1 else int(own_files("cpu.stat")[0].read_text().split()[1]) / 1e6
    return time.monotonic(), own, busy_seconds()


def turn(name: str, tasks: int, directory: str) -> tuple[float, float, float]:
    """Returns tasks a second, milliseconds of CPU for each, and the CPUs of other work."""
    talk(f"{name}: {tasks} tasks")
    with tempfile.TemporaryDirectory(dir=directory) as where, CONTESTANTS[name](pathlib.Path(where), tasks) as run_all:
        before = clocks()
        succeeded = run_all()
        wall, own, busy = (now - then for now, then in zip(clocks(), before, strict=True))
    if succeeded != tasks:
        raise CannotMeasure(f"{name} has run {succeeded} of {tasks} tasks")
    return tasks / wall, own * 1000 / tasks, max(0, busy - own) / wall


def run(options: argparse.Namespace, printer: Any) -> int:
    if os.geteuid() != 0 or options.only == "etcd":
        raise CannotMeasure("batch needs root, and etcd has no part in it")
    if not options.only:
        batch_peers.install_hyperqueue()
    enclosed.enclose()
    pass_priority_to_group()
    tasks = options.tasks or 20_000
    turns: dict[str, list] = {name: [] for name in CONTESTANTS if options.only in (None, name)}
    for _ in range(options.rounds or 1):
        for name, made in turns.items():
            made.append(turn(name, max(1, tasks // 10) if name == "slurm" else tasks, options.dir))
    medians = {name: statistics.median(one[0] for one in made) for name, made in turns.items()}
    for name, made in turns.items():
        rates, cpu, other = zip(*made, strict=True)
        facts = {"peer": name, "timers": f"{sum(SHARES)} slots", "other_cpu": statistics.mean(other)}
        printer.figure(f"{name}_tasks", "1/s", rates, ratio=medians["conclave"] / medians[name], **facts)
        printer.figure(f"{name}_cpu", "ms/task", cpu, **facts)
    if medians["conclave"] >= TIMES_SLURM * medians.get("slurm", 0):
        return 0
    talk(f"Conclave must be at least {TIMES_SLURM} times as fast as Slurm.")
    return 1
