# SPDX-License-Identifier: Apache-2.0
"""Installs the frameworks by package name, below build/frameworks."""
import pathlib
import sys
import venv

import jvm
from cluster import TOP

EXAMPLES = TOP / "examples"
PACKAGES = TOP / "build" / "frameworks"


def from_maven(profile: str) -> None:
    jvm.install_jars(PACKAGES / profile, EXAMPLES / "pom.xml")


def from_pypi(name: str, requirements: pathlib.Path, *options: str) -> None:
    pip = PACKAGES / "venv" / "bin" / "pip"
    if not pip.exists():
        print("installing pip", file=sys.stderr)
        venv.create(PACKAGES / "venv", with_pip=True)
    jvm.install(PACKAGES / name, requirements,
                [pip, "install", "-q", "--no-deps", "--no-compile", "--target", PACKAGES / name, "-r", requirements,
                 *options])
