# SPDX-License-Identifier: Apache-2.0
"""Copies of conclave_mutant that have one bug built in, for hosts that do not pass CONCLAVE_MUTANT on."""

import pathlib
import sys

PLACEHOLDER = b"<the name of the planted bug>"  # in tests/mutants/program.c


def plant(bug: str, program: pathlib.Path, copy: pathlib.Path) -> None:
    content = program.read_bytes()
    if content.count(PLACEHOLDER) != 1:
        sys.exit(f"{program} has no planted bugs; set CONCLAVE_BIN to conclave_mutant, or unset it")
    copy.write_bytes(content.replace(PLACEHOLDER, bug.encode().ljust(len(PLACEHOLDER), b"\0")))
    copy.chmod(0o755)
