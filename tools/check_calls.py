# SPDX-License-Identifier: Apache-2.0
"""Checks that the CLI reaches Conclave's API only through the typed calls of cli/client/api.h.

The compiler checks the types of a call. All operations share one struct of arguments, so this checks that the operation
declares each argument that a call names.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

from api_operations import Table

TOP = Path(__file__).resolve().parent.parent
CALL = re.compile(r"\bAPI(?:_BODY|_JSON|_AS)?\(\s*(\w+),")
PATH = re.compile(r'"[^"\n]*conclave/v1|\bAPI_PREFIX\b')
TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|,\s*\.(?:has_)?(\w+)|[(){}]')


def declared_arguments() -> dict[str, set[str]]:
    """Returns the path variables and query parameters of each operation."""
    table = Table()
    return {operation.id: {parameter.field for parameter in (*table.path_parameters(operation), *operation.query)}
            for operation in table.operations}


def named_arguments(text: str, start: int) -> Iterator[str]:
    """Yields the designators from `start` to the end of the call, except those of nested expressions."""
    depth = 0
    for token in TOKEN.finditer(text, start):
        depth += (token[0] in "({") - (token[0] in ")}")
        if depth < 0:
            return
        if depth == 0 and token[1]:
            yield token[1]


def problems(text: str, declared: dict[str, set[str]]) -> Iterator[tuple[int, str]]:
    """Yields the offset and the description of each problem in a source file."""
    for path in PATH.finditer(text):
        yield path.start(), "do not spell an API path; use a call from cli/client/api.h"
    for call in CALL.finditer(text):
        for argument in named_arguments(text, call.end(1)):
            if argument not in declared.get(call[1], ()):
                yield call.start(), f"{call[1]} has no parameter {argument} in net/api/operations.def"


def main() -> int:
    declared = declared_arguments()
    status = 0
    for path in sorted((TOP / "src/cli").rglob("*.[ch]")):
        text = path.read_text()
        for offset, problem in problems(text, declared):
            line = text.count("\n", 0, offset) + 1
            print(f"{path.relative_to(TOP)}:{line}: {problem}")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
