# SPDX-License-Identifier: Apache-2.0
"""Masters that come back with other addresses, and masters that cannot check a user, in clusters with TLS."""

import json
import shutil
import time

import pytest
from cluster import LINK, PEERS, Node, request, wait_until
from secured import SecuredCluster

PATIENCE = 60


class Moving(SecuredCluster):
    def stop_all(self, *nodes: Node) -> None:
        for node in nodes:
            node.kill()
        for node in nodes:
            node.reap()

    def move(self, master: Node, last_byte: int) -> None:
        master.host = f"{master.host.rpartition('.')[0]}.{last_byte}"
        master.host = self.at(master, self.admin)

    def begin(self, master: Node, *named: Node) -> None:
        """Starts it with a setting `peers` that has itself and these, as the package writes it."""
        peers = ",".join(f"{one.name[1:]}={one.host}" for one in {master, *named})
        master.arguments[master.arguments.index("--peers") + 1] = peers
        master.start()

    def logged(self) -> bool:
        """Whether each master's log has all at their present addresses."""
        wanted = [f"{master.host}:{PEERS}" for master in self.masters]
        return all([row["peer"] for row in self.members(master)] == wanted for master in self.masters)

    def members(self, master: Node) -> list:
        return json.loads(request(master.host, "GET", "/conclave/v1/members")[2])["members"]

    def whole(self) -> None:
        wait_until("a healthy cluster", PATIENCE, lambda: self.conclave("status").returncode == 0, pause=0.2)
        wait_until("the addresses in the log", PATIENCE, self.logged, pause=0.1)
        assert "4711" in self.must("config", "get")

    def alarms(self, secret: str = "") -> dict:
        status = json.loads(self.cli(secret or self.admin, "status", "--json").stdout or "{}")
        return {alarm["code"]: alarm["text"] for alarm in status.get("alarms", [])}


@pytest.fixture
def cluster(request, tmp_path_factory):
    made = Moving(tmp_path_factory.mktemp("m") / "c", masters=getattr(request, "param", 3), agents=0)
    made.hold_ca_key()
    try:
        made.start()
        made.ready()
        made.must("config", "set", "history_tasks", "4711")
        yield made
    finally:
        made.stop()


def test_masters_move_one_by_one_with_only_their_own_settings_corrected(cluster):
    first = cluster.leading()
    second, third = (master for master in cluster.masters if master is not first)
    freed = first.host
    for master, last_byte in ((first, 31), (second, 32)):
        cluster.stop_all(master)
        cluster.move(master, last_byte)
        cluster.begin(master)
        cluster.whole()
    cluster.stop_all(*cluster.masters)
    cluster.begin(first)  # These two find each other only by the log.
    cluster.begin(second)
    cluster.leading()
    cluster.begin(third)
    cluster.whole()
    context = cluster.tls_context()
    context.check_hostname = True
    wait_until("a certificate", PATIENCE, lambda: request(cluster.at(first, context=context), "GET", "/health"))
    body = json.dumps({"verb": "add", "peer": freed})
    wait_until(
        "the old address is free", 10, lambda: request(first.host, "POST", "/conclave/v1/members", body)[0] == 200
    )


@pytest.mark.parametrize("last_bytes", [(31, 32, 33), (12, 13, 11)], ids=["new", "exchanged"])
def test_all_masters_move_at_once_and_an_agent_follows(cluster, last_bytes):
    agent = cluster.agent(1)
    cluster.agents.append(agent)
    agent.start()
    cluster.must("run", "--name", "web", "sleep 1000")
    before = json.loads(cluster.must("task", "ls", "--json"))
    cluster.stop_all(agent, *cluster.masters)
    for master, last_byte in zip(cluster.masters, last_bytes, strict=True):
        cluster.move(master, last_byte)
    for master in cluster.masters:
        cluster.begin(master, *cluster.masters)
    agent.arguments[agent.arguments.index("--masters") + 1] = ",".join(f"{m.host}:{LINK}" for m in cluster.masters)
    agent.start()
    cluster.whole()
    wait_until("the agent", PATIENCE, lambda: cluster.status().get("agents_back") == 1)
    after = json.loads(cluster.must("task", "ls", "--json"))
    assert [(task["id"], task["state"]) for task in after] == [(before[0]["id"], "TASK_RUNNING")]


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_a_lone_master_moves(cluster):
    cluster.stop_all(cluster.masters[0])
    cluster.move(cluster.masters[0], 31)
    cluster.begin(cluster.masters[0])
    cluster.whole()


def test_a_master_moves_to_other_ports(cluster):
    master = next(master for master in cluster.masters if master is not cluster.leading())
    cluster.stop_all(master)
    master.arguments += ["--http-port", "5150", "--link-port", "5161"]
    master.start()
    wait_until("a healthy cluster", PATIENCE, lambda: cluster.conclave("status").returncode == 0, pause=0.2)
    assert f"{master.host}:5150" in cluster.must("status")


def test_status_names_a_replaced_history(cluster):
    """The master that keeps it has no leader, so it cannot check the user who asks."""
    keeper = cluster.leading()
    older, away = (master for master in cluster.masters if master is not keeper)
    wait_until("equal logs", PATIENCE, cluster.same_applied)
    cluster.stop_all(away, older)
    shutil.copytree(older.dir, older.dir.with_suffix(".copy"))
    older.start()
    for number in range(5):
        wait_until(
            "a write", PATIENCE, lambda n=number: not cluster.conclave("config", "set", "history_tasks", n).returncode
        )
    time.sleep(1)  # The keeper notes what it has applied now and then, without a sign to the outside.
    cluster.stop_all(keeper, older)
    shutil.rmtree(older.dir)
    older.dir.with_suffix(".copy").rename(older.dir)
    older.start()
    away.start()
    wait_until("a new history", PATIENCE, lambda: not cluster.conclave("config", "set", "history_tasks", 9).returncode)
    viewer, runner = cluster.user("ada", "view"), cluster.user("bob", "view web")
    keeper.start()
    wait_until("the keeper knows", PATIENCE, lambda: "history_replaced" in keeper.log.read_text())
    for secret in (cluster.admin, viewer):
        wait_until("the alarm", 10, lambda s=secret: "HISTORY_REPLACED" in cluster.alarms(s), pause=0.2)
        assert "MASTER_SILENT" not in cluster.alarms(secret)
    assert "HISTORY_REPLACED" in cluster.conclave("doctor").stdout
    path = f"/conclave/v1/status?master={keeper.name[1:]}"
    assert [request(cluster.at(older, secret), "GET", path)[0] for secret in ("", runner, viewer)] == [401, 403, 200]
    assert request(older.host, "GET", "/conclave/v1/status?master=9")[0] == 404


def test_status_names_a_master_that_has_no_log_and_cannot_get_one(cluster):
    """It does not even know the members. Here it waits to be added at an address that the cluster has been told."""
    host = cluster.masters[0].host.rpartition(".")[0] + ".14"
    body = json.dumps({"verb": "add", "peer": f"{host}:5999"})  # The leader never reaches it.
    assert request(cluster.leading().host, "POST", "/conclave/v1/members", body, timeout=PATIENCE)[0] == 200
    words = [*cluster.masters[0].arguments[:2], "--cluster-id", cluster.cluster_id, "--node", "4", "--join"]
    words += ["--peers", f"4={host}", "--data-dir", str(cluster.where / "m4"), "--segment-mb", "1"]
    new = Node("m4", host, cluster.where, [*words, *cluster.certificates.master(4)])
    asked = cluster.masters[0].host
    cluster.masters.append(new)
    new.start()
    wait_until("its status", 20, lambda: request(asked, "GET", "/conclave/v1/status?master=4")[0] == 200)
    assert json.loads(request(asked, "GET", "/conclave/v1/status?master=4")[2])["node"] == 4
    assert request(cluster.at(new, cluster.admin), "GET", "/conclave/v1/status")[0] == 503
