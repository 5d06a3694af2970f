# SPDX-License-Identifier: Apache-2.0
"""Debian's packages that the guests have on top of this machine's files. They are unpacked, and never installed."""
import fcntl
import hashlib
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

CACHE = Path(__file__).resolve().parents[3] / "build/kernels"
PACKAGES = ("user-mode-linux", "drbd-utils", "busybox-static")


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
    (root / "usr/lib/modules").symlink_to("uml/modules")
    (root / "usr/sbin/modprobe").symlink_to("../bin/busybox")
    return root
