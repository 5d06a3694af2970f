# SPDX-License-Identifier: Apache-2.0
"""A guest that boots Debian with systemd from its own disk, so that the package, stack networks and DRBD all work."""

import contextlib
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from operating_manual import ENVIRONMENT

from .host import SHELL_PORT, Host
from .kit import kernel, nftables_modules
from .lan import Lan

LINUX = "6.1"
PACKAGES = "busybox-static", "kmod"  # what the root needs in addition to systemd
PATIENCE_S = 900
SHELL_UNIT = f"""[Service]
ExecStart=/bin/busybox nc -ll -p {SHELL_PORT} -e /bin/sh
KillMode=process
"""
# At the default rate, a master's heartbeats alone would take a fifth of a guest's time.
MASTER_TIMERS = "[Service]\nEnvironment=CONCLAVE_HEARTBEAT_MS=300 CONCLAVE_ELECTION_MS=2000\n"
# These would only cost time.
MASKED_UNITS = "getty.target timers.target ssh.service ssh.socket e2scrub_reap.service systemd-binfmt.service".split()


@contextlib.contextmanager
def bootable(root: str, linux: str = LINUX) -> Iterator[Path]:
    """Yields an overlay of a Debian root with the kernel's modules and the guest's shell."""
    with tempfile.TemporaryDirectory() as work:
        upper, scratch, merged = (Path(work, name) for name in ("upper", "scratch", "merged"))
        for directory in upper, scratch, merged:
            directory.mkdir()
        options = f"lowerdir={root},upperdir={upper},workdir={scratch}"
        subprocess.run(["mount", "-t", "overlay", "-o", options, "overlay", merged], check=True)
        try:
            _files_add(merged, linux)
            yield merged
        finally:
            subprocess.run(["umount", merged], check=True)


def _files_add(root: Path, linux: str) -> None:
    [modules] = (kernel(linux) / "modules").iterdir()
    installed = shutil.copytree(modules, root / "usr/lib/modules" / modules.name, symlinks=True)
    shutil.copytree(nftables_modules(linux), installed / "updates")
    subprocess.run(["chroot", root, "depmod", modules.name], check=True)
    shutil.copy(Path(__file__).with_name("debian_init.sh"), root / "init")
    (root / "init").chmod(0o755)
    (root / "etc/machine-id").write_text("")
    units = root / "etc/systemd/system"
    (units / "test-shell.service").write_text(SHELL_UNIT)
    (units / "multi-user.target.wants/test-shell.service").symlink_to("../test-shell.service")
    (units / "conclave-master.service.d").mkdir()
    (units / "conclave-master.service.d/timers.conf").write_text(MASTER_TIMERS)
    for unit in MASKED_UNITS:
        (units / unit).symlink_to("/dev/null")


class DebianHost(Host):
    """`root` is a directory from bootable() for the same kernel, which is copied to the disk."""

    def __init__(self, lan: Lan, root: Path, shared: Path, name: str, address: str, linux: str = LINUX) -> None:
        super().__init__(lan, root, shared, name, address, disk_mb=20480, memory_mb=2048, linux=linux)

    def _root_prepare(self, kit: Path, disk_mb: int) -> list[str]:
        self._disk_format(disk_mb, "-d", kit)
        return ["root=/dev/ubda", "rootfstype=ext4", "rw", "init=/init"]

    def sh(self, line: str, status: int | None = 0) -> str:
        """Runs a line of bash in root's home directory, and checks its exit status unless `status` is None."""
        ended, output = self.attempt(shlex.join([*ENVIRONMENT, "bash", "-c", f"cd; {line}"]), PATIENCE_S)
        assert status in (None, ended), f"{self.name}: exit status {ended}: {output}"
        return f"{output}\n"
