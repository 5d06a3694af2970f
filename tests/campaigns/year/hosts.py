# SPDX-License-Identifier: Apache-2.0
"""Hosts with the simulated date and a small ext4 disk, which can be saved and can lose unsynced writes."""

import fcntl
import os
import pathlib
import ssl
import struct
from collections.abc import Callable
from typing import Protocol

from cluster import Endpoint
from images import tool
from systemd_host import package
from testbed.backend import Layout
from testbed.busybox import busybox_image
from testbed.packaged import Packaged, PackagedHost
from testbed.powered import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH
from tutorial_steps import file_write

from year.wall_clock import WallClock

DISK_SIZE = "2G"
CRUN = pathlib.Path(__file__).with_name("crun.sh")
LOOP_MAJOR = 7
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


class Host(Protocol):
    name: str
    address: str

    def sh(self, line: str, status: int | None = 0) -> str: ...
    def install(self, package: pathlib.Path) -> None: ...
    def boot(self, address: str) -> None: ...
    def power_off(self, seconds: float) -> None: ...
    def release_disk(self) -> None: ...
    def fail_disk(self) -> None: ...
    def drop_unsynced_writes(self) -> None: ...


# Creates a host that is off, from the run's directory, a name, a disk image and the clock.
GuestFactory = Callable[[pathlib.Path, str, pathlib.Path, WallClock], Host]


class NamespaceHost(PackagedHost):
    _image: pathlib.Path

    def attach_disk(self, image: pathlib.Path) -> None:
        self._image = image
        if not image.exists():
            tool("truncate", "--size", DISK_SIZE, image)
            tool("mkfs.ext4", "-q", "-m", "0", image)
        tool("mount", "-o", "loop,discard", image, self.disk)

    def release_disk(self) -> None:
        tool("umount", self.disk)

    def fail_disk(self) -> None:
        """All further reads and writes fail, and the unsynced writes are lost."""
        fd = os.open(self.disk, os.O_RDONLY)
        try:
            device = os.fstat(fd).st_dev
            assert os.major(device) == LOOP_MAJOR and device != self.where.stat().st_dev, "this is not the host's disk"
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(fd)

    def drop_unsynced_writes(self) -> None:
        """Completes a power cut."""
        self.fail_disk()
        self.release_disk()
        self.attach_disk(self._image)


class Hosts(Packaged):
    """With `guests`, the hosts without a master have their own kernels, and DRBD."""

    host_type = NamespaceHost

    def __init__(self, layout: Layout, root: str, guests: GuestFactory | None, clock: WallClock, settings: str):
        super().__init__(layout, root, [f"h{number + 1}" for number in range(layout.agents)], settings)
        self.clock, self.images, self._guests = clock, layout.where / "disks", guests
        self.program: pathlib.Path | None = None  # replaces the build's own in the package
        self._saved: tuple[list[str], list[str]] | None = None

    def image(self, name: str) -> pathlib.Path:
        return self.images / f"{name}.img"

    def add(self, name: str, clone_of: object = None) -> NamespaceHost:
        host = super().add(name)
        host.DEVICES += DEVICES.format(table=self.clock.table(name), library=self.clock.library, crun=CRUN)
        host.attach_disk(self.image(name))
        return host

    def _add_guest(self, name: str) -> Host:
        guest = self._guests(self.layout.where, name, self.image(name), self.clock)
        self.machines = [*self.machines, guest]
        return guest

    def install_new(self, name: str, is_master: bool) -> Host:
        if is_master or not self._guests:
            return self.install(name, address_of(name))
        guest = self._add_guest(name)
        guest.boot(guest.address)
        guest.install(self._package)
        file_write(guest, "/etc/conclave/conclave.conf", self._settings)
        return guest

    def discard(self, host: Host) -> None:
        host.release_disk()
        self.image(host.name).unlink()
        self.machines.remove(host)
        self._masters = [one for one in self._masters if one is not host]

    def is_master(self, host: Host) -> bool:
        return host in self._masters

    def master_add(self, host: Host) -> None:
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
                host = self._add_guest(name) if self._guests and name not in masters else self.add(name)
                host.boot(address_of(name))
            self._masters = [host for host in self.machines if host.name in masters]
            return
        package(self._package, *([str(self.program)] if self.program else []))
        busybox_image(self.layout.where)
        for index, name in enumerate(self._names):
            self.install_new(name, index < self.layout.masters)
        self._form_cluster()

    def environment(self) -> dict[str, str]:
        return super().environment() | self.clock.variables()

    def endpoints(self) -> list[Endpoint]:
        """The campaign itself keeps the real date. The CLI has the simulated one, and verifies the certificates."""
        endpoints = super().endpoints()
        endpoints[0].context.verify_flags |= ssl.VerifyFlags(NO_CHECK_TIME)
        return endpoints
