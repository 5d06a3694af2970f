# SPDX-License-Identifier: Apache-2.0
"""Who changed my service, and how? What log ls, events, history and state diff answer."""

import json
import os
import re
import signal
import subprocess

import pytest
from cluster import Cluster, request, wait_until
from marks import needs_root
from run_cli import BINARY
from secured import SecuredCluster

pytestmark = needs_root

PATIENCE = 60
QUICK = ("--set", "x-drain=0s", "--set", "deploy.update_config.monitor=0s", "--set", "stop_grace_period=1s")
HUSH = "hush0hush"  # is part of every secret
STACK = f"""
services:
  db:
    image: db:1
    environment: {{PASSWORD: {HUSH}}}
    deploy: {{replicas: 0}}
  front:
    image: front:1
    deploy: {{replicas: 0}}
"""
APP = {"id": "/team/app", "cmd": "sleep 600", "instances": 0, "env": {"A": HUSH}}
JSON = {"Content-Type": "application/json"}


class Site(SecuredCluster):
    def rows(self, *words, secret=None):
        return json.loads(self.must(*words, "-o", "json", secret=secret))

    def log(self, *flags):
        return self.rows("log", "ls", "--limit", "100000", *flags)

    def given(self, *flags):
        return [(row["type"], row["user"]) for row in self.log(*flags) if "user" in row]

    def http_as(self, name, method, path, body):
        status, _, answer = request(self.at(self.masters[0], self.users[name]), method, path, json.dumps(body), JSON)
        assert status in (200, 201), answer

    def position(self):
        return self.rows("log", "tail", "-n", "1")[0]["position"]

    def work(self):
        ada, bob = self.users["ada"], self.users["bob"]
        self.must("secret", "set", "pw", stdin=HUSH, secret=ada)
        self.must("run", "--name", "web", *QUICK, "-e", f"A={HUSH}1", "-v", "notes:/mnt", "sleep 600", secret=ada)
        self.must("run", "--name", "web2", *QUICK, "sleep 600", secret=ada)
        self.created = self.position()
        flags = ("-e", f"A={HUSH}2", "--label", f"a.basicauth.users={HUSH}", "--label", "tier=gold")
        self.must("update", "web", *flags, f"sleep 601 # --token={HUSH} db://u:{HUSH}@db", secret=bob)
        self.updated = self.position()
        self.must("rollback", "web", secret=ada)
        self.rolled_back = self.position()
        self.http_as("bob", "POST", "/conclave/v1/services/web/scale", {"count": 0})
        self.http_as("ada", "POST", "/v2/apps", APP)
        self.http_as("bob", "PUT", "/v2/apps/team/app?force=true", {"cmd": "sleep 601"})
        (self.where / "shop.yaml").write_text(STACK)
        self.must("up", "-d", "-p", "shop", "-f", str(self.where / "shop.yaml"), secret=bob)
        self.must("stop", "shop-db", secret=ada)
        for name in "first", "second":
            batch = {"name": name, "task": {"command": "true", "environment": {"A": HUSH}}}
            self.http_as("bob", "POST", "/conclave/v1/batches", batch)
        wait_until("the batches", PATIENCE, lambda: len(self.rows("events", "--type", "batch_succeeded")) == 2, 0.2)
        wait_until("the copies", PATIENCE, lambda: not self.rows("ps", "web")["services"][0]["running"], 0.2)
        self.must("volume", "abandon", "notes")
        self.end = self.position()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    cluster = Site(tmp_path_factory.mktemp("who") / "c", masters=1, agents=1)
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        rights = {"ada": "admin", "bob": "admin", "eve": "run other as nobody", "vic": "view"}
        cluster.users = {name: cluster.user(name, right) for name, right in rights.items()}
        cluster.work()
        yield cluster
    finally:
        print(cluster.tails())
        cluster.stop()


def test_every_row_has_a_subject_and_the_table_has_the_user(site):
    assert all(row["subject"] for row in site.log())
    table = site.must("log", "ls", "--service", "web")
    assert re.search(r"service_scale +\d+ +bob +service=web count=0\n", table), table
    assert re.search(r"volume_abandon +\d+ +admin +volume=notes\n", table), table


def test_a_service_has_its_changes_and_its_copies_and_no_others(site):
    changes = [("service_put", "ada"), ("service_put", "bob"), ("service_rollback", "ada"), ("service_scale", "bob")]
    assert site.given("--service", "web") == [*changes, ("volume_abandon", "admin")]
    rows = site.log("--service", "web")
    assert {"accept", "task_report", "service_step"} <= {row["type"] for row in rows}
    assert "web2" not in json.dumps(rows)
    assert [row for row in site.log() if row.get("task", "").startswith("web.") and row not in rows] == []
    assert [user for _, user in site.given("--service", "/team/app")] == ["ada", "bob"]
    assert site.log("--service", "we") == []


def test_a_stack_has_its_services_also_where_a_command_does_not_name_it(site):
    deployment = [("deployment_submit", "bob"), ("service_put_all", "bob")]
    assert site.given("--stack", "shop") == [*deployment, ("service_stop", "ada")]
    assert site.given("--stack", "shop", "--service", "front") == [("service_put_all", "bob")]
    stop = site.log("--type", "service_stop")[0]["position"]
    assert site.given("--stack", "shop", "--from", stop) == [("service_stop", "ada")]


def test_a_batch_is_found_by_number_and_name_from_its_submission_on(site):
    rows = site.log("--batch", "second")
    assert (rows[0]["type"], rows[0]["user"], rows[0]["batch"]) == ("batch_put", "bob", "2")
    assert {"batch_launch", "task_report"} <= {row["type"] for row in rows}
    assert rows == site.log("--batch", "2")
    assert "batch-1." not in json.dumps(rows)


def test_a_volume_has_its_commands_and_those_of_what_mounts_it(site):
    rows = site.log("--volume", "notes")
    assert {"service_put", "accept", "task_report", "volume_abandon"} <= {row["type"] for row in rows}
    assert "web2" not in json.dumps(rows)


@pytest.mark.parametrize("topic", ["--service=web", "--stack=shop", "--batch=1", "--volume=notes"])
def test_a_directory_and_an_export_answer_as_the_masters_do(site, tmp_path, topic):
    site.must("log", "export", str(tmp_path / "log"))
    live = site.log(topic, "--to", site.end)
    assert site.log(topic, "--to", site.end, "--data-dir", str(site.masters[0].dir)) == live
    assert site.log(topic, "--to", site.end, "--export", str(tmp_path / "log")) == live
    assert site.rows("log", "tail", "-n", "2", topic, "--to", site.end) == live[-2:]


def test_an_export_without_a_state_goes_by_names(site, tmp_path):
    site.must("log", "export", str(tmp_path / "log"), "--from", site.created.split(".")[0])
    assert site.given("--stack", "shop", "--export", str(tmp_path / "log")) == site.given("--stack", "shop")


def test_events_and_history_name_the_user(site):
    told = [(one["type"], one["user"]) for one in site.rows("events", "web", "--type", "service") if "user" in one]
    kinds = ("service_created", "service_updated", "service_rolled_back", "service_scaled")
    assert told == list(zip(kinds, ("ada", "bob", "ada", "bob"), strict=True))
    assert "was scaled from 1 to 0 copies.  By bob.\n" in site.must("events", "web")
    history = site.rows("history", "web")
    assert [one["user"] for one in history["versions"]] == ["bob", "ada"]
    changes = [("scale", "bob"), ("rollback", "ada"), ("update", "bob"), ("create", "ada")]
    assert [(one["action"], one["user"]) for one in history["changes"]] == changes
    table = site.must("history", "web")
    assert re.search(r"version 2 .* by bob\n.*\n\nCHANGED .*Z +bob +scale +1 +0\n", table, re.DOTALL), table
    assert [one["user"] for one in site.rows("history", "/team/app")["versions"]] == ["bob", "ada"]


def test_a_diff_has_the_keys_also_of_a_rollback_and_of_a_batch(site):
    def keys(kind, before, after):
        changes = [one for one in site.rows("state", "diff", before, after) if one["kind"] == kind]
        return {key["field"]: (key.get("before"), key.get("after")) for one in changes for key in one.get("keys", [])}

    update = keys("service", site.created, site.updated)
    assert update == {
        "command": ("sleep 600", "sleep 601 # --token=(hidden) db://u:(hidden)@db"),
        "environment.A": ("(hidden)", "(hidden)"),
        "labels.a.basicauth.users": (None, "(hidden)"),
        "labels.tier": (None, "gold"),
    }
    assert keys("service", site.updated, site.rolled_back) == {key: sides[::-1] for key, sides in update.items()}
    assert keys("version", site.created, site.rolled_back) == update
    assert keys("batch", site.updated, site.end)["task.command"] == (None, "true")
    table = site.must("state", "diff", site.updated, site.end)
    assert re.search(r"rollback at \S+ by ada\n  scale at \S+ by bob\n", table), table
    assert "  ~ deploy.replicas: 1 -> 0\n" in table
    assert "crc32c" not in table


@pytest.mark.parametrize("form", ["table", "json"])
def test_no_secret_appears(site, form):
    said = "".join(site.must(*words.split(), "-o", form) for words in ("log ls", "events -n 999", "state diff 1 now"))
    said += site.must("history", "web") + site.must("history", "/team/app")
    hashes = [one["record"]["secret_hash"] for one in site.rows("state", "show", "principals")]
    assert [word for word in (HUSH, *hashes, *site.users.values()) if word in said] == []


def test_a_stranger_learns_no_user_and_a_viewer_no_variable(site):
    site.must("agent", "drain", "a1", secret=site.users["ada"])
    assert site.rows("events", "--type", "agent_draining")[0]["user"] == "ada"
    seen = site.rows("events", "-n", "999", secret=site.users["eve"])
    assert "agent_draining" in {one["type"] for one in seen}
    assert [one for one in seen if "user" in one] == []
    for words in "log ls --service web", "state diff 1 now", "history web":
        site.cli(site.users["eve"], *words.split(), status=1)
    docker = {"image": "x:1", "parameters": [{"key": "env", "value": f"B={HUSH}"}]}
    site.http_as("ada", "POST", "/v2/apps", {**APP, "id": "/boxed", "container": {"type": "DOCKER", "docker": docker}})
    assert HUSH not in site.must("history", "/boxed", "-o", "json", secret=site.users["vic"])
    assert HUSH not in site.must("history", "/boxed")
    site.must("update", "web2", "--detach", "-e", "B=1", secret=site.users["ada"])
    note = "apart from environment variables that you do not have permission to view"
    assert note in site.must("history", "web2", secret=site.users["vic"])


def test_below_level_3_the_audit_names_the_user_of_a_version(tmp_path):
    cluster = SecuredCluster(tmp_path / "c", masters=1, agents=0, master_flags=("--feature-level", "2"))
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        cluster.must("run", "--name", "old", "-d", "--count", "0", "sleep 600")
        history = json.loads(cluster.must("history", "old", "-o", "json"))
        assert (history["versions"][0]["user"], history.get("changes", [])) == ("admin", [])
    finally:
        cluster.stop()


def test_an_open_cluster_says_anonymous_and_a_filter_follows_the_log(tmp_path):
    cluster = Cluster(tmp_path / "c", masters=1, agents=0)
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        (tmp_path / "shop.yaml").write_text(STACK)
        cluster.conclave("up", "-d", "-p", "shop", "-f", str(tmp_path / "shop.yaml"), status=0)
        for words in "log ls --service db", "events shop-db", "history shop-db":
            assert "(anonymous)" in cluster.conclave(*words.split(), status=0).stdout
            assert '"user":"(anonymous)"' in cluster.conclave(*words.split(), "-o", "jsonl", status=0).stdout
        words = ["log", "tail", "-f", "-o", "jsonl", "--stack", "shop", "--principal", "(anonymous)"]
        with subprocess.Popen([BINARY, *words, "--master", cluster.http], stdout=subprocess.PIPE, text=True) as tail:
            try:
                for kind in "deployment_submit", "service_put_all":
                    row = json.loads(tail.stdout.readline())
                    assert (row["type"], row["stacks"]) == (kind, ["shop"])
                cluster.conclave("run", "--name", "other", "-d", "--count", "0", "true", status=0)
                cluster.conclave("stop", "shop-db", status=0)
                assert json.loads(tail.stdout.readline())["subject"] == "service=shop-db"
            finally:
                tail.send_signal(signal.SIGINT)
    finally:
        cluster.stop()


def test_a_filter_reads_the_archive(tmp_path):
    cluster = Cluster(tmp_path / "c", masters=1, agents=0, master_flags=("--segment-mb", "1", "--snapshot-mb", "1"))
    master = cluster.masters[0]

    def rows(*words):
        return json.loads(cluster.conclave(*words, "-o", "json", status=0).stdout)

    def archived():
        for _ in range(50):
            body = {"command": "true", "environment": {"A": os.urandom(8000).hex()}, "deploy": {"replicas": 0}}
            assert request(master.host, "PUT", "/conclave/v1/services/filler", json.dumps(body), JSON)[0] == 200
        return rows("log", "verify", "--data-dir", str(master.dir))["first"] > 10

    try:
        cluster.start()
        cluster.ready(PATIENCE)
        (tmp_path / "shop.yaml").write_text(STACK)
        cluster.conclave("up", "-d", "-p", "shop", "-f", str(tmp_path / "shop.yaml"), status=0)
        wait_until("the beginning has left the log", PATIENCE, archived)
        wait_until("the archive", PATIENCE, lambda: "service_put_all" in str(rows("log", "ls", "--stack", "shop")))
        cluster.conclave("stop", "shop-db", status=0)
        for source in (), ("--data-dir", str(master.dir)):
            found = rows("log", "ls", "--stack", "shop", *source)
            given = [row["type"] for row in found if "user" in row]
            assert given == ["deployment_submit", "service_put_all", "service_stop"]
            assert rows("log", "tail", "--stack", "shop", *source)[-1] == found[-1]
    finally:
        cluster.stop()
