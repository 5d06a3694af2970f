# SPDX-License-Identifier: Apache-2.0
"""Kills each process, or cuts the target, at each step of a backup, its prune and a restore.

An undisturbed run lists the steps. An interrupted campaign skips the cases that this binary has passed."""

import argparse
import hashlib
import json
import multiprocessing
import pathlib
import re
import shutil
import sys
import time

from backup_crashes import FAULTS, OPERATIONS, started_trial
from backup_targets import current_restic
from claims import need_root
from cluster import BINARY
from results import RUNS
from testbed import isolate

ATTEMPTS = 3  # The number of some log commands depends on timing.
Case = tuple[str, str, str]  # an operation, a fault and a step


def is_selected(case: Case, options: argparse.Namespace) -> bool:
    _, fault, step = case
    if step.startswith("log:") and fault in ("restic", "worker"):
        return False  # Neither process exists between two jobs.
    if step.startswith("storage:") and fault not in ("restic", "target") and not options.exhaustive:
        return False  # The other faults either kill restic too, or do not affect it.
    return bool(re.search(options.match, " ".join(case)))


def record_of(records: pathlib.Path, case: Case) -> pathlib.Path:
    return records / re.sub(r"\W+", "-", " ".join(case))


def list_steps(records: pathlib.Path, restic: str) -> None:
    with started_trial(isolate("backups-steps"), 1, restic) as trial:
        (records / "steps.json").write_text(json.dumps({one: trial.run(one) for one in OPERATIONS}, indent=1))


def run_lane(name: str, cases: list[Case], records: pathlib.Path, restic: str) -> None:
    with started_trial(isolate(name), 3 if cases[0][1] == "leader" else 1, restic) as trial:
        for case in cases:
            begun, result = time.monotonic(), "FAILED"
            try:
                result = "passed" if any(case[2] in trial.run(*case) for _ in range(ATTEMPTS)) else "NOT REACHED"
            finally:
                print(f"{name}: {' '.join(case)}: {result} ({time.monotonic() - begun:.1f} s)", flush=True)
            if result == "passed":
                record_of(records, case).touch()


def run_all(processes: list[multiprocessing.Process]) -> bool:
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    return all(process.exitcode == 0 for process in processes)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign backups", description=__doc__)
    parser.add_argument("--match", default="", metavar="REGEX", help="select cases, such as 'restore leader log:'")
    parser.add_argument("--lanes", type=int, default=4, help="clusters with one master; half as many have three (4)")
    parser.add_argument("--exhaustive", action="store_true", help="inject all faults at the storage requests too")
    parser.add_argument("--restic", choices=("packaged", "current"), default="packaged", help="the version (packaged)")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier progress")
    options = parser.parse_args()
    if options.lanes < 1:
        parser.error("--lanes must be at least 1")
    need_root("backups", "it runs containers")
    restic = str(current_restic()) if options.restic == "current" else "/usr/bin/restic"
    records = RUNS / f"backups-{options.restic}-{hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:16]}"
    if options.fresh:
        shutil.rmtree(records, ignore_errors=True)
    records.mkdir(parents=True, exist_ok=True)
    listing = multiprocessing.Process(target=list_steps, args=(records, restic))
    if not (records / "steps.json").exists() and not run_all([listing]):
        return 1
    steps = json.loads((records / "steps.json").read_text())
    cases = [(operation, fault, step) for fault in FAULTS for operation in OPERATIONS for step in steps[operation]]
    cases = [case for case in cases if is_selected(case, options)]
    lanes = []
    for kills_leader, count in (False, options.lanes), (True, (options.lanes + 1) // 2):
        due = [case for case in cases if (case[1] == "leader") == kills_leader]
        due = [case for case in due if not record_of(records, case).exists()]
        lanes += [due[first::count] for first in range(min(count, len(due)))]
    is_clean = run_all([multiprocessing.Process(target=run_lane, args=(f"backups-{number}", lane, records, restic))
                        for number, lane in enumerate(lanes)])
    passed = sum(record_of(records, case).exists() for case in cases)
    print(f"{passed} of {len(cases)} cases passed; the operations have {sum(map(len, steps.values()))} steps")
    return 0 if is_clean and cases and passed == len(cases) else 1


if __name__ == "__main__":
    sys.exit(main())
