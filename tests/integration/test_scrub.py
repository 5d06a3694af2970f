# SPDX-License-Identifier: Apache-2.0
"""Running masters find and repair damage to their files, and start again after a power cut."""

import json
import os
import stat

import pytest
from cluster import request
from images import tool
from marks import needs_root
from releases import program
from slow_sync import preload_library
from testbed import Testbed, isolate
from testbed.machine import MemoryDisk

ON_REQUEST = ("--segment-mb", "1", "--scrub-interval", "0s")


def flip(path, offset):
    with path.open("r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 0x40]), offset)
        os.fsync(file.fileno())


def write(bed, role):
    bed.cli("role", "set", role, "--weight", "2")


def rot_entry(bed, master, role):
    def segment():
        return next((path for path in sorted(master.dir.glob("log-*")) if role.encode() in path.read_bytes()), None)

    path = bed.until(f"{master.name} stores {role}", segment)
    flip(path, path.read_bytes().index(role.encode()))
    return path


def stop(*masters):
    for master in masters:
        master.kill()
    for master in masters:
        master.reap()


def assert_restarts_with(bed, *roles):
    stop(*bed.masters)
    for master in bed.masters:
        bed.cli("log", "verify", "--data-dir", master.dir)
        master.start()
    bed.cluster.ready()
    listed = bed.must("role", "ls")
    assert all(role in listed for role in roles)


def scrub(bed, status=0):
    return bed.cli("doctor", "--scrub", status=status).stdout


def metric(master, name):
    lines = request(master.host, "GET", "/metrics")[2].decode().splitlines()
    return next((float(line.split()[1]) for line in lines if line.startswith(f"conclave_scrub_{name} ")), 0)


def alarms(bed, kind="alarms"):
    return {alarm["code"] for alarm in json.loads(bed.cli("status", "--json", status=None).stdout).get(kind, [])}


@pytest.fixture
def alone(tmp_path):
    with Testbed(tmp_path / "c", agents=0, master_flags=ON_REQUEST) as bed:
        write(bed, "precious")
        yield bed


def test_a_cluster_restarts_after_another_entry_has_rotted_on_each_master(tmp_path):
    bed = Testbed(tmp_path / "c", masters=3, agents=0)
    for master in bed.masters:  # A release ignores the variable, so this test can run against it.
        master.arguments[:0] = ["env", "CONCLAVE_SCRUB_INTERVAL=2s"]
    roles = ["first-role", "second-role", "third-role"]
    with bed:
        for role in [*roles, "later-role"]:
            write(bed, role)
        damaged = [rot_entry(bed, master, role) for master, role in zip(bed.masters, roles, strict=True)]
        bed.until("the damaged segments are replaced", lambda: not any(path.exists() for path in damaged))
        bed.until("an event for each repair", lambda: bed.must("events").count("repaired log-") == 3)
        assert [metric(master, "repairs_total") for master in bed.masters] == [1, 1, 1]
        assert_restarts_with(bed, *roles, "later-role")
        bed.until("no alarms", lambda: not alarms(bed))
        assert scrub(bed).count("found no damage") == 3


def test_a_master_repairs_itself_without_a_quorum(tmp_path):
    with Testbed(tmp_path / "c", masters=3, agents=0, master_flags=ON_REQUEST) as bed:
        write(bed, "precious")
        survivor = bed.leading()
        stop(*bed.masters)
        survivor.start()  # It cannot know what is committed, so it has to rewrite every entry.
        bed.until("it responds", lambda: bed.cluster.status(survivor))
        segment = rot_entry(bed, survivor, "precious")
        report = scrub(bed, status=3)
        assert f"repaired {segment.name}" in report
        assert report.count("was not scrubbed") == 2
        assert b"precious" in min(survivor.dir.glob("log-*")).read_bytes()
        assert_restarts_with(bed, "precious")


def test_a_repaired_leader_serves_its_history_and_a_lagging_follower(tmp_path):
    with Testbed(tmp_path / "c", masters=3, agents=0, master_flags=ON_REQUEST) as bed:
        lagging = next(master for master in bed.masters if master is not bed.leading())
        others = [master for master in bed.masters if master is not lagging]
        for role in ("from-memory", "from-snapshot"):
            stop(lagging)
            write(bed, role)
            for master in others:
                rot_entry(bed, master, role)
            assert scrub(bed, status=2).count("repaired log-") == 2
            if role == "from-snapshot":
                stop(*others)
                for master in others:
                    master.start()
                bed.leading()
            lagging.start()
            bed.cluster.ready()
            bed.until("equal states", lambda: bed.cli("hash", status=None).returncode == 0)
            bed.until(
                "it catches up",
                lambda role=role: role in bed.text("state", "show", "roles", "--data-dir", lagging.dir, status=None),
            )
            assert "from-memory" in bed.must("log", "grep", "from-memory")
            bed.cli("snapshot", "save", tmp_path / role)


HARMS = {
    "rot": lambda path: flip(path, 20),
    "rot without O_DIRECT": lambda path: flip(path, 20),
    "truncation": lambda path: os.truncate(path, 30),
    "deletion": lambda path: path.unlink(),
    "bad sector": lambda path: path.chmod(0o600 | stat.S_ISVTX),
}


@pytest.mark.parametrize("harm", HARMS)
def test_an_idle_master_repairs_all_files_at_once(tmp_path, harm):
    bed = Testbed(tmp_path / "c", agents=0, master_flags=ON_REQUEST)
    (master,) = bed.masters
    master.arguments[:0] = ["env", f"LD_PRELOAD={preload_library(tmp_path.parent, 'bad_reads')}"]
    if "O_DIRECT" in harm:
        master.arguments.insert(1, "NO_DIRECT_READS=1")
    with bed:
        for count, role in enumerate(["older", "newer"], 1):
            bed.api("POST", "snapshot", {}, status=202)
            write(bed, role)
            bed.until("a snapshot", lambda count=count: len(list(master.dir.glob("snapshot-*"))) == count)
        assert "found no damage" in scrub(bed)
        files = [*master.dir.glob("snapshot-*"), min(master.dir.glob("log-*"))]
        files += [master.dir / name for name in ("vote", "identity", "known_nodes")]
        for path in [*files, master.dir / "progress", master.dir / "crash"]:
            HARMS[harm](path)
        report = scrub(bed)
        assert all(f"repaired {path.name}:" in report for path in files), report
        assert "found no damage" in scrub(bed)
        write(bed, "afterwards")
        assert_restarts_with(bed, "older", "newer", "afterwards")
        assert "DISK_UNRELIABLE" not in alarms(bed)


def test_repeated_damage_is_an_alarm_across_restarts(alone):
    (master,) = alone.masters
    for _ in range(2):
        assert "DISK_UNRELIABLE" not in alarms(alone)
        flip(master.dir / "vote", 50)
        assert "repaired vote" in scrub(alone)
        assert_restarts_with(alone, "precious")
    assert "DISK_UNRELIABLE" in alarms(alone)
    (master.dir / "repair-previous").unlink()
    alone.until("the alarm is dismissed", lambda: "DISK_UNRELIABLE" not in alarms(alone))


def test_a_damaged_archive_file_is_set_aside(alone):
    alone.api("POST", "snapshot", {}, status=202)
    write(alone, "archived")
    chunk = alone.until("an archive file", lambda: next(alone.masters[0].dir.glob("archive/entries-*"), None))
    assert "found no damage" in scrub(alone)
    flip(chunk, 100)
    assert f"set aside archive/{chunk.name}" in scrub(alone)
    assert chunk.with_suffix(".damaged").exists()
    assert "found no damage" in scrub(alone)


def test_the_secrets_key_is_repaired_and_tls_files_are_reported(tmp_path):
    with Testbed(tmp_path / "c", agents=0, tls=True, master_flags=ON_REQUEST) as bed:
        (master,) = bed.masters
        bed.cli("secret", "set", "token", stdin="x")
        key = master.dir / "secrets.key"
        intact = key.read_bytes()
        flip(key, len(intact) - 5)
        assert "repaired secrets.key" in scrub(bed)
        assert key.read_bytes() == intact
        assert len(list(master.dir.glob("secrets.key.damaged-*"))) == 1
        bed.user("ada", "view")
        assert "'admin' permission" in bed.cli("doctor", "--scrub", user="ada", status=2).stdout

        tls_key = tmp_path / master.arguments[master.arguments.index("--tls-key") + 1]
        offset = tls_key.read_bytes().index(b"PRIVATE KEY")
        flip(tls_key, offset)
        assert tls_key.name in scrub(bed, status=2)
        assert "TLS_FILES_UNUSABLE" in alarms(bed, "warnings")
        flip(tls_key, offset)
        bed.until("the warning ends", lambda: "TLS_FILES_UNUSABLE" not in alarms(bed, "warnings"))


def test_the_last_release_and_this_one_share_a_repaired_directory(tmp_path):
    bed = Testbed(tmp_path / "c", agents=0)
    (master,) = bed.masters
    current, release = master.arguments[0], str(program("9409f4fe"))
    master.arguments[0] = release
    with bed:
        write(bed, "precious")
        assert "does not support scrubbing" in scrub(bed, status=2)
        master.arguments[0] = current
        assert_restarts_with(bed, "precious")
        assert "found no damage" in scrub(bed)
        rot_entry(bed, master, "precious")
        flip(master.dir / "identity", 20)
        assert scrub(bed).count("repaired") == 2
        write(bed, "afterwards")
        master.arguments[0] = release
        assert_restarts_with(bed, "precious", "afterwards")


@needs_root
def test_a_repair_waits_for_disk_space():
    bed = Testbed(isolate("scrub") / "c", agents=0, master_flags=ON_REQUEST)
    (master,) = bed.masters
    master.dir.mkdir(parents=True, exist_ok=True)
    tool("mount", "-t", "tmpfs", "-o", "mode=700", "none", master.dir)
    disk = MemoryDisk(master.dir)
    with bed:
        write(bed, "precious")
        assert "found no damage" in scrub(bed)
        disk.fill()
        rot_entry(bed, master, "precious")
        assert "not enough disk space" in scrub(bed, status=2)
        assert "DATA_DAMAGED" in alarms(bed)
        assert metric(master, "damaged_files") == 1
        disk.free()
        bed.until("the repair", lambda: "DATA_DAMAGED" not in alarms(bed))
        assert_restarts_with(bed, "precious")
