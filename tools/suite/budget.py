# SPDX-License-Identifier: Apache-2.0
"""Fits a selection into the time that CI has, by the recorded costs.

A selection that is too long keeps the @required group, which has every kind of check, and the programs whose turn it
is. The remaining time goes to the other selected programs, beginning with those that have waited longest."""
import functools
from collections.abc import Iterable

import costs
import rotation
from inputs import Inputs
from prepare import builds_of, step_title
from programs import Program
from selection import TABLE, Table

BUDGET_S = 52 * 60      # CI has 90 minutes, and its machines can be much slower than recorded.
FILL_S = 48 * 60        # A full budget can take 83 minutes, so optional programs do not use the last of it.
DEFAULT_BUDGET_S = 12 * 60      # For ./dev test in a fresh clone, without downloads.


class Budget:
    def __init__(self, table: Table, inputs: Inputs) -> None:
        self.table, self.inputs = table, inputs
        self.turn = rotation.current_turn(inputs.top)
        self.recorded = costs.read(costs.RECORDED)
        self.cost = functools.cache(functools.partial(costs.estimate, recorded=self.recorded))
        self.required = table.groups.get("@required", set())
        self.eligible = [one for one in table.programs if one not in table.slow]
        self._always = table.groups["@default"] | table.groups.get("@checks", set())
        self._builds = functools.cache(self._find_builds)

    def _find_builds(self, program: Program) -> set[str]:
        return {f"prepare/{step_title(*step)}" for step in builds_of([program], self.table.groups["@default"])}

    def _own_steps(self, program: Program) -> set[str]:
        return {str(program), *self._builds(program)}

    def steps(self, selected: Iterable[Program]) -> set[str]:
        """The names of all builds and programs that .ci/run takes for a selection."""
        return {costs.DOWNLOADS, "prepare/dev"}.union(*map(self._own_steps, self._always.union(selected)))

    def seconds(self, steps: set[str]) -> float:
        return sum(map(self.cost, sorted(steps)))

    def _turn_of(self, program: Program) -> int:
        return rotation.turn_of(str(program), self._builds(program))

    def due(self, turn: int) -> set[Program]:
        """The programs of a turn. The others that CI can run are part of every submission."""
        return {one for one in self.eligible if one not in self._always and self._turn_of(one) == turn}

    def _by_priority(self, programs: set[Program], changed: set[str]) -> list[Program]:
        return sorted(programs, key=lambda one: (str(one) in self.recorded, changed.isdisjoint(self.inputs.own(one)),
                                                 (self._turn_of(one) - self.turn) % rotation.TURNS, str(one)))

    def fit(self, selected: set[Program], changed: Iterable[str]) -> set[Program]:
        if self.seconds(self.steps(selected)) <= BUDGET_S:
            return selected
        # The required programs of an area stand in for those that are dropped. No linter stands in for another.
        areas = {one.area for one in selected} - {"lint"}
        kept = {one for one in self.required if one in selected or one.area in areas}
        kept |= selected & (self._always | self.due(self.turn))
        paid = self.steps(kept)
        remaining = FILL_S - self.seconds(paid)
        for program in self._by_priority(selected - kept, set(changed)):
            steps = self._own_steps(program) - paid
            if self.seconds(steps) <= remaining:
                remaining -= self.seconds(steps)
                paid |= steps
                kept.add(program)
        return kept

    def selection(self, changed: Iterable[str], with_turn: bool) -> set[Program]:
        """The programs that a change selects before any is dropped, optionally with those of the current turn."""
        due = self.due(self.turn) if with_turn else set()
        return self.table.with_leak_search(self.table.for_ci(changed, self.inputs) | due)

    def default_seconds(self) -> float:
        """The duration of ./dev test in a fresh clone, without downloads."""
        return self.seconds({"prepare/dev"}.union(*map(self._own_steps, self.table.groups["@default"])))

    def _overruns(self) -> list[str]:
        faults = []
        if (excess := self.default_seconds() - DEFAULT_BUDGET_S) > 0:
            faults.append(f"{TABLE}: @default exceeds the time budget of ./dev test by {excess:.0f} s: "
                          "make its programs faster")
        if (excess := self.seconds(self.steps(self.required)) - BUDGET_S) > 0:
            return [*faults, f"{TABLE}: the required programs exceed the time budget of CI by {excess:.0f} s: "
                    "make them faster, or remove overlapping programs from @required"]
        for turn in range(rotation.TURNS):
            if (excess := self.seconds(self.steps(self.required | self.due(turn))) - BUDGET_S) > 0:
                faults.append(f"{TABLE}: turn {turn} and the required programs exceed the time budget of CI by "
                              f"{excess:.0f} s: make them faster, or move an overlapping program to @slow")
        return faults

    def faults(self) -> list[str]:
        missing_areas = {one.area for one in self.eligible} - {one.area for one in self.required | self._always}
        faults = [f"{TABLE}: CI could drop the whole area {area}: add one of its programs to @required"
                  for area in sorted(missing_areas)]
        faults += self._overruns()
        if unknown := [str(one) for one in self.eligible if str(one) not in self.recorded]:
            faults.append(f"no cost is recorded for {', '.join(unknown)}: "
                          "run './dev test unmeasured', and then './dev costs --record'")
        return faults
