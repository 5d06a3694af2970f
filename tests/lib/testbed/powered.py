# SPDX-License-Identifier: Apache-2.0
"""A loopback cluster whose only agent can lose power, and with it every write that it has not synced. Needs root.

Each boot of the agent has its own PID namespace and boot ID. Its work directory is an ext4 file system in a file."""

import contextlib
import fcntl
import os
import pathlib
import signal
import struct
import uuid

from cluster import wait_until
from crash_points import VARIABLE, CrashPoints
from images import tool

from testbed.backend import PATIENCE, Layout
from testbed.isolation import is_isolated
from testbed.loopback import Loopback

EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
FREEZER = pathlib.Path("/sys/fs/cgroup/freezer")
INIT = """mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id
while :; do "$@"; echo "the agent has ended with status $?"; read -r _ <"$0/restart"; done"""


def children(pid: int) -> list[int]:
    found = []
    with contextlib.suppress(OSError):
        for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
            found += [int(word) for word in (thread / "children").read_text().split()]
    return found


def descendants(pid: int) -> list[int]:
    return [one for child in children(pid) for one in (child, *descendants(child))]


def process_file(pid: int, name: str) -> str:
    try:
        return pathlib.Path(f"/proc/{pid}/{name}").read_text()
    except OSError:
        return ""


class Powered(Loopback):
    def __init__(self, layout: Layout):
        assert is_isolated(), "call isolate() first"
        super().__init__(layout)
        [self.agent] = self.cluster.agents
        self.points = CrashPoints(layout.where / "points")
        self._disk = pathlib.Path(f"/run/{uuid.uuid4()}.disk")  # in the memory of the private /run
        self.agent.arguments[:0] = [
            *("env", f"{VARIABLE}={layout.where / 'points'}"),
            *("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", INIT, str(layout.where)),
        ]
        self.agent.dir.mkdir()
        os.mkfifo(layout.where / "restart")
        tool("mkfs.ext4", "-q", "-J", "size=8", "-E", "lazy_itable_init=1", self._disk, "4G")

    def _mount(self) -> None:
        """The long commit interval leaves all durability to the agent's own syncs."""
        (self.layout.where / "boot_id").write_text(f"{uuid.uuid4()}\n")
        tool("mount", "-o", "loop,commit=600,noinit_itable,noauto_da_alloc", self._disk, self.agent.dir)

    def start(self) -> None:
        self._mount()
        super().start()

    def stop(self) -> None:
        if self.agent.alive():
            self.power_cut()
        super().stop()
        self._disk.unlink()

    def kill_agent(self) -> None:
        """Its tasks keep running. It stays down until start_agent()."""
        [init] = children(self.agent.pid)
        [pid] = [one for one in children(init) if "\0agent\0" in process_file(one, "cmdline")]
        os.kill(pid, signal.SIGKILL)
        wait_until("the agent has died", PATIENCE, lambda: pid not in children(init))

    def start_agent(self) -> None:
        (self.layout.where / "restart").write_text("\n")

    def _thaw(self) -> None:
        """On cgroups v1, a frozen process cannot die."""
        for pid in descendants(self.agent.pid):
            group = process_file(pid, "cgroup").partition(":freezer:/")[2].partition("\n")[0]
            with contextlib.suppress(OSError):
                if (FREEZER / group / "freezer.self_freezing").read_text() == "1\n":
                    (FREEZER / group / "freezer.state").write_text("THAWED")

    def power_cut(self) -> None:
        """The processes stop first, so that none can react to the failing disk."""
        assert self.agent.dir.is_mount()
        for pid in descendants(self.agent.pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
        fd = os.open(self.agent.dir, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(fd)
        self._thaw()
        os.kill(children(self.agent.pid)[0], signal.SIGKILL)
        self.agent.kill(signal.SIGCONT)  # unshare stops when its child does.
        self.agent.reap(PATIENCE)
        tool("umount", self.agent.dir)
        wait_until("the disk is released", PATIENCE, lambda: not tool("losetup", "--associated", self._disk))

    def power_on(self) -> None:
        self._mount()
        self.agent.start()
