# SPDX-License-Identifier: Apache-2.0
"""The `logs` permission gives the output of a role's tasks, and nothing else that `run` gives."""

import json

import pytest
from cluster import Endpoint, request
from marks import needs_root
from testbed import Testbed

pytestmark = needs_root

SCRIPT = "mkdir d; echo $KEY | tee private >d/stdout; ln -sf private stderr; echo hello; sleep 600"


@pytest.fixture(scope="module")
def bed(tmp_path_factory):
    with Testbed(tmp_path_factory.mktemp("logs") / "c", tls=True, master_flags=("--feature-level", "4")) as made:
        assert "feature level 5" in made.text("user", "add", "early", "logs shop", status=1)
        made.raise_level(5)
        users = {"reader": "logs shop", "global": "logs", "runner": "run shop as nobody", "other": "view; logs sho"}
        for name, permissions in users.items():
            made.user(name, permissions)
        for name, script in ("web", SCRIPT), ("plain", "echo hello; echo oops >&2; sleep 600"):
            made.cli("run", "-d", "--name", name, "--role", "shop/eu", "-e", "KEY=hunter2", script)
            made.until("the output", lambda name=name: "hello" in made.text("logs", name, status=None))
        [made.task] = made.get("tasks?task=web.1.1")["tasks"]
        yield made


def statuses(bed, user: str, verb: str, path: str) -> set:
    """Requests a file from the master and directly from the agent."""
    agent = Endpoint(f"{bed.agents[0].host}:5051", bed.leader(user).context, f"Bearer {bed.tokens[user]}")
    whole = f"/frameworks/{bed.task['framework']}/executors/web.1.1/runs/latest/{path}"
    found = {bed.api("GET", f"files/{verb}?task=web.1.1&path={path}", user=user).status,
             request(agent, "GET", f"/files/{verb}?path={whole}")[0]}
    if verb == "read":
        call = {"type": "READ_FILE", "read_file": {"path": whole, "offset": 0}}
        found.add(request(agent, "POST", "/api/v1", json.dumps(call))[0])
    return found


@pytest.mark.parametrize("user", ["reader", "global", "runner"])
def test_output_can_be_read(bed, user):
    assert {"hello", "oops"} <= set(bed.text("logs", "--timestamps", "plain", user=user).split())
    assert "hello" in bed.text("task", "logs", "plain.1.1", user=user)
    for verb in "read", "download", "times":
        assert statuses(bed, user, verb, "stdout") == {200}
        assert statuses(bed, "other", verb, "stdout") == {403}


def test_the_output_of_a_batch_can_be_read(bed):
    bed.cli("batch", "run", "--name", "sums", "--role", "shop", "--array", "1-1", "echo $((6 * 7))")
    bed.cli("batch", "wait", "sums")
    assert "42" in bed.must("batch", "logs", "sums", "1", user="reader")


@pytest.mark.parametrize("user", ["reader", "global"])
def test_other_files_and_variables_stay_private(bed, user):
    assert statuses(bed, user, "read", "stdout") == {200}  # The agent caches this decision.
    for path in "private", "d/stdout", "d/../private", "stderr":
        assert statuses(bed, "runner", "read", path) == {200}
        assert statuses(bed, user, "read", path) == statuses(bed, user, "download", path) == {403}, path
    assert statuses(bed, user, "browse", "") == statuses(bed, user, "browse", "stdout") == {403}
    assert "hunter2" in json.dumps(bed.get("services/web", user="runner"))
    assert "hunter2" not in json.dumps(bed.get("services/web", user=user))
    for method, path in ("POST", "exec?task=web.1.1"), ("POST", "services/web/stop"), ("PUT", "secrets/s?role=shop"):
        bed.api(method, path, {}, user=user, status=403)


def test_it_can_be_revoked(bed):
    bed.user("former", "view; logs shop")
    bed.cli("user", "revoke", "former", "logs shop")
    assert "'logs' permission" in bed.text("logs", "plain", user="former", status=1)
