# SPDX-License-Identifier: Apache-2.0
"""Divides the programs of CI into turns. Each submission runs the next turn, whatever it changes.

A program's turn depends only on its name and its builds, so adding or removing other programs never postpones it."""
import hashlib
import os
from collections.abc import Collection
from pathlib import Path

from change import ChangeError

TURNS = 6       # Every program runs within this many submissions. docs/internals/TESTING.md states the number.
COUNTER = ".ci/submission"      # ./dev base sets it to one more than its value in the base commit.
OVERRIDE = "CONCLAVE_CI_TURN"


def current_turn(top: Path) -> int:
    override = os.environ.get(OVERRIDE)
    try:
        return int(override or (top / COUNTER).read_text()) % TURNS
    except (OSError, ValueError) as error:
        remedy = f"set it to a turn from 0 to {TURNS - 1}" if override else "run ./dev base"
        raise ChangeError(f"cannot read a number from {OVERRIDE if override else COUNTER}: {remedy}") from error


def turn_of(program: str, builds: Collection[str]) -> int:
    """Programs that need the same additional builds have the same turn, so that they share the cost."""
    key = " ".join(sorted(builds)) or program
    return int.from_bytes(hashlib.sha256(key.encode()).digest()) % TURNS
