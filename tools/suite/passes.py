# SPDX-License-Identifier: Apache-2.0
"""Remembers which programs have passed, and on which files, so that a second run repeats only the others."""
import collections
import functools
import hashlib
import json
import os
from collections.abc import Iterable
from pathlib import Path

from inputs import Inputs
from programs import Program
from selection import Table

# They decide how the sanitizers' builds are made, which the commands of the preset dev do not show.
BUILD_RULES = ("CMakeLists.txt", "CMakePresets.json", "cmake/")


def file_digests(top: Path, names: Iterable[str]) -> dict[str, str]:
    return {name: hashlib.sha256((top / name).read_bytes()).hexdigest() for name in names}


def replace_text(file: Path, text: str) -> None:
    """An interruption cannot leave half a file."""
    part = file.with_suffix(".part")
    part.write_text(text)
    part.replace(file)


class Passes:
    """A pass holds while nothing has changed that the program is made of, or that selects it in the table."""

    def __init__(self, file: Path, inputs: Inputs, table: Table, conditions: dict[str, str]) -> None:
        """conditions: for the name of a program, what else decides its result."""
        self.file, self.inputs, self.conditions = file, inputs, conditions
        # The files are read before any test runs, so an edit during the run does not count as tested.
        self._contents = file_digests(inputs.top, inputs.tree)
        self._common = {name for name in inputs.tree if name.startswith(BUILD_RULES)}
        self._selecting = collections.defaultdict(set)
        for name in inputs.tree:
            for program in table.for_path(name):
                self._selecting[program].add(name)
        self._digest = functools.cache(self._compute_digest)
        try:
            self._passed: dict[str, str] = json.loads(file.read_text())
        except (FileNotFoundError, json.JSONDecodeError):
            self._passed = {}

    def covered(self, program: Program) -> frozenset[str]:
        """The files whose change ends a pass of the program."""
        if program.area == "lint":
            return self.inputs.tree
        return self.inputs.of(program) | self._selecting[program] | self._common

    def _compute_digest(self, program: Program) -> str:
        names = sorted(self.covered(program))
        switches = sorted(f"{name}={value}" for name, value in os.environ.items() if name.startswith("CONCLAVE_TEST_"))
        parts = [self.inputs.commands(program), self.conditions.get(str(program), ""), *switches,
                 *(f"{name} {self._contents[name]}" for name in names)]
        return hashlib.sha256("\n".join(parts).encode()).hexdigest()

    def holds(self, program: Program) -> bool:
        return self._passed.get(str(program)) == self._digest(program)

    def forget(self, programs: Iterable[Program]) -> None:
        for program in programs:
            self._passed.pop(str(program), None)
        self._save()

    def record(self, programs: Iterable[Program]) -> None:
        self._passed.update({str(program): self._digest(program) for program in programs})
        self._save()

    def _save(self) -> None:
        replace_text(self.file, json.dumps(self._passed, indent=0, sort_keys=True))
