#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kills the agent, the client or the leader, or cuts the power, at each step of a snapshot, a restore and a removal.

An interrupted campaign resumes at the step that it had reached, unless the binary has changed."""

import argparse
import hashlib
import itertools
import json
import pathlib
import time

from claims import need_root
from cluster import BINARY
from point_crashes import FAULTS, OPERATIONS, Trial, powered_bed
from results import RUNS
from testbed import isolate

PARTS = [f"{operation}-{fault}" for fault in FAULTS for operation in OPERATIONS]


def run_step(trial: Trial, part: str, when: str, number: int) -> str:
    """Returns the name of the step, or "" if the operation has fewer steps."""
    operation, fault = part.split("-")
    seen = []

    def is_wanted(step: str) -> bool:
        if step.startswith(when):
            seen.append(step)
        return len(seen) == number

    return seen[-1] if trial.run(operation, fault, is_wanted) else ""


def run_part(where: pathlib.Path, part: str, when: str, record: pathlib.Path) -> int:
    """Returns the number of steps."""
    progress = json.loads(record.read_text()) if record.exists() else {"passed": 0, "finished": False}
    if progress["finished"]:
        return progress["passed"]
    with powered_bed(where / part, masters=3 if part.endswith("leader") else 1) as bed:
        trial = Trial(bed)
        for number in itertools.count(progress["passed"] + 1):
            begun = time.monotonic()
            if not (step := run_step(trial, part, when, number)):
                break
            print(f"{part} {number}: {step} ({time.monotonic() - begun:.1f} s)", flush=True)
            progress["passed"] = number
            record.write_text(json.dumps(progress))
        trial.check_cleanup()
    assert progress["passed"], "the agent has reported no step"
    record.write_text(json.dumps(progress | {"finished": True}))
    return progress["passed"]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev campaign restore-points", description=__doc__)
    parser.add_argument("--part", action="append", choices=PARTS, help="run only this part; may be repeated")
    parser.add_argument("--when", choices=("after", "before"), default="after", help="the side of each step (after)")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier progress")
    options = parser.parse_args()
    need_root("restore_points", "it mounts file systems")
    parts = options.part or PARTS
    records = RUNS / f"restore-points-{hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:16]}"
    records.mkdir(parents=True, exist_ok=True)
    where = isolate(f"restore-points-{parts[0]}")
    for part in parts:
        record = records / f"{part}-{options.when}.json"
        if options.fresh:
            record.unlink(missing_ok=True)
        print(f"{part}: passed at all {run_part(where, part, options.when, record)} steps", flush=True)


if __name__ == "__main__":
    main()
