# SPDX-License-Identifier: Apache-2.0
"""How many manifests a stack's pull requests, and what its user learns of a registry's rate limit."""

import json
import os
import threading

import pytest
from apart import enter, needs_root
from fake_registry import Answer, FakeRegistry
from rig import PATIENCE, WHERE
from testbed import Testbed

pytestmark = needs_root


@pytest.fixture(scope="module")
def bed():
    enter("stack_pulls")
    os.environ["no_proxy"] = "*"
    with Testbed(WHERE / "c") as made:
        yield made


@pytest.fixture
def registry(bed):
    server = FakeRegistry()
    yield server
    server.close()


def compose(bed, name: str, image: str) -> tuple:
    service = {"image": image, "command": ["sleep", "999"], "stop_signal": "SIGKILL"}
    bed.stack_file(name).write_text(json.dumps({"services": {"web": service, "worker": service}}))
    return "compose", "-p", name, "-f", bed.stack_file(name)


def requests_per_manifest(registry) -> list[int]:
    bodies = [registry.files[path].body for path in registry.asked if "/manifests/" in path]
    return [bodies.count(body) for body in dict.fromkeys(bodies)]


@pytest.mark.parametrize("name", ["oci-tag", "oci-digest", "docker-digest"])
def test_a_deployment_requests_each_manifest_once(bed, registry, name):
    digest = registry.push_index(name, name, docker="docker" in name)["digest"]
    image = f"{registry.address}/{name}" + (f"@{digest}" if "digest" in name else "")
    bed.cli(*compose(bed, name, image), "up", "-d")
    assert bed.shell(f"{name}-worker", "cat /build").stdout.strip() == name
    assert requests_per_manifest(registry) == [1, 1]


def test_only_the_first_lookup_of_a_docker_list_is_repeated(bed, registry):
    for build, expected in ("1", [2, 1]), ("2", [1, 1]):
        registry.asked.clear()
        digest = registry.push_index("list", build, docker=True)["digest"]
        assert digest in bed.text(*compose(bed, "list", f"{registry.address}/list"), "pull")
        assert requests_per_manifest(registry) == expected


@pytest.mark.parametrize("seconds", [0, 60], ids=["the agent waits", "skopeo waits"])
def test_compose_pull_names_the_rate_limit(bed, registry, seconds):
    limited = Answer(b'{"errors": [{"code": "TOOMANYREQUESTS"}]}', 429, {"Retry-After": seconds})
    registry.before = lambda path: limited if "/manifests/" in path else None
    with bed.spawn(*compose(bed, "limited", f"{registry.address}/app"), "pull") as pull:
        deadline = threading.Timer(PATIENCE, pull.kill)
        deadline.start()
        line = next((line for line in pull.stderr if "429" in line), "")
        deadline.cancel()
        pull.kill()
    assert f"rate limit of {registry.address}" in line and "x-pull-secret" in line
