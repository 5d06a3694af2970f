#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""openapi.py write|check: generates the API reference files, or checks that they are up to date.

Operations come from src/net/api/operations.def, schemas from proto/, the key tables in src/services/body and
tools/reference/openapi.proto, and the general descriptions from tools/reference/openapi.toml."""
import itertools
import json
import re
import sys
import textwrap
import tomllib

from api_operations import Operation, Parameter, Table, camel_case
from body_schemas import BodySchemas
from proto_schemas import Json, Schemas
from source_rules import TOP

PREFIX = "/conclave/v1"
DESCRIPTIONS = "tools/reference/openapi.toml"
READ_HEADER = Parameter("", "Conclave-Read", "local|linearizable",
                        "The consistency mode. A linearizable read includes all acknowledged writes.")
KEY_HEADER = Parameter("", "Idempotency-Key", "string",
                       "A unique value. From feature level 5, a resent request with the same key is applied once.")
AGE_HEADER = Parameter("", "Conclave-Resend-Age", "string", "In a resend, the milliseconds since the first attempt.")
RESEND = {"SAFE": "Safe to resend.", "KEYED": "", "NEVER": "Do not resend it automatically."}


class Generator:
    def __init__(self, descriptions: Json, table: Table) -> None:
        self.table = table
        self.descriptions = descriptions
        sources = [*sorted((TOP / "proto").rglob("*.proto")), TOP / "tools/reference/openapi.proto"]
        self.schemas = Schemas(path.read_text() for path in sources)
        BodySchemas(self.schemas).define()

    def content(self, bodies: str) -> Json:
        content: Json = {}
        for body in bodies.split():
            media_type, _, name = body.partition("=") if "/" in body else ("application/json", "", body)
            if name.endswith("[]"):
                schema: Json = {"type": "array", "items": self.schemas.reference(name.removesuffix("[]"))}
            elif name:
                schema = self.schemas.reference(name)
            else:
                schema = {"type": "string", "format": "binary"}
            content[media_type] = {"schema": schema}
        return content

    def parameter(self, parameter: Parameter, location: str) -> Json:
        kind, description = parameter.type, parameter.description
        schema = {"type": "string", "enum": kind.split("|")} if "|" in kind else self.schemas.reference(kind)
        if location == "path":
            description = self.descriptions["path_parameters"].get(parameter.name, description)
        default = parameter.default_text or parameter.default_number
        if default and default != "API_UNLIMITED":
            description += f" The default is {default}."
        return {"name": parameter.name, "in": location, "required": location == "path" or parameter.required,
                "description": description, "schema": schema}

    def responses(self, operation: Operation) -> Json:
        responses: Json = {}
        if operation.response or not operation.success:
            responses["200"] = {"description": "The request succeeded."}
        if operation.response:
            responses["200"]["content"] = self.content(f"{operation.response} {operation.other_response}")
        if operation.success:
            responses[str(operation.success[0])] = {"description": operation.success[1]}
        for_leader = operation.method != "GET" and not operation.has_flag("AGENT") and not operation.has_flag("LOCAL")
        conditions = {307: for_leader and not operation.has_flag("ANY"), 401: operation.permission != "ANYBODY",
                      404: "{" in operation.path, 409: for_leader or operation.level > 1}
        conditions[422] = operation.resend == "KEYED"
        statuses = {400, 403, 503, *operation.errors, *(status for status in conditions if conditions[status])}
        for status in [*sorted(statuses), "default"]:
            responses[str(status)] = {"$ref": f"#/components/responses/{status}"}
        return responses

    def operation(self, operation: Operation) -> Json:
        permission = operation.handler_permission or operation.permission
        parameters = [self.parameter(parameter, "path") for parameter in self.table.path_parameters(operation)]
        parameters += [self.parameter(parameter, "query") for parameter in operation.query]
        if operation.method == "GET" and (operation.has_flag("ANY") or operation.path == "/config"):
            parameters.append(self.parameter(READ_HEADER, "header"))
        if operation.resend == "KEYED":
            parameters += [self.parameter(header, "header") for header in (KEY_HEADER, AGE_HEADER)]
        entry: Json = {
            "tags": [operation.section],
            "operationId": camel_case(operation.id),
            "summary": operation.summary,
            "description": f"{self.descriptions['permissions'][permission]} {operation.notes}".strip(),
            "x-permission": permission.lower(),
            "x-feature-level": operation.level,
            "x-resend": operation.resend.lower(),
            "parameters": parameters,
        }
        if permission == "ANYBODY":
            entry["security"] = []
        if operation.request:
            content = self.content(operation.request)
            entry["requestBody"] = {"required": not operation.request_optional, "content": content}
        return entry | {"responses": self.responses(operation)}

    def shared_responses(self) -> Json:
        error = {"headers": {"Conclave-Error": {"$ref": "#/components/headers/Conclave-Error"}},
                 "content": self.content("text/plain=string")}
        redirect = {"headers": {"Location": {"required": True, "schema": {"type": "string"}}}}
        return {status: {"description": text, **(redirect if status == "307" else error)}
                for status, text in self.descriptions["statuses"].items()}

    def document(self) -> Json:
        paths: Json = {}
        for operation in self.table.operations:
            paths.setdefault(operation.path, {})[operation.method.lower()] = self.operation(operation)
        codes = re.findall(r"^ +X\((\w+),", (TOP / "src/base/err_cause.h").read_text(), re.M)
        error_header = {"description": "A stable error code. See docs/reference/ERROR-CODES.md.",
                        "required": True, "schema": {"type": "string", "x-extensible-enum": codes}}
        return {
            **self.descriptions["document"],
            "tags": [{"name": tag} for tag in dict.fromkeys(operation.section for operation in self.table.operations)],
            "paths": {PREFIX + path: methods for path, methods in paths.items()},
            "components": {
                "securitySchemes": self.descriptions["authentication"],
                "headers": {"Conclave-Error": error_header},
                "responses": self.shared_responses(),
                "schemas": dict(sorted(self.schemas.components.items())),
            },
        }


def render(value: object, indent: str = "") -> str:
    """Formats JSON with each short value on a single line, so that a new field is a one-line diff."""
    compact = json.dumps(value)
    if len(indent + compact) <= 100 or not isinstance(value, dict | list):
        return compact
    inner = indent + "  "
    if isinstance(value, dict):
        lines = [f"{inner}{json.dumps(key)}: {render(item, inner)}" for key, item in value.items()]
    else:
        lines = [inner + render(item, inner) for item in value]
    return "\n".join([compact[0], ",\n".join(lines), indent + compact[-1]])


def reference_entry(operation: Operation) -> str:
    permission = (operation.handler_permission or operation.permission).lower().replace("_", " ")
    sentences = [f"**{operation.method} `{operation.path}`** ({permission}): {operation.summary}."]
    if operation.level > 1:
        sentences.append(f"Requires feature level {operation.level}.")
    if operation.method != "GET":
        sentences.append(RESEND[operation.resend])
    if operation.query:
        sentences.append("Parameters: " + ", ".join(f"`{parameter.name}`" for parameter in operation.query) + ".")
    return textwrap.fill(" ".join(filter(None, sentences)), 120, initial_indent="- ", subsequent_indent="  ") + "\n"


def reference_page(introduction: str, table: Table) -> str:
    sections = itertools.groupby(table.operations, lambda operation: operation.section)
    return introduction + "".join(f"\n## {title}\n\n" + "".join(map(reference_entry, operations))
                                  for title, operations in sections)


def main() -> int:
    if sys.argv[1:] not in (["write"], ["check"]):
        print(__doc__, file=sys.stderr)
        return 64
    try:
        table = Table()
        descriptions = tomllib.loads((TOP / DESCRIPTIONS).read_text())
        files = {"docs/reference/openapi.json": render(Generator(descriptions, table).document()) + "\n",
                 "docs/reference/API-OPERATIONS.md": reference_page(descriptions["page"]["introduction"], table)}
    except (KeyError, SyntaxError, TypeError, ValueError) as error:
        sys.exit(f"Cannot generate the API reference; check src/net/api/operations.def: {error!r}")
    for name, text in files.items():
        output = TOP / name
        if sys.argv[1] == "write":
            output.write_text(text)
        elif not output.exists() or output.read_text() != text:
            sys.exit(f"{name} is out of date: run `./dev docs` and commit the file")
        print(f"{name}: up to date")
    return 0


if __name__ == "__main__":
    sys.exit(main())
