# SPDX-License-Identifier: Apache-2.0
"""How long the state thread of a real master works at once, in CPU time, which other load hardly changes.

    meter = TurnMeter(master)       # before it is started
    meter.clear()
    ...
    meter.read().longest_ms
"""

import dataclasses
import functools
import mmap
import pathlib
import subprocess

from cluster import Node, wait_until

TURNS, LONGEST_US, BUSY_US = range(3)


@dataclasses.dataclass(frozen=True)
class Turns:
    longest_ms: float
    busy_ms: float  # of all turns that took a millisecond or more


@functools.cache
def _library(directory: pathlib.Path) -> pathlib.Path:
    made, source = directory / "turn_meter.so", pathlib.Path(__file__).with_suffix(".c")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", str(made), str(source)], check=True)
    return made


class TurnMeter:
    def __init__(self, master: Node):
        path = master.log.with_suffix(".turns")
        path.write_bytes(bytes(24))
        with path.open("r+b") as file:
            self._figures = memoryview(mmap.mmap(file.fileno(), 0)).cast("Q")
        master.arguments[:0] = ["env", f"LD_PRELOAD={_library(path.parent)}", f"TURN_METER_FILE={path}"]

    def _turn_end(self) -> None:
        turns = self._figures[TURNS]
        wait_until("the state thread ends its turn", 600, lambda: self._figures[TURNS] > turns, pause=0.001)

    def clear(self) -> None:
        self._turn_end()
        self._figures[LONGEST_US] = self._figures[BUSY_US] = 0

    def read(self) -> Turns:
        """Since the last clear(), with the turn that is under way."""
        self._turn_end()
        return Turns(self._figures[LONGEST_US] / 1000, self._figures[BUSY_US] / 1000)
