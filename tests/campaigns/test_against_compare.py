# SPDX-License-Identifier: Apache-2.0
"""The parts of the campaign `against` that need no cluster: comparisons, confirmations, the reviewed list and plans."""

import pytest
import releases
from against.application import FEATURES
from against.campaign import REVIEWED
from against.compare import Entry, applicable, compare, judge, parse_reviewed
from against.plan import ACTIONS, LENGTH, deal, draw, quick_actions

OK, FAILED = {"status": "0"}, {"status": "1"}
KEPT, RESTARTED = {"restart of db": "no", "rows": "1"}, {"restart of db": "yes", "rows": "1"}
ENTRY = """[name]
kind = "correction"
releases = ["791b927b"]
actions = ["deploy"]
facts = [["restart of *", "yes", "no"]]
reason = "An unchanged service keeps running."
"""


def run(*facts, action="deploy"):
    """Each action has one observation. A fact that names the site is a lasting state."""
    observations = [
        {"step": step, "action": action, "title": "result", "facts": one} | ({"state": one} if "site" in one else {})
        for step, one in enumerate(facts, 1)
    ]
    return [*observations, {"step": len(facts), "action": action, "title": "logs", "facts": {"crash": "no"}}]


def entry(**keys):
    return Entry(**vars(parse_reviewed(ENTRY)[0]) | keys)


def found(comparison):
    return [(one.step, one.fact, one.release, one.subject) for one in comparison.differences]


GOOD, BAD = run(OK, KEPT), run(OK, RESTARTED)
BROKEN = [{"step": 1, "action": "deploy", "title": "exception", "facts": {"exception": "Timeout"}}]


def test_equal_runs_are_compared_to_their_end():
    result = compare(run(OK, FAILED, KEPT), run(OK, FAILED, KEPT), [])
    assert (result.actions, result.differences, len(result.failed_on_both)) == (3, [], 1)


def test_the_first_difference_ends_the_comparison():
    result = compare(run(OK, OK, KEPT), run(OK, FAILED, RESTARTED), [])
    assert (result.actions, found(result)) == (2, [(2, "status", "0", "1")])


def test_a_missing_fact_and_an_exception_are_differences():
    assert found(compare(run(KEPT), run({"restart of db": "no"}), [])) == [(1, "rows", "1", "absent")]
    assert found(compare(GOOD, BROKEN, [])) == [(1, "the observation", "result", "exception")]


def test_only_a_valid_command_may_begin_to_succeed():
    result = compare(run(FAILED, KEPT), run(OK, KEPT), [])
    assert result.improvements and not result.differences
    assert found(compare(run({"failure": "1"}), run({"failure": "0"}), []))
    assert found(compare(run(FAILED), run({"status": "2"}), []))


def test_an_entry_covers_only_what_it_names():
    assert compare(BAD, GOOD, [entry()]).reviewed == ["name"]
    assert not found(compare(BAD, GOOD, [entry()]))
    assert found(compare(GOOD, BAD, [entry()]))
    assert found(compare(BAD, GOOD, [entry(actions=["scale"])]))
    assert found(compare(BAD, GOOD, [entry(title="unchanged")]))
    assert found(compare(run(RESTARTED), run(KEPT | {"rows": ""}), [entry()])) == [(1, "rows", "1", "")]


def test_an_entry_applies_to_its_releases_and_features():
    entries = [entry(features=["queue"])]
    assert applicable(entries, "791b927b", ["queue", "git"]) == entries
    assert not applicable(entries, "9409f4fe", ["queue"])
    assert not applicable(entries, "791b927b", ["git"])


def test_the_comparison_resumes_if_an_action_ends_in_the_same_state():
    def with_sites(release_site, subject_site):
        release, subject = run(FAILED, {"site": "1"}, release_site, OK), run(OK, {"site": "2"}, subject_site, FAILED)
        for one in *release[:3], *subject[:3]:
            one["step"] = 1
        return compare(release, subject, [])

    assert found(with_sites({"site": "3"}, {"site": "3"})) == [(4, "status", "0", "1")]
    diverged = with_sites({"site": "1"}, {"site": "3"})
    assert (diverged.actions, diverged.differences) == (1, [])


def test_a_crash_counts_after_the_comparison_has_ended():
    release, subject = run(FAILED | {"site": "1"}, OK), run(OK | {"site": "2"}, OK)
    subject[-1]["facts"] = release[-1]["facts"] = {"crash": "yes"}
    assert found(compare(release, subject, [])) == [(2, "crash", "no", "yes")]


@pytest.mark.parametrize(
    "release_runs, subject_runs, passes, is_noisy",
    [
        ([GOOD], [GOOD], True, False),
        ([GOOD], [BAD, GOOD], True, True),
        ([BAD, GOOD], [GOOD, GOOD], True, True),
        ([BROKEN, GOOD], [GOOD], True, False),
        ([GOOD] * 3, [BAD, BAD], False, False),
        ([GOOD] * 3, [BAD, run(FAILED, KEPT), BAD], False, False),
        ([GOOD] * 3, [BROKEN, BROKEN], False, False),
        ([GOOD] * 3, [BAD, BROKEN, run(FAILED, KEPT), run(OK, KEPT | {"rows": ""})], False, False),
        ([BROKEN] * 3, [BROKEN], False, False),
    ],
)
def test_a_difference_must_repeat(release_runs, subject_runs, passes, is_noisy):
    release, subject = iter(release_runs), iter(subject_runs)
    verdict = judge(lambda _: next(release), lambda _: next(subject), [])
    assert (verdict.passed, bool(verdict.noise)) == (passes, is_noisy)
    assert not [*release, *subject], "these runs were not needed"


@pytest.mark.parametrize(
    "old, new",
    [
        ('"An unchanged service keeps running."', '" "'),
        ("reason", "# reason"),
        ("correction", "flaky"),
        ("actions", "action"),
        ('"restart of *", "yes", "no"', '"*", "*", "*"'),
        (', "no"', ""),
    ],
)
def test_an_incomplete_entry_is_rejected(old, new):
    with pytest.raises(ValueError, match="reviewed entry name"):
        parse_reviewed(ENTRY.replace(old, new))


def test_the_reviewed_list_names_what_exists():
    for one in parse_reviewed(REVIEWED.read_text()):
        assert set(one.releases) <= {release.commit for release in releases.GUARDED}, one.name
        assert set(one.actions) <= set(ACTIONS) and set(one.features) <= set(FEATURES), one.name


def test_seeds_determine_their_plans_and_reach_everything():
    plans = [draw(seed) for seed in range(100)]
    assert plans == [draw(seed) for seed in range(100)]
    assert {len(plan.actions) for plan in plans} == {LENGTH}
    assert {name for plan in plans for name in plan.actions} == set(ACTIONS)
    assert {name for plan in plans for name in plan.features} == set(FEATURES)
    assert all(set(ACTIONS[name].needs) <= set(plan.features) for plan in plans for name in plan.actions)


def test_the_short_run_has_each_quick_action_once():
    assert sorted(name for plan in deal(1, quick_actions()) for name in plan.actions[1:]) == sorted(quick_actions())
