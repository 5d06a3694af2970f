# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of one area of tests/standalone.txt, one at a time. Each downloads what it needs."""
import argparse
import os
import re
import subprocess
import sys
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
from ctest_counts import last_words, note
from programs import Program, every_program
from source_rules import TOP

LOGS = TOP / "build/standalone-logs"
SUITE_VARIABLES = ("CONCLAVE_TIMES", "CONCLAVE_PASSED", "CONCLAVE_LEAK_LEDGER")
SKIPPED = re.compile(r"^SKIP |^\[  SKIPPED \]|^(?:=+ )?(?:\d+ \w+, )*[1-9]\d* (?:skipped|xfailed)\b", re.M)


def run(program: Program) -> str:
    """Returns passed, failed or skipped."""
    environment = {name: value for name, value in os.environ.items() if name not in SUITE_VARIABLES}
    log, begun = LOGS / f"{program.area}-{program.name}.log", time.monotonic()
    with log.open("w") as file:
        status = subprocess.call(program.registration, shell=True, cwd=TOP, env=environment, stdout=file, stderr=file)
    output, seconds = log.read_text(errors="replace"), time.monotonic() - begun
    result = "passed"
    if status:
        result = "failed"
        print(last_words(program.name, output))
    elif SKIPPED.search(output):
        result = "skipped"
        print(f"SKIP {program}/part")
    note(str(program), seconds, result == "passed")
    print(f"{program.name}: {result} ({seconds:.0f} s, {log.relative_to(TOP)})", flush=True)
    return result


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev test", description=__doc__)
    parser.add_argument("area")
    parser.add_argument("--only", default="", type=re.compile, metavar="PATTERN", help="run only matching programs")
    arguments = parser.parse_args()
    LOGS.mkdir(exist_ok=True)
    results = [run(one) for one in every_program() if one.area == arguments.area and arguments.only.search(one.name)]
    print(", ".join(f"{results.count(result)} {result}" for result in ("passed", "failed", "skipped")))
    return int("failed" in results)


if __name__ == "__main__":
    sys.exit(main())
