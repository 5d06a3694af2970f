# SPDX-License-Identifier: Apache-2.0
"""Reads the table of API operations, src/net/api/operations.def."""
import ast
import dataclasses
import re
import subprocess
from typing import Any

from source_rules import TOP

TABLE = "src/net/api/operations.def"
# The preprocessor turns each row into a Python tuple, apart from the syntax of designated initializers.
EXPANSION = f"""
#define SECTION(title) section(title),
#define PARAMETER(...) parameter(__VA_ARGS__),
#define OPERATION(...) operation(__VA_ARGS__),
#define QUERY(...) .query = {{__VA_ARGS__}}
#define P(field) WITH(field)
#define from from_
#include "{TOP / TABLE}"
"""
INITIALIZER_SYNTAX = re.compile(r'("(?:\\.|[^"\\])*")|\.(?=\w+ =)')
TYPES = {"TEXT": "string", "NUMBER": "uint64", "FLAG": "0|1", "BOOL": "bool"}


@dataclasses.dataclass(frozen=True)
class Parameter:
    field: str
    name: str
    type: str  # a protobuf type, or choices separated by |
    description: str
    required: bool = False
    nonempty: bool = False
    raw: bool = False
    max: int = 0
    default_number: int | str = 0
    default_text: str = ""


@dataclasses.dataclass(frozen=True)
class Operation:
    """The fields are those of an OPERATION row, and the members of struct api_operation."""

    section: str
    id: str
    method: str
    path: str
    permission: str
    level: int
    resend: str
    handler: str
    flags: str
    request: str
    response: str
    summary: str
    query: tuple[Parameter, ...] = ()
    request_max: int = 0
    request_optional: bool = False
    confidential: bool = False
    alias: str = ""
    ignored: str = ""
    notes: str = ""
    handler_permission: str = ""
    other_response: str = ""
    errors: tuple[int, ...] = ()
    success: tuple[int, str] | None = None

    def has_flag(self, name: str) -> bool:
        return f"ROUTE_{name}" in str(self.flags).split()


def camel_case(name: str) -> str:
    return re.sub(r"_(\w)", lambda match: match[1].upper(), name)


class Table:
    def __init__(self) -> None:
        self.operations: list[Operation] = []
        self.parameters: dict[str, Parameter] = {}
        self._section = ""
        text = subprocess.check_output(["cc", "-E", "-P", "-"], input=EXPANSION, text=True)
        rows = INITIALIZER_SYNTAX.sub(lambda match: match[1] or "", text)
        self._value(ast.parse(f"({rows})", mode="eval").body)

    def path_parameters(self, operation: Operation) -> list[Parameter]:
        return [self.parameters[name] for name in re.findall(r"\{(\w+)\}", operation.path)]

    def _value(self, node: ast.expr) -> Any:
        match node:
            case ast.Name(name):
                return {"true": True, "false": False, "EMPTY": "", "from_": "from", **TYPES}.get(name, name)
            case ast.Set(items) | ast.Tuple(items):
                return tuple(map(self._value, items))
            case ast.BinOp(left, ast.BitOr(), right):
                return f"{self._value(left)} {self._value(right)}"
            case ast.Call(ast.Name(macro), columns, members):
                return self._macro(macro, [self._value(column) for column in columns],
                                   {str(member.arg): self._value(member.value) for member in members})
        return ast.literal_eval(node)

    def _macro(self, macro: str, columns: list[Any], members: dict[str, Any]) -> Any:
        match macro:
            case "section":
                self._section = columns[0]
            case "parameter":
                self.parameters[columns[0]] = Parameter(*columns)
            case "operation":
                self.operations.append(Operation(self._section, *columns, **members))
            case "WITH":
                return dataclasses.replace(self.parameters[columns[0]], **members)
            case "JSON":
                return f"{columns[0]}.{camel_case('_' + columns[1])}"
        return TYPES.get(macro, columns[0])
