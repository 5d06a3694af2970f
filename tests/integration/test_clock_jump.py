# SPDX-License-Identifier: Apache-2.0
"""The clock of a master is wrong for a few seconds. Schedules resume when it is corrected."""

import os
import signal
import ssl
import subprocess
import time
from datetime import datetime, timedelta

import faketime
from backup_targets import Directory, fast_restic
from marks import needs_root
from testbed import ANY, Testbed, isolate, until

pytestmark = needs_root
AHEAD_S = 20 * 86400


def is_future(wall_ms):
    return wall_ms / 1000 > time.time() + AHEAD_S / 2


def cluster_backup_ms(bed):
    return bed.json("backup", "status", status=ANY)["target"].get("backup_wall_ms", 0)


def test_a_job_resumes():
    bed = Testbed(isolate("test_clock_jump_job") / "c")
    [master] = bed.masters
    faketime.clock_fake(master, 0)
    with bed:
        bed.cli("job", "run", "--name", "tick", "--cron", "*/2 * * * * *", "true")
        faketime.clock_set(master, AHEAD_S)
        until("a run starts early", lambda: is_future(bed.json("job", "ls")[0].get("next_due_wall_ms", 0)))
        faketime.clock_set(master, 0)
        until("the job runs again", lambda: "has a new run" in bed.text("events").partition("job tick resumes at")[2])
        assert not is_future(bed.json("job", "ls")[0]["next_due_wall_ms"])


def test_a_time_in_the_log_is_doubted_only_beside_a_wrong_clock():
    bed = Testbed(isolate("test_clock_jump_log") / "c")
    [master] = bed.masters
    faketime.clock_fake(master, 0)

    def entries_after_a_write():
        bed.cli("job", "run", "--name", f"j{time.monotonic_ns()}", "--cron", "0 0 29 2 *", "true")
        return [row for row in bed.json("log", "ls") if "wall" in row]

    def is_doubted_after(entry):
        moment = datetime.fromisoformat(entry["wall"]) + timedelta(milliseconds=1)
        return "clock was wrong" in bed.cli("state", "diff", moment.isoformat(timespec="milliseconds"), "now").stderr

    with bed:
        for _ in range(20):  # The lookup begins in the middle of the log, which must have the true time.
            last_true = entries_after_a_write()[-1]
        faketime.clock_set(master, -3600)
        until("a wrong time", lambda: entries_after_a_write()[-1]["wall"] < last_true["wall"], pause=1)
        entries = entries_after_a_write()
        last_true = max(entries, key=lambda row: row["wall"])
        until("6 s more", lambda: entries_after_a_write()[-1]["cluster_ms"] > last_true["cluster_ms"] + 6000, pause=2)
        assert is_doubted_after(last_true)
        assert not is_doubted_after(entries[5])


def test_snapshots_and_backups_resume(monkeypatch):
    where = isolate("test_clock_jump_backup")
    monkeypatch.setenv("PATH", str(fast_restic(where / "restic")), prepend=os.pathsep)
    bed = Testbed(where / "c")
    [master] = bed.masters
    faketime.clock_fake(master, 0)
    with bed:
        bed.cli("run", "--name", "db", "--volume", "rows:/mnt", "sleep 900")
        bed.cli("backup", "setup", Directory(where / "storage").url)
        faketime.clock_set(master, AHEAD_S)
        until("an early backup", lambda: is_future(cluster_backup_ms(bed)))
        bed.cli("backup", "run")
        faketime.clock_set(master, 0)
        until("the snapshot is repeated", lambda: "snapshot of volume rows dated" in bed.text("events"))
        until("the backup is repeated", lambda: "backup of the cluster dated" in bed.text("events"))
        until("the volume is uploaded", lambda: "rows was created." in bed.text("events").partition("rows dated")[2])
        assert not is_future(cluster_backup_ms(bed))


def test_the_leaders_clock_alone_starts_no_roll():
    bed = Testbed(isolate("test_clock_jump_roll") / "c", masters=3, tls=True)
    for master in bed.masters:
        faketime.clock_fake(master, 0)
    now = time.gmtime()
    schedule = f"{now.tm_min} {(now.tm_hour + 6) % 24},{(now.tm_hour + 12) % 24} * * *"

    def rolls():
        return [one for one in bed.get("operations")["operations"] if one["kind"] == "roll"]

    def advance(masters, hours):
        for master in masters:
            faketime.clock_set(master, hours * 3600)

    with bed:
        bed.cli("maintenance", "roll", "--run", "true", "--schedule", schedule, "--yes")
        advance(bed.masters, 6)
        [first] = until("the first roll", rolls)
        bed.cli("operation", "cancel", first["number"])
        advance([until("a leader", bed.cluster.leader)], 12)
        until("the alert", lambda: "CLOCK" in bed.text("events"))
        assert len(rolls()) == 1
        advance(bed.masters, 12)
        until("the second roll", lambda: len(rolls()) == 2)


def test_an_outvoted_leader_uses_the_time_of_the_majority():
    bed = Testbed(isolate("test_clock_jump_majority") / "c", masters=3, tls=True)
    for master in bed.masters:
        faketime.clock_fake(master, 0)

    def runs():
        return bed.text("events", "-n", "1000").count("has a new run")

    with bed:
        leader = until("a leader", bed.cluster.leader)
        faketime.clock_set(leader, AHEAD_S)
        until("the alarm", lambda: "uses their time" in bed.text("status", status=ANY), pause=0.5)
        bed.cli("job", "run", "--name", "tick", "--cron", "* * * * * *", "true")
        until("the job runs", lambda: runs() >= 2, pause=0.5)
        assert not is_future(bed.json("job", "ls")[0]["next_due_wall_ms"])
        dates = [datetime.fromisoformat(row["wall"]) for row in bed.json("log", "ls") if "wall" in row]
        assert not is_future(max(dates).timestamp() * 1000)


def test_a_master_that_starts_in_the_future_keeps_a_certificate_that_the_others_accept() -> None:
    bed = Testbed(isolate("test_clock_jump_start") / "c", masters=3, tls=True, master_flags=("--tls-lifetime", "40d"))
    bed.cluster.hold_ca_key()

    def days_left() -> float:
        path = bed.cluster.certificates.directory / f"{late.name}.pem"
        end = subprocess.check_output(["openssl", "x509", "-in", path, "-noout", "-enddate"], text=True)
        return (ssl.cert_time_to_seconds(end.strip().partition("=")[2]) - time.time()) / 86400

    with bed:
        late = next(master for master in bed.masters if master is not until("a leader", bed.cluster.leader))
        late.kill(signal.SIGHUP)
        until("the certificate has that lifetime", lambda: 39 < days_left() < 41)
        late.kill()
        late.reap()
        renewals = late.log.read_text().count("certificate_renewed")
        faketime.clock_fake(late, AHEAD_S)
        late.start()
        until("it renews by both clocks", lambda: late.log.read_text().count("certificate_renewed") >= renewals + 2)
        assert 39 < days_left() < 41
