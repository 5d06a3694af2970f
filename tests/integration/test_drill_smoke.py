# SPDX-License-Identifier: Apache-2.0
"""A short test of a leader drill. The test restarts the killed master, as systemd would."""

import json
import signal

from marks import needs_root
from testbed import ANY, PATIENCE, Testbed, isolate, until

pytestmark = needs_root


def test_a_leader_drill_kills_the_leader_and_passes_without_restarting_a_task():
    bed = Testbed(isolate("test_drill_smoke") / "c", masters=3)
    for master in bed.masters:
        master.arguments[:0] = ["env", "NOTIFY_SOCKET=/run/test/notify"]
    with bed:
        bed.cli("run", "--name", "web", "sleep 900")
        [before] = bed.copies("web")
        until("the cluster is healthy", lambda: "refusal" not in bed.json("drill", "leader", "--plan", status=ANY))
        leader = bed.leading()
        drill = json.loads(bed.must("drill", "leader", "--tolerance", "5m", "--yes", "--detach", "--json"))["number"]
        assert leader.reap(PATIENCE) == -signal.SIGKILL
        leader.start()

        report = bed.json("drill", "show", drill, "--follow")
        assert report["result"] == "passed" and report["election"]["leader"] not in report["masters"]
        assert [copy["task"] for copy in bed.copies("web")] == [before["task"]]
