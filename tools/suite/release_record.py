# SPDX-License-Identifier: Apache-2.0
"""The passes of ./dev release, in a file that can be committed and continued on another machine.

A digest is computed only from the names and contents of files in the tree. The commands that CMake generates contain
paths and differ between its versions, so the CMake files stand in for them."""
import functools
import hashlib
import re
from collections.abc import Iterable
from pathlib import Path, PurePosixPath

from areas import allowed_skips
from inputs import Inputs
from passes import Passes, file_digests, replace_text
from programs import CLUSTER_AREAS, CTEST_AREAS, Program
from selection import Table
from source_rules import tracked

RECORD = "tests/release-passes.tsv"
HEADER = "# The programs that have passed, each with a digest of the files that it covers. Written by ./dev release.\n"
ROW = re.compile(r"(\S+)\t([0-9a-f]{24})")
# Every pass covers the program's source and the scripts that start and count the tests.
COMMON = ("src/", "proto/", "java/", "web/", "tools/dev/area.sh", "tools/dev/lib.sh", "tools/dev/lanes.py",
          "tools/dev/ctest_counts.py", "tools/dev/fixed_path.sh")
# Scripts read the other files of these directories, so a pass that covers one of their files covers all.
WHOLE = ("packaging/", "spark/", "jepsen/")
FOLLOWED = (".c", ".h", ".py", ".cmake", "/CMakeLists.txt")       # Other files of the tests count as data.


class RecordError(Exception):
    pass


class ReleaseInputs(Inputs):
    """Also follows imports in parentheses, and the C source that a Python module of the same name compiles."""

    def _read_mentions(self, name: str) -> list[str]:
        found = super()._read_mentions(name)
        if not name.endswith(".py"):
            return found
        modules = re.findall(r"^\s*from ([\w.]+) import \(", (self.top / name).read_text(errors="replace"), re.M)
        mentions = [module.replace(".", "/") + ending for module in modules for ending in (".py", "/__init__.py")]
        imported = [file for mention in mentions for file in self._resolve(mention, name)]
        return [*found, *imported, *{name.removesuffix(".py") + ".c"} & self.tree]


def tree_without_record() -> list[str]:
    return [name for name in tracked() if name != RECORD]


def read(file: Path) -> dict[str, str]:
    passes = {}
    for number, line in enumerate(file.read_text().splitlines() if file.exists() else [], 1):
        if row := ROW.fullmatch(line):
            passes[row[1]] = row[2]
        elif not line.startswith("#"):
            raise RecordError(f"{RECORD}:{number}: invalid row; delete it, and its program runs again")
    return passes


def skips_of(program: Program) -> list[str]:
    return sorted(skip for skip in allowed_skips() if skip.startswith(f"{program}/"))


class Record(Passes):
    """The search for leaked secrets reads files that cluster tests leave on this machine. Their passes therefore stay
    in the state directory, and enter the record only when that search has passed."""

    def __init__(self, state: Path, inputs: Inputs, table: Table, programs: list[Program]) -> None:
        state.mkdir(parents=True, exist_ok=True)
        super().__init__(state / "unsearched.json", inputs, table, {})
        self.leak_ledger = state / "leaks.jsonl"
        self._common |= {name for name in inputs.tree if name.startswith(COMMON)}
        self._common_digest = hashlib.sha256(self._text_of(self._common).encode()).hexdigest()
        self._below, self._implied = functools.cache(self._files_below), functools.cache(self._files_implied_by)
        self._names = {str(program) for program in programs}
        if not self.leak_ledger.exists():
            self._passed = {}
        self._recorded = read(inputs.top / RECORD)

    def _files_below(self, directory: str) -> frozenset[str]:
        return frozenset(name for name in self.inputs.tree if name.startswith(directory))

    def _files_implied_by(self, directory: str) -> frozenset[str]:
        """What a test may depend on, without naming it, if it has a file in this directory."""
        lineage = PurePosixPath(directory), *PurePosixPath(directory).parents
        names = {str(parent / "CMakeLists.txt") for parent in lineage} & self.inputs.tree
        if f"{directory}/__init__.py" in self.inputs.tree:
            names |= self._below(f"{directory}/")
        if subject := re.match(r"tests/[^/]+", directory):
            names |= {name for name in self._below(f"{subject[0]}/") if not name.endswith(FOLLOWED)}
        return frozenset(names)

    def covered(self, program: Program) -> frozenset[str]:
        directories = {name.rpartition("/")[0] for name in self.inputs.of(program) - self._common}
        commands = {f"tools/dev/{command}.sh" for command in re.findall(r"\./dev (\w+)", program.registration)}
        names = super().covered(program).union(commands & self.inputs.tree, *map(self._implied, directories))
        return names.union(*(files for files in map(self._below, WHOLE) if not files.isdisjoint(names)))

    def _text_of(self, names: Iterable[str]) -> str:
        return "".join(f"{name} {self._contents[name]}\n" for name in sorted(names))

    def _compute_digest(self, program: Program) -> str:
        command = "" if program.area in (*CTEST_AREAS, "fuzz") else program.registration
        files = self._text_of(self.covered(program) - self._common)
        parts = [str(program), command, *skips_of(program), self._common_digest, files]
        return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:24]

    def holds(self, program: Program) -> bool:
        return self._recorded.get(str(program)) == self._digest(program)

    def awaits_search(self, program: Program) -> bool:
        return super().holds(program) and not self.holds(program)

    def forget(self, programs: Iterable[Program]) -> None:
        failed = list(programs)
        for program in failed:
            self._recorded.pop(str(program), None)
        super().forget(failed)

    def check_tree(self) -> None:
        """Raises RecordError if a file has changed since the start, because the tests may have read either version."""
        now = file_digests(self.inputs.top, tree_without_record())
        if changed := sorted({name for name, _ in now.items() ^ self._contents.items()}):
            raise RecordError(f"{changed[0]} changed during the run, so the last results were discarded; "
                              "commit or undo the change, and run ./dev release again")

    def record(self, programs: Iterable[Program]) -> None:
        self.check_tree()
        for program in programs:
            target = self._passed if program.area in CLUSTER_AREAS else self._recorded
            target[str(program)] = self._digest(program)
            if program.area == "secrets":
                self._recorded |= self._passed
                self._passed = {}
        self._save()

    def _save(self) -> None:
        file = self.inputs.top / RECORD
        if self._recorded != read(file):
            rows = (f"{name}\t{digest}\n" for name, digest in sorted(self._recorded.items()) if name in self._names)
            replace_text(file, HEADER + "".join(rows))
        super()._save()
