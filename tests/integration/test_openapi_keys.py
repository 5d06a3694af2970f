# SPDX-License-Identifier: Apache-2.0
"""The schemas of service and batch definitions have exactly the keys that a master accepts.

Other request bodies are parsed with the protobuf message from which their schema is generated. These are not, so the
test offers a master every word that the readers' source code contains, at every level of a definition."""

import http.client
import json
import re

import pytest
from cluster import TOP
from testbed import PATIENCE, Testbed

DOCUMENT = json.loads((TOP / "docs/reference/openapi.json").read_text())
SCHEMAS = DOCUMENT["components"]["schemas"]
SOURCES = [*(TOP / "src/services/body").glob("*.[ch]"), *(TOP / "src/wire").glob("resources*.h")]
WORDS = {word for source in SOURCES for word in re.findall(r'"([a-z][a-z_-]*)"', source.read_text())}
SERVICE = {"command": "true", "x-stack": "s", "x-stack-service": "s"}


@pytest.fixture(scope="module")
def send(tmp_path_factory):
    with Testbed(tmp_path_factory.mktemp("keys") / "c", agents=0) as bed:
        connection = http.client.HTTPConnection(bed.leader(), timeout=PATIENCE)

        def exchange(method: str, path: str, body: dict) -> str:
            connection.request(method, f"/conclave/v1/{path}", json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
            assert response.status < 500, text
            return text

        yield exchange


def target(schema: dict) -> str:
    return schema.get("items", schema).get("$ref", "").rpartition("/")[2]


def test_every_json_body_is_described_by_its_parser():
    """A request that names a message of the generator's own file would have a second list of fields."""
    own = set(re.findall(r"^message (\w+)", (TOP / "tools/reference/openapi.proto").read_text(), re.M))
    for path, methods in DOCUMENT["paths"].items():
        for operation in methods.values():
            if content := operation.get("requestBody", {}).get("content", {}).get("application/json"):
                assert target(content["schema"]).removeprefix("http.") not in {"", *own}, path


def test_the_keys_of_a_batch(send):
    def accepts(key: str) -> bool:
        body = {"task": {"command": "true"}, key: "?", "~": 1}  # The last key makes each request fail.
        return f"{key}: unknown key" not in send("POST", "batches", body)

    def dependency_accepts(key: str) -> bool:
        body = {"task": {"command": "true"}, "after": [{"batch": 9, key: "?"}]}
        return "each entry must have" not in send("POST", "batches", body)

    assert set(filter(accepts, WORDS)) == set(SCHEMAS["http.BatchDefinition"]["properties"])
    assert set(filter(dependency_accepts, WORDS)) == set(SCHEMAS["http.BatchDependency"]["properties"])
    assert target(SCHEMAS["http.BatchDefinition"]["properties"]["task"]) == "http.ServiceDefinition"


def test_the_keys_of_several_services(send):
    def accepts(key: str) -> bool:
        body = {"services": {"s": SERVICE}, key: {}}
        return "allowed at the top level" not in send("PUT", "services?dry_run=1", body)

    assert set(filter(accepts, WORDS)) == set(SCHEMAS["http.ServiceDefinitions"]["properties"])


def levels(name: str, path: tuple = ()):
    """Yields each schema below a service, with the keys that lead to it and whether each of those has a list."""
    yield name, path
    for key, schema in SCHEMAS[name]["properties"].items():
        if target(schema):
            yield from levels(target(schema), (*path, (key, "items" in schema)))


@pytest.mark.parametrize(("name", "path"), dict(levels("http.ServiceDefinition")).items())
def test_the_keys_of_a_service(send, name, path):
    def accepts(key: str) -> bool:
        """A null value is valid for every known key."""
        body = {key: None}
        for outer, is_list in reversed(path):
            body = {outer: [body] if is_list else body}
        where = ".".join([*(outer for outer, _ in path), key])
        return not send("PUT", "services/s?dry_run=1", body | SERVICE).startswith(f"line 1: {where}: ")

    # A master knows env_file, but only to reject each of its values.
    assert set(filter(accepts, WORDS)) - {"env_file"} == set(SCHEMAS[name]["properties"])
