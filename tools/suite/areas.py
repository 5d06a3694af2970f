# SPDX-License-Identifier: Apache-2.0
"""Runs one area through tools/dev/area.sh, judges it, and prints the summary of a run."""
import contextlib
import dataclasses
import os
import re
import resource
import subprocess
import sys
import time

from judge import judge
from programs import Program
from source_rules import TOP

LOGS = TOP / "build/test-logs"
TIMES = LOGS / "times.tsv"
PASSED = LOGS / "passed.txt"        # A runner adds the name of each program that passed, as soon as it has.

# A limit only ends an area that hangs. Each is about three times what the whole area takes on two cores.
LIMITS_S = {"secrets": 200, "unit": 500, "bare": 1200, "hosts": 1200, "lint": 1800, "asan": 1800, "integration": 6000,
            "sim": 2500, "system": 4 * 3600, "kernels": 8 * 3600, "qemu": 12 * 3600}
USUAL_LIMIT_S = 1000
NOTEWORTHY = re.compile(r"^(?:SKIP |\d+% tests passed|ok  |PASS$|=+ .* in \d).*", re.M)


@dataclasses.dataclass(frozen=True)
class Result:
    area: str
    seconds: float
    cpu_seconds: float
    passed: int
    failed: int
    skipped: int
    verdict: str        # It is empty if the area passed.

    def __str__(self) -> str:
        return (f"{self.area:<13} {self.seconds:5.0f} s  {self.cpu_seconds:5.0f} s of CPU  {self.passed:5} passed  "
                f"{self.failed:3} failed  {self.skipped:3} skipped  {self.verdict}").rstrip()


def _log_of(area: str) -> str:
    return (LOGS / f"{area}.log").read_text(errors="replace")


def allowed_skips() -> set[str]:
    lines = (TOP / "tests/allowed-skips").read_text().splitlines()
    return {line.split()[0] for line in lines if line.strip() and not line.startswith("#")}


def _cpu_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def run_area(area: str, arguments: list[str], json: bool) -> Result:
    """With json, the runner writes to the real standard output, and only its other output goes to the log."""
    limit_s = LIMITS_S.get(area, USUAL_LIMIT_S)
    command = ["timeout", "--kill-after=20", str(limit_s), "bash", "tools/dev/area.sh", area, *arguments]
    print(f"--- {area}", file=sys.stderr, flush=True)
    PASSED.write_text("")
    begun, cpu_before = time.monotonic(), _cpu_seconds()
    with (LOGS / f"{area}.log").open("w") as log:
        runner = subprocess.Popen(command, cwd=TOP, stdin=subprocess.DEVNULL, stdout=None if json else log, stderr=log,
                                  env=os.environ | {"CONCLAVE_TIMES": str(TIMES), "CONCLAVE_PASSED": str(PASSED)})
        try:
            runner.wait()
        finally:
            runner.terminate()      # timeout has a process group of its own, which a signal to ours does not reach.
            runner.wait()
    status = runner.returncode if runner.returncode >= 0 else 128 - runner.returncode
    said = _log_of(area)
    result = Result(area, time.monotonic() - begun, _cpu_seconds() - cpu_before,
                    *judge(status, limit_s, said, allowed_skips()))
    if result.verdict:
        print(f"--- {area}: {result.verdict}; the whole output is in build/test-logs/{area}.log", file=sys.stderr)
    for line in [] if result.verdict else NOTEWORTHY.findall(said)[-5:]:
        print(line, flush=True)
    return result


def passed_among(programs: list[Program]) -> list[Program]:
    """Those of the last area's programs that passed, also if the area was interrupted. A skip is no pass."""
    names = set(PASSED.read_text().split())
    skips = set(re.findall(r"^SKIP (\S+)", _log_of(programs[0].area), re.M)) - allowed_skips()
    return [one for one in programs if str(one) in names and not any(skip.startswith(f"{one}/") for skip in skips)]


def print_summary(results: list[Result], notes: list[str]) -> None:
    """A CI may keep only the end of what was printed, so the failures stand near the end."""
    with contextlib.suppress(FileNotFoundError):
        rows = (line.split("\t") for line in TIMES.read_text().splitlines())
        slowest = sorted(((float(seconds), name) for seconds, name in rows if not name.startswith("build/")),
                         reverse=True)[:10]
        if slowest:
            print(f"\nThe slowest programs (all are in {TIMES.relative_to(TOP)}):")
            print(*(f"{seconds:7.1f} s  {name}" for seconds, name in slowest), sep="\n")
    for result in results:
        if result.verdict:
            print(f"\nThe end of the output of {result.area}:")
            print(*(line[:400] for line in _log_of(result.area).splitlines()[-60:]), sep="\n")
    print("", *results, *notes, sep="\n")
    print(f"{sum(one.passed for one in results)} passed, {sum(one.failed for one in results)} failed, "
          f"{sum(one.skipped for one in results)} skipped")
