# SPDX-License-Identifier: Apache-2.0
"""Lists every test program. A program is the smallest thing that the suite can select, and its name is AREA/NAME."""
import dataclasses
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import standalone
from source_rules import TOP

BUILD = TOP / "build/dev"

# In the order in which they run: first those that keep the processors busy, then those that start clusters.
BUSY_AREAS = ("lint", "unit", "sim", "asan", "fuzz", "bare")
CLUSTER_AREAS = ("tsan", "integration", "clients", "jepsen", "asan-clusters", "hosts")
AREAS = (*BUSY_AREAS, *CLUSTER_AREAS, "secrets", *standalone.AREAS)
EMULATED_AREAS = ("hosts", "kernels", "qemu")       # ./dev test release adds these to ./dev test all.
CTEST_AREAS = ("unit", "sim", "asan", "tsan", "integration", "asan-clusters")     # Their runners read ctest's labels.

# A name is in brackets, in quotes or bare, depending on the version of CMake.
STATEMENT = re.compile(r'^(?:add_test|set_tests_properties)\((?:\[=\[(.+?)\]=\]|"?([^\s"]+)"?) (.*)\)$', re.M)
QUOTED = re.compile(r'"((?:\\.|[^"\\])*)"')


@dataclasses.dataclass(frozen=True)
class Program:
    area: str
    name: str
    files: tuple[str, ...] = ()         # What its command names in the source tree, as paths from the top.
    targets: tuple[str, ...] = ()       # The executables that it names, as paths from the build directory.
    registration: str = ""              # Its arguments and properties, as CMake wrote them, or its shell command.

    def __str__(self) -> str:
        return f"{self.area}/{self.name}"


def _statements(directory: Path) -> Iterator[tuple[str, str]]:
    """ctest can list its tests too, but leaves out the command of each that is not built yet."""
    file = directory / "CTestTestfile.cmake"
    text = file.read_text() if file.exists() else ""
    for found in STATEMENT.finditer(text):
        yield found[1] or found[2], found[3]
    for child in re.findall(r'^subdirs\("(.+)"\)$', text, re.M):
        yield from _statements(directory / child)


def _paths(text: str) -> list[Path]:
    """The absolute paths in the quoted words of a statement, also in lists and behind NAME=."""
    parts = (part for word in QUOTED.findall(text) for part in word.split(";"))
    paths = (re.sub(r"^\w+=", "", part) for part in parts)
    return [Path(os.path.normpath(path)) for path in paths if path.startswith("/")]


def _areas_of(name: str, labels: list[str]) -> list[str]:
    if "unit" in labels:
        return ["unit", "asan", *(["fuzz"] if name.startswith("fuzz_") else [])]
    return [label for label in labels if label in CTEST_AREAS]


def ctest_names(build: Path) -> set[str]:
    return {name for name, _ in _statements(build)}


def registered(build: Path, top: Path) -> list[Program]:
    """The programs that are registered with ctest in a configured build directory."""
    tests: dict[str, list[str]] = {}
    for name, rest in _statements(build):
        tests.setdefault(name, []).append(rest)
    programs = []
    for name, (command, properties) in tests.items():
        # A directory in the command is data. One in the environment is only a search path.
        paths = _paths(command) + [path for path in _paths(properties) if not path.is_dir()]
        targets = tuple(str(path.relative_to(build)) for path in paths if build in path.parents)
        files = tuple(str(path.relative_to(top)) for path in paths
                      if top in path.parents and not path.is_relative_to(build))
        labels = re.search(r'\bLABELS "(.*?)"', properties)
        for area in _areas_of(name, labels[1].split(";") if labels else []):
            programs.append(Program(area, name, files, targets, f"{command} {properties}"))
    return programs


def _listed(area: str, runner: str, interpreter: str) -> list[Program]:
    names = subprocess.check_output([interpreter, runner, "--list"], cwd=TOP, text=True).split()
    return [Program(area, name, (runner,), ("conclave",)) for name in names]


def every_program() -> list[Program]:
    """The preset dev must be configured. Nothing needs to be built."""
    programs = [
        *_listed("lint", "tools/lint", "bash"),
        *registered(BUILD, TOP),
        *_listed("clients", "tests/clients/harness.py", "python3"),
        *_listed("jepsen", "jepsen/run", "bash"),
        Program("bare", "up", ("tools/dev/bare.sh",), ("conclave",)),
        Program("hosts", "short", ("tests/hosts/conftest.py",), ("conclave",)),
        Program("secrets", "leak_search", ("tests/access/leak_search.py",), ("conclave",)),
    ]
    for title, file, command in standalone.commands({file for one in programs for file in one.files}):
        area, name = title.split("/")
        programs.append(Program(area, name, (file,), ("conclave",), command))
    return sorted(programs, key=lambda program: AREAS.index(program.area))
