# SPDX-License-Identifier: Apache-2.0
"""The model of one volume: what it has contained, and which restore points its owner was promised. It does no I/O."""

import dataclasses
import math
from collections.abc import Collection

from product.model import Violation

CLOCK_TOLERANCE = 3  # Seconds between the capture of a restore point and the time that it reports.
MANUAL, TRASH, REPLACED, HELD = "a manual snapshot", "a removed volume", "replaced data", "the last full backup"


@dataclasses.dataclass(frozen=True)
class Contents:
    rows: tuple[str, ...] = ()  # Every row is unique, so the rows identify a state of the volume.
    table_mb: int = 0
    checksum: int = 0


@dataclasses.dataclass
class Promise:
    """A restore point that is the only copy of its data. None of them expires during a seed."""

    kind: str  # for messages
    contents: Contents
    machine: str  # where it was last listed


class Ledger:
    def __init__(self) -> None:
        self.contents = Contents()
        self.promises: dict[str, Promise] = {}  # by the ID of the restore point
        self._superseded: dict[tuple[str, ...], float] = {(): math.inf}  # when each state was last current

    def record(self, contents: Contents, now: float) -> None:
        self._superseded[self.contents.rows] = now
        self._superseded[contents.rows] = math.inf
        self.contents = contents

    def check_freshness(self, contents: Contents, stated_time: float) -> None:
        """Restored data must have been current at the time that its restore point reports, or later."""
        if contents.rows not in self._superseded:
            raise Violation("data", "a restored volume has rows that it never had", contents)
        if (age := stated_time - self._superseded[contents.rows]) > CLOCK_TOLERANCE:
            details = f"{contents} was outdated {age:.0f} s before the time of its restore point"
            raise Violation("freshness", "a restore brings back older data than it says", details)

    def check_promise(self, point: str, contents: Contents) -> None:
        promise = self.promises.get(point)
        if promise and promise.contents != contents:
            details = f"{point} has {contents}, expected {promise.contents}"
            raise Violation("only-copy", f"{promise.kind} has other data than was promised", details)

    def take_missing(self, listed: Collection[str]) -> dict[str, Promise]:
        """Removes and returns the promises whose restore points no longer exist."""
        return {point: self.promises.pop(point) for point in list(self.promises) if point not in listed}
