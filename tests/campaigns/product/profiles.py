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


@dataclasses.dataclass(frozen=True)
class Profile:
    prepare: Callable[[], None]  # moves the process into its own namespaces
    draw: Callable[[int, int, Collection[str], Collection[str]], Any]  # The plan has numbers() and keeping().
    run: Callable[[Any, pathlib.Path, str, bool], dict[str, Any]]
    names: list[str]  # for --only and --without


PROFILES = {
    "hosts": Profile(installed.prepare, plan.draw, runner.run_plan, [*ACTIONS, *FAULTS, *CLIENT_FAULTS, *FEATURES]),
    "drbd": Profile(guests.prepare, drbd.draw, drbd.run_plan, drbd.NAMES),
}
