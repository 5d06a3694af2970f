# SPDX-License-Identifier: Apache-2.0
"""Masters on file systems that copy on write, and on slow disks. Needs root, for loop mounts and for strace."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from cluster import Cluster, Node, request, wait_until
from marks import needs_root

pytestmark = needs_root

PATIENCE = 60
MKFS = {"btrfs": ("mkfs.btrfs", "-q"), "xfs": ("mkfs.xfs", "-q", "-m", "reflink=1")}


def write(cluster: Cluster, timeout: float = PATIENCE) -> bool:
    change = json.dumps({"history_tasks": 1000 + int.from_bytes(os.urandom(2), "big")})
    return request(cluster.leading().host, "PUT", "/conclave/v1/config", change, timeout=timeout)[0] == 200


def alarms(cluster: Cluster, master: Node) -> dict:
    return {alarm["code"]: alarm["text"] for alarm in cluster.status(master).get("alarms", [])}


class Disk:
    """A small file system, and a cluster of one master whose directory is on it."""

    def __init__(self, where: pathlib.Path, kind: str):
        self.cluster = Cluster(where, masters=1, agents=0, master_flags=("--segment-mb", "1", "--snapshot-mb", "1"))
        self.master, self.top = self.cluster.masters[0], where / "disk"
        self.data, self.balloon = self.top / "data", self.top / "balloon"
        self.master.arguments[self.master.arguments.index("--data-dir") + 1] = str(self.data)
        with open(where / "image", "wb") as image:
            image.truncate(320 << 20)
        self.top.mkdir()
        subprocess.run([*MKFS[kind], where / "image"], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop", where / "image", self.top], check=True)

    def start(self) -> None:
        self.master.start()
        wait_until("a write", PATIENCE, lambda: self.runs() and self.cluster.leader() and write(self.cluster))

    def runs(self) -> bool:
        assert self.master.alive(), self.cluster.tails(3)
        return True

    def stop(self) -> None:
        self.master.kill()
        self.master.reap()

    def fill(self, leave: int = 0) -> None:
        with open(self.balloon, "wb") as balloon:
            for _ in range(2):  # A sync frees what the file system had reserved.
                step = 8 << 20
                while step >= 4096:
                    try:
                        os.posix_fallocate(balloon.fileno(), os.fstat(balloon.fileno()).st_size, step)
                    except OSError:
                        step //= 2
                subprocess.run(["sync", "-f", self.top], check=True)
            balloon.truncate(os.fstat(balloon.fileno()).st_size - leave)
        subprocess.run(["sync", "-f", self.top], check=True)

    def copy(self, reflink: str) -> None:
        """Puts a copy in the place of the data directory, and keeps the original."""
        (self.data / "LOCK").unlink()
        self.data.rename(self.top / "original")
        self.data.mkdir()
        if reflink == "always":  # btrfs shares blocks only between files with the same attribute
            nocow = "C" in subprocess.getoutput(f"lsattr -d '{self.top}/original'").split()[0]
            subprocess.run(["chattr", "+C" if nocow else "-C", self.data], check=False, capture_output=True)
        subprocess.run(["cp", "-r", f"--reflink={reflink}", f"{self.top}/original/.", self.data], check=True)

    def doctor(self) -> str:
        return self.cluster.conclave("doctor").stdout


@pytest.fixture
def disk(request, tmp_path):
    made = Disk(tmp_path / "cluster", request.param)
    yield made
    made.cluster.stop()
    subprocess.run(["umount", made.top], check=True)
    shutil.rmtree(made.cluster.where)


@pytest.mark.parametrize(
    ("disk", "reflink"), [("btrfs", ""), ("btrfs", "never"), ("btrfs", "always"), ("xfs", "always")], indirect=["disk"]
)
def test_a_master_writes_and_starts_on_a_full_disk(disk, reflink):
    """Also with the plain files of an earlier release, and with files whose blocks a copy shares."""
    disk.start()
    if reflink:
        disk.stop()
        disk.copy(reflink)
        disk.start()
    assert "copy-on-write" not in disk.doctor()
    disk.fill()
    for _ in range(20):
        with contextlib.suppress(OSError):
            write(disk.cluster)
        disk.runs()
    assert write(disk.cluster)
    wait_until("the alarm", PATIENCE, lambda: "DISK_HARD" in alarms(disk.cluster, disk.master))
    disk.stop()
    disk.start()
    disk.balloon.unlink()
    subprocess.run(["sync", "-f", disk.top], check=True)
    wait_until("the alarm's end", PATIENCE, lambda: disk.runs() and not alarms(disk.cluster, disk.master))


@pytest.mark.parametrize("disk", ["xfs"], indirect=True)
def test_the_only_master_uses_its_last_segment_on_a_full_disk(disk):
    """The current segment can be almost used up when the disk fills, and stopping a service still needs the log."""
    disk.start()
    disk.fill()
    while "level=full" not in disk.master.log.read_text():
        assert write(disk.cluster) or "level=full" in disk.master.log.read_text()
        time.sleep(0.005)  # The master measures its log only four times per second.
    assert write(disk.cluster)
    with contextlib.suppress(OSError):  # A write that outruns the measurement waits for space.
        assert not all(write(disk.cluster, timeout=1) for _ in range(2000))
    disk.balloon.unlink()
    wait_until("a write", PATIENCE, lambda: disk.runs() and write(disk.cluster))


@pytest.mark.parametrize("disk", ["btrfs"], indirect=True)
def test_doctor_warns_of_a_log_that_is_not_written_in_place(disk):
    disk.start()
    disk.stop()
    disk.copy("never")
    disk.fill(leave=3 << 19)  # too little to renew a segment
    disk.start()
    assert "master 1 uses a copy-on-write file system" in disk.doctor()


@contextlib.contextmanager
def slow_disk(master: Node, seconds: float):
    """Delays each write of the one thread that writes the log."""
    threads = pathlib.Path(f"/proc/{master.pid}/task").iterdir()
    writer = next(thread for thread in threads if (thread / "comm").read_text() == "log-writer\n")
    delay = f"inject=pwrite64:delay_enter={int(seconds * 1e6)}"
    with subprocess.Popen(["strace", "-qq", "-o", os.devnull, "-e", delay, "-p", writer.name]) as strace:
        try:
            wait_until("strace", PATIENCE, lambda: f"TracerPid:\t{strace.pid}\n" in (writer / "status").read_text())
            yield
        finally:
            strace.terminate()


@pytest.fixture
def cluster(tmp_path):
    made = Cluster(tmp_path / "cluster", agents=0)
    try:
        made.start()
        made.ready()
        wait_until("a write", PATIENCE, lambda: write(made))
        yield made
    finally:
        made.stop()


def test_a_leader_with_a_slow_disk_hands_over_to_a_fast_majority(cluster):
    old = cluster.leading()
    with slow_disk(old, 2.5):
        wait_until("a hand-over", PATIENCE, lambda: write(cluster) and "what=transfer" in old.log.read_text())
        wait_until("another leader", PATIENCE, lambda: cluster.leader() not in (None, old))
        wait_until("the alarm", PATIENCE, lambda: write(cluster) and "DISK_SLOW" in alarms(cluster, old))
        status = cluster.conclave("status", status=2).stdout
        assert re.search(rf"DISK_(SLOW|STALLED): master {old.name[1:]}: .*{re.escape(str(old.dir))}", status), status
    wait_until("the alarm's end", PATIENCE, lambda: write(cluster) and not alarms(cluster, old))


def test_nobody_hands_over_when_all_disks_are_slow(cluster):
    with contextlib.ExitStack() as disks:
        for master, seconds in zip(cluster.masters, (0.7, 0.8, 0.9), strict=True):
            disks.enter_context(slow_disk(master, seconds))
        wait_until(
            "alarms",
            PATIENCE,
            lambda: write(cluster) and all("DISK_SLOW" in alarms(cluster, master) for master in cluster.masters),
        )
        write(cluster)
    assert not [master.name for master in cluster.masters if "what=transfer" in master.log.read_text()]
