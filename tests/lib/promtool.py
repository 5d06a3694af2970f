# SPDX-License-Identifier: Apache-2.0
"""promtool, which judges what is meant for Prometheus: metrics, alerts, configurations."""
import os
import subprocess

from claims import check
from cluster import TOP


def promtool(what: str, *arguments: str, text: str = "", verb: str = "check") -> str:
    """`promtool VERB ARGUMENTS` must find nothing; returns what it prints. `what`: for the report of a failure."""
    tool = subprocess.run(["bash", str(TOP / "tools/dev/promtool.sh")], stdout=subprocess.PIPE, text=True, check=True,
                          env={**os.environ, "CONCLAVE_TOP": str(TOP)}).stdout.strip()
    judged = subprocess.run([tool, verb, *arguments], input=text, capture_output=True, text=True, check=False)
    check(judged.returncode == 0 and not judged.stderr, f"{what}: {judged.stdout}{judged.stderr}")
    return judged.stdout
