# SPDX-License-Identifier: Apache-2.0
"""Services that write to a volume, and the checks for their snapshots. Call testbed.isolate() first."""

import contextlib
import json
import os
import shutil
import sqlite3
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import snapshot_writer
from images import tool
from run_cli import TOP
from snapshot_writer import FILES, PAGE
from testbed import Testbed, until

CGROUPS = Path("/sys/fs/cgroup")
MOUNT = "/mnt"  # of the volume, in a task
TOTALS = "select count(*), max(n), (select sum(balance) from accounts) from ledger;"
POSTGRES = "/usr/lib/postgresql/15/bin"
AS_NOBODY = "setpriv --reuid nobody --regid nogroup --clear-groups"


def database_programs() -> Path:
    """Unpacks Debian's packages for mount_programs(). The first call needs the network."""
    sys.path.append(str(TOP / "tests/kernels"))
    from uml.kit import kit

    return kit("mariadb-server-core", "mariadb-client-core", "redis-server", "postgresql-15")


def mount_programs(root: Path) -> None:
    tool("mount", "-t", "overlay", "-o", f"ro,lowerdir={root}/usr:/usr", "overlay", "/usr")


@contextlib.contextmanager
def mounted(target: Path, *words: object) -> Iterator[None]:
    target.mkdir(exist_ok=True)
    tool("mount", *words, target)
    try:
        yield
    finally:
        tool("umount", "--lazy", target)


@contextlib.contextmanager
def testbed_on(where: Path, file_system: str, unified: bool = False, **options: Any) -> Iterator[Testbed]:
    """One agent, whose work directory is a new file system in memory. With `unified` it always sees cgroups v2."""
    bed = Testbed(where, **options)
    with contextlib.ExitStack() as stack:
        work = bed.agents[0].dir
        stack.enter_context(mounted(work, "-t", "tmpfs", "-o", "size=4G", "tmpfs"))
        if file_system != "tmpfs":
            tool("truncate", "-s", "3G", work / "disk")
            tool(f"mkfs.{file_system}", "-q", work / "disk")
            stack.enter_context(mounted(work, "-o", "loop", work / "disk"))
        if unified and not (CGROUPS / "cgroup.controllers").exists():
            stack.enter_context(mounted(CGROUPS, "-t", "cgroup2", "cgroup2"))
        yield stack.enter_context(bed)


def volume_directory(bed: Testbed, name: str) -> Path:
    return next(bed.agents[0].dir.glob(f"volumes/*/{name}"))


def freezer_groups(bed: Testbed) -> list[Path]:
    """The freezer groups of the agent's tasks."""
    bases = map(Path, (bed.agents[0].dir / "meta/groups").read_text().split())
    return [
        file.parent for base in bases for name in ("freezer.state", "cgroup.freeze") for file in base.glob(f"*/{name}")
    ]


def snapshot(bed: Testbed, *words: str) -> list[dict[str, Any]]:
    return json.loads(bed.must("volume", "snapshot", *words, "--json"))["volumes"]


@contextlib.contextmanager
def restored(bed: Testbed, taken: dict[str, Any]) -> Iterator[Path]:
    """Restores a snapshot as a temporary volume, and yields its directory."""
    name = f"check-{taken['point']}"
    bed.must("volume", "restore", taken["name"], "--from", taken["point"], "--as", name)
    yield volume_directory(bed, name)
    bed.must("volume", "rm", "--purge", name)


class Inconsistent(AssertionError):
    """A snapshot has failed its workload's check."""


def require(condition: object, message: str) -> None:
    if not condition:
        raise Inconsistent(message)


def last_transaction(count: int, last: int, balance: int) -> int:
    require(
        count == last and balance == last * (last + 1), f"{count} of {last} transactions, and balances of {balance}"
    )
    return last


class Workload:
    """A service that writes numbered transactions to the volume of the same name."""

    kind = ""

    def __init__(self, bed: Testbed, name: str = ""):
        self.bed, self.name = bed, name or self.kind
        self.shared = bed.where / self.name
        self.shared.mkdir()
        self.shared.chmod(0o777)
        self.acknowledgments = self.shared / "acknowledged"
        self.acknowledgments.touch()

    def command(self) -> str:
        program = shutil.copy(snapshot_writer.__file__, self.shared)
        return f"exec /usr/bin/python3 {program} {self.kind} {self.acknowledgments} {MOUNT} $MORE_DIRECTORIES"

    def start(self, *flags: str) -> None:
        self.bed.must(
            "run", "-d", "--name", self.name, "-m", "1G", "-v", f"{self.name}:{MOUNT}", *flags, self.command()
        )

    def stop(self) -> None:
        self.bed.must("down", self.name)
        until(f"{self.name} has stopped", lambda: not freezer_groups(self.bed))

    def acknowledged(self) -> int:
        return os.path.getsize(self.acknowledgments)

    def await_writes(self) -> int:
        before = self.acknowledged()
        until(f"{self.name} writes", lambda: self.acknowledged() > before + 1, pause=0.02)
        return self.acknowledged()

    def check(self, directory: Path) -> int:
        """Returns the last transaction in the data, or raises Inconsistent."""
        raise NotImplementedError

    def check_snapshot(self) -> dict[str, Any]:
        acknowledged = self.await_writes()
        (taken,) = snapshot(self.bed, self.name)
        with restored(self.bed, taken) as directory:
            last = self.check(directory)
        require(last >= acknowledged, f"the snapshot ends at {last}, but {acknowledged} was acknowledged before it")
        return taken


class Mmap(Workload):
    kind = "mmap"

    def check(self, directory: Path, *others: Path) -> int:
        files = [(one / str(index)).read_bytes() for one in (directory, *others) for index in range(FILES)]
        found = [memoryview(file).cast("Q")[at] for file in files for at in (0, -1)]
        require(found == sorted(found, reverse=True) and found[0] - found[-1] <= 1, f"not one instant: {found}")
        return found[-1]


class Aio(Workload):
    kind = "aio"

    def check(self, directory: Path) -> int:
        found = set(memoryview((directory / "direct").read_bytes()).cast("Q")[:: 2 * PAGE // 8])
        require(len(found) == 1, f"only some of the submitted writes have arrived: {found}")
        return found.pop()


class Sqlite(Workload):
    kind = "sqlite"

    def check(self, directory: Path) -> int:
        with contextlib.closing(sqlite3.connect(directory / "db")) as database:
            report = database.execute("pragma integrity_check").fetchall()
            require(report == [("ok",)], str(report))
            return last_transaction(*database.execute(TOTALS).fetchone())
