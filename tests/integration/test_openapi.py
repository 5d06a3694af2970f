# SPDX-License-Identifier: Apache-2.0
"""The OpenAPI description is valid, covers every route, and matches the responses of a populated cluster."""

import base64
import hashlib
import json
import os
import re
import shutil
import subprocess
import urllib.parse

import jsonschema
import pytest
from cluster import TOP, request, wait_until
from images import empty_image
from marks import needs_root
from secured import SecuredCluster, run_directory
from site_fixtures import certificate_make, proxy_put, site_put

pytestmark = needs_root

PATIENCE = 60
PREFIX = "/conclave/v1"
FILE = TOP / "docs/reference/openapi.json"


def forbid_unknown_fields(node):
    """The published schemas allow new fields for forward compatibility. This test must detect them."""
    return {"additionalProperties": False, **node} if node.get("type") == "object" else node


DOCUMENT = json.loads(FILE.read_text(), object_hook=forbid_unknown_fields)
COMPONENTS = DOCUMENT["components"]
OPERATIONS = {operation["operationId"]: (method.upper(), path, operation)
              for path, methods in DOCUMENT["paths"].items() for method, operation in methods.items()}


def validate(value, schema):
    jsonschema.Draft4Validator({"allOf": [schema], "components": COMPONENTS}).validate(value)
    return value


def decode(response, headers, body):
    """Checks a response against its description, and returns the decoded body."""
    if "$ref" in response:
        response = COMPONENTS["responses"][response["$ref"].rpartition("/")[2]]
        assert headers["Conclave-Error"] in COMPONENTS["headers"]["Conclave-Error"]["schema"]["x-extensible-enum"]
    media_type = headers.get("Content-Type", "").partition(";")[0]
    if "content" not in response:
        assert not body or media_type == "text/plain"
        return None
    schema = response["content"][media_type]["schema"]
    if media_type == "application/x-ndjson":
        return [validate(json.loads(line), schema) for line in body.splitlines()]
    return validate(json.loads(body), schema) if media_type == "application/json" else body


class Client:
    """Builds requests from the description alone, and validates each request body and response."""

    def __init__(self, host):
        self.host = host
        self.called = set()

    def __call__(self, operation_id, body=None, expect=200, **values):
        method, path, operation = OPERATIONS[operation_id]
        parameters = {parameter["name"]: parameter for parameter in operation["parameters"]}
        assert all(name in values for name in parameters if parameters[name]["required"])
        query = {name: value for name, value in values.items() if parameters[name]["in"] == "query"}
        target = f"{path.format(**values)}?{urllib.parse.urlencode(query)}".removesuffix("?")
        sent_headers = {}
        if body is not None:
            [(sent_headers["Content-Type"], content)] = operation["requestBody"]["content"].items()
            if not isinstance(body, bytes):
                body = json.dumps(validate(body, content["schema"]))

        def attempt():
            response = request(self.host, method, target, body, sent_headers, timeout=PATIENCE)
            return response[0] != 503 and response

        status, headers, received = wait_until(target, PATIENCE, attempt, pause=0.1)
        assert status == expect, (method, target, received)
        self.called.add(operation_id)
        return decode(operation["responses"][str(status)], headers, received)

    def wait(self, operation_id, condition, **values):
        def attempt():
            response = self(operation_id, **values)
            return condition(response) and response

        return wait_until(operation_id, PATIENCE, attempt, pause=0.1)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    # diffState uses the admin socket, which is only found in a run directory that no other cluster shares.
    run_dir = run_directory()
    run_dir.mkdir(parents=True)
    monkeypatch.setenv("CONCLAVE_RUN_DIR", str(run_dir))
    started = SecuredCluster(tmp_path / "c", masters=1, agents=1)
    started.hold_ca_key()
    try:
        started.start()
        started.ready(PATIENCE)
        yield started
    finally:
        print(started.tails())
        started.stop()
        shutil.rmtree(run_dir)


def test_a_standard_validator_accepts_the_file():
    validator = subprocess.check_output(["bash", TOP / "tools/dev/openapi_validator.sh"], text=True,
                                        env={**os.environ, "CONCLAVE_TOP": str(TOP)})
    subprocess.run([validator.strip(), FILE], check=True)


def test_every_route_is_described():
    rows = re.findall(r'^OPERATION\(\w+, (\w+), "([^"]+)"', (TOP / "src/net/api/operations.def").read_text(), re.M)
    assert {(method, PREFIX + path) for method, path in rows} == {entry[:2] for entry in OPERATIONS.values()}
    assert f"{PREFIX}/commands/task_kill" in DOCUMENT["paths"]


@pytest.mark.parametrize("value", [{}, {"applied": "1"}, {"applied": 1, "extra": 1}])
def test_validation_rejects_missing_mistyped_and_unknown_fields(value):
    with pytest.raises(jsonschema.ValidationError):
        validate(value, {"$ref": "#/components/schemas/http.Applied"})


def create_services(api, cluster):
    cluster.must("run", "--name", "web", "--volume", "data:/mnt", "echo $PORT | tee /mnt/file; sleep 600")
    cluster.must("run", "-d", "--name", "huge", "--cpus", "1000", "sleep 600")
    cluster.must("job", "run", "--name", "yearly", "--cron", "0 0 1 1 *", "true")
    api("runJob", name="yearly")
    api("putService", {"command": "exit 1"}, name="crashing")
    api("putServices", {"services": {"shop-db": {"command": "sleep 600", "x-stack": "shop", "x-stack-service": "db"}}})
    api.wait("getService", lambda found: any(copy["ends"] for copy in found["copies"]), name="crashing")
    api("restartService", name="huge")
    for service in api("listServices", copies=1)["services"]:
        for operation_id in ("getService", "explainService", "listEndpoints"):
            api(operation_id, name=service["name"])
    assert api("listStacks")["stacks"]
    ticket = api("beginDeployment")["ticket"]
    changed = {"command": "sleep 601", "x-stack": "shop", "x-stack-service": "db"}
    api("putService", changed, name="shop-db", source="shop", ticket=ticket, message="second")
    api("abortDeployment", {"ticket": ticket}, name="shop")
    api("rollBackStack", {}, name="shop")
    api("getStackHistory", name="shop")
    services = [{"name": "shop-db", "definition": changed}]
    number = api("submitDeployment", {"source": "shop", "services": services})["number"]
    assert api.wait("getDeployment", lambda deployment: deployment["finished"], number=number)["switched"]
    services = [{"name": "new", "definition": "command: id"}]
    number = api("submitDeployment", {"more": True, "services": services})["number"]
    api("cancelDeployment", {}, number=number)
    assert api("getDeployment", number=number)["failed_phase"] == "staging"
    api.wait("listPrometheusTargets", bool)
    api("putSecret", {"text": "value", "kind": "config"}, name="settings")
    api("getSecret", name="settings")


def create_batches(api):
    number = api("createBatch", {"task": {"command": "exit $CONCLAVE_INDEX"}, "lines": 2, "held": True})["number"]
    api("addBatchLines", {"first": 0, "lines": ["a", "b"]}, number=number)
    api("explainBatch", number=number)
    api("updateBatch", {"time_limit_ms": 600000, "max_running": 1}, number=number)
    api("releaseBatch", number=number)
    assert api.wait("getBatch", lambda batch: batch["ended"], number=number)["failures"]
    api("getBatchTask", number=number, index=api("listBatchTasks", number=number)["tasks"][-1]["index"])
    api("retryBatch", number=number)
    huge = {"command": "true", "deploy": {"resources": {"reservations": {"cpus": "1000"}}}}
    number = api("createBatch", {"task": huge, "array": "1-3"})["number"]
    for operation_id in ("explainBatch", "holdBatch", "cancelBatch", "deleteBatch"):
        api(operation_id, number=number)


def read_task_files(api):
    [task] = [task for task in api("listTasks", live=1)["tasks"] if task.get("service") == "web"]
    api.wait("readFile", lambda chunk: chunk["data"], task=task["id"], path="stdout", offset=0)
    api("downloadFile", task=task["id"], path="stdout")
    api("getLogTimestamps", task=task["id"], path="stdout")
    assert api("listFiles", task=task["id"])
    api("getTaskStatistics", task=task["id"])
    api("getTaskStatistics", task=api("getService", name="crashing")["copies"][0]["ends"][0]["task"])
    api("listSandboxes", agent=task["agent"], framework=task["framework"])
    api("getServiceUsage", service="web", agent=task["agent"], framework=task["framework"])
    api("explainFramework", framework=task["framework"])


def import_volume(api, agent):
    archive = api("exportVolume", name="data", agent=agent["id"], live="true")
    api("importVolume", archive, name="restored", agent=agent["id"], load=1, offset=0, last="true")
    api("importVolume", archive[:512], expect=202, name="partial", agent=agent["id"], load=2, offset=0)
    api("cancelVolumeImport", expect=204, name="partial", agent=agent["id"], load=2)
    [volume] = api.wait("listVolumes", lambda found: found["volumes"], name="restored")["volumes"]
    job = api("createVolumeSnapshot", {"volumes": [volume["number"]]})["job"]
    point = api.wait("getVolumeJob", lambda found: found["state"] == "done", job=job)["volumes"][0]["point"]
    api.wait("getVolumeJob", lambda found: found["state"] == "done", job=api("restoreVolume", {}, point=point)["job"])
    api("listRestorePoints")
    api("pinBackup", {"name": "kept"}, expect=409, point=point)
    api("unpinBackup", point=point)
    api("cancelVolumeBackup", number=volume["number"])
    api("deleteRestorePoint", point=point)
    api("setVolumeProtections", {"protections": [{"volume": "restored", "enabled": True, "keep": 2}]})
    api("deleteVolume", number=volume["number"])
    api("deleteUnknownReplica", expect=404, replica="none")


def configure_sites(api, directory):
    chain, key = certificate_make(directory, "kiosk.test")
    proxy_put(api.host)
    site_put(api.host, "kiosk-web", "kiosk", "kiosk.test")
    api("setAcmeSettings", {"email": "admin@kiosk.test"})
    api("putSiteCertificate", {"chain": chain.read_text(), "key": key.read_text()}, name="kiosk.test")
    api("putSiteCertificate", {"dns_hook": base64.b64encode(b"#!/bin/sh\n").decode()}, name="*.kiosk.test")
    api("renewSiteCertificate", name="*.kiosk.test")
    assert len(api("listSites")["sites"]) == 2
    api("getSite", name="kiosk.test")
    api("deleteSiteCertificate", name="*.kiosk.test")


def configure_cluster(api, agent):
    api("updateRoles", {"roles": [{"role": "shop", "weight": 2, "limit": "cpus:4", "max_services": 5}]})
    api("listRoles", role="*", waiting=1)
    api("addReservation", {"machine": agent["hostname"], "role": "shop", "resources": "cpus:1"})
    api("scheduleMaintenance", {"windows": [{"machines": [{"hostname": agent["hostname"]}], "start_ns": 2**62}]})
    api("updateConfig", {"history_tasks": 500})
    secret_hash = base64.b64encode(hashlib.sha256(b"alice:token").digest()[:16]).decode()
    api("addUser", {"name": "alice", "kind": "person", "rights": "view", "secret_hash": secret_hash})
    api("rotateToken", {"name": "alice", "secret_hash": secret_hash})
    api("createJoinToken", {"agent": True})


def read_history(api, start, agent):
    api("getUsageHistory", agent=agent["id"], since_wall_ms=0, until_wall_ms=2**41, step_ms=31 * 86_400_000)
    api("streamEvents", follow=0, last=10000)
    assert api("diffState", **{"from": start})["changes"]
    api("createSnapshot", expect=202)
    api("changePermissions", {"name": "alice", "grant": "operate"})  # The next log entry triggers the snapshot.
    snapshot = api.wait("listSnapshots", lambda found: found.get("snapshots"))["snapshots"][0]
    api("readSnapshot", index=snapshot["index"], term=snapshot["term"])
    api.wait("getSeries", lambda series: series["points"])


def remove_objects(api, agent):
    api("scaleService", {"count": 2}, name="huge")
    api("rollBackService", {"version": 1}, name="huge")
    api("stopService", name="huge", if_revision=1000, expect=412)
    api("stopService", name="huge")
    api("deleteService", name="crashing")
    api("getService", name="missing", expect=404)
    api("deleteSecret", name="settings")
    [image] = api("listImages")["images"]
    api("deleteImage", name=f"{image['name']}@{image['digest']}")
    api("removeUser", {"name": "alice"})
    api("revokeJoinToken", id=api("listJoinTokens")["tokens"][0]["id"])
    api("releaseReservation", {"machine": agent["hostname"], "role": "shop"})
    api("cancelMaintenance", {"machines": [{"hostname": agent["hostname"]}]})
    api("releaseBrake")
    for operation_id in ("drainAgent", "undrainAgent", "markAgentGone", "forgetAgent"):
        api(operation_id, {"agent_id": agent["id"]})
        api("listMachines")
        api("listAgents", find=agent["id"])


def test_the_responses_of_a_populated_cluster_match_their_schemas(cluster, tmp_path):
    api = Client(cluster.masters[0].host)
    start = api("getReadIndex")["index"]
    [agent] = api("listAgents")["agents"]
    create_services(api, cluster)
    create_batches(api)
    cluster.must("image", "push", str(empty_image(tmp_path)), "tool:1")
    read_task_files(api)
    import_volume(api, agent)
    configure_sites(api, tmp_path)
    configure_cluster(api, agent)
    read_history(api, start, agent)
    api("getRecoveryPlan", expect=409)  # The cluster has no backup target.
    api("startDrill", {"kind": "leader"}, dry_run=1)
    api("getDrill", number=1, expect=404)
    api("getOperation", number=1, expect=404)
    api("getIncident", incident=999999, expect=404)
    # Every GET operation must succeed once. An operation with required parameters needs an explicit call above.
    for operation_id, (method, _, _) in OPERATIONS.items():
        if method == "GET" and operation_id not in api.called:
            api(operation_id)
    api("listRoles")
    api("listVolumes")
    remove_objects(api, agent)


def test_operations_require_credentials_as_described(cluster):
    anonymous = cluster.at(cluster.masters[0])
    for method, path, operation in OPERATIONS.values():
        status, headers, body = request(anonymous, method, re.sub(r"\{\w+\}", "1", path), timeout=PATIENCE)
        assert (status == 401) == (operation.get("security") != []), (method, path, status)
        decode(operation["responses"][str(status)], headers, body)
