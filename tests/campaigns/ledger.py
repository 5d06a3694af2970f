# SPDX-License-Identifier: Apache-2.0
"""What tasks say of themselves (task.c). No master and no agent writes here. Times are seconds since 1970."""
import dataclasses
import math
import pathlib
import time


@dataclasses.dataclass
class Life:
    """One process. It counts as running until it writes its end, or its machine is lost."""
    task: str
    host: str
    service: str
    version: int
    due: int
    start: float
    end: float = math.inf


class Ledger:
    def __init__(self, path: pathlib.Path):
        self.path, self._offset, self._lives, self._running = path, 0, [], {}
        path.touch()

    def machine_lost(self, host: str) -> None:
        with open(self.path, "a", encoding="ascii") as file:
            file.write(f"lost {time.time()} {host}\n")

    def _take(self, what: str, when: str, *words: str) -> None:
        if what == "start":
            task, _, agent, service, version, due = words
            self._running[words] = Life(task, agent.split(":")[0], service, int(version), int(due), float(when))
            self._lives.append(self._running[words])
            return
        for key in [words] if what == "end" else [key for key, life in self._running.items() if life.host == words[0]]:
            self._running.pop(key).end = float(when)

    def lives(self) -> list:
        with open(self.path, "rb") as file:
            file.seek(self._offset)
            for line in file.read().split(b"\n")[:-1]:
                self._offset += len(line) + 1
                self._take(*line.decode().split())
        return self._lives

    def running(self) -> list:
        return [life for life in self.lives() if life.end == math.inf]
