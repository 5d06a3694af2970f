# SPDX-License-Identifier: Apache-2.0
"""Hosts with the simulated date and a small ext4 disk, which can be saved and can lose unsynced writes."""

import fcntl
import os
import pathlib
import ssl
import struct

from cluster import Endpoint
from images import tool
from systemd_host import package
from testbed.backend import Layout
from testbed.busybox import busybox_image
from testbed.packaged import Packaged, PackagedHost

from year.wall_clock import WallClock

DISK_SIZE = "2G"
CRUN = pathlib.Path(__file__).with_name("crun.sh")
LOOP_MAJOR = 7
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
NO_CHECK_TIME = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME
# The distribution's own timers would all fire at each step of the date.
DEVICES = """
    touch etc/year-clock; mount --bind {table} etc/year-clock
    touch usr/lib/year-clock.so; mount --bind {library} usr/lib/year-clock.so
    echo /usr/lib/year-clock.so >etc/ld.so.preload
    install -D "$root/usr/bin/crun" usr/libexec/crun; install {crun} usr/bin/crun
    ln -sf /dev/null etc/systemd/system/timers.target
"""


def address_of(name: str) -> str:
    return f"10.0.0.{name.removeprefix('h')}"


class Hosts(Packaged):
    def __init__(self, layout: Layout, root: str, clock: WallClock, settings: str):
        super().__init__(layout, root, [f"h{number + 1}" for number in range(layout.agents)], settings)
        self.clock, self.images = clock, layout.where / "disks"
        self.program: pathlib.Path | None = None  # replaces the build's own in the package
        self._saved: tuple[list[str], list[str]] | None = None

    def image(self, name: str) -> pathlib.Path:
        return self.images / f"{name}.img"

    def add(self, name: str, clone_of: object = None) -> PackagedHost:
        host = super().add(name)
        host.DEVICES += DEVICES.format(table=self.clock.table(name), library=self.clock.library, crun=CRUN)
        if not self.image(name).exists():
            tool("truncate", "--size", DISK_SIZE, self.image(name))
            tool("mkfs.ext4", "-q", "-m", "0", self.image(name))
        self._mount(host)
        return host

    def _mount(self, host: PackagedHost) -> None:
        tool("mount", "-o", "loop,discard", self.image(host.name), host.disk)

    def drop_unsynced_writes(self, host: PackagedHost) -> None:
        """Completes a power cut."""
        fd = os.open(host.disk, os.O_RDONLY)
        try:
            device = os.fstat(fd).st_dev
            assert os.major(device) == LOOP_MAJOR and device != host.where.stat().st_dev, "this is not the host's disk"
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(fd)
        tool("umount", host.disk)
        self._mount(host)

    def discard(self, host: PackagedHost) -> None:
        tool("umount", host.disk)
        self.image(host.name).unlink()
        self.machines.remove(host)
        self._masters = [one for one in self._masters if one is not host]

    def is_master(self, host: PackagedHost) -> bool:
        return host in self._masters

    def master_add(self, host: PackagedHost) -> None:
        self._masters.append(host)

    def describe(self) -> tuple[list[str], list[str], str]:
        """The arguments of restore()."""
        return [host.name for host in self.machines], [host.name for host in self._masters], self._token

    def restore(self, names: list[str], masters: list[str], token: str) -> None:
        """Lets start() boot the saved disks, instead of installing a new cluster."""
        self._saved, self._token = (names, masters), token

    def start(self) -> None:
        """The bridge exists already, because the outside services start before the hosts."""
        if self._saved:
            names, masters = self._saved
            for name in names:
                self.add(name).boot(address_of(name))
            self._masters = [host for host in self.machines if host.name in masters]
            return
        package(self._package, *([str(self.program)] if self.program else []))
        busybox_image(self.layout.where)
        for name in self._names:
            self.install(name, address_of(name))
        self._form_cluster()

    def environment(self) -> dict[str, str]:
        return super().environment() | self.clock.variables()

    def endpoints(self) -> list[Endpoint]:
        """The campaign itself keeps the real date. The CLI has the simulated one, and verifies the certificates."""
        endpoints = super().endpoints()
        endpoints[0].context.verify_flags |= ssl.VerifyFlags(NO_CHECK_TIME)
        return endpoints
