# SPDX-License-Identifier: Apache-2.0
"""Counters and a write workload for measuring the cost of replication in a guest."""
from pathlib import Path

import keeper
from uml.site import Machine


def flushes(machine: Machine) -> int:
    """The cache flushes that its disk has completed since the boot."""
    return int(machine.run("cat /sys/block/ubda/stat").split()[15])


def traffic(machine: Machine) -> int:
    """The bytes that its network card has sent and received since the boot."""
    return sum(map(int, machine.run("cat /sys/class/net/vec0/statistics/[rt]x_bytes").split()))


def volume_path(primary: Machine, mount: str = keeper.MOUNT) -> str:
    """The path of a mounted volume for processes outside the task."""
    mounts = primary.run(f"grep -ls '^/dev/drbd[0-9]* {mount} ' /proc/[0-9]*/mounts || :").split()
    return f"/proc/{min(int(path.split('/')[2]) for path in mounts)}/root{mount}"


def random_writes(machine: Machine, file: str, seed: int, writes: int, writes_per_sync: int) -> float:
    """Writes 4 KB blocks at offsets that depend only on the seed. Returns the elapsed seconds."""
    program = Path(__file__).resolve().with_name("random_writes.py")
    return float(machine.run(f"python3 -S {program} {file} {seed} {writes} {writes_per_sync}"))
