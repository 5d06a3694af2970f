# SPDX-License-Identifier: Apache-2.0
"""Turns a seed into an application and a sequence of actions."""

import dataclasses
import random
from collections.abc import Collection, Sequence

from against import look_alikes  # noqa: F401 (registers its actions)
from against.actions import ACTIONS
from against.application import FEATURES

LENGTH = 10  # Seeds are short, because confirming a difference repeats the whole seed.
SHORT_LENGTH = 3
SLOW_FEATURES = "silent-port", "slow-db"


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    features: tuple[str, ...]
    actions: tuple[str, ...]


def with_actions(seed: int, names: Sequence[str], forced: Collection[str] = (), without: Collection[str] = ()) -> Plan:
    features = {name for name, odds in FEATURES.items() if random.Random(f"{seed} {name}").random() < odds}
    features = features.difference(without).union(forced, *(ACTIONS[name].needs for name in names))
    return Plan(seed, tuple(sorted(features)), ("install", *names))


def draw(seed: int, only: Collection[str] = ()) -> Plan:
    """`only` restricts the actions if it names any, and forces the features that it names."""
    names = [name for name in ACTIONS if name in only]
    weights = None if names else [one.weight for one in ACTIONS.values()]
    drawn = random.Random(seed).choices(names or list(ACTIONS), weights, k=LENGTH - 1)
    return with_actions(seed, drawn, FEATURES.keys() & only)


def quick_actions() -> list[str]:
    return [name for name, one in ACTIONS.items() if one.weight and not one.is_slow]


def deal(first_seed: int, names: Sequence[str]) -> list[Plan]:
    """Short plans that have each of these actions once."""
    count = -(-len(names) // SHORT_LENGTH)
    return [with_actions(first_seed + i, names[i::count], without=SLOW_FEATURES) for i in range(count)]
