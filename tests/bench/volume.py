# SPDX-License-Identifier: Apache-2.0
"""How long `conclave volume move` takes, beside `tar | tar` and a sync of the same files, and how much memory it needs.

The files are like a database's: three quarters of the bytes in four large files, and the rest in files of 128 KiB. They are
in the page cache for both. The memory is the sum of the peaks of both agents and both copiers."""
import contextlib
import filecmp
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from figures import talk  # noqa: E402
from machine import CannotMeasure, Meter  # noqa: E402
from secured import SecuredCluster  # noqa: E402

RATIO_MAX, MEMORY_MB_MAX = 2, 64


def files_make(top: pathlib.Path, mib: int) -> None:
    top.mkdir(parents=True)
    for number in range(4):
        with open(top / f"large{number}", "wb") as file:
            for _ in range(mib * 3):
                file.write(os.urandom(65536))
    for number in range(mib * 2):
        (top / f"small{number}").write_bytes(os.urandom(131072))


class Peaks(threading.Thread):
    """Watches the agents and their children."""

    def __init__(self, agents: list):
        super().__init__(daemon=True)
        self.pids, self.kb, self.over = [agent.pid for agent in agents], {}, threading.Event()
        self.start()

    def run(self):
        while not self.over.wait(0.05):
            for agent in self.pids:
                with contextlib.suppress(OSError, TypeError):
                    for pid in str(agent), *pathlib.Path(f"/proc/{agent}/task/{agent}/children").read_text().split():
                        status = pathlib.Path(f"/proc/{pid}/status").read_text()
                        if pid == str(agent) or "conclave-copy" in status:      # Before its exec a child shows the agent's memory.
                            self.kb[pid] = int(re.search(r"VmHWM:\s*(\d+)", status)[1])

    def megabytes(self) -> float:
        self.over.set()
        self.join()
        return sum(self.kb.values()) / 1024


class Turns:
    def __init__(self, cluster: Cluster):
        self.cluster, self.values = cluster, {name: [] for name in ("tar_and_sync", "move", "save", "load", "move_memory")}
        self.here, self.there = cluster.agents

    def must(self, *arguments) -> str:
        done = self.cluster.conclave(*map(str, arguments), timeout=3600)
        if done.returncode:
            raise CannotMeasure(done.stderr)
        return done.stdout

    def path(self, agent, name: str = "data") -> pathlib.Path:
        return agent.dir / "volumes" / "%2A" / name

    def timed(self, metric: str, work) -> None:
        os.sync()
        begun = time.monotonic()
        work()
        self.values[metric].append(time.monotonic() - begun)

    def remove(self, name: str, agent) -> None:
        self.must("volume", "rm", "--purge", name, "--machine", agent.name)
        wait_until("the trash is empty", 600, lambda: not list(agent.dir.glob("volumes/*/..?*")))

    def turn(self) -> None:
        source, copy = self.path(self.here), self.cluster.where / "copy"
        copy.mkdir()
        self.timed("tar_and_sync", lambda: subprocess.run(["sh", "-c", 'tar -cC "$0" . | tar -xC "$1" && sync -f "$1"', source, copy], check=True))
        shutil.rmtree(copy)
        peaks = Peaks(self.cluster.agents)
        self.timed("move", lambda: self.must("volume", "move", "data", self.there.name))
        self.values["move_memory"].append(peaks.megabytes())
        if any(filecmp.cmpfiles(source, self.path(self.there), os.listdir(source), shallow=False)[1:]):
            raise CannotMeasure("the files that arrived differ")
        wait_until("the old directory is sealed", 60, lambda: "moved" in self.must("volume", "ls"))
        self.remove("data", self.here)
        self.here, self.there = self.there, self.here

    def save_and_load(self) -> None:
        """It comes after all moves, because an agent's peak of memory is that of its whole life."""
        archive = self.cluster.where / "data.tar"
        self.timed("save", lambda: self.must("volume", "save", "data", archive))
        self.timed("load", lambda: self.must("volume", "load", "again", archive, "--machine", self.here.name))


def run(options, printer) -> int:
    where = pathlib.Path(options.dir) / f"volume-{os.getpid()}"
    cluster = (SecuredCluster if options.tls else Cluster)(where, masters=1, agents=2, patient=False)
    turns = Turns(cluster)
    try:
        cluster.start()
        cluster.ready()
        files_make(turns.path(turns.here), options.mib or 1024)
        wait_until("the volume is listed", 60, lambda: json.loads(turns.must("volume", "ls", "--json")).get("volumes"))
        meter = Meter([node.pid for node in cluster.masters + cluster.agents])
        for _ in range(options.rounds or 3):
            turns.turn()
        turns.save_and_load()
        other = meter.stop()
    finally:
        cluster.stop()
        shutil.rmtree(where)
    ratios = {name: statistics.median(values) / statistics.median(turns.values["tar_and_sync"]) for name, values in turns.values.items()}
    for name, values in turns.values.items():
        seconds = name != "move_memory"
        printer.figure(name, "s" if seconds else "MB", values, ratio=ratios[name] if seconds else None, other_cpu=other,
                       peer="conclave", timers="tls" if options.tls else "plain")
    if ratios["move"] <= RATIO_MAX and max(turns.values["move_memory"]) <= MEMORY_MB_MAX:
        return 0
    talk(f"A move may take {RATIO_MAX} times as long as tar and a sync, and {MEMORY_MB_MAX} MB.")
    return 1
