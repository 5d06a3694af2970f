# SPDX-License-Identifier: Apache-2.0
"""Fits a selection into the time that CI has, by the recorded costs.

A selection that is too long keeps the @required group, which has every kind of check. The remaining time goes to the
other selected programs, in an order that depends on the commit."""
import functools
import hashlib
import os
from collections.abc import Iterable

import change
import costs
from inputs import Inputs
from prepare import builds_of, step_title
from programs import Program
from selection import TABLE, Table

BUDGET_S = 45 * 60      # Half of the limit of CI, whose machines can be nearly twice as slow as recorded.


class Budget:
    def __init__(self, table: Table, inputs: Inputs) -> None:
        self.table, self.inputs = table, inputs
        self.seed = os.environ.get("CONCLAVE_CI_SEED") or (change.git(inputs.top, "rev-parse", "HEAD") or "0")[:12]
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

    def _rotation(self, programs: set[Program], paid: set[str], changed: set[str]) -> list[Program]:
        def position(program: Program) -> list[bytes]:
            # Programs that need the same additional build are adjacent, so that they share its cost.
            bundle = " ".join(sorted(self._builds(program) - paid)) or str(program)
            return [hashlib.sha256(f"{self.seed} {key}".encode()).digest() for key in (bundle, program)]

        return sorted(programs, key=lambda one: (str(one) in self.recorded, changed.isdisjoint(self.inputs.own(one)),
                                                 position(one)))

    def fit(self, selected: set[Program], changed: Iterable[str]) -> set[Program]:
        if self.seconds(self.steps(selected)) <= BUDGET_S:
            return selected
        # The required programs of an area stand in for those that are dropped. No linter stands in for another.
        areas = {one.area for one in selected} - {"lint"}
        kept = {one for one in self.required if one in selected or one.area in areas} | (selected & self._always)
        paid = self.steps(kept)
        remaining = BUDGET_S - self.seconds(paid)
        for program in self._rotation(selected - kept, paid, set(changed)):
            steps = self._own_steps(program) - paid
            if self.seconds(steps) <= remaining:
                remaining -= self.seconds(steps)
                paid |= steps
                kept.add(program)
        return kept

    def faults(self) -> list[str]:
        missing_areas = {one.area for one in self.eligible} - {one.area for one in self.required | self._always}
        faults = [f"{TABLE}: CI could drop the whole area {area}: add one of its programs to @required"
                  for area in sorted(missing_areas)]
        paid = self.steps(self.required)
        remaining = BUDGET_S - self.seconds(paid)
        if remaining < 0:
            faults.append(f"{TABLE}: the required programs exceed the time budget of CI by {-remaining:.0f} s: "
                          "make them faster, or remove overlapping programs from @required")
        else:
            faults += [f"{TABLE}: {one} and its builds never fit into the {remaining:.0f} s that @required leaves: "
                       "make it faster, shrink @required, or add it to @slow"
                       for one in self.eligible if self.seconds(self._own_steps(one) - paid) > remaining]
        if unknown := [str(one) for one in self.eligible if str(one) not in self.recorded]:
            faults.append(f"no cost is recorded for {', '.join(unknown)}: "
                          "run './dev test unmeasured', and then './dev costs --record'")
        return faults
