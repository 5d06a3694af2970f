# SPDX-License-Identifier: Apache-2.0
"""The time budget of CI, with this project's own programs and costs. The preset dev must be configured."""
import sys
from pathlib import Path

import pytest

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev", "suite")]
import costs
import rotation
from budget import Budget
from inputs import Inputs
from programs import BUILD, every_program
from selection import TABLE, Table
from source_rules import TOP, tracked

LATEST_RELEASE = (TOP / "tests/releases/releases.tsv").read_text().splitlines()[-1].split()[0]
KINDS = {
    "lint/tidy", "lint/cppcheck", "unit/test_planner", "sim/sim_quick_d", "asan/test_planner", "fuzz/fuzz_http",
    "asan-clusters/sanitized_busy_cluster", "tsan/sanitized_busy_cluster", "integration/access_matrix",
    "integration/campaign_replicated", "integration/page", f"integration/releases_rolling_{LATEST_RELEASE}_mixed",
    "jepsen/run", "clients/pymesos-executor", "secrets/leak_search", "integration/campaign_against",
    "integration/test_backup_smoke", "integration/test_drill_smoke", "integration/test_proxy_smoke",
    "integration/test_idempotency", "integration/test_data_undo", "integration/test_point_crashes",
}


@pytest.fixture(scope="module")
def suite():
    programs = every_program()
    return Table((TOP / TABLE).read_text(), programs), Inputs(TOP, BUILD, tracked(), programs)


@pytest.fixture
def budget(suite):
    """Estimates stand in for missing costs, which lint reports separately."""
    made = Budget(*suite)
    made.recorded.update({name: costs.estimate(name, made.recorded) for name in made.steps(made.eligible)})
    return made


def steps(budget, turn, changed=frozenset()):
    budget.turn = turn
    return budget.steps(budget.fit(set(budget.eligible), changed))


def test_a_change_of_every_file_fits_keeps_every_kind_and_runs_each_program_within_one_rotation(budget):
    unseen = budget.steps(budget.eligible)
    for turn in range(rotation.TURNS):
        chosen = steps(budget, turn, budget.inputs.tree)
        assert KINDS <= chosen and budget.seconds(chosen) <= 55 * 60
        unseen -= chosen
    assert not unseen


def test_submissions_that_select_nothing_also_run_each_program_within_one_rotation(budget):
    unseen = budget.steps(budget.eligible)
    for budget.turn in range(rotation.TURNS):
        unseen -= budget.steps(budget.fit(budget.selection([], with_turn=True), []))
    assert not unseen


def test_the_manual_states_the_length_of_the_rotation():
    assert f"within {rotation.TURNS} submissions" in (TOP / "docs/internals/TESTING.md").read_text()


def test_changed_tests_and_programs_without_a_cost_come_first(budget, monkeypatch):
    longest = max(budget.seconds(budget.steps(budget.required | budget.due(turn))) for turn in range(rotation.TURNS))
    monkeypatch.setattr("budget.FILL_S", longest + 120)
    del budget.recorded["integration/test_networks"]
    changed = {"tests/containers/test_stacks.py", "tests/unit/test_store_damage.c", "tests/lib/cluster.py"}
    preferred = {"integration/test_networks", "integration/test_stacks", "asan/test_store_damage"}
    assert all(preferred <= steps(budget, turn, changed) for turn in range(rotation.TURNS))


@pytest.mark.parametrize(("step", "fault"), [
    ("prepare/asan", "the required programs exceed the time budget"),
    ("prepare/release e321a4b", "and the required programs exceed the time budget"),
    ("jepsen/run", "@default exceeds the time budget of ./dev test"),
])
def test_lint_reports_what_cannot_fit(budget, step, fault):
    budget.recorded[step] = 55 * 60
    assert fault in "\n".join(budget.faults())


def test_lint_reports_a_missing_cost_and_a_droppable_area(budget):
    del budget.recorded["integration/test_stacks"]
    budget.required = {one for one in budget.required if one.area != "tsan"}
    faults = "\n".join(budget.faults())
    assert "no cost is recorded for integration/test_stacks:" in faults and "the whole area tsan" in faults
