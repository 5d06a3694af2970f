# SPDX-License-Identifier: Apache-2.0
"""Compares the runs of one seed on a release and on the subject, and tells differences from timing noise."""

import collections
import dataclasses
import fnmatch
import tomllib
from collections.abc import Callable, Collection, Sequence
from typing import Any

Observation = dict[str, Any]  # step, action, title, facts, and sometimes the facts that are a lasting state
Run = Sequence[Observation]

ABSENT = "absent"
KINDS = "correction", "known-fault"
RELEASE_RUNS, SUBJECT_RUNS = 3, 4  # at most, for one seed


@dataclasses.dataclass(frozen=True)
class Difference:
    step: int
    action: str
    title: str
    fact: str
    release: str
    subject: str

    def __str__(self) -> str:
        values = f"'{self.release}' on the release, and '{self.subject}' on the subject"
        return f"step {self.step} ({self.action}), {self.title}: {self.fact} is {values}"


@dataclasses.dataclass(frozen=True)
class Entry:
    """An entry of reviewed.toml, which describes the keys."""

    name: str
    kind: str
    releases: list[str]
    actions: list[str]
    facts: list[list[str]]
    reason: str
    title: str = "*"
    features: list[str] = dataclasses.field(default_factory=list)

    def covers(self, difference: Difference) -> bool:
        found = difference.fact, difference.release, difference.subject
        return (
            difference.action in self.actions
            and fnmatch.fnmatchcase(difference.title, self.title)
            and any(all(map(fnmatch.fnmatchcase, found, patterns)) for patterns in self.facts)
        )


def parse_reviewed(text: str) -> list[Entry]:
    entries = []
    for name, keys in tomllib.loads(text).items():
        try:
            entry = Entry(name, **keys)
        except TypeError as error:
            raise ValueError(f"reviewed entry {name}: {error}") from None
        if entry.kind not in KINDS:
            raise ValueError(f"reviewed entry {name}: kind must be {' or '.join(KINDS)}")
        if not entry.reason.strip():
            raise ValueError(f"reviewed entry {name}: the reason is empty")
        if any(len(patterns) != 3 or set(patterns) == {"*"} for patterns in entry.facts):
            raise ValueError(f"reviewed entry {name}: a fact needs a name and two values, which cannot all be *")
        entries.append(entry)
    return entries


def applicable(entries: Sequence[Entry], release: str, features: Collection[str]) -> list[Entry]:
    return [one for one in entries if release in one.releases and set(one.features).issubset(features)]


@dataclasses.dataclass
class Comparison:
    actions: int = 0  # that were compared, including the one that ended the comparison
    differences: list[Difference] = dataclasses.field(default_factory=list)  # unreviewed, of a single observation
    reviewed: list[str] = dataclasses.field(default_factory=list)  # names of entries
    improvements: list[Difference] = dataclasses.field(default_factory=list)
    failed_on_both: list[str] = dataclasses.field(default_factory=list)  # valid commands


def differences_of(release: Observation, subject: Observation) -> list[Difference]:
    def difference(fact: str, before: str, after: str) -> Difference:
        return Difference(release["step"], release["action"], release["title"], fact, before, after)

    if release["title"] != subject["title"]:
        return [difference("the observation", release["title"], subject["title"])]
    before, after = release["facts"], subject["facts"]
    values = {fact: (before.get(fact, ABSENT), after.get(fact, ABSENT)) for fact in sorted(before | after)}
    return [difference(fact, *pair) for fact, pair in values.items() if pair[0] != pair[1]]


def final_state(run: Run, step: int) -> object:
    return next((one["state"] for one in reversed(run) if one["step"] <= step and "state" in one), None)


def compare(release: Run, subject: Run, entries: Sequence[Entry]) -> Comparison:
    """After an accepted difference, the next commands meet different states. The comparison therefore skips the rest
    of that action, and resumes only if both runs end the action in the same state."""
    result, skipped_step = Comparison(), None
    for before, after in zip(release, subject, strict=True):
        step = before["step"]
        if step == skipped_step and before["title"] == after["title"]:
            continue
        result.actions = step
        found = differences_of(before, after)
        if not found:
            if before["facts"].get("status", "0") != "0":
                result.failed_on_both.append(f"step {step} ({before['action']}), {before['title']}")
            continue
        if improvements := [one for one in found if one.fact == "status" and one.subject == "0"]:
            result.improvements += improvements
        else:
            covering = {one: next((entry for entry in entries if entry.covers(one)), None) for one in found}
            result.differences = [one for one, entry in covering.items() if not entry]
            result.reviewed += sorted({entry.name for entry in covering.values() if entry})
        if result.differences or final_state(release, step) != final_state(subject, step):
            break
        skipped_step = step
    if not result.differences:  # A crash or an exception counts wherever the comparison has ended.
        result.differences = differences_of(release[-1] | {"facts": {"crash": "no"}}, subject[-1])
    return result


@dataclasses.dataclass
class Verdict:
    comparison: Comparison
    noise: list[Difference]  # Further runs did not confirm these.

    @property
    def passed(self) -> bool:
        return not self.comparison.differences


def is_complete(run: Run) -> bool:
    return run[-1]["title"] != "exception"


def judge(release_run: Callable[[int], Run], subject_run: Callable[[int], Run], entries: Sequence[Entry]) -> Verdict:
    """Asks for as many runs as it needs, by their numbers.

    A difference is confirmed if two runs of the subject have it, and none of three runs of the release behaves the
    same. A seed also fails if no run of the subject agrees with the release, or no run of the release is complete."""
    releases, subjects = [release_run(0)], [subject_run(0)]
    seen: dict[Difference, None] = {}

    def closest(subject: Run) -> Comparison:
        results = [compare(release, subject, entries) for release in releases if is_complete(release)]
        return max(results, key=lambda one: (not one.differences, one.actions, -len(one.differences)))

    while not any(map(is_complete, releases)):
        if len(releases) == RELEASE_RUNS:
            last = releases[-1][-1]
            failure = Difference(last["step"], last["action"], "the campaign", "the run", "incomplete", "not compared")
            return Verdict(Comparison(last["step"], [failure]), [])
        releases.append(release_run(len(releases)))
    while True:
        results = [closest(subject) for subject in subjects]
        places = [{(one.step, one.title, one.fact) for one in result.differences} for result in results]
        counts = collections.Counter(place for found in places for place in found)
        repeated = [result for result, found in zip(results, places, strict=True) if any(counts[p] > 1 for p in found)]
        agreeing = [result for result in results if not result.differences]
        seen |= dict.fromkeys(one for result in results for one in result.differences)
        if agreeing and not repeated:
            return Verdict(max(agreeing, key=lambda one: one.actions), list(seen))
        if not repeated and len(subjects) < SUBJECT_RUNS:
            subjects.append(subject_run(len(subjects)))
        elif len(releases) < RELEASE_RUNS:
            releases.append(release_run(len(releases)))
        else:
            return Verdict((repeated or results)[0], [])
