# SPDX-License-Identifier: Apache-2.0
"""A stack on `conclave dev`, whose agents share one network namespace."""

import functools

import pytest
from apart import enter, needs_root
from cluster import wait_until
from rig import PATIENCE, WHERE
from run_cli import run_cli
from stack_hosts import Stacks, fetch, image_make, kernel_inventory, who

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


def test_a_stack_works_without_a_tunnel_and_clean_removes_every_rule():
    enter("test_dev_stacks")
    variables = {
        "XDG_STATE_HOME": str(WHERE / "state"),
        "HOME": str(WHERE),
        "CONCLAVE_RUN_DIR": str(WHERE / "run"),
        "CONCLAVE_ELECTION_MS": "3000",
        "no_proxy": "*",
    }
    stacks = Stacks(functools.partial(run_cli, variables=variables, timeout=3 * PATIENCE), image_make())
    try:
        stacks.cli("dev", "up")
        stacks.up("app", APP)
        for host in "127.0.0.21", "127.0.0.22", "127.0.0.23":
            assert wait_until(host, PATIENCE, functools.partial(who, host, 8080))[0].startswith("app-web.")
        with pytest.raises(ConnectionRefusedError):
            fetch("127.0.0.1", 8080)
        assert stacks.inside("app-web", "until wget -qO- db:8000/cgi-bin/who; do sleep 0.2; done").count("app-db.") == 1
        assert stacks.is_refused("app-stranger", f"{stacks.copies('app-db')[0]['network_address']}:8000")
        assert sum(line.startswith("table") for line in kernel_inventory()) == 3
        assert not any("tunnel" in line for line in kernel_inventory())
    finally:
        stacks.cli("dev", "clean")
    assert kernel_inventory() == []
