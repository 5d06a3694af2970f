# SPDX-License-Identifier: Apache-2.0
"""I/O that is stuck in DRBD while the disk below it works. The tests share one site, in order."""
import time

import pytest
from fsyncs import DEVICE, WRITE_CACHE, sync_during, sync_has_returned
from keeper import VOLUME, Keeper
from meters import volume_path
from stage import drbd, sides, until, volume
from test_flushes import DISCONNECT
from uml.site import Site, running

BEYOND_THE_LIMIT_S = 25     # The agent reports stuck I/O after 20 s.


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    where = tmp_path_factory.mktemp("stuck") / "site"
    with running(Site(where, masters=1, machines=2, linux="6.12")) as site:
        Keeper(site).up("{x-replicated: true, x-size: 64M}")
        yield site


def await_alarm(site, machine, message="I/O has been stuck"):
    def raised():
        status = site.conclave("status")
        text = " ".join(status.stdout.split())
        return status.returncode == 2 and "VOLUME_FAULT" in text and f"{machine.name}: {message}" in text
    until("the alarm is raised", raised, 90, 1)


def lose_a_flush(machine, suspend):
    """This triggers the kernel's bug, and leaves the agent stopped."""
    machine.kill_agent()
    machine.run(f"echo write back >{WRITE_CACHE}")
    sync_during(machine, DEVICE, suspend)


def reboot_and_recover(site, machine):
    assert not sync_has_returned(machine)
    machine.power_off()
    machine.boot()
    sides(site, VOLUME)
    until("the alarm has cleared", lambda: "VOLUME_FAULT" not in site.conclave("status").stdout, pause=1)


def test_a_long_wait_for_the_masters_is_not_stuck_io(site):
    pair = primary, _ = sides(site, VOLUME)
    site.crash(*site.masters)
    site.lan.cut("h1", "h2")
    primary.run(f"dd if=/dev/zero of={volume_path(primary)}/waits count=1 conv=fsync >/dev/null 2>&1 &")
    until("I/O is suspended", lambda: " s---" in drbd(primary))
    time.sleep(BEYOND_THE_LIMIT_S)
    site.masters[0].start()
    until("I/O is resumed", lambda: " r---" in drbd(primary))
    site.lan.heal()
    assert sides(site, VOLUME) == pair
    assert "replica_io_stuck" not in primary.log.read_text()


def test_a_lost_flush_raises_an_alarm_and_fails_over(site):
    keeper, (primary, secondary) = Keeper(site), sides(site, VOLUME)
    lose_a_flush(primary, f"drbdsetup suspend-io {DEVICE}")
    primary.run(f"drbdsetup resume-io {DEVICE}")
    primary.start_agent()
    primary.run(f"cd {volume_path(primary)}; echo kept >text; sync text .")     # Other requests still complete.
    await_alarm(site, primary)
    assert keeper.host(but=primary.name) == secondary.name
    assert keeper.run("cat text; echo new >text; sync text") == "kept"
    reboot_and_recover(site, primary)


def test_a_device_that_stays_suspended_fails_over(site):
    keeper, (primary, secondary) = Keeper(site), sides(site, VOLUME)
    keeper.run("echo before >text; sync text .")
    primary.run(f"drbdsetup suspend-io {DEVICE}")
    assert keeper.host(but=primary.name) == secondary.name
    assert keeper.run("cat text") == "before"
    assert sides(site, VOLUME) == (secondary, primary)


def test_a_stale_secondary_does_not_take_over(site):
    keeper, (primary, secondary) = Keeper(site), sides(site, VOLUME)
    secondary.kill_agent()      # Otherwise the volume would fail over at once.
    lose_a_flush(primary, DISCONNECT)
    site.lan.cut("h1", "h2")
    primary.start_agent()
    primary.run(f"cd {volume_path(primary)}; echo only-here >text; sync text .")
    site.lan.heal()
    secondary.start_agent()
    await_alarm(site, primary)
    assert volume(site, VOLUME)["machine"] == primary.name

    # The lock stands for a blocked drbdsetup process, which outlives its agent.
    primary.kill_agent()
    primary.run("flock /run/conclave-replicas/*/device.lock sleep infinity >/dev/null 2>&1 &")
    primary.start_agent()
    await_alarm(site, primary, "a DRBD command from before the agent restarted")
    reboot_and_recover(site, primary)
    assert keeper.run("cat text") == "only-here"
