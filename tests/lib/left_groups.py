#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Removes the control groups that killed agents have left. Tests kill hundreds, and the groups slow the whole machine.

A group stays if a process is in it, or if a running agent holds its lock (src/agent/common/cgroup_base.h)."""
import contextlib
import fcntl
import os
import pathlib

from enclosed import own_groups

OF_AN_AGENT = "conclave-" + "[0-9a-f]" * 8
TIMED = "conclave-timed-tests"      # tools/dev/timed.sh


def remove_if_left(base: pathlib.Path) -> None:
    lock = os.open(base, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        groups = [pathlib.Path(path) for path, _, _ in os.walk(base, topdown=False)]
        if not any((group / "cgroup.procs").read_text(encoding="ascii") for group in groups):
            for group in groups:
                group.rmdir()
    finally:
        os.close(lock)


def sweep(parent: pathlib.Path) -> None:
    for base in [*parent.glob(OF_AN_AGENT), *parent.glob(f"{TIMED}/{OF_AN_AGENT}")]:
        with contextlib.suppress(OSError):      # It is held, has gone meanwhile, or is not ours to remove.
            remove_if_left(base)


if __name__ == "__main__":
    for own in own_groups():
        sweep(own)
