# SPDX-License-Identifier: Apache-2.0
"""What operators see of the pool, with a real master and emulated agents: roles, why for a framework, rebalance."""

import json
import subprocess

import placement
import pytest
from rig import ScaleTestbed, Setup
from run_cli import BINARY


@pytest.fixture(name="rig")
def one_master(tmp_path):
    with ScaleTestbed(Setup(masters=1, where=tmp_path)) as made:
        yield made


def test_roles_show_their_shares_and_why_explains_a_framework(rig):
    rig.add_agents(2)
    rig.put_service("web", "shop/web", copies=2, cpus=4)
    rig.until("the copies run", lambda: rig.count()["launched"] == 2, 60)
    rig.add_frameworks(1, role="idle", want=0, refuse_ms=3600000)
    rig.until(
        "both agents are refused",
        lambda: any(leaf["refused"] == 2 for role in rig.get("roles?role=idle")["roles"] for leaf in role["leaves"]),
        60,
    )
    roles = json.loads(rig.cli("role", "ls", "-o", "json").stdout)
    assert [(one["name"], one["share"], one["frameworks"], one["services"]) for one in roles] == [
        ("idle", 0, 1, 0),
        ("shop", 0.25, 0, 0),
        ("shop/web", 0.25, 0, 1),
    ]
    assert "25.0%" in rig.cli("role", "ls").stdout
    assert "declines offers" in rig.cli("role", "show", "idle").stdout
    assert "conclave role ls" in rig.cli("role", "show", "nobody", status=1).stderr
    leaf = rig.get("roles?role=idle")["roles"][0]["leaves"][0]
    assert leaf["state"] == "sated"
    for text in leaf["framework"], leaf["name"]:
        said = " ".join(rig.cli("why", text).stdout.split())
        assert "because it declined an offer" in said
        assert "has temporarily filtered out 2 of the agents" in said
    assert "service or job nothing not found" in rig.cli("why", "nothing", status=1).stderr
    assert "nothing is restarted" in rig.cli("rebalance", "web").stdout
    assert rig.get("services/web")["services"][0]["version"] == 1


def test_a_large_command_and_a_large_copy_get_a_machine_held(rig):
    rig.add_agents(1)
    rig.add_frameworks(1, role="small", size="cpus:1;mem:64")
    rig.until("the machine is full", lambda: rig.count()["running"] == 16, 60)
    rig.put_service("large", "big", cpus=16)
    rig.until("a hint at shares", lambda: "conclave role ls" in " ".join(rig.cli("why", "large").stdout.split()), 60)
    rig.churn(1)
    rig.until(
        "why names the hold",
        lambda: "machine is reserved for the waiting task" in " ".join(rig.cli("why", "large").stdout.split()),
        90,
    )
    rig.cli("down", "large")
    words = [BINARY, "run", "--master", rig.leading().host, "--role", "late", "--cpus", "4", "true"]
    with subprocess.Popen(words, stderr=subprocess.DEVNULL) as command:
        try:
            rig.until("the command runs", lambda: rig.tasks("late"), 90)
        finally:
            command.kill()


@pytest.mark.parametrize("experiment", [placement.rebalance, placement.attribute])
def test_copies_that_stand_badly_are_told(rig, experiment):
    figures = list(experiment(rig))
    assert figures
    assert [figure.line(experiment.__name__) for figure in figures if figure.verdict != "ok"] == []
