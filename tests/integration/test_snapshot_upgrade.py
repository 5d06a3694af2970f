# SPDX-License-Identifier: Apache-2.0
"""Snapshots and the trash at each stage of an upgrade from 0.4.0, and the alarm for a late snapshot."""

import faketime
import releases
from cluster import BINARY
from marks import needs_root
from testbed import ANY, Testbed, isolate, until

pytestmark = needs_root
DB = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "volumes": ["rows:/data"], "restart": "always"}
QUICK = {"stop_signal": "SIGKILL", "deploy": {"update_config": {"monitor": "0s"}}}
FILE = {"services": {"db": DB | QUICK}, "volumes": {"rows": {}}, "x-backup": True}


def restart(node, old, new):
    node.kill()
    node.reap()
    node.arguments[node.arguments.index(str(old))] = str(new)
    node.start()


def snapshot(bed):
    return bed.text("volume", "snapshot", "shop_rows", status=ANY)


def test_an_upgraded_cluster_names_each_step_that_snapshots_need():
    released = releases.program("9409f4fe")
    bed = Testbed(isolate("test_snapshot_upgrade") / "c", images=True, program=released)
    [master], [agent] = bed.masters, bed.agents
    faketime.clock_fake(master, 0)
    with bed:
        bed.up("shop", FILE)
        bed.shell("shop-db", "echo old >/data/word")
        task = bed.copies("shop-db")[0]["task"]
        bed.program = str(BINARY)
        assert "level 5" in snapshot(bed)

        restart(master, released, BINARY)
        bed.leading()
        assert "x-backup has no effect" in bed.up("shop", FILE).stderr
        bed.raise_level(5)
        until("the old agent is named", lambda: "upgrade it" in snapshot(bed))

        restart(agent, released, BINARY)
        # On cgroups v1, the task of the old agent has no freezer group.
        until("a snapshot or its remedy", lambda: "restart" in snapshot(bed) or bed.get("restore-points").get("points"))
        assert bed.copies("shop-db")[0]["task"] == task
        bed.cli("restart", "shop-db")
        bed.cli("volume", "snapshot", "shop_rows")
        bed.shell("shop-db", "echo new >/data/word")
        bed.cli("volume", "restore", "shop_rows")
        assert bed.shell("shop-db", "cat /data/word").stdout == "old\n"

        def is_late():
            return "VOLUME_SNAPSHOT_LATE" in [alarm["code"] for alarm in bed.get("status").get("alarms", [])]

        bed.up("shop", FILE)
        agent.kill()
        agent.reap()
        assert not is_late()
        faketime.clock_set(master, 2 * 86400)
        until("the alarm", is_late)
        agent.start()
        until("the alarm has ended", lambda: not is_late())
