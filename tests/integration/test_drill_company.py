# SPDX-License-Identifier: Apache-2.0
"""A drill in a cluster that others use: their broken services, their batches, and their commands."""

import json

import pytest
from marks import needs_root
from testbed import ANY, Namespaces, Testbed, isolate, until

pytestmark = needs_root
CUT = "drill", "machine", "a1", "--tolerance", "5m"


@pytest.fixture(scope="module")
def bed():
    made = Testbed(isolate("test_drill_company") / "c", agents=2, hosts=Namespaces)
    for agent in made.agents:
        agent.arguments = ["env", "NOTIFY_SOCKET=/run/test/notify", *agent.arguments]
    with made:
        yield made


def accepted_plan(bed, duration: str) -> dict:
    def plan() -> dict | None:
        found = bed.json(*CUT, "--duration", duration, "--plan", status=ANY)
        return None if "refusal" in found else found

    return until("an accepted plan", plan, pause=0.5)


def start(bed, duration: str) -> str:
    accepted_plan(bed, duration)
    return json.loads(bed.must(*CUT, "--duration", duration, "--yes", "--detach", "--json"))["number"]


def test_a_broken_service_is_ignored_and_colleagues_learn_of_the_drill(bed):
    bed.cli("run", "--name", "crashing", "--detach", "exit 1")
    until("the crash loop", lambda: "IN TROUBLE" in bed.text("status", status=ANY), pause=0.5)
    assert accepted_plan(bed, "1s")["ignored_services"] == ["crashing"]
    number = start(bed, "5s")
    for words in ("status",), ("why", "crashing"):
        assert f"Drill {number} cuts off machine a1" in bed.cli(*words, status=ANY).stdout.splitlines()[0]
    for verb in "gone", "forget", "revoke":
        assert f"cut off by drill {number}" in bed.text("agent", verb, "a1", status=1)
    assert "ignored: crashing" in bed.text("drill", "show", number, "--follow")
    assert "operation" not in bed.json("status", status=ANY)
    assert "not marked unreachable" in bed.text("agent", "forget", "a1", status=1)


def test_a_task_that_cannot_run_again_is_named_and_fails_the_drill(bed):
    bed.cli("batch", "run", "--detach", "--no-requeue", "--constraint", "node.hostname==a1", "sleep 900")
    assert until("the batch runs", lambda: accepted_plan(bed, "10s").get("notes"))[0].startswith("Batch 1 has")
    assert accepted_plan(bed, "10s")["batches_at_risk"] == []
    bed.cli("config", "set", "agent_timeout_ms", 2000)
    assert accepted_plan(bed, "10s")["batches_at_risk"] == [1]
    report = bed.json("drill", "show", start(bed, "10s"), "--follow", status=2)
    assert (report["tasks"]["lost"], report["tasks"]["lost_for_good"]) == (1, 1)
    assert report["problems"] == ["batch tasks with --no-requeue have failed (1); see conclave batch ls"]
