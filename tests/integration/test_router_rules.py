# SPDX-License-Identifier: Apache-2.0
"""No undeclared method and no dry run changes the state, for any operation in the table."""

import json

import pytest
from api_table import OPERATIONS, PATHS, PREFIX
from cluster import request
from marks import needs_root
from testbed import Testbed

pytestmark = needs_root

PATIENCE = 60
CHANGES = [entry for entry in OPERATIONS if entry[0] != "GET"]
METHODS = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"}
STARTS_OPERATION = {"startRoll", "startUpgrade", "rotateKeys", "rotateCa", "removeHost"}  # This cluster has no users.
DEFINITION = {"command": "sleep 602", "x-stack": "shop", "x-stack-service": "web"}


class IdleTestbed(Testbed):
    """A cluster with one object of each kind. It is idle, so only requests change its state."""

    def start(self):
        super().start()
        self.host = self.leading().host
        self.follower = next(master.host for master in self.masters if master.host != self.host)
        self.cli("run", "--name", "db", "--volume", "data:/mnt", "sleep 600")
        self.cli("job", "run", "--name", "yearly", "--cron", "0 0 1 1 *", "true")
        for seconds in (600, 601):
            self.call("PUT", "services/shop?source=shop", {**DEFINITION, "command": f"sleep {seconds}",
                                                           "deploy": {"replicas": 0}})
        self.call("PUT", "secrets/shop", {"text": "value"})
        self.batch = self.call("POST", "batches", {"task": {"command": "true"}, "array": "1-2", "held": True})["number"]
        [self.volume] = self.until("the volume", lambda: self.get("volumes").get("volumes"))
        self.until("the verdict on the stack", lambda: "deploying" not in json.dumps(self.get("stacks/shop/history")))
        self.cluster.inventories_logged()
        [task] = self.get("tasks?live=1")["tasks"]
        agent = {"agent_id": task["agent"]}
        self.bodies = {
            "putServices": {"services": {"other": {"command": "sleep 600"}}},
            "putService": DEFINITION,
            "pullServiceImage": {**DEFINITION, "image": "localhost:1/web:1"},
            "createOneOff": {"id": "0000abcd"},
            "scaleService": {"count": 2},
            "startDrill": {"kind": "leader"},
            "startRoll": {"reboot": True},
            "startUpgrade": {"sha256": "0" * 64, "size": 1},
            "rollBackService": {"version": 1},
            "createBatch": {"task": {"command": "true"}},
            "updateBatch": {"max_running": 1},
            "killTask": {"framework_id": task["framework"], "task_id": task["id"]},
            "drainAgent": agent,
            "markAgentGone": agent,
            "putSecret": {"text": "another value"},
            "updateRoles": {"roles": [{"role": "shop", "weight": 2}]},
            "updateConfig": {"history_tasks": 500},
            "scheduleMaintenance": {"windows": [{"machines": [{"hostname": "other"}], "start_ns": 2**62}]},
        }

    def call(self, method, path, body=None):
        return self.api(method, path, body, status=200).json()

    def send(self, host, method, path, operation, query, **fields):
        """Sends the operation's arguments with any method, and checks that the state stays the same."""
        name = "yearly" if operation["operationId"] == "runJob" else "shop"
        number = self.volume["number"] if "/volumes/" in path else self.batch
        unknown = {"replica": "none", "agent": "none", "point": "0123456789ab", "job": "0123456789abcdef"}
        unknown["incident"] = "999999"
        target = f"{path.format(name=name, number=number, index=1, **unknown)}?{query}"
        body = json.dumps(self.bodies.get(operation["operationId"], {}) | fields)
        before = self.get("hash")["hash"]
        status, headers, text = request(host, method, target, body, timeout=PATIENCE)
        assert self.get("hash")["hash"] == before, (method, target, status, text)
        return status, headers, text


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with IdleTestbed(tmp_path_factory.mktemp("router") / "c", masters=3) as made:
        yield made


def honors_dry_run(operation):
    return any(parameter["name"] == "dry_run" for parameter in operation["parameters"])


def test_undeclared_methods_change_nothing(site):
    for declared, path, operation in OPERATIONS:
        allowed = {method.upper() for method in PATHS[path]}
        for method in sorted(METHODS - allowed):
            if (method, path) == ("POST", f"{PREFIX}/config"):
                continue  # The table declares it as an alias of PUT.
            status, headers, text = site.send(site.host, method, path, operation, "")
            if method not in ("GET", "HEAD", "POST"):
                assert status == 405, (method, path, text)
                assert set(headers["Allow"].split(", ")) - {"HEAD"} == allowed
            elif declared != "GET" and "GET" not in allowed:
                assert status in (404, 405), (method, path, text)


def test_dry_runs_change_nothing(site):
    for method, path, operation in OPERATIONS:
        extra = {"killReplacedCopies": "&grace_ms=0", "streamEvents": "&follow=0"}.get(operation["operationId"], "")
        for host in (site.host, site.follower):
            status, _, text = site.send(host, method, path, operation, f"dry_run=1{extra}")
            if operation["operationId"] in STARTS_OPERATION:
                assert status == 403 and b"only the admin socket" in text, (method, path, text)
            elif honors_dry_run(operation):
                assert status == 200, (method, path, text)
            else:
                assert (status == 400 and b"dry_run" in text) == (method != "GET"), (method, path, text)


@pytest.mark.parametrize("query", ["dry_run", "dry_run=true", "dry_run=All", "dry_run=0&dry_run=1", "dry%5Frun=1"])
def test_every_spelling_of_a_dry_run_is_rejected_where_it_is_unsupported(site, query):
    for method, path, operation in [*CHANGES, ("POST", f"{PREFIX}/config", PATHS[f"{PREFIX}/config"]["put"])]:
        if not honors_dry_run(operation):
            assert site.send(site.host, method, path, operation, query)[0] == 400, path


def test_a_misplaced_or_contradicted_dry_run_changes_nothing(site):
    for method, path, operation in CHANGES:
        status = site.send(site.host, method, path, operation, "", dry_run=True)[0]
        assert status >= 400 or operation["operationId"] == "rollBackStack", path
        assert site.send(site.host, method, path, operation, "dry_run=0&dry_run=1")[0] == 400, path


def test_requests_that_releases_applied_are_still_applied(site):
    for value, query in enumerate(["dry_run=0", "dry_run=False", "dry_run=", "no_dry_run=1", "trace=dry_run"], 600):
        site.call("POST" if value % 2 else "PUT", f"config?{query}", {"history_tasks": value})
        assert site.call("GET", "config")["history_tasks"] == value
    assert site.call("PUT", "secrets/settings", {"text": '{"dry_run": true}'})["changed"]
    assert site.call("PUT", "services/idle", {"command": "true", "deploy": {"replicas": 0},
                                              "environment": {"dry_run": "true"}})["changed"]
    assert site.call("POST", "tasks?dry_run=1")["tasks"]


@pytest.mark.parametrize("method, path, status, text", [
    ("GET", "services/shop/stop", 404, "Invalid path: GET supports only /why"),
    ("POST", "services/shop/burn", 404, "Invalid action: must be scale"),
    ("GET", "services/-shop/stop", 400, "a service name must be"),
    ("POST", "batches/x/why", 400, "The path must contain a batch number"),
    ("GET", "commands/agent_gone", 405, "Use POST with the command's fields"),
    ("GET", "config/webhook_url", 405, "This URL setting is write-only"),
    ("POST", "batches?hold=1", 400, "Query parameters are not supported when modifying batches"),
])
def test_invalid_requests_get_the_released_errors(site, method, path, status, text):
    response = request(site.host, method, f"{PREFIX}/{path}", "{}", timeout=PATIENCE)
    assert (response[0], response[2].decode()[:len(text)]) == (status, text)
