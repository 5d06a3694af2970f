# SPDX-License-Identifier: Apache-2.0
"""Gives a master or an agent another wall clock, by libfaketime. Its monotonic clock stays true."""
import glob

from claims import check
from cluster import Node


def clock_set(master: Node, ahead_s: int) -> None:
    """Takes effect within two seconds."""
    new = master.dir.with_suffix(".clock-new")
    new.write_text(f"{ahead_s:+d}\n")
    new.rename(master.dir.with_suffix(".clock"))


def clock_fake(master: Node, ahead_s: int) -> None:
    """Takes effect at the master's next start."""
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    check(libraries, "libfaketime is missing: run ./dev deps integration")
    clock_set(master, ahead_s)
    at = master.arguments.index("master" if "master" in master.arguments else "agent") - 1
    master.arguments[at:at] = ["env", f"LD_PRELOAD={libraries[0]}", f"FAKETIME_TIMESTAMP_FILE={master.dir.with_suffix('.clock')}",
                               "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1", "NO_FAKE_STAT=1"]
