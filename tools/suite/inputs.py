# SPDX-License-Identifier: Apache-2.0
"""Finds the files that a test program is made of: its scripts with what they import, and the sources of its
executables with what they include. Where a name is ambiguous, every file that it may mean counts."""
import collections
import functools
import hashlib
import posixpath
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from programs import Program

INCLUDE = re.compile(r'^\s*#\s*include "(.+?)"', re.M)
IMPORT = re.compile(r"^\s*(?:from ([\w.]+) )?import (\([^)]*\)|[\w., ]+)", re.M)
FILE_NAME = re.compile(r'"/?((?:[\w-]+/)*[\w-]+\.[a-z.]+)"')
BUILD_STEP = re.compile(r"^build (.+?)(?<!\$): \S+(.*)((?:\n  .*)*)", re.M)
OPTIONS = re.compile(r"^  (?:FLAGS|DEFINES|INCLUDES|LINK_FLAGS|LINK_LIBRARIES|COMMAND) = .*", re.M)
UNESCAPED_SPACE = re.compile(r"(?<!\$) +")
# Nearly every program is made of these, so only the table says what a change to them selects.
PRODUCT = ("src/", "proto/", "java/", "cmake/")
TEST_DIRECTORIES = ("tests/", "jepsen/")
KNOWN_BY_NAME = ("tests/", "tools/", "docs/")       # A test's "index.html" is its own, and not the one in web.


def _ninja_paths(text: str) -> list[str]:
    return [re.sub(r"\$(.)", r"\1", word) for word in UNESCAPED_SPACE.split(text.strip()) if word not in ("|", "||")]


def _imported_paths(text: str) -> Iterator[str]:
    """Yields the path of each module that Python source may import. A name from a package may be a module too."""
    for parent, names in IMPORT.findall(text):
        package = parent.lstrip(".").replace(".", "/")
        if package:
            yield package
        for words in map(str.split, names.strip("()").split(",")):
            if words:
                yield posixpath.join(package, words[0].replace(".", "/"))


class Sources:
    """Follows the includes, imports and file names in source files. This needs no build."""

    def __init__(self, top: Path, tree: list[str]) -> None:
        self.top, self.tree = top, frozenset(tree)
        self._by_ending: dict[str, list[str]] = collections.defaultdict(list)
        for name in (name for name in tree if name.startswith(KNOWN_BY_NAME)):
            parts = name.split("/")
            for start in range(len(parts)):
                self._by_ending["/".join(parts[start:])].append(name)
        self._mentioned = functools.cache(self._read_mentions)

    def _resolve(self, mention: str, source: str) -> list[str]:
        beside = posixpath.normpath(posixpath.join(posixpath.dirname(source), mention))
        for exact in beside, f"src/{mention}", mention:
            if exact in self.tree:
                return [exact]
        return self._by_ending.get(mention, [])

    def _read_mentions(self, name: str) -> list[str]:
        if not name.endswith((".c", ".h", ".py")):
            return []
        text = (self.top / name).read_text(errors="replace")
        if name.endswith(".py"):
            mentions = [module + ending for module in _imported_paths(text) for ending in (".py", "/__init__.py")]
            mentions += FILE_NAME.findall(text)
        else:
            mentions = INCLUDE.findall(text)
        return [found for mention in mentions for found in self._resolve(mention, name)]

    def closure(self, names: Iterable[str]) -> frozenset[str]:
        found, waiting = set(), list(names)
        while waiting:
            name = waiting.pop()
            if name not in found:
                found.add(name)
                waiting += self._mentioned(name)
        return frozenset(found)


class Inputs(Sources):
    def __init__(self, top: Path, build: Path, tree: list[str], programs: list[Program]) -> None:
        super().__init__(top, tree)
        self._steps: dict[str, tuple[list[str], str]] = {}      # For each output of ninja: its inputs and options.
        for outputs, sources, variables in BUILD_STEP.findall((build / "build.ninja").read_text()):
            step = _ninja_paths(sources), " ".join(OPTIONS.findall(variables))
            self._steps.update(dict.fromkeys(_ninja_paths(outputs), step))
        self._built_from = functools.cache(self._follow_target)
        self.named = functools.cache(self._follow_program)
        self.own = functools.cache(self._own_files)
        self._strays = self._adopt_strays(programs)

    def _follow_target(self, target: str) -> tuple[frozenset[str], str]:
        """The files from which ninja makes a target, and a digest of the commands with which it does."""
        if target not in self._steps:
            return self.closure({target.removeprefix(f"{self.top}/")} & self.tree), ""
        inputs, options = self._steps[target]
        parts = [self._built_from(name) for name in inputs]
        commands = hashlib.sha256(" ".join([options, *(digest for _, digest in parts)]).encode()).hexdigest()
        return frozenset[str]().union(*(files for files, _ in parts)), commands

    def _follow_program(self, program: Program) -> frozenset[str]:
        """The files that a program's command leads to."""
        directories = tuple(f"{name}/" for name in program.files if name not in self.tree)
        data = [name for name in self.tree if name.startswith(directories)] if directories else []
        return self.closure([*self.tree.intersection(program.files), *data]).union(
            *(self._built_from(target)[0] for target in program.targets))

    def _adopt_strays(self, programs: list[Program]) -> dict[Program, frozenset[str]]:
        """A file of the tests that nothing leads to may be data, or a module that is loaded by a computed name. It
        belongs to the programs that begin in its directory, or in the nearest one above it."""
        homes = collections.defaultdict(set)
        for program in programs:
            for name in program.files:
                if name in self.tree and not name.endswith((".cmake", "CMakeLists.txt")):
                    homes[posixpath.dirname(name)].add(program)
        adopted = collections.defaultdict(list)
        for name in self.tree.difference(*map(self.named, programs)):
            home = next((str(parent) for parent in Path(name).parents if str(parent) in homes), None)
            if home and name.startswith(TEST_DIRECTORIES):
                for program in homes[home]:
                    adopted[program].append(name)
        return {program: self.closure(names) for program, names in adopted.items()}

    def of(self, program: Program) -> frozenset[str]:
        return self.named(program) | self._strays.get(program, frozenset())

    def _own_files(self, program: Program) -> frozenset[str]:
        """The test's own script or source file, without shared helpers. If it has neither, all of its test files."""
        files = frozenset(name for name in self.of(program) if not name.startswith(PRODUCT))
        scripts = [name for name in program.files if not name.endswith((".cmake", "CMakeLists.txt"))]
        return files.intersection([*scripts, *self._by_ending.get(f"{program.name}.c", [])]) or files

    def commands(self, program: Program) -> str:
        """A text that changes when the program is compiled or started in another way."""
        return " ".join([program.registration, *(self._built_from(target)[1] for target in program.targets)])
