# SPDX-License-Identifier: Apache-2.0
"""The trash, its undo and `volume choose` keep the newest data of a replicated volume, on real DRBD."""

import re
import time

from replica_site import SERVICE, VOLUME, ReplicaSite, until
from stage import PATIENCE_S, say
from testbed import ANY


def image_inodes(machine):
    return machine.run(f"find {machine.work_dir}/replicas -name image -printf '%i\\n'").split()


def fill_disk(machine, free_mb):
    """Returns the path of the file that takes the rest."""
    ballast, free_kb = f"{machine.work_dir}/ballast", f"$(df -k --output=avail {machine.work_dir} | tail -1)"
    machine.run(f"fallocate -l $(( {free_kb} - {free_mb} * 1024 ))K {ballast}")
    return ballast


def choose(site, machine):
    """Repeats the command until it is accepted. Returns its output, and the seconds that this has taken."""
    begun = time.monotonic()

    def attempt():
        done = site.cli("volume", "choose", VOLUME, machine.name, status=ANY)
        return done.returncode == 0 and done.stdout + done.stderr

    text = until("the choice is accepted", attempt)
    say(f"after {time.monotonic() - begun:.1f} s: {text}")
    return text, time.monotonic() - begun


def test_an_old_primary_that_returns_is_not_the_newest_data(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2) as site:
        site.deploy()
        first, second = site.sides()
        site.write(29)
        first.power_cut()
        lost_ms = time.time() * 1000
        site.await_copy(second)
        site.write(82)
        site.remove()
        site.do("stack", "rollback", "app")
        assert site.rows() == 82
        site.do("volume", "snapshot", VOLUME)
        for point in site.points():  # A release that copies the image keeps it until it expires or is evicted.
            if point["cause"] == "removal":
                site.cli("volume", "rm", "--purge", VOLUME, "--point", point["id"])

        first.power_on()
        [old] = until(
            "the old replica is in the trash",
            lambda: [one for one in site.points() if one["kind"] == "trash" and one["machine"] == first.name],
        )
        site.sides()
        site.do("volume", "restore", VOLUME)
        assert site.rows() == 82
        assert old["cause"] == "leftover"
        assert lost_ms - 20000 < old["created_wall_ms"] < lost_ms + 1000
        site.do("volume", "restore", VOLUME, "--from", old["id"])
        assert site.rows() == 29


def test_a_choice_is_accepted_when_no_failover_can_come(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2) as site:
        site.deploy()
        first, second = site.sides()
        site.write(10)
        site.lan.cut(first.name, second.name)
        site.await_state("stale")
        site.write(20)
        site.do("volume", "snapshot", VOLUME)
        assert "is healthy" in site.do("volume", "choose", VOLUME, second.name, status=1)
        first.power_cut()
        _, seconds = choose(site, second)
        assert seconds < 15
        site.await_copy(second)
        assert site.rows() == 10


def test_the_writes_that_a_choice_discards_become_a_restore_point(tmp_path):
    with ReplicaSite(tmp_path / "c", disk_mb=1024) as site:
        site.deploy("300M")
        first, second = site.sides()
        third = site.third(first, second)
        site.fill(20)
        site.write(29)
        with site.lan.slow(third.name, "1mbit"):
            begun_ms = time.time() * 1000
            drain = site.do("agent", "drain", second.name, "--move-volumes")
            until("the secondary is moved", lambda: site.volume().get("previous") == second.name)
            site.await_state("syncing")
            site.write(82)
            first.run("fallocate -l 550M $(dirname " + first.work_dir + ")/other; sync")
            first.power_cut()
            lost_ms = time.time() * 1000
            site.cli("agent", "undrain", second.name)
            text, _ = choose(site, second)
        site.await_copy(second)
        assert site.rows() == 29

        # The old primary has no space for a second image, so the volume stays without a secondary.
        third.power_cut()
        first.power_on()
        until("the old primary has made a restore point", lambda: site.points() or site.volume()["current"])
        [point] = site.points()
        assert (point["kind"], point["cause"], point["machine"]) == ("replaced", "choice", first.name)
        assert begun_ms < point["created_wall_ms"] < lost_ms + 1000
        until("the lack of space is reported", lambda: "not enough free space" in site.volume()["reason"])
        assert [one["id"] for one in site.points()] == [point["id"]]
        assert re.search(r"only one current copy .* takes about \d", drain)
        assert re.search(rf"writes to {VOLUME} since \S+Z \(.* ago\) are lost", text)

        first.run("rm $(dirname " + first.work_dir + ")/other")
        assert site.sides() == (second, first)
        site.do("volume", "restore", VOLUME, status=1)
        site.do("volume", "verify", VOLUME)
        site.do("volume", "restore", VOLUME, "--from", point["id"])
        assert site.rows() == 82


def test_the_undo_of_a_large_volume_reuses_both_images(tmp_path):
    with ReplicaSite(tmp_path / "c", disk_mb=512) as site:
        site.deploy("200M")
        primary, secondary = site.sides()
        site.fill(170)
        site.write(82)
        checksum = site.shell(SERVICE, "cksum /mnt/ballast").stdout
        inodes = image_inodes(primary), image_inodes(secondary)
        site.remove()
        trashed = [one for one in site.points() if one["cause"] == "removal"]
        fill_disk(primary, free_mb=80)
        site.do("stack", "rollback", "app")
        assert site.rows() == 82
        assert site.sides() == (primary, secondary)
        assert (image_inodes(primary), image_inodes(secondary)) == inodes
        assert [[mirror["machine"] for mirror in one["mirrors"]] for one in trashed] == [[secondary.name]]
        until("the trash is empty", lambda: not [one for one in site.points() if one["cause"] == "removal"])
        site.do("volume", "verify", VOLUME)

        # The secondary's image is enough.
        site.write(90)
        site.remove()
        primary.power_cut()
        site.cli("agent", "gone", primary.name, "--force")
        site.do("stack", "rollback", "app")
        site.await_copy(secondary)
        assert (site.rows(), site.shell(SERVICE, "cksum /mnt/ballast").stdout) == (90, checksum)

        _, third = site.sides()
        site.remove()
        assert image_inodes(secondary) and image_inodes(third)
        site.do("volume", "rm", "--purge", VOLUME, status=ANY)
        until("the purge has deleted both images", lambda: not image_inodes(secondary) + image_inodes(third))


def test_a_snapshot_from_just_before_a_removal_survives_the_primary(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2) as site:
        site.deploy()
        primary, secondary = site.sides()
        site.write(30)
        ballast = fill_disk(secondary, free_mb=99)  # The mirror cannot finish before the removal.
        site.do("volume", "snapshot", VOLUME)
        site.write(31)
        site.remove()
        assert [one["state"] for one in site.await_point("manual").get("mirrors", [])] != ["available"]
        secondary.run(f"rm {ballast}")
        until(
            "the snapshot is mirrored",
            lambda: [one["state"] for one in site.await_point("manual").get("mirrors", [])] == ["available"],
        )

        primary.power_cut()
        first = site.cli("stack", "rollback", "app", status=ANY, timeout=2 * PATIENCE_S)
        if first.returncode:
            assert "repeat the command" in first.stderr
            site.do("stack", "rollback", "app")
        assert site.rows() == 31
        site.do("volume", "restore", VOLUME, "--from", site.await_point("manual")["id"])
        assert site.rows() == 30


def test_a_stale_secondary_is_not_used_for_an_undo(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2) as site:
        site.deploy()
        primary, secondary = site.sides()
        site.write(29)
        secondary.power_cut()
        site.await_state("stale")
        site.write(82)
        site.remove()
        secondary.power_on()
        leftover = site.await_point("leftover")
        assert leftover["created_wall_ms"] < site.await_point("removal")["created_wall_ms"]
        site.do("stack", "rollback", "app")
        assert site.sides() == (primary, secondary)
        assert site.rows() == 82


def test_a_purge_of_the_trash_reaches_a_replica_that_was_offline(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2) as site:
        site.deploy()
        primary, secondary = site.sides()
        secondary.power_cut()
        site.await_state("stale")
        site.remove()
        site.do("volume", "rm", "--purge", VOLUME)
        secondary.power_on()
        until("the agent removes the replica", lambda: "action=remove" in secondary.logs())
        until("the replica has left its place", lambda: not secondary.run(f"ls {secondary.work_dir}/replicas"))
        until("no image is left", lambda: not image_inodes(primary) + image_inodes(secondary), seconds=30)
        assert not site.points()


def test_a_new_primary_goes_to_a_disk_on_which_it_fits(tmp_path):
    with ReplicaSite(tmp_path / "c", machines=2, disk_mb=512) as site:
        small, large = site.machines
        small.run(f"fallocate -l 350M $(dirname {small.work_dir})/other")
        small.stop("agent")  # A new agent reports its free space at once.
        small.start("agent")
        until("the agent has rejoined", lambda: small.logs().count(" welcome ") == 2)
        # The other machine is busier, so only the size of the volume speaks for it.
        busy = {"command": "sleep infinity", "user": "root", "network_mode": "host"}
        busy["deploy"] = {"placement": {"constraints": [f"node.hostname == {large.name}"]}}
        busy["deploy"] |= {"resources": {"reservations": {"cpus": "4"}}, "update_config": {"monitor": "0s"}}
        site.up("other", {"services": {"busy": busy}}, timeout=PATIENCE_S)

        site.deploy("200M", "-d")
        row = until("the volume has a machine", site.volume)
        assert row["machine"] == large.name
        site.await_copy(large)
        site.write(29)
        assert (site.rows(), site.volume()["machine"]) == (29, large.name)
        assert "/dev/drbd" in site.shell(SERVICE, "grep ' /mnt ' /proc/mounts").stdout
