# SPDX-License-Identifier: Apache-2.0
"""A short test of x-exclusive: the failover of a copy whose agent stops responding."""

import re

from apart import needs_root
from cluster import wait_until
from exclusive_site import EXCLUSIVE, frozen, metric, serving, up
from rig import PATIENCE

pytest_plugins = ["exclusive_site"]
pytestmark = needs_root


def test_a_container_is_killed_at_the_end_of_its_lease_and_then_replaced(site):
    name, beat = f"{site.name}-db", "while :; do echo $CONCLAVE_FENCE; sleep 0.2; done"
    site.write({"db": {**EXCLUSIVE, "sh": beat, "environment": {"CONCLAVE_FENCE": "0"}, "stop_signal": "SIGKILL"}})
    assert "killed if its agent cannot reach a quorum of masters for 8 s" in up(site, "--plan")
    up(site)
    first, ended = serving(site, name), metric(site, "conclave_leases_ended_total")
    assert wait_until("output", PATIENCE, lambda: site.output(first["task"])).split()[0] == str(first["fence"])
    assert f"exclusive; fence {first['fence']}" in site.text("ps", name)
    assert "Exclusive mode is enabled" in site.text("why", name)
    assert metric(site, "conclave_leases") == 1
    assert metric(site, "conclave_leases_granted_total") > 0
    with frozen(site, first):
        second = serving(site, name, but=first["task"])
        written = site.output(first["task"])
        wait_until("ten beats", PATIENCE, lambda: len(site.output(second["task"]).split()) > 10)
        assert site.output(first["task"]) == written
    assert int(second["fence"]) > int(first["fence"])
    assert metric(site, "conclave_leases_ended_total") == ended + 1
    assert re.search(rf"The lease for {name}\.1 on \S+ has expired", site.text("events", "--service", name))
