# SPDX-License-Identifier: Apache-2.0
"""Figures beside their bounds."""

import dataclasses
import math


@dataclasses.dataclass(frozen=True)
class Figure:
    """A figure without `least` and `most` is only told. An aim that is missed is no failure."""

    what: str
    value: float
    unit: str = ""
    least: float | None = None
    most: float | None = None
    aim: float | None = None  # at most

    @property
    def verdict(self) -> str:
        if self.least is None and self.most is None:
            return ""
        low, high = (-math.inf if self.least is None else self.least), (math.inf if self.most is None else self.most)
        return "ok" if low <= self.value <= high else "MISSED"

    def _text(self, value: float) -> str:
        if math.isinf(value):
            return "never"
        number = f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
        return f"{number}{'' if self.unit in ('', '%') else ' '}{self.unit}"

    def _bound(self) -> str:
        if self.least is not None and self.most is not None:
            both = self.least != self.most
            return f"must be {f'{self.least:g} to ' if both else ''}{self._text(self.most)}"
        if self.least is not None:
            return f"must be at least {self._text(self.least)}"
        return "" if self.most is None else f"must be at most {self._text(self.most)}"

    def line(self, experiment: str) -> str:
        aim = (
            "" if self.aim is None else f"aim {self._text(self.aim)}, {'met' if self.value <= self.aim else 'not met'}"
        )
        remarks = "; ".join(filter(None, [self._bound(), aim]))
        text = f"{self.verdict:6} {experiment}: {self.what}: {self._text(self.value)}"
        return f"{text} ({remarks})" if remarks else text

    def row(self, experiment: str) -> dict:
        value = self.value if math.isfinite(self.value) else None
        return {"experiment": experiment, **dataclasses.asdict(self), "value": value, "verdict": self.verdict}


def holds(what: str, true: bool) -> Figure:
    """A figure that is 1 for yes, as it must be."""
    return Figure(what, int(true), least=1, most=1)
