# SPDX-License-Identifier: Apache-2.0
"""The backup of a volume whose machine fails, as doctor --survives, the webhook and the metrics report it."""

import os
import re

import faketime
from backup_targets import Directory, fast_restic
from marks import needs_root
from testbed import Testbed, isolate, until
from webhook_receiver import receiving

pytestmark = needs_root
DAY_S = 86400


def test_a_late_backup_is_reported_with_its_volume_and_cause(monkeypatch):
    where = isolate("test_backup_alarms")
    monkeypatch.setenv("PATH", str(fast_restic(where / "restic")), prepend=os.pathsep)
    bed = Testbed(where / "c")
    [master], [agent] = bed.masters, bed.agents
    faketime.clock_fake(master, 0)
    with receiving() as receiver, bed:
        bed.cli("run", "--name", "db", "--volume", "rows:/mnt", "sleep 900")
        bed.cli("config", "set", "webhook_url", receiver.url("alerts"))
        assert "backup" not in bed.text("doctor", "--survives", status=2)
        bed.cli("backup", "setup", Directory(where / "storage").url)
        bed.cli("backup", "run")
        assert "Its backup is less than 1 h old" in bed.text("doctor", "--survives", status=2)

        agent.kill()
        agent.reap()
        bed.cli("config", "set", "agent_timeout_ms", 1000)
        assert "is incomplete" in bed.text("backup", "run", status=1)
        faketime.clock_set(master, 3 * DAY_S)
        alert = receiver.hears("began", "alarm", "VOLUME_BACKUP_LATE", "volume rows on a1")
        [row] = bed.json("backup", "status", status=2)["volumes"]
        assert row["state"] == "late" and row["reason"] in alert["reason"]
        assert re.search(rb'backup_late{volume="rows".* 1\n', bed.api("GET", "/metrics/services").body)

        (where / "storage/target").rename(where / "unmounted")
        faketime.clock_set(master, 4 * DAY_S)
        until("the state's backup is late", lambda: "\nBACKUP_LATE:" in bed.must("backup", "status", status=2))
