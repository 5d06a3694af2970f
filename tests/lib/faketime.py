# SPDX-License-Identifier: Apache-2.0
"""Gives a master or an agent another wall clock, by libfaketime. Its monotonic clock stays true."""
import glob
from pathlib import Path

from claims import check
from cluster import Node


def offset_write(file: Path, ahead_s: int) -> None:
    """Takes effect within two seconds."""
    new = file.with_suffix(".clock-new")
    new.write_text(f"{ahead_s:+d}\n")
    new.rename(file)


def library() -> str:
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    check(libraries, "libfaketime is missing: run ./dev deps integration")
    return libraries[0]


def variables(file: Path) -> list[str]:
    """The environment of a process that reads its clock offset from this file."""
    return [f"LD_PRELOAD={library()}", f"FAKETIME_TIMESTAMP_FILE={file}", "FAKETIME_CACHE_DURATION=1",
            "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1"]


def clock_set(master: Node, ahead_s: int) -> None:
    """Takes effect within two seconds."""
    offset_write(master.dir.with_suffix(".clock"), ahead_s)


def clock_fake(master: Node, ahead_s: int) -> None:
    """Takes effect at the master's next start."""
    clock_set(master, ahead_s)
    at = master.arguments.index("master" if "master" in master.arguments else "agent") - 1
    master.arguments[at:at] = ["env", *variables(master.dir.with_suffix(".clock"))]
