# SPDX-License-Identifier: Apache-2.0
"""promtool, which judges what is meant for Prometheus: metrics, alerts, configurations."""
import os
import subprocess

from claims import check
from cluster import TOP

NAMES_FAULTED = 3      # its exit status when all is well-formed, but against the conventions


def program(name: str) -> str:
    """The path of Debian's promtool or prometheus, which is fetched at its first use."""
    return subprocess.run(["bash", str(TOP / "tools/dev/promtool.sh"), name], stdout=subprocess.PIPE, text=True, check=True,
                          env={**os.environ, "CONCLAVE_TOP": str(TOP)}).stdout.strip()


def promtool(what: str, *arguments: str, text: str = "", verb: str = "check", excused: tuple = ()) -> str:
    """`promtool VERB ARGUMENTS` must find nothing; returns what it prints. `what`: for the report of a failure.
    `excused`: metrics whose names it may find fault with."""
    judged = subprocess.run([program("promtool"), verb, *arguments], input=text, capture_output=True, text=True, check=False)
    faults = [line for line in judged.stderr.splitlines() if line.split(" ")[0] not in excused]
    check(judged.returncode == (NAMES_FAULTED if judged.stderr else 0) and not faults, f"{what}: {judged.stdout}{judged.stderr}")
    return judged.stdout
