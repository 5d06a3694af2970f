#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the ctest programs of a label side by side, each in namespaces of its own.

Programs that start clusters mostly wait, and each wants the loopback addresses and ports for itself. With a network, processes and
mounts of its own it has them, and nothing that it leaves behind meets the next one. Without root there are no such namespaces, and
one program runs at a time.

The longest programs begin first, and as many run at a time as keep the processors busy; tests/costs.tsv tells what each takes.
Programs with the label `timed` depend on real time, and get processors first (timed.sh). So do those that ctest calls
RUN_SERIAL, which are busy too and therefore run one after the other.

Prints what a failed program said, a SKIP line for each test that was left out, and 'N passed, N failed, N skipped'. A program whose
set-up has failed ends the run. If CONCLAVE_TIMES names a file, that gets a line 'SECONDS<TAB>LABEL/PROGRAM' for each program.
"""
import argparse
import concurrent.futures
import contextlib
import fcntl
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import typing

from ctest_counts import count, last_words, note
from judge import SET_UP_FAILED

TOP = pathlib.Path(__file__).resolve().parents[2]
COSTS = TOP / "tests" / "costs.tsv"
LOCKS = TOP / "build" / "test-locks"
FIXED_PATH = ["bash", str(TOP / "tools" / "dev" / "fixed_path.sh")]
# The shell stays, as the init that programs expect to have: it reaps what they leave, and none of them is process 1.
ALONE = [*FIXED_PATH, "unshare", "--net", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child", "sh", "-c",
         'ip link set lo up && "$@"; exit $?', "alone"]
TIMED = ["bash", str(TOP / "tools" / "dev" / "timed.sh")]
LIMIT_OVER_COST = 4     # A limit only ends a program that hangs, so it is at least this many times what the program takes.


class Cost(typing.NamedTuple):
    """What a program takes. The defaults stand for one that has no line in COSTS yet."""

    seconds: float = 60
    cpu_seconds: float = 20

    @property
    def processors(self) -> float:
        return self.cpu_seconds / max(self.seconds, 1)


class Outcome(typing.NamedTuple):
    status: str     # ctest's word: run, fail or notrun
    output: str
    cost: Cost = Cost(0, 0)


class Program:
    """One test as ctest describes it."""

    def __init__(self, described: dict):
        has = {p["name"]: p["value"] for p in described["properties"]}
        self.name, self.command = described["name"], described.get("command")
        self.timeout = float(has.get("TIMEOUT", 1500))
        self.serial = bool(has.get("RUN_SERIAL"))
        self.timed = self.serial or "timed" in has.get("LABELS", [])
        self.skip_code = has.get("SKIP_RETURN_CODE")
        self.directory = has.get("WORKING_DIRECTORY")
        self.environment = dict(pair.split("=", 1) for pair in has.get("ENVIRONMENT", []))
        self.disabled = bool(has.get("DISABLED"))
        self.cost = Cost()


@contextlib.contextmanager
def turn_of(program: Program) -> typing.Iterator[None]:
    """A program may have one directory for its files, so it waits for a run of its own in another area, such as under a sanitizer."""
    LOCKS.mkdir(parents=True, exist_ok=True)
    with open(LOCKS / program.name, "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


class Lanes:
    """The programs that run now, so that all of them end with us."""

    def __init__(self, prefix: list):
        self.prefix = prefix
        self.lock = threading.RLock()      # a signal may meet the main thread while it holds it
        self.running, self.ended = set(), False

    def run(self, program: Program) -> Outcome:
        if program.disabled or not program.command:
            return Outcome("notrun" if program.disabled else "fail", "there is no such program: was it built?\n")
        command = TIMED * program.timed + self.prefix + program.command
        with turn_of(program), tempfile.TemporaryFile() as said:
            begun = time.monotonic()
            with self.lock:
                if self.ended:
                    return Outcome("fail", "")
                process = subprocess.Popen(command, cwd=program.directory, stdin=subprocess.DEVNULL,
                                           env={**os.environ, **program.environment}, stdout=said, stderr=said, start_new_session=True)
                self.running.add(process)
            limit = threading.Timer(program.timeout, self.kill, [process])
            limit.start()
            _, ending, usage = os.wait4(process.pid, 0)
            limit.cancel()
            process.returncode = os.waitstatus_to_exitcode(ending)
            with self.lock:
                self.running.discard(process)
            said.seek(0)
            output = said.read().decode(errors="replace")
        cost = Cost(time.monotonic() - begun, usage.ru_utime + usage.ru_stime)
        if cost.seconds >= program.timeout:
            return Outcome("fail", f"{output}\nran into its limit of {program.timeout:.0f} s\n", cost)
        return Outcome("run" if process.returncode == 0 else "notrun" if process.returncode == program.skip_code else "fail", output, cost)

    @staticmethod
    def kill(process: subprocess.Popen) -> None:
        """The session: without namespaces a program's children would go on."""
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass

    def end(self, *_) -> None:
        with self.lock:
            self.ended = True
            for process in self.running:
                self.kill(process)


def next_to_start(waiting: list, running: list, lane_n: int, processors: float) -> Program | None:
    """The program to start beside those that run, if there is room for one. The serial ones come first, because they form one chain."""
    if len(running) >= lane_n:
        return None
    room = processors - sum(p.cost.processors for p in running)
    for program in sorted(waiting, key=lambda p: (not p.serial, -p.cost.seconds)):
        fits = not any(p.serial for p in running) if program.serial else program.cost.processors <= room
        if fits or not running:
            return program
    return None


def outcomes(programs: list, lanes: Lanes, lane_n: int) -> typing.Iterator[tuple[Program, Outcome]]:
    """Runs the programs, and yields each when it has ended. After lanes.end() nothing more is yielded."""
    waiting, running = list(programs), {}
    with concurrent.futures.ThreadPoolExecutor(lane_n) as pool:
        while (waiting or running) and not lanes.ended:
            while program := next_to_start(waiting, list(running.values()), lane_n, len(os.sched_getaffinity(0))):
                waiting.remove(program)
                running[pool.submit(lanes.run, program)] = program
            ended = next(concurrent.futures.as_completed(running))
            if not lanes.ended:
                yield running.pop(ended), ended.result()


def costs_read() -> dict:
    rows = (line.split("\t") for line in COSTS.read_text(encoding="utf-8").splitlines() if not line.startswith("#"))
    return {name: Cost(float(seconds), float(cpu_seconds)) for name, seconds, cpu_seconds in rows}


def costs_write(measured: dict) -> None:
    comments = [line for line in COSTS.read_text(encoding="utf-8").splitlines() if line.startswith("#")]
    rows = [f"{name}\t{cost.seconds:.0f}\t{cost.cpu_seconds:.0f}" for name, cost in sorted({**costs_read(), **measured}.items())]
    COSTS.write_text("\n".join([*comments, *rows, ""]), encoding="utf-8")


def programs_of(label: str, build: str) -> list:
    listed = subprocess.run(["ctest", "--test-dir", build, "-L", f"^{label}$", "--show-only=json-v1"], check=True, stdout=subprocess.PIPE)
    return [Program(described) for described in json.loads(listed.stdout)["tests"]]


def can_be_alone() -> bool:
    return subprocess.run(ALONE + ["true"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          check=False).returncode == 0


def with_real_paths(output: str) -> str:
    """Programs name their files by the path that fixed_path.sh gave them, which is gone with them."""
    fixed = subprocess.run([*FIXED_PATH, "pwd", "-P"], cwd=TOP, stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    return output.replace(f"{fixed}/", f"{TOP}/") if fixed else output


def run_area(label: str, programs: list, lane_n: int, record: bool = False, on_output=lambda output: None) -> int:
    """Runs the programs as an area of ./dev test, and returns its exit status. on_output gets all that each program said."""
    alone = os.geteuid() == 0 and can_be_alone()
    if not alone:
        print("no namespaces without root: one program at a time")
    lanes = Lanes(ALONE if alone else [])
    for sign in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(sign, lanes.end)
    costs = costs_read()
    for program in programs:
        program.cost = costs.get(f"{label}/{program.name}", Cost())
        if program.cost != Cost():
            program.timeout = max(program.timeout, LIMIT_OVER_COST * program.cost.seconds)
    total, failures, measured = [0, 0, 0], [], {}
    for program, (status, output, cost) in outcomes(programs, lanes, lane_n if alone else 1):
        passed, failed, left_out = count(status, output)
        print(f"{program.name}: {'passed' if status == 'run' else status} ({cost.seconds:.1f} s, {cost.cpu_seconds:.1f} s of CPU)", flush=True)
        on_output(output)
        if failed:
            output = with_real_paths(output)
            print(output, flush=True)
            failures.append(last_words(program.name, output))
            if cause := SET_UP_FAILED.search(output):
                failures.append(f"set-up failed: {program.name}: {cause[1]}")
                lanes.end()
        elif status == "run":
            measured[f"{label}/{program.name}"] = cost
        for what in left_out:
            print(f"SKIP {label}/{program.name}/{what}", flush=True)
        note(f"{label}/{program.name}", cost.seconds, status == "run" and not failed)
        for i, n in enumerate((passed, failed, len(left_out))):
            total[i] += n
    if record:
        costs_write(measured)
    for words in failures:
        print(words)
    print(f"{total[0]} passed, {total[1]} failed, {total[2]} skipped")
    return 1 if total[1] or not programs or lanes.ended else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("label")
    parser.add_argument("build", help="the build directory")
    parser.add_argument("lanes", type=int, help="the most programs at a time")
    parser.add_argument("--only", default="", type=re.compile, metavar="PATTERN", help="run only the programs whose name matches")
    parser.add_argument("--record", action="store_true", help="write what each program took to tests/costs.tsv")
    args = parser.parse_args()
    programs = [p for p in programs_of(args.label, args.build) if args.only.search(p.name)]
    if not programs:
        parser.error(f"no program of {args.label} matches '{args.only.pattern}'; ctest --test-dir {args.build} -N lists them")
    return run_area(args.label, programs, args.lanes, args.record)


if __name__ == "__main__":
    sys.exit(main())
