# SPDX-License-Identifier: Apache-2.0
"""What the benches beside Nomad count and print, without a cluster."""
import pathlib
import subprocess
import sys

BENCH = pathlib.Path(__file__).resolve().parents[2] / "tests" / "bench"
sys.path.insert(0, str(BENCH))
import headline

# It runs in a process of its own, because it ends all that descends from it.
ORPHANS = """
import subprocess, sys, time, offspring
offspring.adopt()
subprocess.run(["sh", "-c", "sleep 600 & sleep 600 & sleep 601 &"], check=True)
while not (len(offspring.running(["sleep", "600"])) >= 2 and offspring.running(["sleep", "601"])):
    time.sleep(0.01)
print(len(offspring.running(["sleep", "600"])), all(offspring.pss_bytes(pid) > 0 for pid in offspring.pids()))
offspring.end()
print(offspring.pids())
"""


def test_orphans_are_counted_and_ended_and_other_processes_are_not():
    with subprocess.Popen(["sleep", "600"]) as stranger:
        try:
            said = subprocess.check_output([sys.executable, "-B", "-c", ORPHANS], cwd=BENCH, text=True, timeout=120)
            assert said == "2 True\n[]\n"
            assert stranger.poll() is None
        finally:
            stranger.kill()


def test_a_row_has_the_medians_with_three_digits():
    assert headline.Figure("start", "s", {"conclave": [0.4321, 9, 0.1], "nomad": [130925]}).row() == \
        "| start | 0.432 s | Nomad: 131,000 s | 3 | `./dev bench headline` |"


def test_a_median_that_is_over_a_tenth_worse_than_the_release_fails():
    def status(ours, higher_is_better=False):
        samples = {"conclave": [1, ours, 1000], "release": [100]}
        return headline.regressions_report([headline.Figure("figure", "ms", samples, higher_is_better)])

    assert [status(ours) for ours in (50, 109, 111)] == [0, 0, 1]
    assert [status(ours, higher_is_better=True) for ours in (200, 91, 89)] == [0, 0, 1]
