# SPDX-License-Identifier: Apache-2.0
"""A resync or a mirror leaves enough of a slow link to the application. An idle volume resyncs at full speed."""
import re
import statistics
import time
from pathlib import Path

from keeper import VOLUME, Keeper
from marks import needs_root
from meters import volume_path
from stage import drbd, say, sides, until, volume
from uml.agent_host import WORK
from uml.site import Site, running

pytestmark = needs_root
LINK_MB = 100 / 8 * 1e6 / 2**20
COMMITS = 300


def remaining_mb(primary):
    return int(re.search(r"oos:(\d+)", drbd(primary))[1]) / 1024


def commit_times(primary):
    """The next commits, or those until the resync ends."""
    resyncing = "cs:Sync" in drbd(primary)
    primary.run(": >/run/commits")

    def is_done():
        return int(primary.run("wc -l </run/commits")) >= COMMITS or (resyncing and "cs:Sync" not in drbd(primary))

    until("enough commits", is_done, pause=2)
    times = sorted(map(float, primary.run("cat /run/commits").split()))
    say(f"{len(times)} commits: mean {statistics.mean(times):.4f} s, median {statistics.median(times):.4f} s, "
        f"95th percentile {times[len(times) * 95 // 100]:.4f} s, longest {times[-1]:.4f} s")
    return times


def resync_mb_per_second(primary, megabytes):
    start, before = time.monotonic(), remaining_mb(primary)
    until("the resync advances", lambda: remaining_mb(primary) <= max(before - megabytes, 0))
    return (before - remaining_mb(primary)) / (time.monotonic() - start)


def test_commits_stay_fast_during_a_resync_at_100_mbit(tmp_path):
    with running(Site(tmp_path / "site", masters=1, machines=2)) as site:
        keeper = Keeper(site)
        keeper.up("{x-replicated: true, x-size: 768M}")
        primary, secondary = sides(site, VOLUME)
        path, program = volume_path(primary), Path(__file__).resolve().with_name("commit_times.py")

        with site.lan.slow(secondary.name, "100mbit"):
            writer = primary.run(f"python3 -S {program} {path}/log /run/commits >/dev/console 2>&1 & echo $!")
            usual = commit_times(primary)
            site.lan.cut(primary.name, secondary.name)
            until("the secondary is stale", lambda: not volume(site, VOLUME)["replication"]["current"])
            primary.run(f"yes | dd of={path}/ballast bs=1M count=640 iflag=fullblock conv=fsync", 300)
            site.lan.heal()
            until("the resync runs", lambda: "cs:SyncSource" in drbd(primary))
            start, before = time.monotonic(), remaining_mb(primary)
            during = commit_times(primary)
            busy_rate = (before - remaining_mb(primary)) / (time.monotonic() - start)
            say(f"the resync beside them: {busy_rate:.1f} MB/s")
            assert statistics.mean(during) <= 3 * statistics.mean(usual)
            assert statistics.median(during) <= 3 * statistics.median(usual)
            assert len(during) >= COMMITS and busy_rate >= 1

            primary.run(f"kill {writer}; sync -f {path}")
            full_rate = re.compile(r"c-max-rate\s+512000k")
            until("the limit is lifted", lambda: full_rate.search(secondary.run("drbdsetup show all")))
            idle_rate = resync_mb_per_second(primary, 60)
            say(f"the resync of the idle volume: {idle_rate:.1f} MB/s")
            assert idle_rate >= LINK_MB * 2 / 3
        say(f"the resync without the slow link: {resync_mb_per_second(primary, 768):.1f} MB/s")
        assert sides(site, VOLUME) == (primary, secondary)


def test_commits_stay_fast_while_a_snapshot_is_mirrored_at_100_mbit(tmp_path):
    with running(Site(tmp_path / "site", masters=1, machines=2)) as site:
        Keeper(site).up("{x-replicated: true, x-size: 512M}")
        primary, secondary = sides(site, VOLUME)
        path, program = volume_path(primary), Path(__file__).resolve().with_name("commit_times.py")
        primary.run(f"yes | dd of={path}/ballast bs=1M count=300 iflag=fullblock conv=fsync", 300)

        def fetched_mb():
            files = f"{WORK}/volumes/*/.@points/new-*/data/ballast"
            return int(secondary.run(f"du -m {files} 2>/dev/null || echo 0").split()[0])

        with site.lan.slow(secondary.name, "100mbit"):
            primary.run(f"python3 -S {program} {path}/log /run/commits >/dev/console 2>&1 &")
            usual = commit_times(primary)
            site.do("volume", "snapshot", VOLUME)
            before = until("the mirror is being fetched", fetched_mb)
            during = commit_times(primary)
            say(f"fetched beside them: {(megabytes := fetched_mb())} MB")
            assert statistics.mean(during) <= 3 * statistics.mean(usual)
            assert megabytes > before, "the transfer did not last for the whole measurement"
