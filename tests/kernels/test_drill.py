# SPDX-License-Identifier: Apache-2.0
"""A machine drill of the host that runs PostgreSQL on a replicated volume. The test checks outcomes, and not times."""

import json
import shutil
import time

from rows import Client, longest_pause, two_writers
from stage import VOLUME, Stage, drbd, say, sides, until
from uml.kit import nftables_modules
from uml.site import running

HEALTH_CHECK = "healthcheck: {test: /usr/lib/postgresql/*/bin/pg_isready --host 127.0.0.1}"


def drill(site, machine, status):
    words = "drill", "machine", machine.name, "--duration=90s", "--tolerance=2m"
    until("the cluster accepts a drill", lambda: site.conclave(*words, "--plan").returncode == 0, pause=2)
    return json.loads(site.must(*words, "--yes", "--json", status=status, timeout=900))


def test_a_drill_fails_the_database_over_and_waits_for_the_resync(tmp_path):
    built = nftables_modules() / "nf_tables.ko"
    stage = Stage(tmp_path / "site", linux="6.1")
    site = stage.site
    module = shutil.copy(built, site.where)
    for machine in site.machines:
        machine.agent_variables["NOTIFY_SOCKET"] = "/run/notify"  # The guest's supervisor stands in for systemd.
    with running(site):
        stage.up("{x-replicated: true, x-size: 128M}", HEALTH_CHECK)
        primary, secondary = sides(site, VOLUME)
        client = Client({machine.name: machine.address for machine in site.machines})
        until("the database stores rows", lambda: len(client.rows) > 10)

        # Debian's own module lacks the netdev family.
        report = drill(site, primary, status=1)
        say(report["summary"])
        assert report["result"] == "aborted" and "nftables" in report["summary"] and "fault_wall_ms" not in report
        assert sides(site, VOLUME) == (primary, secondary)

        primary.run(f"busybox rmmod nf_tables; busybox insmod {module}")
        report = drill(site, primary, status=0)
        assert "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate" in drbd(secondary)
        say(site.must("drill", "show"))
        assert sides(site, VOLUME) == (secondary, primary)
        counts = {name: int(count) for name, count in report["tasks"].items() if int(count)}
        [check] = report["checks"]
        assert counts == {"replaced": 1} and int(check["measured_ms"]) > 0 and "until_ms" in check, report

        finished = time.time()
        until("the database still stores rows", lambda: client.rows[-1].sent > finished)
        client.stop()
        pause = longest_pause(client.rows, int(report["created_wall_ms"]) / 1000)
        say(f"{len(client.rows)} rows, with a pause of {pause:.1f} s")
        assert not client.missing(secondary.name) and not list(two_writers(client.rows)) and len(client.systems) == 1
        assert stage.amcheck() == ""
        [incident] = [one for one in site.json("incidents") if one.get("drill") == str(report["number"])]
        assert "volume" in {entry["kind"] for entry in incident["timeline"]}, incident
