# SPDX-License-Identifier: Apache-2.0
"""The CPU of an image that writes 100 MB of lines, in turns with the agent of another program.

It is that of the shim and of all below it: the container's init, which copies the output, and the writers. The kernel's
scheduler counts it in nanoseconds. The writer is dd, which does nothing else, so no other work hides the cost."""

import argparse
import os
import pathlib
import shutil
import statistics
import sys
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, paths_below, wait_until
from fake_registry import FakeRegistry
from figures import talk
from images import entry, link, own_network
from machine import CannotMeasure, Meter

LINE, LINES, RATIO_MAX = b"x" * 99 + b"\n", 1_000_000, 1.25
BY_LINE = f"dd if=/lines status=none bs={len(LINE)}"
WRITERS = {
    "a write for each line": f"{BY_LINE} &",
    "both streams at once": f"{BY_LINE} count={LINES // 2} & {BY_LINE} count={LINES // 2} >&2 &",
    "in blocks of 4 KiB": "dd if=/lines status=none bs=4096 &",
}


def family(pid: int) -> list[int]:
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return [pid, *(one for child in children for one in family(int(child)))]


def cpu_s(cluster: Cluster, image: str, machine: int, name: str, writers: str) -> float:
    """The writers are never reaped, so the kernel still has their figures when they have ended."""
    agent = cluster.agents[machine]
    keys = ["--name", name, "--image", image, "--cpus", "2", "--mem", "512m", "--set", "stop_grace_period=0s"]
    where = ["--constraint", f"node.hostname=={agent.name}", "--set", "network_mode=none"]
    cluster.conclave("run", "-d", *keys, *where, "--", "sh", "-c", f"{writers} exec sleep 1000", status=0)
    task = wait_until("its directory", 120, lambda: paths_below(agent.dir / "containers", f"{name}.1.1"), 0.2)[0]
    files = [task / "sandbox" / stream for stream in ("stdout", "stderr")]
    wait_until("its output", 300, lambda: sum(file.stat().st_size for file in files) == len(LINE) * LINES, 0.2)
    pids = family(shim_of(task.parents[1]))
    used = sum(int(pathlib.Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in pids) / 1e9
    cluster.conclave("down", name, status=0)
    for file in files:
        file.unlink()
    return used


def shim_of(container: pathlib.Path) -> int:
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            name, directory = pathlib.Path(f"/proc/{pid}/comm").read_text(), os.stat(f"/proc/{pid}/cwd")
        except OSError:
            continue
        if name == "conclave-shim\n" and os.path.samestat(directory, container.stat()):
            return int(pid)
    raise CannotMeasure(f"no shim runs in {container}")


def run(options: argparse.Namespace, printer: Any) -> int:
    if os.geteuid() != 0 or not options.against:
        raise CannotMeasure("output needs root, and a program to compare with: --against COMMIT")
    own_network()
    os.environ["no_proxy"] = "*"
    where, registry = pathlib.Path(options.dir) / f"output-{os.getpid()}", FakeRegistry()
    registry.push("writer", "1", link("bin/dd", "busybox"), entry("lines", LINE * LINES))
    cluster = Cluster(where, masters=1, agents=2)
    cluster.agents[1].arguments[0] = options.against
    values: dict[str, tuple[list[float], list[float]]] = {name: ([], []) for name in WRITERS}
    try:
        cluster.start()
        cluster.ready()
        meter = Meter([node.pid for node in cluster.masters + cluster.agents])
        for turn in range(options.rounds or 7):
            for number, (name, writers) in enumerate(WRITERS.items()):
                for machine in (0, 1) if turn % 2 else (1, 0):
                    used = cpu_s(cluster, f"{registry.address}/writer", machine, f"w{turn}-{number}-{machine}", writers)
                    values[name][machine].append(used)
        other = meter.stop()
    finally:
        cluster.stop()
        registry.close()
        shutil.rmtree(where)
    ratios = {name: statistics.median(ours) / statistics.median(theirs) for name, (ours, theirs) in values.items()}
    for name, (ours, theirs) in values.items():
        printer.figure(name, "s of CPU", ours, ratio=ratios[name], other_cpu=other, peer="conclave", timers="default")
        printer.figure(name, "s of CPU", theirs, other_cpu=other, peer=options.against, timers="default")
    if max(ratios.values()) <= RATIO_MAX:
        return 0
    talk(f"The output of a task may cost {RATIO_MAX} times the CPU that it costs with the other program.")
    return 1
