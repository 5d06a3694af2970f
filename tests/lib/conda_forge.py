# SPDX-License-Identifier: Apache-2.0
"""Pinned programs from conda-forge. micromamba fetches each once, and they are kept below ~/.cache."""

import os
import pathlib
import shutil
import subprocess


def fetched(package: str, version: str, name: str = "") -> pathlib.Path:
    """The path of a program, which by default has its package's name. CONCLAVE_<PACKAGE> overrides it."""
    variable = f"CONCLAVE_{package.upper()}"
    prefix = pathlib.Path.home() / ".cache" / "conclave" / f"{package}-{version}"
    path = pathlib.Path(os.environ.get(variable) or prefix / "bin" / (name or package))
    if not path.exists():
        assert shutil.which("micromamba"), f"micromamba is not on PATH: install it, or set {variable}"
        channel = "--override-channels", "--channel", "conda-forge"
        create = ["micromamba", "create", "-qy", "-p", prefix, *channel, f"{package}=={version}"]
        for last in False, False, True:     # A download fails now and then.
            shutil.rmtree(prefix, ignore_errors=True)
            if subprocess.run(create, check=last).returncode == 0:
                break
    return path
