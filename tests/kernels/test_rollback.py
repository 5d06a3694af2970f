# SPDX-License-Identifier: Apache-2.0
"""The masters restart from earlier disks, without `snapshot restore`, beside a volume on real DRBD."""
import master_disks
import pytest
from keeper import VOLUME, Keeper
from stage import sides, until, volume
from uml.site import WORK, Site, running

REPLICATED = "{x-replicated: true, x-size: 64M}"


def has_image(machine) -> bool:
    return bool(machine.run(f"find {WORK} -path '*/replicas/*' ! -path '*/.@points/*' -name image 2>/dev/null || :"))


def alarms(site) -> str:
    return site.conclave("status").stdout


def unknown(site) -> set[str]:
    return {row["machine"] for row in site.json("volume", "ls", "--unknown").get("replicas", [])}


def roll_back_and_keep_both(site) -> None:
    master_disks.restart(site.cluster, from_snapshot=True)
    until("the masters have seen the replicas",
          lambda: "(2 in the cluster)" in " ".join(alarms(site).split()) or not all(map(has_image, site.machines)))
    assert all(map(has_image, site.machines))
    assert "MASTERS_ROLLED_BACK" in alarms(site)
    assert unknown(site) == {"h1", "h2"}


@pytest.fixture(name="site")
def site_at_level_4(tmp_path):
    with running(Site(tmp_path / "site", masters=1, machines=2, master_flags=("--feature-level", "4"))) as site:
        yield site


def test_replicas_outlive_their_record(site):
    keeper = Keeper(site)
    master_disks.snapshot(site.cluster)
    keeper.up(REPLICATED)
    keeper.run("echo first >rows; sync -f .")
    sides(site, VOLUME)
    roll_back_and_keep_both(site)
    with pytest.raises(AssertionError, match="would start empty"):
        keeper.up(REPLICATED)

    site.do("config", "set", "level", "5")
    primary, secondary = sides(site, VOLUME)
    keeper.up(REPLICATED)
    assert keeper.run("cat rows") == "first"
    assert not unknown(site)
    assert site.conclave("volume", "rm", "--unknown", VOLUME, "--machine", primary.name).returncode != 0

    roll_back_and_keep_both(site)
    assert "--machine" in site.conclave("volume", "rm", "--unknown", VOLUME).stderr
    site.do("volume", "rm", "--unknown", VOLUME, "--machine", secondary.name)
    assert has_image(primary) and not has_image(secondary)
    site.do("volume", "rm", "--unknown", VOLUME, "--machine", primary.name)
    assert not has_image(primary) and "VOLUME_UNKNOWN_REPLICA" not in alarms(site)


def test_outdated_records_follow_the_replicas(site):
    keeper, rows = Keeper(site), []

    def write_and_roll_back(row: str) -> None:
        rows.append(row)
        keeper.run(f"echo {row} >>rows; sync -f .")
        master_disks.restart(site.cluster, from_snapshot=True)

    def rows_remain() -> None:
        def read() -> str:
            try:
                return keeper.run("cat rows")
            except AssertionError:  # The restored masters list a task that has ended.
                return ""
        assert until("the keeper runs", read).split() == rows

    site.do("config", "set", "level", "5")
    keeper.up("{}")
    master_disks.snapshot(site.cluster)
    keeper.up(REPLICATED)
    primary, secondary = sides(site, VOLUME)
    write_and_roll_back("replicated")
    assert sides(site, VOLUME) == (primary, secondary)
    keeper.up(REPLICATED)
    rows_remain()

    master_disks.snapshot(site.cluster)
    site.do("volume", "move", VOLUME, secondary.name)
    sides(site, VOLUME)
    write_and_roll_back("moved")
    assert sides(site, VOLUME) == (secondary, primary)
    rows_remain()

    master_disks.snapshot(site.cluster)
    keeper.up("{x-replicated: false}")
    until("the replicas are gone", lambda: not any(map(has_image, site.machines)))
    write_and_roll_back("local")
    rows_remain()

    # A logged removal still reaches a replica that was offline.
    primary, secondary = sides(site, VOLUME)
    keeper.down()
    secondary.kill_agent()
    site.do("volume", "rm", VOLUME)
    master_disks.restart(site.cluster)
    secondary.start_agent()
    until("the replicas are gone", lambda: not any(map(has_image, site.machines)))
    assert not volume(site, VOLUME)


def test_a_recreated_volume_replaces_the_record_of_its_predecessor(site):
    keeper = Keeper(site)
    site.do("config", "set", "level", "5")
    keeper.up(REPLICATED)
    sides(site, VOLUME)
    keeper.down()
    old = volume(site, VOLUME)
    master_disks.snapshot(site.cluster)
    site.do("volume", "rm", VOLUME)
    keeper.up(REPLICATED)
    sides(site, VOLUME)
    site.do("volume", "move", VOLUME, old["machine"])
    sides(site, VOLUME)
    keeper.run("echo recreated >rows; sync -f .")

    master_disks.restart(site.cluster, from_snapshot=True)
    until("the masters have seen the replicas", lambda: unknown(site) == {"h1", "h2"})
    site.do("volume", "rm", VOLUME)
    until("the new volume is adopted", lambda: not unknown(site))
    sides(site, VOLUME)
    keeper.up(REPLICATED)
    assert keeper.run("cat rows") == "recreated"
