# SPDX-License-Identifier: Apache-2.0
"""The program under test, and the one way to run it as a command and to compare its exit status."""

import os
import pathlib
import shlex
import subprocess

TOP = pathlib.Path(__file__).resolve().parents[2]
BINARY = os.environ.get("CONCLAVE_BIN") or str(TOP / "build" / "conclave")
ANY = None  # as a status: the caller compares it


def run_cli(
    *words,
    status: int | None = 0,
    program: str = BINARY,
    variables: dict | None = None,
    stdin: str | None = None,
    timeout: float = 60,
    cwd: pathlib.Path | None = None,
) -> subprocess.CompletedProcess:
    """Runs `conclave WORDS` with further environment variables. It must exit with `status`, unless that is ANY."""
    arguments = [str(word) for word in words]
    source = {"stdin": subprocess.DEVNULL} if stdin is None else {"input": stdin}
    done = subprocess.run(
        [program, *arguments],
        capture_output=True,
        text=True,
        timeout=timeout,
        cwd=cwd,
        env={**os.environ, **(variables or {})},
        check=False,
        **source,
    )
    if status is not ANY and done.returncode != status:
        ending = f"exited with {done.returncode}, and not with {status}"
        raise AssertionError(f"conclave {shlex.join(arguments)} {ending}:\n{done.stdout}{done.stderr}")
    return done
