# SPDX-License-Identifier: Apache-2.0
"""Programs whose Debian packages would enable a service. tools/dev/deps.sh unpacks them instead of installing them."""
import contextlib
import os
import platform
import subprocess
from collections.abc import Iterator
from pathlib import Path

import enclosed

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or f"{os.environ.get('HOME') or '/root'}/.cache") / "conclave"
PROGRAM_DIRECTORIES = "usr/bin", "usr/sbin"


def root(package: str) -> Path:
    path = CACHE / f"unpacked-{platform.freedesktop_os_release().get('VERSION_CODENAME', '')}" / package
    if not path.is_dir():
        raise FileNotFoundError(f"the package {package} is not unpacked in {path.parent}: run './dev deps {package}'")
    return path


def program(package: str, name: str = "") -> str:
    """The path of a program, which by default has the name of its package."""
    paths = (root(package) / directory / (name or package) for directory in PROGRAM_DIRECTORIES)
    return str(next(path for path in paths if path.exists()))


@contextlib.contextmanager
def mounted(*packages: str) -> Iterator[None]:
    """Shows the packages' programs at their installed paths, for tasks and for daemons with built-in paths."""
    assert enclosed.INSIDE in os.environ, "the test must have its own mount namespace"
    with contextlib.ExitStack() as mounts:
        for directory in PROGRAM_DIRECTORIES:
            if layers := [f"{one}/{directory}" for one in packages if (root(one) / directory).is_dir()]:
                options = f"ro,lowerdir={':'.join(layers)}:/{directory}"
                subprocess.run(["mount", "-t", "overlay", "-o", options, "overlay", f"/{directory}"],
                               cwd=root(packages[0]).parent, check=True)
                mounts.callback(subprocess.run, ["umount", "--lazy", f"/{directory}"], check=True)
        yield
