# SPDX-License-Identifier: Apache-2.0
"""Linux 6.12 enables DRBD's write cache at every attach, connect and resize. No fsync may hang because of that."""
import shutil

import releases
from fsyncs import WRITE_CACHE, await_write_through, sync_during, sync_has_returned
from keeper import VOLUME, Keeper
from marks import needs_root
from meters import volume_path
from stage import drbd, sides, until
from uml.site import Site, running

pytestmark = needs_root

DISCONNECT = "drbdsetup disconnect $(cat /run/conclave-replicas/*/endpoints) --force"


def mount_options(machine):
    return set(machine.run("cat /proc/fs/ext4/drbd*/options").split())


def lose_the_secondary_during_fsync(site):
    """The agent is down and the write cache is enabled, as after a reconnect that the agent has not seen yet."""
    primary, secondary = sides(site, VOLUME)
    file = f"{volume_path(primary)}/file"
    secondary.kill_agent()      # Otherwise the volume would fail over.
    primary.kill_agent()
    primary.run(f"echo write back >{WRITE_CACHE}; echo text >{file}; sync -f {file}")
    sync_during(primary, file, DISCONNECT)
    primary.start_agent()
    until("fsync returns", lambda: sync_has_returned(primary), 60)
    until("I/O is resumed", lambda: " r---" in drbd(primary))
    secondary.start_agent()
    assert sides(site, VOLUME) == (primary, secondary)
    await_write_through(primary, secondary)
    primary.run(f"echo more >>{file}; sync {file}")


def test_fsync_returns_after_an_upgrade_a_reconnect_and_a_resize(tmp_path):
    site = Site(tmp_path / "site", masters=1, machines=2, linux="6.12")
    new, old = str(site.where / "conclave"), str(shutil.copy(releases.program("9409f4fe"), site.where / "old"))
    site.masters[0].arguments = [old if word == new else word for word in site.masters[0].arguments]
    for machine in site.machines:
        machine.install(old)
    with running(site):
        keeper = Keeper(site)
        keeper.up("{x-replicated: true, x-size: 64M}")
        primary, secondary = sides(site, VOLUME)
        assert primary.run("uname -r").startswith("6.12.")
        assert primary.run(f"cat {WRITE_CACHE}") == "write back"
        options, path = mount_options(primary), volume_path(primary)

        for machine in site.machines:
            machine.kill_agent("TERM")
            machine.install(new)
            machine.start_agent()
        await_write_through(primary, secondary)
        until("only barriers have changed", lambda: mount_options(primary) ^ options == {"barrier", "nobarrier"})
        lose_the_secondary_during_fsync(site)
        assert volume_path(primary) == path, "the task was restarted"

        keeper.up("{x-replicated: true, x-size: 96M}")
        until("the file system has grown", lambda: int(keeper.run("df --output=size -m . | tail -n 1")) > 64)
        await_write_through(primary, secondary)
        lose_the_secondary_during_fsync(site)
