# SPDX-License-Identifier: Apache-2.0
"""What x-failover does without a power cut: the files that it rejects, and the images on standby machines."""

import json
import os
import pathlib

import pytest
from apart import enter, needs_root
from cluster import request, wait_until
from fake_registry import Answer, FakeRegistry
from images import tool
from rig import PATIENCE, WHERE
from rollout_rig import Rollouts

pytestmark = needs_root


@pytest.fixture(scope="module")
def running():
    enter("failover_stacks")
    os.environ["no_proxy"] = "*"
    with Rollouts("c", masters=1, agents=3) as made:
        yield made


@pytest.fixture
def site(running, tmp_path_factory, monkeypatch):
    directory = WHERE / tmp_path_factory.mktemp("s").name
    directory.mkdir()
    monkeypatch.chdir(directory)
    yield running
    running.cli("down", "-d", "-p", directory.name, status=None)


def up(site, *flags, failover=True, status=0, **keys) -> str:
    web = {"image": site.first, "command": ["sleep", "600"], "network_mode": "none", "stop_grace_period": "0s"}
    web = {**web, "x-drain": "0s", "deploy": {"update_config": {"monitor": "0s"}}, **keys}
    stack = {"x-failover": failover, "services": {"web": web}, "volumes": {"data": {}}}
    pathlib.Path("compose.yaml").write_text(json.dumps(stack))
    return site.cli("up", *(() if failover else ("-p", pathlib.Path.cwd().name)), *flags, status=status)


def outage(site) -> dict:
    """What the loss of its machine would do to the service of this stack."""
    report = json.loads(site.cluster.conclave("doctor", "--survives", "-o", "json", status=None).stdout)
    outages = [outage for machine in report["machines"] for outage in machine.get("outages", [])]
    return next((outage for outage in outages if outage.get("service") == f"{pathlib.Path.cwd().name}-web"), {})


def test_a_file_that_can_never_fail_over_changes_nothing(site):
    pinned = {"placement": {"constraints": ["node.hostname == a1"]}}
    assert "match only one machine" in up(site, deploy=pinned, status=1)
    assert "host path /srv/uploads cannot fail over" in up(site, volumes=["/srv/uploads:/up"], status=1)
    assert pathlib.Path.cwd().name not in site.cli("ps")
    up(site, "--plan", volumes=["/srv/uploads:/up:ro"])
    up(site, "--plan", volumes=["/srv/uploads:/up"], **{"x-shared-paths": ["/srv/uploads"]})
    up(site, "--plan", deploy=pinned, **{"x-failover": False})
    pathlib.Path("typo.yaml").write_text(json.dumps({"x-failvoer": True, "services": {"web": {"image": site.first}}}))
    assert "x-failvoer: this key is ignored" in site.cli("up", "--plan", "-f", "typo.yaml")
    plan = up(site, "--plan", volumes=["data:/data"])
    assert "data (5G)" in plan and "x-exclusive" in plan and "is created as a local volume" in plan


def test_the_report_says_when_a_failover_needs_the_registry(site):
    image = site.image("conditional")
    up(site, failover=False, image=image)
    assert outage(site)["pulls"] == image and "ms" in outage(site) and "x-failover: true" in outage(site)["remedy"]


def test_a_standby_that_cannot_pull_breaks_the_promise(site):
    image = site.image("vanishing")
    up(site, failover=False, image=image)
    site.registry.before = lambda path: Answer(status=404) if "vanishing" in path else None
    up(site, image=image, deploy={"update_config": {"order": "stop-first", "monitor": "0s"}})
    wait_until("the pull has failed", PATIENCE, lambda: "cannot pull image" in outage(site).get("why", ""), 0.2)
    assert "ms" not in outage(site)


def test_a_private_image_is_kept_for_a_failover_without_its_registry(site):
    private = FakeRegistry("ada:secret")
    private.push("app", "private")
    pathlib.Path("auth").write_text(json.dumps({"auths": {private.address: {"auth": private.authorization}}}))
    site.cli("secret", "set", "login", "auth")
    up(site, image=f"{private.address}/app", **{"x-pull-secret": "login"})
    old = site.serving("web")
    wait_until("a standby has the image", PATIENCE, lambda: "ms" in (found := outage(site)) and "pulls" not in found)
    private.close()
    for agent in site.cluster.agents:
        call = json.dumps({"type": "PRUNE_IMAGES", "prune_images": {}})
        assert request(f"{agent.host}:5051", "POST", "/api/v1", call, timeout=PATIENCE)[0] == 200
    (host,) = old.values()
    site.cli("agent", "gone", host, "--force")
    assert host not in site.replaced("web", old).values()


def test_without_drbd_a_named_volume_is_rejected_and_the_volume_of_an_image_is_an_alarm(site):
    tool("ip", "address", "add", "10.78.0.1/24", "dev", "lo")
    with Rollouts("no-drbd", masters=1, agents=2, net="10.78.0") as hosts:
        assert "requires DRBD on two machines" in up(hosts, volumes=["data:/data"], status=1)
        up(hosts, image=hosts.image("cache", Volumes={"/data": {}}))
        row = hosts.until("web", lambda row: row.get("reason_code") == "FAILOVER_AT_RISK")
        assert row["ready"] == 1 and "ms" not in outage(hosts)
        assert "Install drbd-utils" in outage(hosts)["remedy"]


@pytest.mark.parametrize("source", ["image", "file"])
def test_scaling_to_one_copy_with_a_temporary_volume_is_an_alarm(site, source):
    keys = {"image": site.image("cache", Volumes={"/data": {}})} if source == "image" else {"volumes": ["/data"]}
    name = f"{pathlib.Path.cwd().name}-web"
    up(site, deploy={"replicas": 2, "update_config": {"monitor": "0s"}}, **keys)
    site.cli("scale", name, "1")
    row = site.until("web", lambda row: "temporary" in row.get("reason", ""))
    assert row["reason_code"] == "FAILOVER_AT_RISK" and "ms" not in outage(site)
    assert f"conclave restart {name}" in outage(site)["remedy"]

    site.cli("restart", name)
    if source == "file":
        wait_until("the remedy names the file", PATIENCE, lambda: "deploy.replicas" in outage(site).get("remedy", ""))
        up(site, deploy={"replicas": 1, "update_config": {"monitor": "0s"}}, **keys)
    wait_until("the copy has a volume", PATIENCE, lambda: "temporary" not in outage(site).get("why", "temporary"))


def test_scaling_to_one_copy_without_volumes_keeps_the_promise(site):
    up(site, deploy={"replicas": 2, "update_config": {"monitor": "0s"}})
    site.cli("scale", f"{pathlib.Path.cwd().name}-web", "1")
    wait_until("the copy would be replaced", PATIENCE, lambda: "ms" in outage(site))
