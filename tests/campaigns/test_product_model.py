# SPDX-License-Identifier: Apache-2.0
"""The parts of the product campaign that need no cluster."""

import collections

import pytest
from command_table import changing_commands, commands, names_in
from product.catalog import ACTIONS, EXCLUDED, FAULTS
from product.model import Fact, Outcome, Violation
from product.plan import draw
from product.profiles import PROFILES
from product.remedies import check_text
from product.shrink import shrink
from product.tight import runner as tight
from product.tight.ledger import MANUAL, Contents, Ledger, Promise


def test_every_changing_command_is_an_action_or_has_a_reason():
    covered, excluded = names_in(action.commands for action in ACTIONS.values()), names_in(EXCLUDED.values())
    assert covered | excluded <= commands()
    assert not covered & excluded
    assert not changing_commands() - covered - excluded, "add an action; see docs/internals/RECIPES.md"


def test_a_seed_determines_its_plan():
    assert draw(7, 60) == draw(7, 60)
    assert draw(7, 60).rounds != draw(8, 60).rounds
    assert sum(len(one.steps) for one in draw(7, 60).rounds) == 60
    assert draw(7, 60).keeping([3, 40]).numbers() == [3, 40]


def test_the_seeds_reach_every_action_and_fault():
    rounds = [one for seed in range(100) for one in draw(seed, 60).rounds]
    assert {step.name for one in rounds for step in one.steps} == set(ACTIONS)
    assert {one.fault.name for one in rounds if one.fault} == set(FAULTS)


@pytest.mark.parametrize("profile", PROFILES.values(), ids=PROFILES)
def test_every_third_seed_has_tight_disks_unless_the_options_decide(profile):
    def is_tight(seed, only=(), without=()):
        return isinstance(profile.draw(seed, 20, only, without), tight.TightPlan)

    assert [seed for seed in range(1, 10) if is_tight(seed)] == [3, 6, 9]
    assert is_tight(1, only=["tight-disks"]) and is_tight(1, only=["tight-restore"])
    assert not is_tight(3, only=["deploy"]) and not is_tight(3, without=["tight-disks"])


def test_the_tight_seeds_reach_every_action_and_fault():
    rounds = [one for seed in range(20) for one in tight.draw(seed, 60, (), (), is_replicated=True).rounds]
    assert {step.name for one in rounds for step in one.steps} == set(tight.ACTIONS)
    assert {one.fault.name for one in rounds if one.fault} == set(tight.FAULTS)


def test_restored_data_must_be_as_fresh_as_its_restore_point_says():
    ledger, monday, tuesday = Ledger(), Contents(("1",)), Contents(("1", "2"))
    ledger.record(monday, 100)
    ledger.record(tuesday, 200)
    ledger.check_freshness(monday, 150)
    ledger.check_freshness(tuesday, 900)
    with pytest.raises(Violation, match="freshness"):
        ledger.check_freshness(monday, 210)
    with pytest.raises(Violation, match="data"):
        ledger.check_freshness(Contents(("2",)), 150)


def test_a_promised_restore_point_must_exist_and_have_its_data():
    ledger, promise = Ledger(), Promise(MANUAL, Contents(("1",), 5, 7), "h1")
    ledger.promises["a"] = promise
    ledger.check_promise("a", Contents(("1",), 5, 7))
    with pytest.raises(Violation, match="only-copy"):
        ledger.check_promise("a", Contents(("1",), 5, 8))
    assert not ledger.take_missing(["a", "b"])
    assert ledger.take_missing(["b"]) == {"a": promise}


@pytest.mark.parametrize(
    ("outcome", "allowed"),
    [
        (Outcome("", 0), {"new"}),
        (Outcome("", 1), {"old", "new"}),
        (Outcome("", 1, rejected=True), {"old"}),
        (Outcome("", 0, overtaken=True), {"old"}),
        (Outcome("", 0, unordered=True), {"old", "new"}),
    ],
)
def test_an_outcome_determines_the_allowed_values(outcome, allowed):
    fact = Fact("old")
    fact.record(outcome, "new")
    assert fact.allowed == allowed


def test_advice_must_name_real_commands_and_flags():
    check_text("run conclave volume rm --machine h1 and try again")
    for text in "run conclave volume delete x", "run conclave volume rm --everything":
        with pytest.raises(Violation, match="remedies"):
            check_text(text)


@pytest.mark.parametrize("jobs", [1, 4])
def test_shrinking_finds_the_steps_of_an_intermittent_failure(jobs):
    runs = collections.Counter()

    def fails(steps):
        runs[tuple(steps)] += 1
        return {5, 31} <= set(steps) and runs[tuple(steps)] % 3 == 0

    assert shrink(list(range(1, 41)), fails, 3, jobs) == [5, 31]
