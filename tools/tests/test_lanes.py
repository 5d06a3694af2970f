# SPDX-License-Identifier: Apache-2.0
"""The runner of integration tests: what a program is worth, and that nobody meets in a lane."""
import contextlib
import io
import os
import pathlib
import sys
import tempfile
import threading
import time
import unittest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / "dev")]
from ctest_counts import count, last_words  # noqa: E402
from flaky import Hunt  # noqa: E402
from lanes import ALONE, Cost, Lanes, Program, can_be_alone, next_to_start  # noqa: E402

def program(script, name="t", **properties):
    listed = [{"name": key, "value": value} for key, value in properties.items()]
    return Program({"name": name, "command": ["sh", "-c", script], "properties": listed})


class Lane(unittest.TestCase):
    def test_a_program_is_worth_what_it_exits_with(self):
        lanes = Lanes([])
        self.assertEqual(lanes.run(program("echo said $ASKED", ENVIRONMENT=["ASKED=a=b"]))[:2], ("run", "said a=b\n"))
        self.assertEqual(lanes.run(program("exit 77"))[0], "fail")
        self.assertEqual(lanes.run(program("exit 77", SKIP_RETURN_CODE=77))[0], "notrun")
        self.assertEqual(lanes.run(program("exit 0", DISABLED=True))[0], "notrun")
        self.assertEqual(lanes.run(Program({"name": "t", "properties": []}))[0], "fail")

    def test_a_program_that_hangs_fails_with_its_children(self):
        begun = time.monotonic()
        status, output, _ = Lanes([]).run(program("sleep 1000 & sleep 1000", TIMEOUT=0.2))
        self.assertEqual(status, "fail")
        self.assertIn("ran into its limit", output)
        self.assertLess(time.monotonic() - begun, 100)

    def test_nothing_starts_after_the_end(self):
        lanes = Lanes([])
        lanes.end()
        self.assertEqual(lanes.run(program("exit 0"))[0], "fail")

    @unittest.skipUnless(os.geteuid() == 0 and can_be_alone(), "needs root")
    def test_two_programs_have_one_port_each_and_leave_no_process(self):
        with tempfile.TemporaryDirectory() as directory:
            fifo = pathlib.Path(directory, "fifo")
            os.mkfifo(fifo)
            # The first holds the port until the second one, which must get it too, has told it to end.
            hold = f"""python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 5050)); open("{fifo}").read()' ; setsid sleep 5432 & sleep 0"""
            lanes = Lanes(ALONE)
            first = []
            thread = threading.Thread(target=lambda: first.append(lanes.run(program(hold))))
            thread.start()
            tell = f"""python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 5050)); open("{fifo}", "w").write("x")'"""
            self.assertEqual(lanes.run(program(tell, "teller"))[:2], ("run", ""))
            thread.join(20)
            self.assertEqual(first[0][:2], ("run", ""))


class Order(unittest.TestCase):
    def test_the_longest_program_for_which_there_is_room_starts_next(self):
        busy, idle, short, serial = program(""), program(""), program(""), program("", RUN_SERIAL=True)
        busy.cost, idle.cost, short.cost, serial.cost = Cost(100, 150), Cost(50, 5), Cost(5, 1), Cost(1, 1)
        self.assertIs(next_to_start([short, idle, busy], [], 9, 1), busy)
        self.assertIs(next_to_start([short, idle, busy], [serial], 9, 2), idle)
        self.assertIs(next_to_start([busy, serial], [], 9, 2), serial)
        self.assertIsNone(next_to_start([serial], [serial], 9, 9))
        self.assertIsNone(next_to_start([short], [idle], 1, 2))


class Repeats(unittest.TestCase):
    def test_a_program_runs_until_it_fails_and_its_output_is_kept(self):
        with tempfile.TemporaryDirectory() as directory:
            third = program("echo run >> runs; wc -l < runs; [ $(wc -l < runs) -lt 3 ]", WORKING_DIRECTORY=directory)
            hunt = Hunt([third], Lanes([]), pathlib.Path(directory))
            with contextlib.redirect_stdout(io.StringIO()):
                hunt.lane(time.monotonic() + 100)
            self.assertEqual((hunt.runs["t"], hunt.failed), (3, ["t"]))
            self.assertEqual(pathlib.Path(directory, "t.log").read_text(), "3\n")


class Counts(unittest.TestCase):
    def test_claims_of_a_program_are_counted_and_a_crash_is_one_failure(self):
        self.assertEqual(count("run", "[  PASSED  ] 7 test(s).\n"), (7, 0, []))
        self.assertEqual(count("run", ""), (1, 0, []))
        self.assertEqual(count("fail", "talk\n4 passed, 2 failed, 0 skipped\n"), (4, 2, []))
        self.assertEqual(count("fail", "[  PASSED  ] 7 test(s).\n"), (7, 1, []))
        self.assertEqual(count("fail", "[  PASSED  ] 7 test(s).\n[  FAILED  ] 2 test(s), listed below:\n"), (7, 2, []))
        self.assertEqual(count("run", "[  SKIPPED ] needs_root\n"), (0, 0, ["needs_root"]))
        self.assertEqual(count("notrun", ""), (0, 0, ["whole"]))

    def test_the_cause_of_a_failure_outlasts_the_claims_that_pass_after_it(self):
        output = "[  ERROR   ] --- 0 != 0x1\n" + "[ RUN      ] next\n[       OK ] next\n" * 100 + "1 passed, 0 failed, 0 skipped\n"
        said = last_words("test_x", output).splitlines()
        self.assertEqual(said, ["test_x failed, and said:", "    [  ERROR   ] --- 0 != 0x1", "    1 passed, 0 failed, 0 skipped"])
        self.assertLess(len(last_words("test_x", "noise\n" * 1000).splitlines()), 50)


if __name__ == "__main__":
    unittest.main()
