# SPDX-License-Identifier: Apache-2.0
"""The real programs of earlier releases, for tests of upgrades."""
import subprocess

from cluster import TOP


def program(commit: str) -> str:
    """The path of that release's program. The first call builds it from git history."""
    return subprocess.run(["bash", str(TOP / "tools" / "dev" / "release.sh"), commit], stdout=subprocess.PIPE, text=True,
                          check=True).stdout.strip()
