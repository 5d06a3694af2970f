# SPDX-License-Identifier: Apache-2.0
"""Slow disks for real processes: every fsync, fdatasync and write with O_DSYNC takes longer (slow_sync.c).

    disk = SlowDisk(directory / "m1.sync")
    subprocess.Popen([*disk.prefix(), "conclave", "master", ...])
    disk.set(250)
"""
import functools
import os
import pathlib
import subprocess


@functools.cache
def preload_library(directory: pathlib.Path, name: str) -> pathlib.Path:
    """Compiles tests/lib/NAME.c into the directory, for use with LD_PRELOAD."""
    made, new = directory / f"{name}.so", directory / f"{name}.{os.getpid()}"
    source = pathlib.Path(__file__).with_name(f"{name}.c")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", str(new), str(source)], check=True)
    return new.replace(made)


class SlowDisk:
    """The disk of the processes that are started with its prefix or its variables. It is fast at first."""

    def __init__(self, control: pathlib.Path):
        """`control` is the file that holds the delay. The library is built beside it."""
        self._control = control
        self._library = preload_library(control.parent, "slow_sync")
        self.set(0)

    def variables(self) -> dict[str, str]:
        return {"LD_PRELOAD": str(self._library), "SLOW_SYNC_FILE": str(self._control)}

    def prefix(self) -> list[str]:
        return ["env", *(f"{name}={value}" for name, value in self.variables().items())]

    def set(self, ms: int) -> None:
        """Holds for every sync that begins from now on."""
        new = self._control.with_name(self._control.name + ".new")
        new.write_text(f"{ms}\n")
        new.replace(self._control)
