#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lanes.py LABEL BUILD LANES: runs the ctest programs of a label, LANES at a time, each in namespaces of its own.

Programs that start clusters mostly wait, and each wants the loopback addresses and ports for itself. With a network, processes and
mounts of its own it has them, and nothing that it leaves behind meets the next one. Those that ctest calls RUN_SERIAL measure real
time or take both cores: they run alone, after the others. Without root there are no such namespaces, and one program runs at a time.

Prints what a failed program said, a SKIP line for each test that was left out, and 'N passed, N failed, N skipped'.
"""
import concurrent.futures
import json
import os
import signal
import subprocess
import sys
import threading
import time

from ctest_counts import count, last_words

# The shell stays, as the init that programs expect to have: it reaps what they leave, and none of them is process 1.
ALONE = ["unshare", "--net", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child", "sh", "-c",
         'ip link set lo up && "$@"; exit $?', "alone"]


class Program:
    """One test as ctest describes it."""

    def __init__(self, described: dict):
        has = {p["name"]: p["value"] for p in described["properties"]}
        self.name, self.command = described["name"], described.get("command")
        self.timeout = float(has.get("TIMEOUT", 1500))
        self.serial = bool(has.get("RUN_SERIAL"))
        self.skip_code = has.get("SKIP_RETURN_CODE")
        self.directory = has.get("WORKING_DIRECTORY")
        self.environment = dict(pair.split("=", 1) for pair in has.get("ENVIRONMENT", []))
        self.disabled = bool(has.get("DISABLED"))


class Lanes:
    """The programs that run now, so that all of them end with us."""

    def __init__(self, prefix: list):
        self.prefix = prefix
        self.lock = threading.RLock()      # a signal may meet the main thread while it holds it
        self.running, self.ended = set(), False

    def run(self, program: Program) -> tuple:
        """(status, output, seconds); the status is ctest's word."""
        if program.disabled or not program.command:
            return "notrun" if program.disabled else "fail", "there is no such program: was it built?\n", 0.0
        begun = time.monotonic()
        with self.lock:
            if self.ended:
                return "fail", "", 0.0
            process = subprocess.Popen(self.prefix + program.command, cwd=program.directory, stdin=subprocess.DEVNULL,
                                       env={**os.environ, **program.environment}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                       start_new_session=True)
            self.running.add(process)
        try:
            output, late = process.communicate(timeout=program.timeout)[0], ""
        except subprocess.TimeoutExpired:
            self.kill(process)
            output, late = process.communicate()[0], f"\nran into its limit of {program.timeout:.0f} s\n"
        with self.lock:
            self.running.discard(process)
        skipped = program.skip_code is not None and process.returncode == program.skip_code
        status = "notrun" if skipped and not late else "run" if process.returncode == 0 and not late else "fail"
        return status, output.decode(errors="replace") + late, time.monotonic() - begun

    @staticmethod
    def kill(process: subprocess.Popen) -> None:
        """The session: without namespaces a program's children may hold its output open."""
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass

    def end(self, *_) -> None:
        with self.lock:
            self.ended = True
            for process in self.running:
                self.kill(process)


def programs_of(label: str, build: str) -> list:
    listed = subprocess.run(["ctest", "--test-dir", build, "-L", f"^{label}$", "--show-only=json-v1"], check=True, stdout=subprocess.PIPE)
    return [Program(described) for described in json.loads(listed.stdout)["tests"]]


def can_be_alone() -> bool:
    return subprocess.run(ALONE + ["true"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          check=False).returncode == 0


def main() -> int:
    label, build, lane_n = sys.argv[1], sys.argv[2], int(sys.argv[3])
    programs = programs_of(label, build)
    alone = os.geteuid() == 0 and can_be_alone()
    if not alone:
        print("no namespaces without root: one program at a time")
    lanes = Lanes(ALONE if alone else [])
    for sign in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(sign, lanes.end)
    total, failures = [0, 0, 0], []

    def one(program: Program) -> None:
        status, output, seconds = lanes.run(program)
        passed, failed, left_out = count(status, output)
        with lanes.lock:
            print(f"{program.name}: {'passed' if status == 'run' else status} ({seconds:.1f} s)", flush=True)
            if failed:
                print(output, flush=True)
                failures.append(last_words(program.name, output))
            for what in left_out:
                print(f"SKIP {label}/{program.name}/{what}")
            for i, n in enumerate((passed, failed, len(left_out))):
                total[i] += n

    # The longest begin first, as far as their limits tell.
    beside = sorted((p for p in programs if not p.serial), key=lambda p: -p.timeout)
    with concurrent.futures.ThreadPoolExecutor(lane_n if alone else 1) as pool:
        list(pool.map(one, beside))
    for program in programs:
        if program.serial:
            one(program)
    for words in failures:
        print(words)
    print(f"{total[0]} passed, {total[1]} failed, {total[2]} skipped")
    return 1 if total[1] or not programs or lanes.ended else 0


if __name__ == "__main__":
    sys.exit(main())
