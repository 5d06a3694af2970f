# SPDX-License-Identifier: Apache-2.0
"""The restore points of a replicated volume survive the loss of either machine, on real DRBD."""

import functools

import pytest
from stage import say
from test_undo import VOLUME, expect, sides, until, up, write
from testbed import ANY, Testbed
from testbed.guests import Guests


@pytest.fixture
def bed(tmp_path):
    hosts = functools.partial(Guests, master_faults=False)
    with Testbed(tmp_path / "c", agents=2, agent_flags=["--shared-tmp"], hosts=hosts) as made:
        yield made


def undo_is_safe(bed, machine):
    return "would lose" not in bed.text("doctor", "--survives", "--machine", machine.name, status=ANY)


def test_a_bad_migration_is_undone_after_the_primary_has_died(bed):
    up(bed, replicated=True, migration="true")
    primary, secondary = sides(bed)
    write(bed, "old")
    up(bed, replicated=True, migration="cd /mnt; echo new | tee a b sub/c; sync -f .")
    until("doctor passes", lambda: undo_is_safe(bed, primary))
    say(bed.text("volume", "history", VOLUME))

    primary.power_cut()
    expect(bed, "new", secondary)
    say(bed.text("stack", "rollback", "app", "--with-data"))
    expect(bed, "old", secondary)
    assert not undo_is_safe(bed, secondary)

    primary.power_on()
    assert sides(bed) == (secondary, primary)
    until("the replaced data is mirrored", lambda: undo_is_safe(bed, secondary))
    secondary.power_cut()
    expect(bed, "old", primary)
    say(bed.text("stack", "rollback", "app", "--with-data"))
    expect(bed, "new", primary)

    secondary.power_on()
    sides(bed)
    bed.down("app")
    bed.cli("volume", "rm", "--purge", VOLUME)
    files = f"find {primary.work_dir}/volumes -type f ! -name .locks ! -name '.reserve-*'"
    until("the purge has deleted all mirrors", lambda: not primary.run(files) + secondary.run(files))
