# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL and an fsync loop keep working while the secondary is lost repeatedly, by power and by network in turn."""
import time

import pytest
from fsyncs import FsyncLoop, await_write_through
from meters import volume_path
from rows import Client, longest_pause
from stage import DATA, PATIENCE_S, VOLUME, Stage, say, sides, until, volume
from uml.kit import KERNELS
from uml.site import running

LOSSES = 10


@pytest.mark.parametrize("linux", KERNELS)
def test_writes_continue_through_every_loss_of_the_secondary(tmp_path, linux):
    stage = Stage(tmp_path / "site", linux, masters=1, machines=2)

    def await_progress():
        since = time.time()
        until("the database accepts rows", lambda: client.rows and client.rows[-1].sent > since, 2 * PATIENCE_S)
        loop.await_progress()

    with running(stage.site) as site:
        stage.up("{x-replicated: true, x-size: 128M}")
        client = Client({machine.name: machine.address for machine in site.machines})
        until("the database has started", lambda: client.rows, 3 * PATIENCE_S)
        pair = primary, secondary = sides(site, VOLUME)
        release = primary.run("uname -r")
        assert release.startswith(f"{linux}.")
        loop = FsyncLoop(primary, f"{volume_path(primary, DATA)}/PG_VERSION")
        await_progress()

        for loss, cause in enumerate(["power", "network"] * (LOSSES // 2), 1):
            began = time.time()
            if cause == "power":
                secondary.power_off()
            else:
                site.lan.isolate(secondary.name)
            until("the secondary is stale", lambda: not volume(site, VOLUME)["replication"]["current"])
            await_progress()
            if cause == "power":
                secondary.boot()
            else:
                site.lan.heal()
            assert sides(site, VOLUME) == pair
            await_progress()
            await_write_through(*pair)
            say(f"Linux {release}, loss {loss} by {cause}: commits paused {longest_pause(client.rows, began):.1f} s")

        loop.stop()
        calls = sum(loop.calls())
        assert len({row.server for row in client.rows}) == 1, "PostgreSQL was restarted"
        assert "replica_io_stuck" not in primary.log.read_text()

        primary.power_off()
        client.hang_up(primary.name)
        until("the secondary accepts rows", lambda: client.rows[-1].server.host == secondary.name, 2 * PATIENCE_S)
        client.stop()
        assert not client.missing(secondary.name)
        say(f"Linux {release}: {calls} fsync calls returned, and all {len(client.rows)} rows survived a failover")
