# SPDX-License-Identifier: Apache-2.0
"""Reads tests/selection.txt, the table from paths to test programs, and says what a change selects."""
import dataclasses
import fnmatch
import posixpath
from collections.abc import Iterable

from inputs import PRODUCT, Inputs
from programs import CLUSTER_AREAS, Program

TABLE = "tests/selection.txt"


class TableError(Exception):
    pass


@dataclasses.dataclass
class Row:
    line: int
    paths: list[str]
    programs: set[Program] = dataclasses.field(default_factory=set)


def path_matches(pattern: str, name: str) -> bool:
    """A pattern names files, in which * also stands for slashes, or a directory without those below it."""
    return pattern == posixpath.dirname(name) or fnmatch.fnmatchcase(name, pattern)


class Table:
    def __init__(self, text: str, programs: list[Program]) -> None:
        self.programs = programs
        self.rows: list[Row] = []
        self.groups: dict[str, set[Program]] = {}
        chosen: set[Program] | None = None
        for number, line in enumerate(text.splitlines(), 1):
            words = line.partition("#")[0].split()
            if not words:
                continue
            if line.startswith("@"):
                chosen = self.groups[words[0]] = set()
            elif not line[0].isspace():
                if not self.rows or self.rows[-1].line != number - 1 or chosen:
                    self.rows.append(Row(number, []))
                self.rows[-1].paths += words
                self.rows[-1].line, chosen = number, self.rows[-1].programs
            elif chosen is None:
                raise TableError(f"{TABLE}:{number}: these programs stand below no path: put a path above them")
            else:
                for word in words:
                    matching = self._matching(word.removeprefix("!"), number)
                    (chosen.difference_update if word.startswith("!") else chosen.update)(matching)

    def _matching(self, word: str, number: int) -> set[Program]:
        pattern = word if "/" in word else f"*/{word}"
        found = self.groups.get(word) or {one for one in self.programs if fnmatch.fnmatchcase(str(one), pattern)}
        if not found:
            raise TableError(f"{TABLE}:{number}: '{word}' is no test program, and no group above this line: "
                             "correct it, or take it out")
        return found

    def for_path(self, name: str) -> set[Program]:
        rows = (row for row in self.rows if any(path_matches(pattern, name) for pattern in row.paths))
        return set[Program]().union(*(row.programs for row in rows))

    def for_change(self, changed: Iterable[str], inputs: Inputs) -> set[Program]:
        """What the rows of the changed files name, and each test that is itself made of one of them."""
        names = set(changed)
        of_tests = {name for name in names if not name.startswith(PRODUCT)}
        selected = {program for program in self.programs if not of_tests.isdisjoint(inputs.of(program))}
        return selected.union(*map(self.for_path, names))

    @property
    def slow(self) -> set[Program]:
        """The programs that CI never runs."""
        return self.groups.get("@slow", set())

    def for_ci(self, changed: Iterable[str], inputs: Inputs) -> set[Program]:
        """What ./dev test changed runs, if there is time for it."""
        return self.with_leak_search(self.for_change(changed, inputs) - self.slow)

    def with_leak_search(self, chosen: set[Program]) -> set[Program]:
        """The search for leaked secrets follows any test that starts a cluster."""
        clusters = any(one.area in CLUSTER_AREAS for one in chosen)
        return chosen | {one for one in self.programs if one.area == "secrets" and clusters}

    def faults(self, tree: list[str]) -> list[str]:
        """A change to the program must select something, and each test must be selected by some such change."""
        directories = {posixpath.dirname(name) for name in tree if name.startswith("src/")}
        rows = [row for row in self.rows if directories.intersection(row.paths) and row.programs]
        unselected = set(self.programs).difference(*(row.programs for row in rows))
        return [
            *(f"{TABLE}: the directory {name} has no row: add one with the tests that a change in it can break"
              for name in sorted(directories.difference(*(row.paths for row in rows)))),
            *(f"{TABLE}: no row of a directory of src selects {program}: add it to those that it tests"
              for program in self.programs if program in unselected and program.area not in ("lint", "secrets")),
            *(f"{TABLE}:{row.line}: there is no file in or like {pattern}: correct it, or take it out"
              for row in self.rows for pattern in row.paths if not any(path_matches(pattern, name) for name in tree)),
        ]
