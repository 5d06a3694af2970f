# SPDX-License-Identifier: Apache-2.0
"""x-exclusive as its users meet it: in files, apps, plans, answers and metrics.
tests/campaigns/exclusive.py has the faults, and mode h of the simulator the terms of the lease."""

from apart import needs_root
from cluster import wait_until
from exclusive_site import EXCLUSIVE, ask, frozen, lease_ms, metric, serving, up
from rig import PATIENCE

pytest_plugins = ["exclusive_site"]
pytestmark = needs_root


def test_a_copy_that_loses_the_masters_has_not_failed(site):
    name = f"{site.name}-db"
    site.write({"db": {**EXCLUSIVE, "x-exclusive-lease": "4s", "sh": "true"}})
    up(site)
    first, master = serving(site, name), site.cluster.masters[0]
    master.kill()
    master.reap()
    exit_file = f"a?/containers/*/{first['fence']}.*/exit"
    wait_until("the shim's end", PATIENCE, lambda: list(site.cluster.where.glob(exit_file)))
    master.start()
    site.cluster.ready(PATIENCE)
    second = serving(site, name, but=first["task"])
    assert second["failures"] == 0
    assert "The task's lease expired, so the host killed it" in second["ends"][0]["message"]


def test_only_false_ends_it(site):
    name = f"{site.name}-db"
    site.write({"db": {**EXCLUSIVE, "sh": "true"}})
    up(site)
    site.write({"db": {"sh": "true"}})
    said = up(site)
    assert "unchanged" in said
    assert "remains exclusive unless you set x-exclusive: false" in said
    site.write({"db": {"sh": "true", "x-exclusive": False}})
    assert "x-exclusive" in up(site)
    assert lease_ms(site, name) is None
    assert "unchanged" in up(site)
    assert metric(site, "conclave_leases") == 0


def test_a_client_that_does_not_know_the_key_does_not_end_it(site):
    for keys, wanted in (EXCLUSIVE, 8000), ({"user": "daemon"}, 8000), ({"x-exclusive": False}, None):
        body = {"command": "sleep 600", "deploy": {"replicas": 0}, **keys}
        assert ask(site, "PUT", "/conclave/v1/services/plain", body)[0] == 200
        assert lease_ms(site, "plain") == wanted
    site.text("update", "plain", "--set", "x-exclusive=true")
    assert lease_ms(site, "plain") == 15000
    assert "between 2s and 1m" in site.text("update", "plain", "--set", "x-exclusive-lease=2m", status=None)
    site.text("update", "plain", "--set", "x-exclusive=false")
    assert lease_ms(site, "plain") is None


def test_an_app_of_marathon_says_it_with_a_label(site):
    def put(**labels):
        app = {"id": "/app", "cmd": "exec sleep 600", "user": "root", "labels": labels}
        return ask(site, "PUT", "/v2/apps/app?force=true&partialUpdate=false", app)

    assert put(CONCLAVE_EXCLUSIVE="true")[0] == 201
    first = serving(site, "app")
    assert put(other="label")[0] == 200
    assert int(serving(site, "app", but=first["task"])["fence"]) > int(first["fence"])
    status, text = put(CONCLAVE_EXCLUSIVE="banana")
    assert status == 422
    assert "CONCLAVE_EXCLUSIVE" in text
    assert put(CONCLAVE_EXCLUSIVE="false")[0] == 200
    assert lease_ms(site, "app") is None
    site.text("down", "app")


def test_a_run_of_a_job_has_a_fence_and_a_batch_is_refused(site):
    site.text("job", "run", "--name", "once", "--set", "x-exclusive=true", "echo fence $CONCLAVE_FENCE")
    run = site.when("once", lambda view: view["services"][0]["status"] == "finished")["copies"][0]
    assert site.output(run["task"]).split()[1].isdigit()
    refused = site.cluster.conclave("batch", "run", "--set", "x-exclusive=true", "true", status=None)
    assert refused.returncode != 0
    assert "x-exclusive" in refused.stderr


def test_the_wait_outlasts_agent_gone_and_why_explains_it(site):
    """It comes last, because its agent does not return."""
    name = f"{site.name}-db"
    site.write({"db": {**EXCLUSIVE, "x-exclusive-lease": "12s", "sh": "true"}})
    up(site)
    first = serving(site, name)
    with frozen(site, first):
        site.text("agent", "gone", first["agent"], "--force")
        assert f"an exclusive copy may still be running on {first['host']}" in site.text("why", name)
        assert f"waiting for the lease on {first['host']} to expire" in site.text("ps", name)
        serving(site, name, but=first["task"])
