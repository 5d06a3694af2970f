# SPDX-License-Identifier: Apache-2.0
"""The time budget of CI, with this project's own programs and costs. The preset dev must be configured."""
import sys
from pathlib import Path

import pytest

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev", "suite")]
import costs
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
    "jepsen/run", "clients/pymesos-executor", "secrets/leak_search",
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


def steps(budget, seed, changed=frozenset()):
    budget.seed = str(seed)
    return budget.steps(budget.fit(set(budget.eligible), changed))


def test_a_change_of_every_file_fits_keeps_every_kind_and_rotates_through_all_programs(budget):
    unseen = budget.steps(budget.eligible)
    for seed in range(2000):
        chosen = steps(budget, seed, budget.inputs.tree)
        assert KINDS <= chosen and round(budget.seconds(chosen), 3) <= 45 * 60
        unseen -= chosen
        if not unseen:
            break
    assert not unseen


def test_the_seed_determines_the_rotation(budget, suite, monkeypatch):
    assert steps(budget, 1) == steps(budget, 1) != steps(budget, 2)
    monkeypatch.setenv("CONCLAVE_CI_SEED", "chosen")
    assert Budget(*suite).seed == "chosen"


def test_changed_tests_and_programs_without_a_cost_come_first(budget):
    del budget.recorded["integration/test_networks"]
    changed = {"tests/containers/test_stacks.py", "tests/unit/test_store_damage.c", "tests/lib/cluster.py"}
    preferred = {"integration/test_networks", "integration/test_stacks", "asan/test_store_damage"}
    assert all(preferred <= steps(budget, seed, changed) for seed in range(10))


@pytest.mark.parametrize(("step", "fault"), [
    ("prepare/asan", "the required programs exceed the time budget"),
    ("prepare/release e321a4b", "integration/test_shutdown and its builds never fit"),
])
def test_lint_reports_what_cannot_fit(budget, step, fault):
    budget.recorded[step] = 45 * 60
    assert fault in "\n".join(budget.faults())


def test_lint_reports_a_missing_cost_and_a_droppable_area(budget):
    del budget.recorded["integration/test_stacks"]
    budget.required = {one for one in budget.required if one.area != "tsan"}
    faults = "\n".join(budget.faults())
    assert "no cost is recorded for integration/test_stacks:" in faults and "the whole area tsan" in faults
