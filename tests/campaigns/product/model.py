# SPDX-License-Identifier: Apache-2.0
"""What users are entitled to expect, given the exit statuses that they have seen."""

import dataclasses
import enum
from collections.abc import Callable, Hashable

from product.applications import Application, Release

RULES = (
    *("data", "success", "order", "completion", "truth", "availability", "remedies", "separation", "cleanup"),
    *("only-copy", "freshness", "turns", "share"),
)


class Violation(Exception):
    """A broken rule. `summary` has no names or numbers, so that repeats of one bug can be grouped."""

    def __init__(self, rule: str, summary: str, details: object = ""):
        super().__init__(f"{rule}: {summary}")
        self.rule, self.summary, self.details = rule, summary, str(details)


@dataclasses.dataclass
class Outcome:
    """The result of a command. If it is neither `ok` nor `rejected`, it may or may not have taken effect."""

    line: str
    status: int
    stdout: str = ""
    stderr: str = ""
    rejected: bool = False
    overtaken: bool = False  # A command that began later has succeeded, and must prevail.
    unordered: bool = False  # It overlapped with another command, and either may prevail.

    @property
    def ok(self) -> bool:
        return self.status == 0

    @property
    def output(self) -> str:
        return self.stdout + self.stderr

    @property
    def is_void(self) -> bool:
        return self.rejected or self.overtaken

    @property
    def is_certain(self) -> bool:
        return self.ok and not self.unordered

    def __str__(self) -> str:
        return f"`{self.line}` exited with {self.status}:\n{self.output[-1500:]}"


class Fact:
    """The values that one observable thing may have."""

    def __init__(self, initial: Hashable = None, read: Callable[[], Hashable] = lambda: None):
        self.allowed, self.past, self.read = {initial}, {initial}, read
        self.overtaken: set[Hashable] = set()

    def record(self, outcome: Outcome, *values: Hashable) -> None:
        """Notes a command that sets the fact to one of `values`."""
        if outcome.overtaken:
            self.overtaken.update(values)
        if outcome.is_void:
            return
        if outcome.is_certain:
            self.allowed = set()
        self.permit(*values)

    def permit(self, *values: Hashable) -> None:
        self.allowed.update(values)
        self.past.update(values)

    def forget(self) -> None:
        self.allowed = set(self.past)

    def check(self, what: str, value: Hashable) -> None:
        if value in self.allowed:
            return
        details = f"found {value!r}, expected one of {self.allowed}"
        if value in self.overtaken:
            raise Violation("order", f"the {what} comes from a command that a later one had overtaken", details)
        raise Violation("success", f"the {what} is not what the commands reported", details)


class Guarantee(enum.IntEnum):
    """Which requests must succeed at the moment."""

    NONE = 0
    WEB = 1  # those that need no database
    ALL = 2


class Stack:
    def __init__(self, app: Application):
        self.app = app
        self.files = Release()  # the last release without a flaw that a user has tried to deploy
        self.release, self.build, self.secret = Fact(), Fact(), Fact("")  # as `web` reports them
        self.stored_secret = Fact("0")
        self.tag = Fact()  # the build that `compose up` deploys; None makes it build
        self.builds: dict[str, set[Hashable]] = {}  # of each release without a flaw
        self.promised = False  # After healing, the site must work without further commands.
        self.clean = False  # In addition, every part must be steady and have no problem.
        self.was_rolled_back = False  # since its last deployment
        self.emptied_at = 0.0  # when a user last removed its volumes
        self.schema: str | None = None  # of the running databases, if known
        self.guarantee = Guarantee.NONE
        self.disruptions = 0
        self.action = ""  # the action that is in progress
        self.fingerprint: object = None  # of the stored definitions, while nothing may change them

    @property
    def facts(self) -> list[Fact]:
        return [self.release, self.build, self.secret, self.stored_secret, self.tag]

    def disrupt(self, remaining: Guarantee = Guarantee.NONE) -> None:
        """Call this before anything that is allowed to fail requests."""
        self.disruptions += 1
        self.guarantee = min(self.guarantee, remaining)

    def withdraw(self) -> None:
        """Call this before anything after which the site may stay down."""
        self.disrupt()
        self.promised = self.clean = False
        self.schema = self.fingerprint = None
