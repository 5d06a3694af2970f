#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Repeats test programs on a crowded machine, to find those that fail only now and then.

More programs run at a time than the machine has cores, so the kernel interrupts each of them in unusual places. A race that
./dev test meets once in fifty runs then shows in minutes. Each program gets about the same time, so short ones run more often.
"""
import argparse
import collections
import os
import pathlib
import re
import signal
import sys
import threading
import time

from lanes import ALONE, Lanes, can_be_alone, programs_of


class Hunt:
    """The programs, the time that each has had, and how its runs ended."""

    def __init__(self, programs: list, lanes: Lanes, keep: pathlib.Path):
        self.lanes, self.keep = lanes, keep
        self.idle = list(programs)      # A program never runs beside itself, because it has one directory for its files.
        self.seconds, self.runs, self.failed = collections.Counter(), collections.Counter(), []

    def lane(self, deadline: float) -> None:
        """Runs one program after the other until the deadline, always the one that has had the least time."""
        while time.monotonic() < deadline:
            with self.lanes.lock:
                if not self.idle or self.lanes.ended:
                    return
                program = min(self.idle, key=lambda p: self.seconds[p.name])
                self.idle.remove(program)
            status, output, cost = self.lanes.run(program)
            with self.lanes.lock:
                if not self.lanes.ended:
                    self.record(program, status, output, cost.seconds)

    def record(self, program, status: str, output: str, seconds: float) -> None:
        """A program that failed is not run again, so that the files of the failed run stay."""
        self.seconds[program.name] += seconds
        self.runs[program.name] += 1
        if status != "fail":
            self.idle.append(program)
            return
        self.failed.append(program.name)
        path = self.keep / f"{program.name}.log"
        path.write_text(output, encoding="utf-8")
        print(f"{program.name} failed in its run {self.runs[program.name]}; its output is in {path}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev flaky", description=__doc__)
    parser.add_argument("area", choices=("unit", "asan", "integration"))
    parser.add_argument("pattern", nargs="?", default="", type=re.compile, help="run only the programs whose name matches")
    parser.add_argument("--minutes", type=float, default=10, help="no run begins after this time (default: 10)")
    parser.add_argument("--lanes", type=int, default=3 * os.cpu_count(), help="programs at a time (default: 3 for each core)")
    args = parser.parse_args()
    label, build = ("unit", "build/asan") if args.area == "asan" else (args.area, "build/dev")
    programs = [p for p in programs_of(label, build) if args.pattern.search(p.name) and not p.serial]
    if not programs:
        parser.error(f"no program of {args.area} matches '{args.pattern.pattern}'; ctest --test-dir {build} -N lists them")
    if os.geteuid() != 0 or not can_be_alone():
        parser.error("each program needs namespaces of its own; run this as root")
    keep = pathlib.Path("build/test-logs/flaky")
    keep.mkdir(parents=True, exist_ok=True)
    hunt = Hunt(programs, Lanes(ALONE), keep)
    for sign in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(sign, hunt.lanes.end)
    deadline = time.monotonic() + args.minutes * 60
    threads = [threading.Thread(target=hunt.lane, args=(deadline,)) for _ in range(args.lanes)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print(f"{hunt.runs.total()} runs of {len(hunt.runs)} of {len(programs)} programs; {len(hunt.failed)} failed", *hunt.failed)
    return 1 if hunt.failed or not hunt.runs else 0


if __name__ == "__main__":
    sys.exit(main())
