# SPDX-License-Identifier: Apache-2.0
"""The workers of the DRBD profile: Debian guests with their own kernels, and the simulated date."""

import contextlib
import functools
import pathlib
import shlex
import shutil
from collections.abc import Iterator

import enclosed
from images import tool
from systemd_host import BRIDGE, debian_root
from testbed import until
from testbed.powered import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH
from tutorial_steps import recommended_packages
from uml import debian_host, kit

from year.hosts import GuestFactory, address_of
from year.wall_clock import PAIR, WallClock

LINUX = "7.2"  # Its system calls are cheap. With 6.1, a busy guest misses DRBD's pings.
DISK_MB = 3072  # The system takes about a third.
# Each system call of a guest waits for the CPU twice, so it needs precedence over the other hosts.
CPU_WEIGHT = 4
# The guest ends instead of rebooting, so that the campaign sees each reboot.
REBOOT_OVERRIDE = "[Unit]\nSuccessAction=poweroff-force\n"
DISK_FAILURE = f"import fcntl, os; fcntl.ioctl(os.open('/', 0), {EXT4_IOC_SHUTDOWN}, bytes([{NO_LOG_FLUSH}, 0, 0, 0]))"
# The steps are written before their count, and in place, because all processes have mapped the table.
TABLE_UPDATE = f"""
    dd status=none conv=notrunc if={{table}} of=/etc/year-clock bs=1M skip={PAIR.size}B seek={PAIR.size}B
    dd status=none conv=notrunc if={{table}} of=/etc/year-clock bs={PAIR.size} count=1
"""


def prepare() -> GuestFactory:
    """Fetches all that needs the network."""
    kit.nftables_modules(LINUX)
    packages = "wireguard-go", *debian_host.PACKAGES, *recommended_packages()
    return functools.partial(GuestHost, debian_root(*packages))


@contextlib.contextmanager
def _system(root: str, library: pathlib.Path, table: pathlib.Path) -> Iterator[pathlib.Path]:
    with debian_host.bootable(root, LINUX) as files:
        shutil.copy(library, files / "usr/lib/year-clock.so")
        (files / "etc/ld.so.preload").write_text("/usr/lib/year-clock.so\n")
        (files / "etc/rc.early").write_text(TABLE_UPDATE.format(table=table))
        shutil.copy(table, files / "etc/year-clock")
        override = files / "etc/systemd/system/systemd-reboot.service.d/end.conf"
        override.parent.mkdir()
        override.write_text(REBOOT_OVERRIDE)
        yield files


class _Bridge:
    @staticmethod
    def add_tap(name: str) -> None:
        tool("ip", "tuntap", "add", name, "mode", "tap")
        tool("ip", "link", "set", name, "master", BRIDGE, "up")


class _Guest(debian_host.DebianHost):
    def _disk_format(self, disk_mb: int, *options: str | pathlib.Path) -> None:
        """A saved disk is kept."""
        if not self._disk.stat().st_size:
            super()._disk_format(DISK_MB, *options)


class GuestHost:
    """A hosts.Host. `image` is its disk, which may exist already."""

    def __init__(self, root: str, where: pathlib.Path, name: str, image: pathlib.Path, clock: WallClock):
        self.name, self.address, self._where, self._table = name, address_of(name), where, clock.table(name)
        self._is_started = False
        image.touch()
        (where / f"{name}.disk").symlink_to(image)
        with _system(root, clock.library, self._table) as files:
            self._guest = _Guest(_Bridge(), files, where, name, self.address, LINUX)
        self._guest.pin(int(name.removeprefix("h")))
        for group in enclosed.cpu_groups_make(name, CPU_WEIGHT):
            self._guest.enter_group(group)
        clock.listeners.append(self._clock_update)

    def _clock_update(self) -> None:
        if self.is_on():
            self._guest.run(TABLE_UPDATE.format(table=self._table))

    def sh(self, line: str, status: int | None = 0) -> str:
        return self._guest.sh(line, status)

    def install(self, package: pathlib.Path) -> None:
        self.sh(f"dpkg --install {shlex.quote(str(package))}")

    def journal(self) -> str:
        return self.sh("journalctl -b -o cat -u conclave-agent", None)

    def is_on(self) -> bool:
        return self._guest.powered

    def take_reboot(self) -> bool:
        if not self._is_started or self.is_on():
            return False
        self._is_started = False
        return True

    def boot(self, address: str) -> None:
        assert address == self.address, "a guest cannot change its address"
        self.off()
        self._guest.boot()
        self._is_started = True

    def off(self) -> None:
        """The guest's page cache is lost."""
        self._is_started = False
        self._guest.power_off()

    unplug = off

    def power_off(self, seconds: float) -> None:
        self._is_started = False
        self.sh("systemctl poweroff --no-block")
        until(f"{self.name} is off", lambda: not self.is_on(), seconds)
        self.off()

    def fail_disk(self) -> None:
        self.sh(f"python3 -c {shlex.quote(DISK_FAILURE)}")

    def drop_unsynced_writes(self) -> None:
        """They were lost with the page cache."""

    def release_disk(self) -> None:
        """Only the guest's kernel has mounted it."""
