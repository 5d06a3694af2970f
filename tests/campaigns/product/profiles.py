# SPDX-License-Identifier: Apache-2.0
"""The kinds of cluster that the campaign runs on."""

import dataclasses
import pathlib
from collections.abc import Callable, Collection
from typing import Any

from testbed import guests, installed

from product import plan, runner
from product.applications import FEATURES
from product.catalog import ACTIONS, CLIENT_FAULTS, FAULTS
from product.drbd import runner as drbd
from product.tight import runner as tight


@dataclasses.dataclass(frozen=True)
class Profile:
    prepare: Callable[[], None]  # moves the process into its own namespaces
    draw_ordinary: Callable[[int, int, Collection[str], Collection[str]], plan.Plan]
    run_ordinary: Callable[[plan.Plan, pathlib.Path, str, bool], dict[str, Any]]
    names: list[str]  # for --only and --without
    is_replicated: bool

    def draw(self, seed: int, length: int, only: Collection[str], without: Collection[str]) -> plan.Plan:
        if tight.is_selected(seed, only, without):
            return tight.draw(seed, length, only, without, self.is_replicated)
        return self.draw_ordinary(seed, length, only, without)

    def run(self, drawn: plan.Plan, where: pathlib.Path, old_program: str, keep_going: bool) -> dict[str, Any]:
        if isinstance(drawn, tight.TightPlan):
            return tight.run_plan(drawn, where, old_program, keep_going)
        return self.run_ordinary(drawn, where, old_program, keep_going)


HOST_NAMES = [*ACTIONS, *FAULTS, *CLIENT_FAULTS, *FEATURES, plan.PROXY]
PROFILES = {
    "hosts": Profile(installed.prepare, plan.draw, runner.run_plan, HOST_NAMES, is_replicated=False),
    "drbd": Profile(guests.prepare, drbd.draw, drbd.run_plan, drbd.NAMES, is_replicated=True),
}
