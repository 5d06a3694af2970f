# SPDX-License-Identifier: Apache-2.0
"""Off-site backups of a replicated volume on real DRBD. A failover after each restore proves both replicas."""

import functools
import os
import shutil

import pytest
from backup_targets import Directory, fast_restic
from stage import PATIENCE_S, say
from test_undo import VOLUME, expect, sides, until, up, write
from testbed import ANY, Testbed
from testbed.guests import Guests

CHECKSUM = "cd /mnt; sha256sum large; stat -c '%u %a' large; readlink link"


@pytest.fixture
def bed(tmp_path, monkeypatch):
    where = tmp_path / "c"
    monkeypatch.setenv("PATH", f"{where}/bin:{os.environ['PATH']}")
    hosts = functools.partial(Guests, master_faults=False)
    made = Testbed(where, agents=2, agent_flags=["--shared-tmp"], hosts=hosts)
    for machine in made.machines:
        machine.guest.agent_variables["PATH"] = f"{fast_restic(where / 'bin')}:/usr/sbin:/usr/bin"
    made.empty_disks = [machine.save_disk() for machine in made.machines]
    with made:
        yield made


def expect_on_both_replicas(bed, word, checksum):
    primary, secondary = sides(bed)
    expect(bed, word, primary)
    assert bed.shell("app-db", CHECKSUM).stdout == checksum
    until("the cluster is healthy", lambda: bed.cli("status", status=ANY).returncode == 0)
    primary.power_cut()
    expect(bed, word, secondary)
    assert bed.shell("app-db", CHECKSUM).stdout == checksum
    primary.power_on()
    sides(bed)


def agent_ids(bed):
    return {agent["id"] for agent in bed.get("/slaves")["slaves"]}


def restore_master(bed, target):
    """Replaces the master's data with the state in the latest off-site backup."""
    [master], files = bed.hosts.cluster.masters, bed.where / "download"
    key = bed.must("backup", "key").strip()
    master.kill()
    master.reap()
    shutil.rmtree(master.dir)
    target.restic(key, None, "restore", "--no-lock", "latest", "--target", files)
    words = "--peers", f"1={master.host}", f"1={master.dir}", "--secret-key", files / "secret.key"
    bed.cli("snapshot", "restore", files / "state", *words)
    master.start()


def lose_hosts_and_recover(bed, meanwhile=lambda: None):
    lost = agent_ids(bed)
    write(bed, "unsaved")
    for machine in bed.machines:
        machine.power_cut()
    meanwhile()
    for machine, disk in zip(bed.machines, bed.empty_disks, strict=True):
        machine.restore_disk(disk)
        machine.power_on()
    until("the empty hosts have joined", lambda: len(agent_ids(bed) - lost) == 2)
    say(bed.text("backup", "restore", "--missing", "--yes", timeout=4 * PATIENCE_S))
    say(bed.text("volume", "ls") + bed.text("status", status=ANY))


def test_a_replicated_volume_is_restored_in_place_and_on_empty_hosts(bed):
    target = Directory(bed.where / "storage")
    up(bed, replicated=True)
    sides(bed)
    bed.cli("role", "set", "*", "--limit", "disk:100", "--max-volumes", "1")  # This leaves no room for a second one.
    bed.shell("app-db", "cd /mnt; head -c 4M /dev/urandom >large; chown 70 large; chmod 640 large; ln -s a link")
    checksum = bed.shell("app-db", CHECKSUM).stdout
    write(bed, "one")
    (bed.where / "starts").write_text("")
    bed.cli("backup", "setup", target.url, "--no-run")
    say(bed.text("backup", "run"))

    [backup] = (point["id"] for point in bed.get("restore-points")["points"] if point["kind"] == "backup")
    bed.shell("app-db", "rm /mnt/large /mnt/link")
    write(bed, "unsaved")
    say(bed.text("volume", "restore", VOLUME, "--from", backup))
    expect_on_both_replicas(bed, "one", checksum)

    lose_hosts_and_recover(bed)
    expect_on_both_replicas(bed, "one", checksum)

    write(bed, "two")
    say(bed.text("backup", "run"))
    lose_hosts_and_recover(bed, lambda: restore_master(bed, target))
    expect_on_both_replicas(bed, "two", checksum)
    say(bed.text("backup", "run"))
    starts = set((bed.where / "starts").read_text().splitlines())
    assert starts == {"one one one", "two two two"}, "a task has started on empty or mixed data"
