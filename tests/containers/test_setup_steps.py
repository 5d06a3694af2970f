# SPDX-License-Identifier: Apache-2.0
"""A service that others need healthy, and that exits with status 0, runs once if it is a setup step and restarts if it
is a server. Each test runs at feature level 4, where the leader decides that, and at level 5, where apply does."""

import os
import pathlib

import pytest
from apart import enter, needs_root
from cluster import wait_until
from rig import PATIENCE
from run_cli import BINARY
from stack_site import ProjectTestbed, project

pytestmark = needs_root

PLAIN = {"deploy": None}
CHECK = {"healthcheck": {"test": "test -e /tmp/ready", "interval": "300ms", "timeout": "60s", "retries": 1000}}
SHARED = {"volumes": ["work:/data"]}
VOLUMES = {"work": {}}


def exiting(first: str = "true", **keys) -> dict:
    """A service that is healthy after `first`, and exits with status 0 once /data/exit exists."""
    line = f"{first}; touch /tmp/ready; until [ -e /data/exit ]; do sleep 0.2; done"
    return PLAIN | CHECK | SHARED | {"command": ["sh", "-c", line]} | keys


def needing(*names: str) -> dict:
    return PLAIN | SHARED | {"depends_on": {name: {"condition": "service_healthy"} for name in names}}


def view(site, key: str) -> dict:
    return site.view(f"{pathlib.Path.cwd().name}-{key}")


def has_problem(site, key: str) -> bool:
    return bool(view(site, key)["services"][0].get("trouble"))


def await_restarts(site, key: str, count: int) -> None:
    wait_until(f"{key} restarts", PATIENCE, lambda: len(view(site, key)["copies"][0].get("ends", [])) > count, 0.2)


@pytest.fixture(scope="module")
def cluster():
    enter("test_setup_steps")
    os.environ["CONCLAVE_FEATURE_LEVEL"] = "4"
    with ProjectTestbed(BINARY) as site:
        yield site


@pytest.fixture(scope="module", params=[4, 5], ids=["level4", "level5"])
def level(cluster, request):
    cluster.raise_level(request.param)
    return request.param


@pytest.fixture
def site(cluster, level):
    yield cluster
    cluster.text("down", "-d", "-p", pathlib.Path.cwd().name)


def test_only_a_setup_step_stays_finished(site, level):
    project(f"kinds{level}", {})
    steps = {
        "step": exiting("echo run >>/data/runs", network_mode="host"),  # The cluster listens in this namespace.
        "stated": exiting(restart="no"),
    }
    servers = {
        "tcp": exiting("httpd -p 8000"),
        "unix": exiting("syslogd -O /dev/null; until [ -e /dev/log ]; do sleep 0.1; done"),
        "always": exiting(restart="always"),
    }
    others = {"app": needing(*steps), "client": needing(*servers, "db"), "db": exiting("httpd -p 8000", restart="no")}
    site.up(steps | servers | others, "-d", volumes=VOLUMES)
    site.task("client")
    site.sh("app", "touch /data/exit")
    for key in servers:
        await_restarts(site, key, 1)
    site.switch_program(BINARY)
    await_restarts(site, "always", 2)
    assert site.sh("app", "cat /data/runs") == ["run"]
    assert [view(site, key)["services"][0]["status"] for key in (*steps, "db")] == ["finished"] * 3
    assert [key for key in (*steps, "app", "db") if has_problem(site, key)] == ["db"]


def test_a_worker_in_a_file_for_swarm_restarts(site, level):
    project(f"swarm{level}", {})
    site.up({"worker": exiting(), "app": needing("worker") | {"deploy": {"replicas": 1}}}, "-d", volumes=VOLUMES)
    site.sh("app", "touch /data/exit")
    await_restarts(site, "worker", 1)


@pytest.mark.parametrize("command", ["compose", "update", "restart", "stop"])
def test_a_step_that_is_run_again_may_exit_before_it_is_healthy(site, level, command):
    project(f"{command}{level}", {})
    services = {"step": exiting("echo run >>/data/runs; test ! -e /data/exit || exit 0"), "app": needing("step")}
    site.up(services, "-d", volumes=VOLUMES)
    site.sh("app", "touch /data/exit")
    first = site.task("step", "finished")
    if command == "update":
        services = {key: own | {"environment": ["A=1"]} for key, own in services.items()}
        site.up(services, "--atomic", volumes=VOLUMES)
    elif command == "compose":
        site.text("compose", "up", "-d")
    else:
        if command == "stop":
            site.text("stop", f"stop{level}-step")
        site.text("restart", f"{command}{level}-step", "--wait", f"{PATIENCE}s")
    assert site.task("step", "finished") != first
    assert site.sh("app", "cat /data/runs") == ["run", "run"]
    assert not has_problem(site, "step") and not has_problem(site, "app")
    assert "condition" not in site.up(services, "--plan", volumes=VOLUMES)


def test_compose_accepts_the_exit_of_a_step_with_a_restart_policy(site, level):
    project(f"stated{level}", {})
    site.up({"step": exiting("test ! -e /data/exit || exit 0", restart="no"), "app": needing("step")}, "-d",
            volumes=VOLUMES)
    site.sh("app", "touch /data/exit")
    first = site.task("step", "finished")
    site.text("compose", "up", "-d", "--wait")
    assert site.task("step", "finished") != first


def test_a_completed_step_does_not_block_a_service_that_also_needs_a_slow_one(site, level):
    project(f"slow{level}", {})
    services = {"step": exiting("echo run >>/data/runs"), "db": PLAIN | CHECK | SHARED, "app": needing("step", "db")}
    site.up(services | {"shell": needing("step")}, "-d", volumes=VOLUMES)
    site.sh("shell", "touch /data/exit")
    site.task("step", "finished")
    site.text("task", "exec", site.task("db", "starting", "unhealthy"), "--", "touch", "/tmp/ready")
    assert site.sh("app", "cat /data/runs") == ["run"]
    assert view(site, "app")["services"][0]["version"] == 1
