# SPDX-License-Identifier: Apache-2.0
"""Every view agrees about a site that keeps exiting, and about a copy on a dead machine.

tests/unit/test_service_verdict.c has the time limits, such as the uptime that ends the problem."""

import json

import pytest
from apart import enter, needs_root
from cluster import request
from rig import WHERE
from silent_site import PartitionTestbed
from stack_hosts import image_make

pytestmark = needs_root
COMMON = {"restart": "always", "stop_signal": "SIGKILL", "x-drain": "0s"}


@pytest.fixture(scope="module")
def site():
    enter("test_service_views")
    with PartitionTestbed(1, 600) as cluster:
        cluster.image = image_make()
        yield cluster


def deploy(site, stack: str, services: dict) -> None:
    path = WHERE / f"{stack}.yaml"
    path.write_text(json.dumps({"services": {k: COMMON | {"image": site.image} | v for k, v in services.items()}}))
    site.must("up", "-d", "-p", stack, "-f", path)


def shell(line: str, **keys) -> dict:
    return {"command": ["sh", "-c", line], **keys}


def row(site, name: str) -> dict:
    return site.get(f"services/{name}")["services"][0]


def problems(site) -> set:
    return {one["name"] for one in site.get("services")["services"] if one["trouble"]}


def metrics(site) -> str:
    return request(site.leading().host, "GET", "/metrics/services")[2].decode()


def test_a_site_that_has_finished_has_a_problem(site):
    services = {
        "site": shell("true", ports=["8084:80"], restart="on-failure"),
        "once": shell("true", ports=["8085:80"], restart="no"),
        "worker": shell("true", restart="on-failure"),
    }
    deploy(site, "quit", services)
    site.until("all have finished", lambda: all(row(site, f"quit-{key}")["status"] == "finished" for key in services))
    assert problems(site) == {"quit-site"}
    assert row(site, "quit-site")["reason_code"] == "EXITED_BUT_PUBLIC"
    site.must("down", "-p", "quit")


def test_a_site_that_keeps_exiting_has_a_problem(site):
    serve = "httpd -p 80; sleep 2"
    services = {
        "port": shell(serve, ports=["8081:80"]),
        "route": shell(serve, expose=["80"], labels=["traefik.http.routers.site.rule=Host(`site.example`)"]),
        # Each run outlasts the window, so its failures never add up to a crash loop.
        "error": shell(f"{serve}; exit 1", ports=["8082:80"], deploy={"restart_policy": {"window": "1s"}}),
        "worker": shell("sleep 2"),
        "pair": shell(
            f"{serve}; case $$MESOS_TASK_ID in *pair.1.*) sleep 3600; esac", ports=["8083:80"], deploy={"replicas": 2}
        ),
    }
    deploy(site, "loop", services)

    def all_have_exited_twice() -> bool:
        copies = site.get("services?copies=1")["copies"]
        return len({copy["service"] for copy in copies if len(copy["ends"]) >= 2}) == len(services)

    site.until("each service has exited twice", all_have_exited_twice)
    failing = {"loop-port", "loop-route", "loop-error"}
    assert problems(site) == failing
    assert row(site, "loop-port")["reason_code"] == "KEEPS_EXITING"
    site.until("it also fails while it runs", lambda: row(site, "loop-error")["reason_code"] == "KEEPS_EXITING")
    assert "3 IN TROUBLE" in site.cli("status", status=None).stdout
    assert "loop-port is failing" in site.must("why", "loop-port")
    assert "keeps becoming unavailable" in site.must("ps")
    assert "failing" in site.must("stack", "ls")
    assert 'conclave_service_trouble{service="loop-port"} 1\n' in metrics(site)
    site.until("the cluster itself is healthy", lambda: site.cli("status", status=None).returncode == 0)

    site.leading().kill()
    assert problems(site) == failing

    deploy(site, "loop", {key: own | shell("httpd -f -p 80") for key, own in services.items()})
    site.until("the corrected services have no problem", lambda: not problems(site))
    site.must("down", "-d", "-p", "loop")


def test_no_view_shows_a_copy_on_a_dead_machine_as_up(site):
    check = {"test": "true", "interval": "1s", "timeout": "60s"}
    deploy(site, "shop", {"db": shell("sleep 3600", healthcheck=check)})

    def container(*flags) -> tuple:
        shown = json.loads(site.must("compose", "-p", "shop", "ps", "--format", "json", *flags))
        return shown["State"], shown["Health"], shown["Status"].split()[0]

    site.until("it is ready", lambda: row(site, "shop-db")["ready"])
    assert container() == ("running", "healthy", "Up")
    site.power_off(site.agents[0])
    site.until("it has a problem", lambda: "shop-db" in problems(site))
    assert container() == ("running", "", "Unconfirmed")
    assert "unconfirmed(1)" in site.must("compose", "ls", "--filter", "name=shop")
    for words in ("ps",), ("why", "shop-db"), ("stack", "ls"), ("stack", "show", "shop"):
        assert "running (1 unconfirmed)" in site.must(*words), words
    assert "healthy" not in site.must("ps", "shop-db")
    assert 'conclave_service_copies_unconfirmed{service="shop-db"} 1\n' in metrics(site)

    site.must("config", "set", "agent_timeout_ms", "1000")
    site.until("the agent is unreachable", site.unreachable)
    assert container("--all") == ("dead", "", "Dead")
    assert "dead(1)" in site.must("compose", "ls", "--all", "--filter", "name=shop")
    assert "shop-db" in problems(site)
