# SPDX-License-Identifier: Apache-2.0
"""The short form of ./dev scale: the emulator works, and masters keep many agents through a change of leader."""

import math

import pytest
import size
from rig import ScaleTestbed, Setup
from verdicts import Figure


@pytest.mark.parametrize("per_link, tls", [(25, False), (1, True)])
def test_a_killed_leader_loses_no_task(tmp_path, per_link, tls):
    wanted = size.Size(agents=100, tasks=500, frameworks=5, rate=50, seconds=1)
    with ScaleTestbed(Setup(election_ms=3000, per_link=per_link, tls=tls, where=tmp_path)) as rig:
        size.fill(rig, wanted)
        assert rig.tasks_by_host() == [5] * 100
        assert size.kill_leader(rig, wanted)["lost"] == 0
        count = rig.count()
        assert count["finished"] > 0
        assert count["launched"] == wanted.tasks + count["finished"]
        assert rig.metrics(rig.leading())["conclave_agents_connected"] == wanted.agents


def test_a_master_takes_shared_links_only_with_the_flag(tmp_path):
    rig = ScaleTestbed(Setup(masters=1, per_link=2, where=tmp_path))
    master = rig.cluster.masters[0]
    master.arguments.remove("--shared-links")
    with rig:
        rig.start_agents(2)
        rig.until("the master refuses", lambda: "the first frame must be a Hello" in master.log.read_text(), 60)
        assert rig.count()["welcome"] == 0


def test_a_page_of_machines_is_a_part_of_the_whole_list(tmp_path):
    with ScaleTestbed(Setup(masters=1, where=tmp_path)) as rig:
        rig.add_agents(60)
        for offset, limit in (0, 1), (0, 7), (5, 4), (20, 30), (58, 9):
            page = rig.get(f"machines?order=name&offset={offset}&limit={limit}")["machines"]
            assert [one["hostname"] for one in page] == [f"e{n + 1}" for n in range(60)][offset : offset + limit]


def test_a_figure_is_judged_by_its_bounds_and_not_by_its_aim():
    verdicts = [Figure("share", value, least=45, most=55).verdict for value in (44.9, 45, 55, 55.1, math.nan)]
    assert verdicts == ["MISSED", "ok", "ok", "MISSED", "MISSED"]
    assert (
        Figure("starts after", math.inf, "s", most=40).line("x")
        == "MISSED x: starts after: never (must be at most 40 s)"
    )
    assert Figure("back after", 9, "s", aim=5).verdict == ""
