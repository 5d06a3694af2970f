# SPDX-License-Identifier: Apache-2.0
"""Buildah with a store of its own. Docker's client is pointed at a socket that nobody serves."""

import os
import pathlib
import shutil

BUILDER = """#!/bin/sh
if [ -n "$BUILD_GATE" ] && [ "$1" = build ]; then
    touch "$BUILD_GATE.reached"
    until [ -e "$BUILD_GATE.open" ]; do sleep 0.3; done
fi
exec flock {lock} {buildah} "$@"
"""


def builder_set_up(where: pathlib.Path, driver: str = "vfs") -> None:
    """From now on this process and its children build with Buildah, in a store below `where`."""
    (where / "tmp").mkdir()
    storage = f'[storage]\ndriver = "{driver}"\ngraphroot = "{where}/graph"\nrunroot = "{where}/graph-run"\n'
    (where / "storage.conf").write_text(storage)
    (where / "bin").mkdir(exist_ok=True)
    (where / "bin/podman").symlink_to("/bin/false")  # It would come before Buildah.
    os.environ.pop("DOCKER_CONTEXT", None)
    os.environ.update(
        PATH=f"{where}/bin:{os.environ['PATH']}",
        no_proxy="*",
        TMPDIR=str(where / "tmp"),
        DOCKER_HOST=f"unix://{where}/no-engine.sock",
        CONTAINERS_STORAGE_CONF=str(where / "storage.conf"),
        BUILDAH_ISOLATION="chroot",
    )


def install_slow_builder(where: pathlib.Path) -> None:
    """Wraps Buildah, so that a build with $BUILD_GATE waits until the gate is opened."""
    (where / "bin/buildah").write_text(BUILDER.format(buildah=shutil.which("buildah"), lock=where / "lock"))
    (where / "bin/buildah").chmod(0o755)
