# SPDX-License-Identifier: Apache-2.0
"""tests/sanitized/no_reports.py fails a test for the reports of any process, and only for those that name a fault."""
import pathlib
import subprocess
import sys

import pytest

NO_REPORTS = pathlib.Path(__file__).resolve().parents[2] / "tests" / "sanitized" / "no_reports.py"
# Writes its first argument where a sanitizer would, and exits with its second.
REPORTER = """
import os, pathlib, re, sys
pathlib.Path(re.search("log_path='(.*?)'", os.environ["ASAN_OPTIONS"])[1] + ".1").write_text(sys.argv[1])
sys.exit(int(sys.argv[2]))
"""
RACE = "WARNING: ThreadSanitizer: data race (pid=1)\n  Location is {}\n\nSUMMARY: ThreadSanitizer: data race a.c:1\n"
IN_MEMORY, ON_DESCRIPTOR = RACE.format("heap block"), RACE.format("file descriptor 9")


@pytest.mark.parametrize("report, status, wanted", [
    ("", 0, 0),
    ("", 3, 3),
    ("==1==ERROR: AddressSanitizer: heap-use-after-free\n", 0, 1),
    ("==1==ERROR: LeakSanitizer: detected memory leaks\n", 0, 1),
    ("a.c:1:1: runtime error: signed integer overflow\n", 0, 1),
    ("WARNING: ThreadSanitizer: lock-order-inversion\n", 0, 1),
    (ON_DESCRIPTOR + IN_MEMORY + ON_DESCRIPTOR, 0, 1),
    (ON_DESCRIPTOR + ON_DESCRIPTOR[:45], 0, 0),
    ("==1==Running thread 2 was not suspended. False leaks are possible.\n", 0, 0),
])
def test_reports_decide_beside_the_exit_status(report, status, wanted):
    command = [sys.executable, NO_REPORTS, sys.executable, "-c", REPORTER, report, str(status)]
    assert subprocess.run(command, capture_output=True, check=False).returncode == wanted
