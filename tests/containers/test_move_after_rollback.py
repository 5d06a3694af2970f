# SPDX-License-Identifier: Apache-2.0
"""A local volume moves again after the masters' disks were restored to a time before its last move."""

import master_disks
from apart import needs_root
from testbed import Testbed, isolate, until

pytestmark = needs_root


def home(bed: Testbed) -> list[str]:
    return [one["machine"] for one in bed.get("volumes")["volumes"] if one["current"]]


def test_the_service_follows_its_volume(monkeypatch):
    monkeypatch.setenv("CONCLAVE_FEATURE_LEVEL", "4")
    with Testbed(isolate("move_after_rollback") / "c", agents=3, images=True) as bed:
        db = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "stop_grace_period": "0s"}
        bed.up("shop", {"services": {"db": db | {"volumes": ["data:/data"]}}, "volumes": {"data": {}}})
        second, third = (agent.name for agent in bed.agents if agent.name not in home(bed))
        master_disks.snapshot(bed.cluster)
        for value in range(500, 700):  # The move gets an index that the restored log does not reach.
            bed.api("PUT", "config", {"history_tasks": value}, status=200)
        bed.cli("volume", "move", "shop_data", second)
        bed.shell("shop-db", "echo row >/data/rows")

        master_disks.restart(bed.cluster, from_snapshot=True)
        bed.cluster.ready()
        until("the database runs again", lambda: [copy["host"] for copy in bed.copies("shop-db")] == [second])
        until("a rejection", lambda: "feature level 5" in bed.text("volume", "move", "shop_data", third, status=1))
        bed.cli("agent", "drain", "--move-volumes", second)
        until("the drain gives up", lambda: "feature level 5" in bed.text("volume", "show", "shop_data"))
        until("the database still runs", lambda: [copy["host"] for copy in bed.copies("shop-db")] == [second])
        bed.cli("agent", "undrain", second)
        bed.raise_level(5)
        bed.cli("volume", "move", "shop_data", third)
        assert bed.shell("shop-db", "cat /data/rows").stdout == "row\n"
        assert home(bed) == [third]
