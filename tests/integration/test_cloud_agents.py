# SPDX-License-Identifier: Apache-2.0
"""Agents on machines of a cloud: attributes from cloud-init's file, ephemeral agents, and what an autoscaler reads."""
import json
import os
import signal

import pytest
from cluster import Cluster, request, wait_until
from marks import needs_root

pytestmark = needs_root

PATIENCE = 120
SMALL = "cpus:1;mem:512;disk:512;ports:[31000-31099]"
# The shapes are those of persist_instance_data in cloud-init's sources/__init__.py, and of each data source.
OPENSTACK = {"ds": {"ec2_metadata": {"instance-type": "m1.small"}, "meta_data": {"meta": {"instance-type": "no"}}},
             "v1": {"availability_zone": "nova", "public_ssh_keys": []}}
EC2 = {"ds": {"dynamic": {}, "meta-data": {"instance-type": "t3.micro"}}, "v1": {"availability_zone": "eu-west-1a"}}
GCE = {"ds": {"meta_data": {"instance-data": "{}"}}, "v1": {"availability_zone": "us-central1-f"}}


def azure(zone: str) -> dict:
    compute = {"location": "eastus", "platformFaultDomain": "0", "vmSize": "Standard_DS1_v2", "zone": zone}
    return {"ds": {"meta_data": {"imds": {"compute": compute}}}, "v1": {"availability_zone": "0"}}


class Cloud(Cluster):
    def must(self, *words) -> str:
        return self.conclave(*words, status=0, timeout=PATIENCE).stdout

    def get(self, path: str) -> dict:
        return json.loads(request(self.masters[0].host, "GET", f"/conclave/v1/{path}", timeout=30)[2])

    def rows(self) -> dict:
        return {row["hostname"]: row for row in self.get("agents").get("agents", [])}

    def add(self, *flags):
        node = self.agent(len(self.agents) + 1)
        node.arguments += map(str, flags)
        self.agents.append(node)
        self.begin(node)
        return node

    def begin(self, node) -> None:
        node.start()
        self.until(f"{node.name} is here", lambda: self.rows().get(node.name, {}).get("connected"))

    def end(self, node, how=signal.SIGKILL) -> None:
        node.kill(how)
        node.reap()
        self.until(f"{node.name} is away", lambda: not self.rows().get(node.name, {}).get("connected"))

    def serve(self, name: str, *flags) -> None:
        self.must("run", "--name", name, "--detach", "--count", 1, *flags, "sleep 1000")

    def running(self) -> dict:
        return {task["id"]: task["host"] for task in self.get("tasks?live=1").get("tasks", [])
                if task["state"] == "TASK_RUNNING"}

    def waiting(self) -> dict:
        return {row["service"]: row for row in self.get("demand")["waiting"]}

    @staticmethod
    def until(what: str, check):
        return wait_until(what, PATIENCE, check, pause=0.1)


@pytest.fixture
def flags() -> tuple:
    return ()


@pytest.fixture
def cloud(tmp_path, flags):
    made = Cloud(tmp_path / "cluster", masters=1, agents=0, resources=SMALL, master_flags=flags)
    made.start()
    try:
        made.ready(PATIENCE)
        yield made
    finally:
        print(made.tails())
        made.stop()


def test_attributes_follow_the_file_and_the_agent_keeps_its_identity_and_its_task(cloud, tmp_path):
    file = tmp_path / "instance-data.json"
    file.write_text("{}")
    node = cloud.add("--instance-data", file)
    cloud.serve("web")
    tasks, identity = cloud.until("a copy", cloud.running), cloud.rows()["a1"]["id"]

    def attributes() -> str | None:
        cloud.end(node)
        cloud.begin(node)
        return cloud.rows()["a1"].get("attributes")

    for content, expected in [
        (OPENSTACK, "zone:nova;instance_type:m1.small"),
        (EC2, "zone:eu-west-1a;instance_type:t3.micro"),
        (GCE, "zone:us-central1-f"),
        (azure("2"), "zone:eastus-2;instance_type:Standard_DS1_v2"),
        (azure(""), "instance_type:Standard_DS1_v2"),
        ({"ds": {"meta-data": {"instance-type": "x" * 500}}, "v1": {"availability_zone": "a;rack:r1"}}, None),
        ({"ds": [], "v1": {"availability_zone": None}}, None),
    ]:
        file.write_text(json.dumps(content, indent=1))
        assert attributes() == expected
    assert "instance_data_ignored" not in node.log.read_text()

    for text in json.dumps(EC2)[:-1], '{"v1":' * 100000, json.dumps(EC2) + " " * (5 << 20):
        file.write_text(text)
        assert attributes() is None
    file.unlink()
    os.mkfifo(file)
    assert attributes() is None
    file.unlink()
    assert attributes() is None
    assert node.log.read_text().count("instance_data_ignored") == 5

    file.write_text(json.dumps(OPENSTACK))
    node.arguments += ["--attributes", "zone:mine"]
    assert attributes() == "zone:mine;instance_type:m1.small"
    assert (cloud.running(), cloud.rows()["a1"]["id"]) == (tasks, identity)


def test_an_ephemeral_agent_becomes_no_home(cloud):
    cloud.add("--ephemeral")
    cloud.serve("db", "--volume", "data:/mnt")
    cloud.until("the reason", lambda: "a1 is ephemeral and cannot store volumes" in cloud.conclave("why", "db").stdout)
    assert cloud.waiting()["db"]["lasting"] and "like" not in cloud.waiting()["db"]
    cloud.add()
    assert list(cloud.until("a copy", cloud.running).values()) == ["a2"]
    assert "a1 is ephemeral" in cloud.conclave("volume", "move", "data", "a1", status=1).stderr


@pytest.mark.parametrize("flags", [("--feature-level", "1")])
def test_the_mark_counts_once_the_level_is_raised(cloud):
    cloud.add("--ephemeral")
    before = cloud.rows()["a1"]
    assert "ephemeral" not in before
    refused = cloud.conclave("join-token", "create", "--cloud-init", "--package-url", "http://127.0.0.1/p",
                             "--package-sha256", "a" * 64, status=1)
    assert "requires feature level 2" in refused.stderr
    cloud.must("config", "set", "level", 2)
    cloud.until("the mark", lambda: cloud.rows()["a1"].get("ephemeral") and cloud.rows()["a1"]["connected"])
    assert cloud.rows()["a1"]["id"] == before["id"]


def test_it_leaves_at_a_power_off_but_not_when_only_its_agent_stops(cloud):
    cloud.must("config", "set", "agent_timeout_ms", 86400000)
    node = cloud.add("--ephemeral")
    cloud.serve("web")
    cloud.until("a copy", cloud.running)
    cloud.add()
    identity = cloud.rows()["a1"]["id"]
    cloud.end(node, signal.SIGTERM)
    cloud.begin(node)
    assert cloud.rows()["a1"]["id"] == identity
    cloud.must("stop-tasks", "--work-dir", node.dir, "--shutdown")
    cloud.until("the copy has moved", lambda: list(cloud.running().values()) == ["a2"])
    cloud.end(node, signal.SIGTERM)
    cloud.until("it has left", lambda: "a1" not in cloud.rows())
    assert "a1 has left the cluster: its machine was shut down" in cloud.must("events", "--type", "agent_left")


@pytest.mark.parametrize("flags", [("--agent-brake-ms", "1000")])
def test_a_vanished_agent_leaves_but_not_while_the_masters_may_be_cut_off(cloud):
    busy = cloud.add("--ephemeral")
    cloud.serve("web")
    tasks, identity = cloud.until("a copy", cloud.running), cloud.rows()["a1"]["id"]
    idle, lasting = cloud.add("--ephemeral"), cloud.add()
    for node in busy, lasting, idle:
        cloud.end(node)
    cloud.must("config", "set", "agent_timeout_ms", 1000)
    cloud.until("the idle one leaves, although it was the last to fall silent", lambda: "a2" not in cloud.rows())
    assert set(cloud.rows()) == {"a1", "a3"}
    cloud.until("the copy counts as waiting", lambda: "web" in cloud.waiting())
    cloud.begin(busy)
    assert (cloud.until("the copy is taken back", cloud.running), cloud.rows()["a1"]["id"]) == (tasks, identity)

    cloud.begin(idle)       # it was not gone after all
    cloud.add()             # with it, most agents can be reached
    busy.kill(signal.SIGSTOP)
    cloud.until("the other one leaves", lambda: "a1" not in cloud.rows())
    assert cloud.until("a new copy", cloud.running).keys() != tasks.keys()
    assert "Ephemeral agent a1 has left the cluster" in cloud.must("events", "--type", "agent_left")
    assert cloud.rows()["a3"]["status"] == "unreachable"


def test_demand_has_only_what_a_new_machine_could_take(cloud):
    cloud.add()
    cloud.serve("web", "--cpus", "0.6", "--mem", "64", "--count", 3)
    cloud.serve("pinned", "--cpus", "2", "--constraint", "node.hostname==a1")
    cloud.serve("large", "--cpus", "8", "--constraint", "node.attributes.zone==b")
    cloud.until("a copy", cloud.running)
    cloud.until("the slots are made", lambda: "large" in cloud.waiting())
    waiting = cloud.waiting()
    assert set(waiting) == {"web", "large"}
    assert (waiting["web"]["copies"], waiting["web"]["each"]["cpus"], waiting["web"]["like"]) == (2, 0.6, "a1")
    assert waiting["large"]["constraints"] == ["node.attributes.zone==b"] and "like" not in waiting["large"]
    assert (cloud.get("demand")["total"]["cpus"], cloud.get("demand")["empty"]) == (9.2, [])
    metrics = request(cloud.masters[0].host, "GET", "/metrics/services")[2].decode().splitlines()
    assert {'conclave_waiting_copies{shape="known"} 2', 'conclave_waiting_resources{name="cpus",shape="new"} 8',
            f'conclave_waiting_resources{{name="mem",shape="known"}} {128 << 20}'} <= set(metrics)

    for _ in range(3):
        cloud.add("--ephemeral")
    cloud.until("three copies", lambda: len(cloud.running()) == 3)
    demand = json.loads(cloud.must("agent", "demand", "--json"))
    (empty,) = demand["empty"]
    assert empty["ephemeral"] and empty["hostname"] not in cloud.running().values()
    assert [row["service"] for row in demand["waiting"]] == ["large"]
    assert empty["id"] in cloud.must("agent", "demand")
    assert b'conclave_agents_empty{ephemeral="true"} 1' in request(cloud.masters[0].host, "GET", "/metrics/services")[2]

    cloud.must("agent", "drain", empty["id"])
    cloud.must("agent", "drain", "a1")
    cloud.until("the copy that has nowhere to go", lambda: cloud.waiting().get("web", {}).get("copies") == 1)
