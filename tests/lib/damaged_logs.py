# SPDX-License-Identifier: Apache-2.0
"""Damages the logs of stopped masters, and checks what they make of it. Offsets: docs/internals/FORMATS.md."""

import fcntl
import os
import pathlib
import random
import shutil
import struct
from collections.abc import Callable, Iterable
from typing import NamedTuple

from cluster import Node
from images import tool
from slow_sync import preload_library
from testbed import Testbed
from testbed.machine import replace_contents
from testbed.powered import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH, process_file

BLOCK = 4096
SMALL_LOG = ("--segment-mb", "1", "--scrub-interval", "0s", "--election-ms", "300", "--heartbeat-ms", "50")


class Group(NamedTuple):
    offset: int
    size: int
    number: int
    entries: range
    terms: list[int]  # of the entries


def segment_of(master: Node) -> pathlib.Path:
    return min(master.dir.glob("log-*"))


def groups_of(master: Node) -> list[Group]:
    data, offset = segment_of(master).read_bytes(), BLOCK
    groups = []
    while data[offset : offset + 4] == b"CGRP":
        number, _, length, count, first = struct.unpack_from("<QQIIQ", data, offset + 16)
        terms, at = [], offset + 64
        for _ in range(count):
            size, term = struct.unpack_from("<IQ", data, at + 4)
            terms.append(term)
            at += 16 + -(-size // 8) * 8
        groups.append(Group(offset, -(-(64 + length) // BLOCK) * BLOCK, number, range(first, first + count), terms))
        offset += groups[-1].size
    return groups


def is_proven(master: Node) -> bool:
    """Whether the proof of the log's length covers the last entry."""
    data = (master.dir / "progress").read_bytes().ljust(3 * BLOCK, b"\0")
    proven = max(struct.unpack_from("<Q", data, slot * BLOCK + 40)[0] for slot in (1, 2))
    return all(group.number <= proven for group in groups_of(master) if group.entries)


def overwrite(path: pathlib.Path, offset: int, data: bytes) -> None:
    with path.open("r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)
        os.fsync(file.fileno())


def flip(path: pathlib.Path, offset: int) -> None:
    overwrite(path, offset, bytes([path.read_bytes()[offset] ^ 0x40]))


def zero_from(master: Node, offset: int) -> None:
    path = segment_of(master)
    overwrite(path, offset, bytes(path.stat().st_size - offset))


def offset_of(master: Node, role: str) -> int:
    """The offset of the block that has the role's entry."""
    return segment_of(master).read_bytes().index(role.encode()) // BLOCK * BLOCK


def stop(*masters: Node) -> None:
    for master in masters:
        master.kill()
    for master in masters:
        master.reap()


def start(*masters: Node) -> None:
    for master in masters:
        master.start()


class Logs:
    """Masters with a short log of two terms, which can be reset to the same content for each kind of damage."""

    def __init__(self, bed: Testbed):
        self.bed, self.masters = bed, bed.masters
        self.roles: list[str] = []

    def write(self, role: str) -> None:
        self.bed.until(role, lambda: self.bed.cli("role", "set", role, "--weight", "2", status=None).returncode == 0)
        self.roles.append(role)

    def await_proofs(self) -> None:
        self.bed.until("equal logs", self.bed.cluster.same_applied)
        self.bed.until("the proofs", lambda: all(is_proven(master) for master in self.masters if master.alive()))

    def fill(self) -> None:
        for number in range(6):
            if number == 3:
                leader = self.bed.leading()
                stop(leader)
                leader.start()
            self.write(f"role-{number}")
            self.bed.until("equal logs", self.bed.cluster.same_applied, pause=0.01)
        self.await_proofs()
        stop(*self.masters)
        for master in self.masters:
            shutil.copytree(master.dir, master.dir.with_suffix(".saved"))

    def reset(self) -> None:
        stop(*self.masters)
        for master in self.masters:
            replace_contents(master.dir, master.dir.with_suffix(".saved"))

    def alarms(self) -> dict[str, str]:
        running = [self.bed.cluster.status(master) for master in self.masters if master.alive()]
        return {alarm["code"]: str(alarm) for status in running for alarm in status.get("alarms", [])}

    def is_repaired(self) -> bool:
        assert all(master.alive() for master in self.masters), "a master has exited"
        cluster = self.bed.cluster
        return bool(cluster.leader() and "CATCHING_UP" not in self.alarms() and cluster.same_applied())

    def stored_roles(self) -> list[str]:
        listed = str(self.bed.json("role", "ls"))
        return [role for role in self.roles if role in listed]

    def assert_repaired(self, lost: Iterable[str] = ()) -> None:
        self.bed.until("the repair", self.is_repaired, pause=0.02)
        assert self.stored_roles() == [role for role in self.roles if role not in lost]
        self.bed.until("equal states", lambda: self.bed.cli("hash", status=None).returncode == 0)
        stop(*self.masters)
        for master in self.masters:
            self.bed.cli("log", "verify", "--data-dir", master.dir)

    def damage_block(self, master: Node, offset: int, kind: str) -> None:
        path = segment_of(master)
        if kind == "flipped":
            flip(path, offset + 20)
        elif kind == "misdirected":
            source = BLOCK if offset != BLOCK else 2 * BLOCK
            overwrite(path, offset, path.read_bytes()[source : source + BLOCK])
        else:
            overwrite(path, offset, bytes(BLOCK))

    def damage_all(self, seed: int) -> bool:
        """Damages every master, and leaves a copy of each entry. Returns whether their order can still be proven,
        which needs one master with the entries on both sides of each change of the term."""
        rng = random.Random(seed)
        logs = [[group for group in groups_of(master) if group.entries] for master in self.masters]
        while True:
            plans = [rng.sample(log, rng.randint(1, 3)) for log in logs]
            tails = [max(plan).offset if rng.random() < 0.25 else None for plan in plans]
            for log, plan, tail in zip(logs, plans, tails, strict=True):
                plan += [group for group in log if tail and group.offset > tail]
            lost = [{index for group in plan for index in group.entries} for plan in plans]
            if not set.intersection(*lost):
                break
        for master, plan, tail in zip(self.masters, plans, tails, strict=True):
            for group in plan:
                self.damage_block(master, group.offset, rng.choice(["flipped", "misdirected", "zeroed"]))
            if tail:
                zero_from(master, tail)
        terms = {index: term for group in logs[0] for index, term in zip(group.entries, group.terms, strict=True)}
        changes = [index for index in terms if index > 1 and terms[index] != terms[index - 1]]
        return all(any(not {index - 1, index} & gone for gone in lost) for index in changes)

    def try_combination(self, seed: int) -> bool:
        """Returns True if the masters have recovered, and False if they have named entries that they cannot prove."""
        self.reset()
        is_provable = self.damage_all(seed)
        start(*self.masters)
        self.bed.until("an outcome", lambda: self.is_repaired() or "LOG_ENTRIES_MISSING" in self.alarms(), pause=0.02)
        if "LOG_ENTRIES_MISSING" in self.alarms():
            assert not is_provable, self.alarms()
            return False
        self.assert_repaired()
        return True

    def try_blocks(self, kinds: Iterable[str], stride: int = 1) -> int:
        """Damages the blocks of one master's log, one at a time. Returns the number of cases."""
        self.reset()
        last = groups_of(self.masters[0])[-1]
        cases = [(offset, kind) for offset in range(0, last.offset + last.size, BLOCK) for kind in kinds][::stride]
        for offset, kind in cases:
            print(f"the block at {offset} is {kind}", flush=True)
            self.reset()
            self.damage_block(self.masters[0], offset, kind)
            start(*self.masters)
            self.assert_repaired()
        return len(cases)


class PoweredDisk:
    """Gives a master its own ext4, whose power can be cut. It needs isolate()."""

    def __init__(self, bed: Testbed, master: Node):
        self.bed, self.master, self.image = bed, master, pathlib.Path("/run") / f"{master.name}.disk"
        self.library = preload_library(master.dir.parent, "stop_at_step")
        master.dir.mkdir(exist_ok=True)
        tool("mkfs.ext4", "-q", "-F", self.image, "256M")
        self._mount()
        (master.dir / "lost+found").rmdir()
        master.dir.chmod(0o700)

    def _mount(self) -> None:
        tool("mount", "-o", "loop,commit=600,noauto_da_alloc", self.image, self.master.dir)

    def cut_at(self, step: int, is_over: Callable[[], bool]) -> bool:
        """Starts the master, and cuts its power after that many disk operations. Returns False if is_over() first."""
        master = self.master
        tool("sync", "--file-system", master.dir)
        master.arguments[:0] = ["env", f"LD_PRELOAD={self.library}", f"STOP_AT_STEP={step}"]
        master.start()
        del master.arguments[:3]

        def is_stopped() -> bool:
            return process_file(master.pid, "stat").rpartition(") ")[2].startswith("T")

        self.bed.until(f"step {step}", lambda: is_stopped() or is_over(), pause=0.01)
        was_reached = is_stopped()
        assert master.dir.is_mount()
        fd = os.open(master.dir, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(fd)
        stop(master)
        tool("umount", master.dir)
        self.bed.until("the disk is released", lambda: not tool("losetup", "--associated", self.image), pause=0.01)
        self._mount()
        return was_reached


def cut_repairs(logs: Logs, disk: PoweredDisk, steps: Iterable[int]) -> int:
    """Cuts the power of a master whose damaged log has the only copy of an entry. Returns the number of cuts."""
    others = [master for master in logs.masters if master is not disk.master]
    cuts = 0
    for step in steps:
        print(f"the power fails after step {step}", flush=True)
        logs.reset()
        flip(segment_of(disk.master), offset_of(disk.master, "role-1") + 100)
        for master in others:
            flip(segment_of(master), offset_of(master, "role-4") + 100)
        disk.master.log.write_text("")
        start(*others)
        was_reached = disk.cut_at(step, lambda: " caught_up " in disk.master.log.read_text())
        disk.master.start()
        logs.assert_repaired()
        if not was_reached:
            break
        cuts += 1
    return cuts
