# SPDX-License-Identifier: Apache-2.0
"""The tables of actions and faults, and the changing commands that are not actions."""

import dataclasses
from collections.abc import Callable
from typing import Any, Literal, TypeVar

from product.model import Guarantee

Function = TypeVar("Function", bound=Callable[..., Any])

# command_table.EXEMPT lists the commands that send no change to the masters.
EXCLUDED = {
    "It changes the set of hosts for good. The jepsen tests and host_changes.py do that under faults.": """
        members add, members replace, agent forget, agent gone, agent revoke""",
    "It removes a host for good, or controls such work. test_host_removal.py does that under faults.": """
        host remove, operation pause, operation resume, operation cancel""",
    "It is a remedy for a fault, so recovery.py runs it.": "join, members remove",
    "It is another front end for the requests of the batch commands.": "sbatch, srun, scancel, scontrol",
    "It needs a replicated volume, so only the DRBD profile runs it.": "volume verify, volume repair",
}


@dataclasses.dataclass(frozen=True)
class Action:
    run: Callable[..., None]
    commands: str  # its entries in the command table, separated by commas
    weight: float = 1
    # site: needs a running stack. role: needs only the stack's role. cluster: the administrator runs it.
    scope: Literal["site", "role", "cluster"] = "site"
    needs: tuple[str, ...] = ()  # features of the stack
    rivals: tuple[str, ...] = ()  # actions that a colleague may run before this one has ended
    # If set, the action affects every stack: commands of its round may fail, and only these requests must succeed.
    leaves: Guarantee | None = None


@dataclasses.dataclass(frozen=True)
class Fault:
    inject: Callable[..., Any]  # a generator: it injects the fault, yields, and undoes what heal() does not
    weight: float = 1
    harmless: bool = False  # The manual says that running services are not affected.


ACTIONS: dict[str, Action] = {}
FAULTS: dict[str, Fault] = {}
CLIENT_FAULTS = ("killed-client", "lost-response")  # They affect a single command; see turn.py.


def action(commands: str, **options: Any) -> Callable[[Function], Function]:
    def register(function: Function) -> Function:
        ACTIONS[function.__name__.replace("_", "-")] = Action(function, commands, **options)
        return function

    return register


def fault(**options: Any) -> Callable[[Function], Function]:
    def register(function: Function) -> Function:
        FAULTS[function.__name__.replace("_", "-")] = Fault(function, **options)
        return function

    return register
