# SPDX-License-Identifier: Apache-2.0
"""Debian's packages that the guests have on top of this machine's files. They are unpacked, and never installed."""
import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
CACHE = TOP / "build/kernels"
KERNELS = {"6.1": "bookworm", "6.12": "trixie", "7.2": "forky"}     # the Debian suite that has each version
DEFAULT_KERNEL = os.environ.get("CONCLAVE_KERNEL", "6.1")
PACKAGES = ("drbd-utils", "busybox-static")


def kit(*more_packages: str) -> Path:
    """The root of the unpacked packages, with the dependencies that this machine lacks. The first call downloads."""
    packages = sorted({*PACKAGES, *more_packages})
    root = CACHE / f"kit-{hashlib.sha256(' '.join(packages).encode()).hexdigest()[:16]}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(root.with_suffix(".lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as work:
                _unpack(packages, Path(work)).rename(root)
    return root


def kernel(version: str) -> Path:
    """The directory with the program `linux` of that version, and its `modules`. The first call downloads."""
    return _directory_of("uml_kernel.sh", KERNELS[version])


def nftables_modules(version: str = "6.1") -> Path:
    """The directory with the modules that this kernel lacks. The first call downloads and compiles them."""
    return _directory_of("uml_nftables.sh", KERNELS[version])


def _directory_of(script: str, *arguments: str) -> Path:
    return Path(subprocess.check_output(["bash", f"tools/dev/{script}", *arguments], cwd=TOP, text=True,
                                        env={**os.environ, "CONCLAVE_TOP": str(TOP)}).strip())


def _unpack(packages: list[str], work: Path) -> Path:
    root = work / "root"
    plan = subprocess.check_output(["apt-get", "install", "-s", "--no-install-recommends", *packages], text=True)
    wanted = {*packages, *re.findall(r"^Inst (\S+)", plan, re.MULTILINE)}
    subprocess.run(["apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", *wanted], cwd=work, check=True)
    for package in work.glob("*.deb"):
        subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
    for name in "bin", "sbin", "lib":       # On this machine they are links into /usr, which a directory would hide.
        if (root / name).exists():
            shutil.copytree(root / name, root / "usr" / name, symlinks=True, dirs_exist_ok=True)
            shutil.rmtree(root / name)
    (root / "usr/lib/modules").mkdir()      # Each guest mounts the modules of its kernel here.
    (root / "usr/sbin/modprobe").symlink_to("../bin/busybox")
    return root
