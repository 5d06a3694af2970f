# SPDX-License-Identifier: Apache-2.0
"""Measures the snapshot pause and the backup time of two programs in turns: ./dev bench backup --against COMMIT.

Each program has one master, one agent and a directory as its target. The volume has eight large files, and one small
file for every 10 KB of those, which the snapshot must check during its pause. A task appends to a log meanwhile."""

import contextlib
import dataclasses
import os
import shutil
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

import snapshot_workloads as workloads
from backup_targets import Directory, fast_restic
from run_cli import BINARY
from testbed import Testbed, until

LARGE_FILES, BYTES_PER_SMALL_FILE, FILES_PER_DIRECTORY = 8, 10_000, 500
SNAPSHOTS_PER_ROUND = 5
TIMEOUT_S, IDLE_S = 900, 1
VOLUME = "data"


@dataclasses.dataclass
class Samples:
    pause_ms: list[float] = dataclasses.field(default_factory=list)
    backup_s: list[float] = dataclasses.field(default_factory=list)


def await_idle(where: Path = Path("/")) -> None:
    """Retention and pruning follow each run, and must not slow down the next measurement. Waits only for the restic
    processes that use a path below `where`."""
    last_seen = time.monotonic()

    def is_idle() -> bool:
        nonlocal last_seen
        for name in Path("/proc").glob("[0-9]*/comm"):
            with contextlib.suppress(OSError):
                if name.read_text() == "restic\n" and bytes(where) in name.with_name("environ").read_bytes():
                    last_seen = time.monotonic()
        return time.monotonic() - last_seen > IDLE_S

    until("restic has exited", is_idle, TIMEOUT_S)


class Contender:
    def __init__(self, bed: Testbed, size: int):
        self.bed, self.size, self.samples = bed, size, Samples()
        bed.command_timeout = TIMEOUT_S
        appender = f"while sleep 0.1; do echo >>{workloads.MOUNT}/log; done"
        bed.must("run", "--name", "writer", "-v", f"{VOLUME}:{workloads.MOUNT}", "--wait", "2m", appender)
        self.data, self.target = workloads.volume_directory(bed, VOLUME), Directory(bed.where / "storage")
        for number in range(size // BYTES_PER_SMALL_FILE):
            directory = self.data / str(number // FILES_PER_DIRECTORY)
            directory.mkdir(exist_ok=True)
            (directory / str(number)).write_bytes(os.urandom(100))
        bed.cli("backup", "setup", self.target.url, "--no-run")
        bed.cli("backup", "run")  # It creates the role's repository.

    def _stored_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.target.root.glob("roles/*/data/*/*"))

    def back_up(self) -> None:
        for number in range(LARGE_FILES):
            (self.data / f"large-{number}").write_bytes(os.urandom(self.size // LARGE_FILES))
        os.sync()
        await_idle(self.bed.where.parent)
        before, began = self._stored_bytes(), time.monotonic()
        self.bed.cli("backup", "run")
        self.samples.backup_s.append(time.monotonic() - began)
        assert self._stored_bytes() - before >= self.size, "the backup did not upload the data"

    def snapshot(self) -> None:
        (taken,) = workloads.snapshot(self.bed, VOLUME)
        assert int(taken["pause_us"]) > 0, "the writer was not paused"
        self.samples.pause_ms.append(int(taken["pause_us"]) / 1000)


def compare_with_release(
    where: Path, release: str, size: int, rounds: int
) -> Iterator[tuple[str, float, dict[str, float]]]:
    """Yields the name, the ratio of our median to the release's, and the details of each figure."""
    os.environ["PATH"] = f"{fast_restic(where / 'bin')}:{os.environ['PATH']}"
    programs = {"conclave": BINARY, "release": release}
    with contextlib.ExitStack() as stack:
        for name in programs:
            stack.callback(shutil.rmtree, where / name, ignore_errors=True)
        beds = [stack.enter_context(Testbed(where / name, program=program)) for name, program in programs.items()]
        contenders = [Contender(bed, size) for bed in beds]
        for number in range(rounds):
            order = contenders[::-1] if number % 2 else contenders
            for contender in order:
                contender.back_up()
            await_idle(where)
            for contender in order * SNAPSHOTS_PER_ROUND:
                contender.snapshot()
    for metric in "pause_ms", "backup_s":
        details: dict[str, float] = {}
        for name, contender in zip(programs, contenders, strict=True):
            values = getattr(contender.samples, metric)
            details |= {name: statistics.median(values), f"{name}_min": min(values), f"{name}_max": max(values)}
        yield f"{metric}_vs_release", details["conclave"] / details["release"], details | {"samples": len(values)}
