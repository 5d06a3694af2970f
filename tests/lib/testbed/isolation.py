# SPDX-License-Identifier: Apache-2.0
"""Private network and mount namespaces for tests that run containers or change the network."""

import os
import pathlib
import shutil

from images import own_network, tool
from run_cli import TOP

WHERE = pathlib.Path("/run/test")  # Short enough for socket paths, and accessible to every user.


def isolate(name: str) -> pathlib.Path:
    """Moves this process into new namespaces, and returns an empty directory that is stored in build/NAME-run."""
    stored = TOP / "build" / f"{name}-run"
    shutil.rmtree(stored, ignore_errors=True)
    stored.mkdir(parents=True)
    own_network()
    WHERE.mkdir()
    tool("mount", "--bind", stored, WHERE)
    os.environ["no_proxy"] = "*"  # No proxy is reachable from the new network.
    return WHERE


def is_isolated() -> bool:
    return WHERE.is_mount()
