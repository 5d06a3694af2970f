# SPDX-License-Identifier: Apache-2.0
"""Runs integration tests with recorder.c in their masters. Each program gets one directory of the recording."""
import pathlib
import re
import shutil
import signal
import subprocess

import lanes


def record(build: pathlib.Path, recording: pathlib.Path, only: re.Pattern, lane_n: int) -> int:
    """A program that fails is reported, and the requests that it sent until then are kept."""
    if not lanes.can_be_alone():
        raise SystemExit("cannot create namespaces for the tests; run this command as root")
    recording.mkdir(parents=True, exist_ok=True)
    library = recording / "recorder.so"
    source = pathlib.Path(__file__).with_name("recorder.c")
    subprocess.run(["cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source], check=True)
    costs = lanes.costs_read()
    programs = [program for program in lanes.programs_of("integration", str(build)) if only.search(program.name)]
    for program in programs:
        directory = recording / program.name
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        directory.chmod(0o1777)     # some masters run as other users
        program.environment |= {"LD_PRELOAD": str(library), "REPLAY_RECORDING": str(directory)}
        program.cost = costs.get(f"integration/{program.name}", lanes.Cost())
        program.timeout = max(program.timeout, lanes.LIMIT_OVER_COST * program.cost.seconds)
        program.timed = False       # a recording needs no priority over other work
    running = lanes.Lanes(lanes.ALONE)
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, running.end)
    for program, outcome in lanes.outcomes(programs, running, lane_n):
        directory = recording / program.name
        (directory / "output.txt").write_text(outcome.output)
        result = {"run": "passed", "fail": "FAILED", "notrun": "skipped"}[outcome.status]
        print(f"{program.name}: {result}, {len(list(directory.glob('*.frames')))} masters recorded", flush=True)
    return 1 if running.ended or not programs else 0
