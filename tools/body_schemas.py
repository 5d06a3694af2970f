# SPDX-License-Identifier: Apache-2.0
"""Converts the key tables in src/services/body to JSON schemas.

The server reads the definitions of services and batches with those tables, so a key that it accepts has a schema."""
import dataclasses
import re
import subprocess

from proto_schemas import SCALARS, UINT32, UINT64, Json, Schemas
from source_rules import TOP

SOURCES = ("wire/resources_need.h", "wire/resources_compose.h", "services/body/keys.c", "services/body/compose.c",
           "services/body/batch.c")
DEFINE = re.compile(r"^#define (?:.*\\\n)*.*$", re.M)
TABLE = re.compile(r"const struct compose_key (\w+)\[\] = \{(.*?)\};", re.S)
ROW = re.compile(r'\{\s*"([\w-]+)",\s*KEY_(\w+)([^{}]*)\}')

# The other tables are named after their variables.
COMPONENTS = {"compose_keys": "http.ServiceDefinition", "file_keys": "http.ServiceDefinitions",
              "batch_keys": "http.BatchDefinition", "after_keys": "http.BatchDependency"}
REQUIRED = {"file_keys": ["services"], "batch_keys": ["task"], "after_keys": ["batch"]}
REFUSED = ("REFUSED", "ENV_FILE")  # Only the CLI can read an env_file.

TEXT = SCALARS["string"]
TEXTS: Json = {"type": "array", "items": TEXT}
SCALAR: Json = {"oneOf": [TEXT, {"type": "number"}, {"type": "boolean"}]}
KINDS: dict[str, Json] = {
    **dict.fromkeys(("TEXT", "TIME", "RESOURCES", "ROLE", "RESTART"), TEXT),
    **dict.fromkeys(("NUMBER", "COUNT"), UINT32),
    **dict.fromkeys(("SWITCH", "DISABLE"), SCALARS["bool"]),
    **dict.fromkeys(("WORDS", "COMMAND", "TEST"), {"oneOf": [TEXT, TEXTS]}),
    **dict.fromkeys(("AMOUNT", "LIMIT"), {"oneOf": [TEXT, {"type": "number"}]}),
    **dict.fromkeys(("VARIABLES", "LABELS"), {"oneOf": [{"type": "object", "additionalProperties": SCALAR}, TEXTS]}),
    **dict.fromkeys(("LIST", "OPTIONS"), TEXTS),
    "PORTS": {"type": "array", "items": {"oneOf": [TEXT, {"type": "integer"}]}},
    "OPTION": SCALAR,
    "MODE": {"type": "string", "enum": ["replicated", "global"]},
}
# These values are narrower or wider than their kind says.
VALUES: dict[tuple[str, str], Json] = {
    ("batch_keys", "inherited_environment"): SCALARS["bytes"],
    ("after_keys", "batch"): UINT64,
    ("file_keys", "if_revision"): UINT64,
    ("file_keys", "pull"): UINT64,
}


@dataclasses.dataclass
class Key:
    name: str
    kind: str
    members: str  # the rest of its initializer


def tables_read() -> dict[str, list[Key]]:
    """The C preprocessor expands the macros in the tables. It gets no headers, which would require a build."""
    texts = [(TOP / "src" / name).read_text() for name in SOURCES]
    parts = [match[0] for pattern in (DEFINE, TABLE) for text in texts for match in pattern.finditer(text)]
    expanded = subprocess.check_output(["cc", "-E", "-P", "-x", "c", "-"], input="\n".join(parts), text=True)
    tables = {}
    for name, body in TABLE.findall(expanded):
        tables[name] = [Key(*row) for row in ROW.findall(body)]
        if len(tables[name]) != body.count("KEY_"):
            raise ValueError(f"unsupported syntax in the key table {name}")
    return tables


class BodySchemas:
    def __init__(self, schemas: Schemas) -> None:
        self._schemas = schemas
        self._tables = tables_read()

    @staticmethod
    def _component(table: str) -> str:
        return COMPONENTS.get(table, "http.Service" + table.title().replace("_", ""))

    def _value(self, table: str, key: Key) -> Json:
        if (table, key.name) in VALUES:
            return VALUES[table, key.name]
        if table == "batch_keys" and '.field = "' in key.members:
            return self._schemas.field("conclave.batches.Terms", key.name)
        if key.kind not in ("MESSAGE", "GROUP", "RECORDS"):
            return KINDS[key.kind]
        [inner] = [word for word in re.findall(r"\w+", re.sub(r'"[^"]*"', "", key.members)) if word in self._tables]
        reference = {"$ref": f"#/components/schemas/{self._component(inner)}"}
        return {"type": "array", "items": reference} if key.kind == "RECORDS" else reference

    def _property(self, table: str, key: Key) -> Json:
        value = self._value(table, key)
        if table == "file_keys":
            return {"type": "object", "additionalProperties": value}
        if ".of_stack" not in key.members or "$ref" in value:
            return value
        others = {"secrets": ", x-marathon or a batch", "depends_on": " or x-marathon"}.get(key.name, "")
        return value | {"description": f"Requires x-stack{others}."}

    def define(self) -> None:
        for table, keys in self._tables.items():
            properties = {key.name: self._property(table, key) for key in keys if key.kind not in REFUSED}
            required = {"required": REQUIRED[table]} if table in REQUIRED else {}
            self._schemas.components[self._component(table)] = {"type": "object", "properties": properties, **required}
