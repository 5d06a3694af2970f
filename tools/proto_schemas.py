# SPDX-License-Identifier: Apache-2.0
"""Converts proto2 definitions to JSON schemas for the encoding in src/wire/json.h.

That encoding differs from the canonical protobuf JSON mapping: field names keep their underscores, and 64-bit integers
are numbers. The parser supports only the syntax that this project uses, and raises ValueError for anything else."""
import dataclasses
import re
from collections.abc import Iterable
from typing import Any

Json = dict[str, Any]

COMMENT = re.compile(r"//[^\n]*|/\*.*?\*/", re.S)
STATEMENT = re.compile(r'\s*((?:"[^"]*"|[^;{}"])*?)\s*([;{}])')
DOCUMENT = '[default = "{}"]'  # A string field with this default also accepts a service definition.
FIELD = re.compile(r"(?:(required|optional|repeated) +)?(?:map<\w+, *([\w.]+)>|([\w.]+)) +(\w+) *= *\d+(?:\s*\[.*\])?")
UINT32: Json = {"type": "integer", "format": "int64", "minimum": 0, "maximum": 2**32 - 1}
UINT64: Json = {"type": "integer", "format": "uint64", "minimum": 0}
SCALARS: dict[str, Json] = {
    "string": {"type": "string"},
    "bytes": {"type": "string", "format": "byte"},
    "bool": {"type": "boolean"},
    "double": {"type": "number", "format": "double"},
    "float": {"type": "number", "format": "float"},
    "int32": {"type": "integer", "format": "int32"},
    "sint32": {"type": "integer", "format": "int32"},
    "int64": {"type": "integer", "format": "int64"},
    "sint64": {"type": "integer", "format": "int64"},
    "uint32": UINT32,
    "fixed32": UINT32,
    "uint64": UINT64,
    "fixed64": UINT64,
    DOCUMENT: {"oneOf": [{"$ref": "#/components/schemas/http.ServiceDefinition"}, {"type": "string"}]},
    "google.protobuf.Struct": {"type": "object", "additionalProperties": True},
    "google.protobuf.Value": {},
}


@dataclasses.dataclass
class Field:
    name: str
    type_name: str
    label: str


class Schemas:
    """Collects in `components` the schema of every type that `reference` reaches, directly or through a field."""

    def __init__(self, sources: Iterable[str]) -> None:
        self.components: Json = {}
        self._messages: dict[str, list[Field]] = {}
        self._enums: dict[str, list[str]] = {}
        for source in sources:
            self._parse(source)

    def _parse(self, source: str) -> None:
        scopes = [""]
        for text, terminator in STATEMENT.findall(COMMENT.sub("", source)):
            scope = scopes[-1]
            match text.split(), terminator:
                case [], "}":
                    scopes.pop()
                case ["package", name], ";":
                    scopes = [name]
                case ["message", name], "{":
                    scopes.append(f"{scope}.{name}")
                    self._messages[scopes[-1]] = []
                case ["enum", name], "{":
                    scopes.append(f"{scope}.{name}")
                    self._enums[scopes[-1]] = []
                case ["extend", name], "{":
                    scopes.append(self._resolve(name, scope))
                case ["oneof", _], "{":
                    scopes.append(scope)
                case [] | ["syntax" | "import" | "option" | "reserved", *_], ";":
                    pass
                case [name, "=", *_], ";" if scope in self._enums:
                    self._enums[scope].append(name)
                case _, ";" if field := FIELD.fullmatch(text):
                    label, map_value, type_name, name = field.groups()
                    type_name = DOCUMENT if text.endswith(DOCUMENT) else type_name
                    self._messages[scope].append(Field(name, map_value or type_name, "map" if map_value else label))
                case _:
                    raise ValueError(f"unsupported protobuf syntax in {scope}: {text}")

    def _resolve(self, name: str, scope: str) -> str:
        """Returns the fully qualified name. As in protoc, the innermost scope is searched first."""
        parts = scope.split(".")
        for depth in range(len(parts), -1, -1):
            candidate = ".".join([*parts[:depth], name])
            if candidate in self._messages or candidate in self._enums:
                return candidate
        raise ValueError(f"protobuf type {name} not found in {scope}")

    def reference(self, name: str, scope: str = "conclave") -> Json:
        if name in SCALARS:
            return SCALARS[name]
        if name.startswith("http.") and name in self.components:  # body_schemas.py defines some without a message.
            return {"$ref": f"#/components/schemas/{name}"}
        name = self._resolve(name, scope)
        component = name.removeprefix("conclave.")
        if component not in self.components:
            self.components[component] = {}  # Reserve the name first, because messages can be recursive.
            self.components[component] = self._definition(name)
        return {"$ref": f"#/components/schemas/{component}"}

    def field(self, message: str, name: str) -> Json:
        [found] = [field for field in self._messages[message] if field.name == name]
        return self._property(found, message)

    def _definition(self, name: str) -> Json:
        if name in self._enums:
            return {"type": "string", "enum": self._enums[name]}
        fields = self._messages[name]
        schema: Json = {"type": "object", "properties": {field.name: self._property(field, name) for field in fields}}
        if required := [field.name for field in fields if field.label == "required"]:
            schema["required"] = required
        return schema

    def _property(self, field: Field, scope: str) -> Json:
        value = self.reference(field.type_name, scope)
        if field.label == "repeated":
            return {"type": "array", "items": value}
        if field.label == "map":
            return {"type": "object", "additionalProperties": value}
        return value
