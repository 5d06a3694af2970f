# SPDX-License-Identifier: Apache-2.0
"""A change is applied at most once. test_every_lost_response.py extends the first test to every command."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import request, wait_until
from command_table import changing_commands
from lost_response_cases import SHORT, STORIES
from lost_responses import PATIENCE, running_site

SERVICE = {"command": "sleep 1", "deploy": {"replicas": 0}}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with running_site(tmp_path_factory.mktemp("idempotency") / "c", 0) as made:
        yield made
        assert made.hashes_agree()


def send(host, line: str, body=None, key=None, age=None) -> tuple:
    """Returns the status, and the JSON body or the error code."""
    method, path = line.split()
    given = {"Content-Type": "application/json", "Idempotency-Key": key, "Conclave-Resend-Age": age}
    headers = {name: value for name, value in given.items() if value is not None}
    status, fields, text = request(host, method, f"/conclave/v1/{path}", body and json.dumps(body), headers, PATIENCE)
    return status, json.loads(text) if status == 200 else fields["Conclave-Error"]


@pytest.mark.parametrize("case", SHORT)
def test_a_lost_response_does_not_repeat_the_change(site, case):
    site.step(SHORT[case])


def test_every_command_has_a_case_or_a_reason():
    typed = "\n".join(re.sub(r" -f \S+", "", step.command) for story in STORIES.values() for step in story)
    assert not [name for name in changing_commands() if not re.search(rf"(^|conclave ){name}( |$)", typed, re.M)]


def test_concurrent_attempts_at_all_masters_get_one_response(site):
    hosts = [master.host for master in site.masters] * 4
    with ThreadPoolExecutor(len(hosts)) as pool:
        for line, body in ("POST deployments", None), ("PUT services", {"services": {"a": SERVICE, "b": SERVICE}}):
            attempts = [pool.submit(send, host, line, body, line) for host in hosts]
            first = attempts[0].result()
            assert first[0] == 200 and all(attempt.result() == first for attempt in attempts)
    assert first[1]["services"][0]["changed"]
    metrics = request(site.leading().host, "GET", "/metrics")[2].decode()
    assert int(re.search(r"^conclave_idempotent_resends_total (\d+)", metrics, re.M)[1]) >= 22


def test_a_key_belongs_to_one_user_and_one_request(site):
    leader = site.leading()
    assert send(leader.host, "PUT services/own?dry_run=1", SERVICE, "1")[0] == 200
    assert send(leader.host, "PUT services/own", SERVICE, "1")[1]["changed"]
    assert send(leader.host, "PUT services/own", {"command": "true"}, "1") == (422, "IDEMPOTENCY_KEY_REUSED")
    assert send(leader.host, "DELETE services/own", key="1") == (422, "IDEMPOTENCY_KEY_REUSED")
    assert send(site.cluster.at(leader), "PUT services/own", SERVICE, "1")[0] == 401
    assert send(site.cluster.at(leader, site.ada), "DELETE services/own", key="1")[1]["changed"]


@pytest.mark.parametrize(("length", "age"), [(0, None), (256, None), (1, "-1"), (1, "soon")])
def test_malformed_headers_are_rejected(site, length, age):
    assert send(site.leading().host, "POST deployments", key="k" * length, age=age)[0] == 400


def test_a_secret_is_compared_with_its_sealed_version_and_not_with_a_hash(site):
    host = site.leading().host
    first = send(host, "PUT secrets/pin", {"text": "1234"}, "pin")
    assert first[0] == 200 and send(host, "PUT secrets/pin", {"text": "1234"}, "pin") == first
    assert send(host, "PUT secrets/pin", {"text": "5678"}, "pin") == (422, "IDEMPOTENCY_KEY_REUSED")
    assert send(host, "DELETE secrets/pin")[0] == 200
    assert send(host, "PUT secrets/pin", {"text": "5678"}, "pin") == first  # Nothing is left to test a guess against.


def test_a_stale_revision_does_not_match_a_recreated_service(site):
    host = site.leading().host
    assert send(host, "PUT services/again?if_revision=0", SERVICE)[1]["revision"] == 1
    assert send(host, "DELETE services/again?if_revision=1")[0] == 200
    wait_until("the new service", PATIENCE, lambda: send(host, "PUT services/again?if_revision=0", SERVICE)[0] == 200)
    assert send(host, "DELETE services/again?if_revision=1")[0] == 412


@pytest.mark.parametrize("stack", ["leader", "follower"])
def test_a_stale_revision_does_not_match_a_recreated_stack(site, stack):
    site.bash(f"conclave up -d -p {stack}; conclave down -p {stack} --purge; conclave up -d -p {stack}")
    stale, rollback = {"if_revision": 1, "to": 1, "dry_run": True}, f"POST stacks/{stack}/rollback"
    leader = site.leading()
    host = next(master.host for master in site.masters if (master is leader) == (stack == "leader"))
    site.bash(f"CONCLAVE_MASTERS={host} conclave stack history {stack}")
    assert send(host, rollback, stale)[0] == 412
    revision = send(host, f"GET stacks/{stack}/history")[1]["revisions"][0]
    assert revision["revision"] == 1 and send(host, rollback, stale)[0] == 200
    assert send(host, rollback, stale | {"if_id": revision["id"]})[0] == 200
    assert send(host, rollback, stale | {"if_id": revision["id"] - 1})[0] == 412


def test_below_level_5_keys_are_ignored_and_the_cli_does_not_resend(tmp_path):
    with running_site(tmp_path / "c", 0, "--feature-level", "4") as old:
        host = old.leading().host
        assert [send(host, "POST deployments", key="k")[1]["ticket"] for _ in range(2)] == [1, 2]
        assert "may have been applied" in old.bash("conclave config set history_tasks 5", 1, as_ada=True)
        assert [loss.second for loss in old.proxy.losses.values()] == [None]
        old.bash("eventually conclave config set level 5")
        assert send(host, "POST deployments", key="k", age="600000") == (409, "IDEMPOTENCY_KEY_EXPIRED")
