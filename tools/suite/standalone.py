# SPDX-License-Identifier: Apache-2.0
"""Reads tests/standalone.txt, which lists the test files that are not registered with ctest."""
import re
from collections.abc import Iterator

from source_rules import TOP

TABLE = "tests/standalone.txt"
AREAS = ("system", "kernels", "qemu")
EXEMPT_KINDS = ("campaign", "benchmark", "helper")
PYTEST_TEST = re.compile(r"^\s*def test_", re.M)


def _rows() -> Iterator[list[str]]:
    for number, line in enumerate((TOP / TABLE).read_text().splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        cells = [cell.strip() for cell in line.split("|", 2)]
        is_program = len(cells) == 3 and cells[0].rpartition("/")[0] in AREAS
        if not is_program and not (len(cells) == 2 and cells[0] in EXEMPT_KINDS):
            raise SystemExit(f"{TABLE}:{number}: invalid row: write 'AREA/NAME | FILE | COMMAND' ({', '.join(AREAS)}) "
                             f"or 'KIND | FILE...' ({', '.join(EXEMPT_KINDS)})")
        yield cells


def commands(registered_files: set[str]) -> Iterator[tuple[str, str, str]]:
    """Yields the name, the file and the shell command of each test program."""
    for name, pattern, command in (row for row in _rows() if row[0] not in EXEMPT_KINDS):
        prefix, wildcard, suffix = pattern.partition("*")
        if not wildcard:
            yield name, pattern, command
            continue
        for path in sorted(TOP.glob(pattern)):
            file = str(path.relative_to(TOP))
            stem = file.removeprefix(prefix).removesuffix(suffix)
            if file not in registered_files and PYTEST_TEST.search(path.read_text()):
                yield name.replace("*", stem), file, command.replace("*", stem)


def exempt_patterns() -> list[str]:
    return [pattern for row in _rows() if row[0] in EXEMPT_KINDS for pattern in row[1].split()]


def all_patterns() -> list[str]:
    return [pattern for row in _rows() for pattern in row[1].split()]
