# SPDX-License-Identifier: Apache-2.0
"""no_reports.py COMMAND [ARG...]: runs a test, and fails if a sanitizer reports a fault in any process below it.

Tests kill and restart masters and agents, so the death of one may go unnoticed, and ThreadSanitizer does not end a
process at all. Therefore every process writes its reports into one directory, which must have none in the end.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

# Other text is no finding, such as the remarks of a process that was killed while it looked for leaks.
FAULT = re.compile(r"(ERROR|WARNING|FATAL): \w+Sanitizer|runtime error:|CHECK failed")
RACE = re.compile(r"^WARNING: ThreadSanitizer: data race.*?(^SUMMARY: [^\n]*\n|\Z)", re.M | re.S)


def is_race_in_memory(report: str) -> bool:
    """ThreadSanitizer also watches descriptors. But it sees neither openat nor the raw system call by which libuv
    closes, so it takes each reuse of a number for a race. A report that SIGKILL has cut off does not tell its kind."""
    return "SUMMARY: " in report and "Location is file descriptor" not in report


def findings_of(log: str) -> str:
    """What one process has reported; empty if that is no fault."""
    kept = RACE.sub(lambda race: race[0] if is_race_in_memory(race[0]) else "", log)
    return kept if FAULT.search(kept) else ""


def main() -> int:
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o1777)  # Some processes run as other users.
        for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
            os.environ[name] = f"{os.environ.get(name, '')}:log_path='{directory}/report':log_exe_name=1"
        os.environ["TSAN_OPTIONS"] += ":exitcode=0"
        status = subprocess.run(sys.argv[1:], check=False).returncode
        logs = {path.name: path.read_text(errors="replace") for path in sorted(pathlib.Path(directory).iterdir())}
    faults = {name: found for name, log in logs.items() if (found := findings_of(log))}
    for name, found in faults.items():
        print(f"--- {name}\n{found}")
    for name, found in faults.items():
        print(f"A sanitizer has found a fault ({name}):", *re.findall(r"^SUMMARY: (.*)", found, re.M)[:1])
    return 1 if faults or status < 0 else status


if __name__ == "__main__":
    sys.exit(main())
