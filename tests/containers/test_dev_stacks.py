# SPDX-License-Identifier: Apache-2.0
"""A stack and an app of Marathon on `conclave dev`, whose agents share one network namespace."""

import functools
import types

import pytest
from apart import enter, needs_root
from cluster import wait_until
from marathon_api import CHECK, SMALL, call, deployed
from rig import PATIENCE, WHERE
from stack_hosts import Stacks, fetch, kernel_inventory, who
from testbed.external import External

pytestmark = needs_root
APP = """
services:
  web:
    image: IMAGE
    command: SERVE
    ports: ["8080:8000"]
    deploy: {placement: {constraints: [node.hostname == 127.0.0.21]}}
  db: {image: IMAGE, command: SERVE, deploy: {placement: {constraints: [node.hostname == 127.0.0.22]}}}
  stranger: {image: IMAGE, command: SERVE, networks: [other]}
networks: {other: }
"""
REPLICATED = """
services:
  db: {image: IMAGE, command: SERVE, volumes: ["rows:/rows"]}
volumes:
  rows: {x-replicated: true, x-size: 1G}
"""


def a_replicated_volume_is_a_plain_one(stacks: Stacks) -> None:
    assert "kept_rows is created as a local volume" in stacks.up("kept", REPLICATED).stderr
    assert stacks.inside("kept-db", "echo row >/rows/one; cat /rows/one") == "row\n"
    assert "SECONDARY" not in stacks.cli("volume", "ls").stdout
    assert "is not replicated" in stacks.cli("volume", "verify", "kept_rows", status=1).stderr


def an_app_runs_its_image_on_the_bridge(image: str) -> None:
    master = types.SimpleNamespace(name="m1", host="127.0.0.11")
    docker = {"image": image, "network": "BRIDGE", "portMappings": [{"containerPort": 8000, "hostPort": 0}]}
    app = {"id": "/shop/box", "args": ["httpd", "-f", "-p", "0.0.0.0:8000", "-h", "/www"], **SMALL}
    app |= {"container": {"type": "DOCKER", "docker": docker}, "healthChecks": [{**CHECK, "path": "/cgi-bin/who"}]}
    call(master, "POST", "/v2/apps", app, 201)
    deployed(master)
    (task,) = call(master, "GET", "/v2/apps/shop/box/tasks")["tasks"]
    assert task["healthCheckResults"][0]["alive"]
    assert who(task["host"], task["ports"][0])[0] == task["id"]


def test_a_stack_works_without_a_tunnel_and_clean_removes_every_rule():
    enter("test_dev_stacks")
    variables = {
        "XDG_STATE_HOME": str(WHERE / "state"),
        "HOME": str(WHERE),
        "CONCLAVE_RUN_DIR": str(WHERE / "run"),
        "CONCLAVE_ELECTION_MS": "3000",
        "no_proxy": "*",
    }
    stacks = Stacks(WHERE, images=True, hosts=functools.partial(External, variables=variables))
    try:
        stacks.cli("dev", "up")
        stacks.up("app", APP)
        for host in "127.0.0.21", "127.0.0.22", "127.0.0.23":
            assert wait_until(host, PATIENCE, functools.partial(who, host, 8080))[0].startswith("app-web.")
        with pytest.raises(ConnectionRefusedError):
            fetch("127.0.0.1", 8080)
        assert stacks.inside("app-web", "until wget -qO- db:8000/cgi-bin/who; do sleep 0.2; done").count("app-db.") == 1
        assert stacks.is_refused("app-stranger", f"{stacks.copies('app-db')[0]['network_address']}:8000")
        assert sum(line.startswith("table") and "_host" not in line for line in kernel_inventory()) == 3
        assert not any("tunnel" in line for line in kernel_inventory())
        an_app_runs_its_image_on_the_bridge(stacks.image)
        a_replicated_volume_is_a_plain_one(stacks)
    finally:
        stacks.cli("dev", "clean")
    assert kernel_inventory() == []
