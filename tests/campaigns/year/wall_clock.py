# SPDX-License-Identifier: Apache-2.0
"""The simulated date: one table of steps for each host, and one for the world outside. wall_clock.c reads them."""

import bisect
import math
import os
import pathlib
import struct
import time
from collections.abc import Callable

from images import tool

DAY_S = 86400
OUTSIDE = "outside"
PAIR = struct.Struct("qq")  # The header is (count, end of the real times), and a step is (real ns, offset in s).
TABLE_BYTES = 65536 * PAIR.size
REAL_DAYS = 30  # for which a saved run can be resumed. The simulated calendar begins after them.
NOTICE_S = 0.1  # A step is published this long before it takes effect.


def first_monday(real_s: float) -> int:
    """The midnight at which day 0 begins. It is later than every real time of the run."""
    day = int(real_s // DAY_S) + REAL_DAYS + 2
    return (day + -(day + 3) % 7) * DAY_S


class WallClock:
    def __init__(self, where: pathlib.Path):
        """Continues the tables in `where`, if there are any."""
        where.mkdir(exist_ok=True)
        self.where, self.library = where, where / "wall_clock.so"
        source = pathlib.Path(__file__).with_suffix(".c")
        tool("cc", "-O2", "-fno-stack-protector", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", self.library, source)
        if not (where / OUTSIDE).exists():
            header = PAIR.pack(0, int(time.time()) + REAL_DAYS * DAY_S)
            (where / OUTSIDE).write_bytes(header.ljust(TABLE_BYTES, b"\0"))
        (count, real_end_s), *steps = PAIR.iter_unpack((where / OUTSIDE).read_bytes())
        assert time.time() + DAY_S < real_end_s, "the saved run is too old to be resumed"
        self._steps = steps[:count]
        self.errors: dict[str, int] = {}  # the seconds by which a host's clock is wrong
        self.listeners: list[Callable[[], None]] = []  # for hosts that need a copy of their table

    def table(self, host: str) -> pathlib.Path:
        path = self.where / f"{host}.host"
        if not path.exists():
            path.write_bytes((self.where / OUTSIDE).read_bytes())
        return path

    def variables(self) -> dict[str, str]:
        """The environment of a program outside the hosts. It must use the dynamic loader."""
        return {"LD_PRELOAD": str(self.library), "YEAR_CLOCK": str(self.where / OUTSIDE)}

    def now(self) -> float:
        return self.simulated(time.time())

    def simulated(self, real_s: float) -> float:
        index = bisect.bisect(self._steps, real_s, key=lambda step: step[0] / 1e9)
        return real_s + (self._steps[index - 1][1] if index else 0)

    def real(self, simulated_s: float) -> float:
        """The real time at which the outside world had this simulated time."""
        index = bisect.bisect(self._steps, simulated_s, key=lambda step: step[0] / 1e9 + step[1])
        return simulated_s - self._steps[index - 1][1]

    def advance_to(self, simulated_s: float) -> None:
        """Steps all clocks forward at the same instant. A time that has passed only applies `errors`."""
        real_ns = time.time_ns() + int(NOTICE_S * 1e9)
        offset_s = max([math.ceil(simulated_s - real_ns / 1e9), *(offset for _, offset in self._steps[-1:])])
        self._steps.append((real_ns, offset_s))
        for path in self.where / OUTSIDE, *self.where.glob("*.host"):
            with path.open("r+b", buffering=0) as file:
                step = PAIR.pack(real_ns, offset_s + self.errors.get(path.stem, 0))
                os.pwrite(file.fileno(), step, len(self._steps) * PAIR.size)
                os.pwrite(file.fileno(), struct.pack("q", len(self._steps)), 0)
        for listener in self.listeners:
            listener()
        time.sleep(NOTICE_S)

    def set_error(self, host: str, seconds: int) -> None:
        self.errors[host] = seconds
        self.advance_to(0)
