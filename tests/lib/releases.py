# SPDX-License-Identifier: Apache-2.0
"""The real programs of earlier releases, for tests of upgrades."""
import os
import subprocess

from cluster import TOP


def program(commit: str, optimised: bool = False) -> str:
    """The path of that release's program. The first call builds it from git history."""
    words = ["bash", str(TOP / "tools" / "dev" / "release.sh"), commit, *(["--optimised"] if optimised else [])]
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def named(text: str) -> str:
    """The program to measure against: the path of one, or the commit of a release."""
    return os.path.abspath(text) if os.path.isfile(text) else program(text, optimised=True)
