# SPDX-License-Identifier: Apache-2.0
"""Traefik is fetched from conda-forge with micromamba, unless CONCLAVE_TRAEFIK names the program."""

import os
import pathlib
import shutil
import subprocess

VERSION = "3.7.1"


def program() -> pathlib.Path:
    """The pinned Traefik is fetched once, and kept below ~/.cache."""
    prefix = pathlib.Path.home() / ".cache" / "conclave" / f"traefik-{VERSION}"
    path = pathlib.Path(os.environ.get("CONCLAVE_TRAEFIK") or prefix / "bin" / "traefik")
    if not path.exists():
        assert shutil.which("micromamba"), "micromamba is not on PATH: install it, or set CONCLAVE_TRAEFIK"
        channel = "--override-channels", "--channel", "conda-forge"
        create = ["micromamba", "create", "-qy", "-p", prefix, *channel, f"traefik=={VERSION}"]
        for last in False, False, True:     # A download fails now and then.
            shutil.rmtree(prefix, ignore_errors=True)
            if subprocess.run(create, check=last).returncode == 0:
                break
    return path
