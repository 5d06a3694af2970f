# SPDX-License-Identifier: Apache-2.0
"""The lint of crash points finds what it must."""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from check_crash_points import faults_of  # noqa: E402


class CrashPoints(unittest.TestCase):
    def test_a_call_needs_its_own_mark(self):
        for call in "write(fd, a, 1)", "fsync(fd)", "renameat(a, b, c, d)", "execvp(a, b)", "syscall(SYS_execveat, fd)":
            self.assertEqual(faults_of("a.c", f'/* {call} */ CRASH_POINT("a",\n {call});'), [])
            self.assertEqual(len(faults_of("a.c", f'CRASH_POINT("a", {call}) && {call};')), 1)
