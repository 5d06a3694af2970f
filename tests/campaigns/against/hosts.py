# SPDX-License-Identifier: Apache-2.0
"""Machines without systemd that have small disks and can lose power. Each boot has its own namespaces and boot ID."""

import os
import pathlib
import signal
import uuid

from cluster import Node
from images import tool
from testbed import PATIENCE, Namespaces
from testbed.backend import Layout, Machine
from testbed.powered import children

DISK_MB = 128
WORKERS = "a1", "a2", "a3"
# This machine has too few CPUs for a service that is not pinned to it. Its faults therefore affect the same
# services in every run, however the other services were placed.
STORAGE = "a4"
STORAGE_RESOURCES = "cpus:0.09;mem:8192;disk:8192;ports:[31000-31999]"
PINNED_CPUS = "0.01"

BOOT = """mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id
mount --rbind "$0/mnt" /mnt
"$@"
echo "the agent has ended with status $?"
"""
# Agents read /proc/net/tcp of each container, which scans the machine's whole socket table unless it has its own.
SMALL_SOCKET_TABLES = "f=/proc/sys/net/ipv4/tcp_child_ehash_entries; [ ! -e $f ] || echo 512 >$f"


class Hosts(Namespaces):
    def __init__(self, layout: Layout):
        super().__init__(layout)
        self.agents = {agent.name: agent for agent in self.cluster.agents}
        for name, agent in self.agents.items():
            tool("mount", "--mkdir", "-t", "tmpfs", "-o", f"size={DISK_MB}M,mode=755", "tmpfs", agent.dir)
            self.host_path(name, "/mnt/media").mkdir(parents=True)
            self._new_boot_id(agent)
            namespaces = "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"
            agent.arguments[2:2] = *namespaces, "sh", "-c", BOOT, str(self._files(name))
        arguments = self.agents[STORAGE].arguments
        arguments[arguments.index("--resources") + 1] = STORAGE_RESOURCES
        self._media = layout.where / "media"
        tool("mount", "--mkdir", "-t", "tmpfs", "tmpfs", self._media)
        for directory in "photos", "recordings":
            (self._media / directory).mkdir()
            (self._media / directory / "first").write_text(directory)
        self.attach_media(True)

    def _files(self, name: str) -> pathlib.Path:
        return self.layout.where / f"{name}.host"

    def _new_boot_id(self, agent: Node) -> None:
        (self._files(agent.name) / "boot_id").write_text(f"{uuid.uuid4()}\n")

    def _connect(self, machine: Machine) -> None:
        """The MAC address is the same after each boot, because the other machines have cached it."""
        super()._connect(machine)
        address = f"02:00:00:00:01:{machine.name[1:]:0>2}"
        self.on(machine, "sh", "-ec", f"ip link set eth0 address {address}; {SMALL_SOCKET_TABLES}")

    def host_path(self, name: str, path: str) -> pathlib.Path:
        """Where the campaign finds a path below /mnt of that machine."""
        return self._files(name) / path.lstrip("/")

    def attach_media(self, is_attached: bool) -> None:
        """Decides whether the storage machine has a disk at /mnt/media after its next boot."""
        point = self.host_path(STORAGE, "/mnt/media")
        tool(*(("mount", "--bind", self._media, point) if is_attached else ("umount", point)))

    def addresses(self) -> list[str]:
        return [agent.host for agent in self.agents.values() if agent.alive()]

    def power_cut(self, name: str) -> None:
        """The link goes first, so that no peer sees its connections close."""
        agent = self.agents[name]
        tool("ip", "link", "delete", name)
        os.kill(children(agent.pid)[0], signal.SIGKILL)
        agent.reap(PATIENCE)
        tool("ip", "netns", "delete", name)

    def power_on(self, name: str) -> None:
        self._connect(self.agents[name])
        self._new_boot_id(self.agents[name])
        self.agents[name].start()

    def fill_disks(self, percent: int) -> None:
        """Another program's file fills each disk to that level. With 0, the file is empty again."""
        for agent in self.agents.values():
            with open(agent.dir / "foreign-file", "wb") as file:
                usage = os.statvfs(agent.dir)
                blocks = usage.f_blocks * percent // 100 - (usage.f_blocks - usage.f_bfree)
                if blocks > 0:
                    os.posix_fallocate(file.fileno(), 0, blocks * usage.f_frsize)
