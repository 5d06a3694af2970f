# SPDX-License-Identifier: Apache-2.0
"""Turns a seed into stacks and rounds of steps. Each step has its own random numbers, so that others can be dropped."""

import dataclasses
import random
from collections.abc import Collection

from product import actions, faults  # noqa: F401 (They fill the catalog.)
from product.applications import FEATURES, Application
from product.catalog import ACTIONS, CLIENT_FAULTS, FAULTS

TENANTS = (("shop", "ada", "red"), ("blog", "bob", "blue"), ("wiki", "cy", "red/dev"))
ADMINISTRATOR = ""  # the lane of the steps that belong to no stack
STEPS_PER_LANE = 5
PROXY = "proxy"  # a feature of all stacks of a seed, or of none


@dataclasses.dataclass(frozen=True)
class Step:
    number: int
    name: str
    lane: str = ADMINISTRATOR
    client_fault: str = ""
    rival: str = ""


@dataclasses.dataclass
class Round:
    """The lanes run at the same time, during at most one fault. Then the cluster is healed and judged."""

    steps: list[Step]
    fault: Step | None = None


@dataclasses.dataclass
class Plan:
    seed: int
    agents: int
    default_timers: bool
    old_clients: float  # the share of steps that use the last release's CLI
    applications: list[Application]
    rounds: list[Round]

    def numbers(self) -> list[int]:
        return [step.number for one in self.rounds for step in (*one.steps, one.fault) if step]

    def keeping(self, numbers: Collection[int]) -> "Plan":
        rounds = []
        for one in self.rounds:
            steps = [step for step in one.steps if step.number in numbers]
            fault = one.fault if one.fault and one.fault.number in numbers else None
            if steps or fault:
                rounds.append(Round(steps, fault))
        return dataclasses.replace(self, rounds=rounds)


def draw_step(rng: random.Random, number: int, app: Application | None, enabled: list[str]) -> Step | None:
    def fits(name: str) -> bool:
        action = ACTIONS[name]
        return action.scope != "cluster" and app.has(*action.needs) if app else action.scope == "cluster"

    names = [name for name in enabled if name in ACTIONS and fits(name)]
    if not names:
        return None
    name = rng.choices(names, [ACTIONS[name].weight for name in names])[0]
    rivals = [rival for rival in ACTIONS[name].rivals if rival in names]
    rival = rng.choice(rivals) if rivals and rng.random() < 0.35 else ""
    client_fault = rng.choice(CLIENT_FAULTS)
    if rival or client_fault not in enabled or rng.random() > 0.2:
        client_fault = ""
    return Step(number, name, app.name if app else ADMINISTRATOR, client_fault, rival)


def draw_rounds(rng: random.Random, apps: list[Application], enabled: list[str], length: int) -> list[Round]:
    rounds: list[Round] = []
    fault_names = [name for name in enabled if name in FAULTS]
    number = 1
    for _ in range(length):
        one, lanes, depth = Round([]), apps, STEPS_PER_LANE
        if fault_names and rng.random() < 0.5:
            one.fault = Step(number, rng.choices(fault_names, [FAULTS[name].weight for name in fault_names])[0])
            lanes, depth = rng.sample(apps, max(len(apps) - 1, 1)), 3  # An idle stack shows the fault's own effect.
            number += 1
        for app in [*lanes * depth, None, None]:
            if length and (step := draw_step(rng, number, app, enabled)):
                one.steps.append(step)
                number, length = number + 1, length - 1
        if one.steps:
            rounds.append(one)
    return rounds


def draw(seed: int, length: int, only: Collection[str] = (), without: Collection[str] = ()) -> Plan:
    """A plan with `length` actions. `only` and `without` contain names of actions, faults and features."""
    rng = random.Random(seed)
    apps = []
    proxy_actions = {name for name, action in ACTIONS.items() if PROXY in action.needs}
    has_proxy = PROXY not in without and bool({PROXY, *proxy_actions}.intersection(only) if only else seed % 5 == 2)
    for index, (name, owner, role) in enumerate(TENANTS):
        features = {one for one, share in FEATURES.items() if rng.random() < share or one in only}
        if "failover" in features:
            features.discard("linked-mount")  # It would need a replicated volume.
        features = features.difference(without) | ({PROXY, "route"} if has_proxy else set())
        apps.append(Application(name, owner, role, 8001 + index, frozenset(features)))
    names = sorted({*ACTIONS, *FAULTS, *CLIENT_FAULTS}.difference(without))
    names = [name for name in names if has_proxy or name not in proxy_actions]
    always = {"deploy", *(("proxy-up", "scale", "drain") if has_proxy else ())}
    swarm = [name for name in names if name in always or random.Random(f"{seed} {name}").random() < 0.5]
    enabled = [name for name in names if name in only] or swarm
    agents, old_clients = rng.choice((3, 3, 4)), rng.choice((0, 0, 0.3))
    return Plan(seed, agents, seed % 10 == 0, old_clients, apps, draw_rounds(rng, apps, enabled, length))
