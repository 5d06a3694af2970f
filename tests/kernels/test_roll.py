# SPDX-License-Identifier: Apache-2.0
"""Rolls and host removals with PostgreSQL on a replicated volume. The tests share one cluster, and run in order."""

import itertools
import os
import re
import time
from datetime import datetime

import pytest
from meters import traffic
from rows import Client, two_writers
from stage import PATIENCE_S, VOLUME, Stage, drbd, say, sides, until, volume
from testbed import ANY
from uml.rebooting import allow_reboots, firmware
from uml.site import running

PAUSE_MAX_S = 15
CLOCK_SKEW_S = 1  # between a guest and this machine
VOLUME_MB = 256
BALLAST_MB = 100
RESYNC_MAX_MB = VOLUME_MB // 10
# A guest on a busy machine is slow, and a health check must not restart the database for that.
HEALTH_CHECK = """healthcheck:
      test: /usr/lib/postgresql/*/bin/pg_isready --host 127.0.0.1 --username postgres --timeout 60
      timeout: 60s
      start_period: 5m"""


class Database:
    def __init__(self, stage):
        self.stage, self.site = stage, stage.site
        stage.up(f"{{x-replicated: true, x-size: {VOLUME_MB}M}}", HEALTH_CHECK)
        primary, _ = sides(self.site, VOLUME)
        # A full resync cannot skip this data, so it would show in the traffic.
        primary.run(f"""yes ballast | head -c {BALLAST_MB}M >/proc/$(pgrep -o -x postgres)/cwd/ballast
                        sync""", 2 * PATIENCE_S)
        self.client = Client({machine.name: machine.address for machine in self.site.machines})

    def settle(self):
        """Waits until the volume is redundant, and checks the rows. Returns the primary and the secondary."""
        primary, secondary = sides(self.site, VOLUME, 2 * PATIENCE_S)
        now = time.time()
        until("the database stores rows", lambda: self.client.rows and self.client.rows[-1].sent > now)
        assert not self.client.missing(primary.name)
        assert not list(two_writers(self.client.rows)) and len(self.client.systems) == 1
        return primary, secondary

    def pauses(self, since):
        """Returns the seconds without an acknowledged row at each switch, and the longest such time otherwise."""
        rows = sorted(self.client.rows, key=lambda row: row.acknowledged)
        switches, longest = [], 0
        for old, new in itertools.pairwise(rows):
            pause = round(new.acknowledged - old.acknowledged, 1)
            if new.acknowledged < since:
                continue
            if old.server == new.server:
                longest = max(longest, pause)
            else:
                switches.append(pause)
        say(f"{len(rows)} rows; pauses at the switches: {switches} s; longest other pause: {longest} s")
        return switches, longest

    def host_before(self, moment):
        """The host of the last server that was running by then, according to its health check."""
        starts = [(at, one.name) for one in self.site.machines for at in moments(one.log.read_text(), "check passed")]
        return max(start for start in starts if start[0] < moment + CLOCK_SKEW_S)[1]

    def run(self, *words):
        """A cluster without users and TLS accepts operations only on the leader's admin socket."""
        for socket in (self.site.where.parent / "run").glob("*.sock"):
            done = self.site.cli(*words, status=ANY, timeout=10 * PATIENCE_S, CONCLAVE_SOCKET=str(socket))
            if "only the admin socket" not in done.stderr:
                break
        output = done.stdout + done.stderr
        assert done.returncode == 0, output
        say(f"conclave {' '.join(words)}\n{output}")
        return output


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    where = tmp_path_factory.mktemp("roll")
    (where / "run").mkdir()
    os.environ["CONCLAVE_RUN_DIR"] = str(where / "run")
    stage = Stage(where / "site")
    allow_reboots(stage.site)
    for index, machine in enumerate(stage.site.machines):
        machine.pin(index)
    with running(stage.site):
        database = Database(stage)
        yield database
        database.client.stop()


@pytest.fixture
def database(cluster, request):
    failures = request.session.testsfailed
    yield cluster
    if request.session.testsfailed > failures:
        print(cluster.stage.views(), cluster.site.evidence())


def moments(log, pattern):
    return [datetime.fromisoformat(text).timestamp() for text in re.findall(rf"^(\S+) .*{pattern}", log, re.MULTILINE)]


def resynchronized_kb(machine):
    """What DRBD has received in resyncs since the boot."""
    return sum(map(int, re.findall(r"Began resync as SyncTarget \(will sync (\d+) KB", machine.run("dmesg"))))


def test_a_roll_pauses_the_database_briefly_and_needs_no_full_resync(database):
    site, pair = database.site, set(database.settle())
    boots = {machine: machine.run("cat /proc/sys/kernel/random/boot_id") for machine in site.machines}
    began = time.time()
    with firmware(site) as rebooted:
        database.run("maintenance", "roll", "h1", "h2", "h3", "--reboot")  # The masters are not in the guests.
    assert sorted(machine.name for machine in rebooted) == ["h1", "h2", "h3"]
    assert all(machine.run("cat /proc/sys/kernel/random/boot_id") != boot for machine, boot in boots.items())
    assert all("ds:UpToDate/UpToDate" in drbd(machine) for machine in pair), "the roll has ended without redundancy"
    assert set(database.settle()) == pair, "a replica was rebuilt on the third host"

    switches, longest = database.pauses(began)
    resyncs = {machine.name: (resynchronized_kb(machine), traffic(machine) >> 10) for machine in pair}
    say(f"KB resynchronized, and KB of all traffic, since the reboot: {resyncs}")
    for machine in pair:
        [shutdown] = moments(machine.log.read_text(), "host_step .*work=reboot")
        assert database.host_before(shutdown) != machine.name, "the reboot began before the database had started"
    assert 1 <= len(switches) <= 2 and max(*switches, longest) <= PAUSE_MAX_S
    assert all(kb < RESYNC_MAX_MB << 10 and total < BALLAST_MB << 10 for kb, total in resyncs.values())
    assert database.stage.amcheck() == ""


def test_removing_the_primarys_live_host_keeps_two_replicas(database):
    site = database.site
    primary, _ = database.settle()
    began = time.time()
    assert '"question"' not in database.run("host", "remove", primary.name, "--plan", "--json")
    database.run("host", "remove", primary.name)
    logs = "".join(master.log.read_text() for master in site.masters)
    replaced = max(moments(logs, "what=SECONDARY .*is drained"))
    assert database.host_before(replaced) != primary.name, "the full sync began before the database had started"
    row = volume(site, VOLUME)
    assert primary.name not in (row["machine"], row["replication"]["secondary"])
    assert row["replication"]["state"] == "current", "the host was removed before its replica was replaced"
    primary.power_off()
    database.client.hang_up(primary.name)
    assert primary not in database.settle()
    switches, longest = database.pauses(began)
    assert switches and max(*switches, longest) <= PAUSE_MAX_S


@pytest.mark.parametrize("side", ["primary", "secondary"])
def test_removing_a_dead_host_loses_no_row(database, side):
    site = database.site
    [spare] = set(site.machines) - set(database.settle())
    dead = sides(site, VOLUME)[side == "secondary"]
    dead.power_off()
    database.client.hang_up(dead.name)
    began = time.time()
    until("the leader misses the host", lambda: next(
        row for row in site.json("agent", "ls") if row["hostname"] == dead.name and row["status"] != "gone"
    )["status"] != "active")
    database.run("host", "remove", dead.name, "--yes")
    until("the database stores rows", lambda: database.client.rows[-1].sent > began + 1)

    spare.reinstall()
    assert dead not in database.settle()
    database.pauses(began)
    assert database.stage.amcheck() == ""
