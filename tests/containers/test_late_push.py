# SPDX-License-Identifier: Apache-2.0
"""A deployment that arrives before the push of its image (docs/reference/UPDATES.md)."""

import json

import pytest
from pushed_images import archive, site_of
from rig import PATIENCE

from apart import needs_root
from cluster import wait_until

pytestmark = needs_root


class Stack:
    def __init__(self, site, name: str):
        self.site, self.name = site, name

    def up(self, image: str, services: dict, *flags: str, status: int = 0) -> str:
        quick = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
        usual = {"image": f"images.conclave/{image}", "command": ["sleep", "900"], "x-role": "shop", "deploy": quick}
        usual |= {"stop_grace_period": "0s", "x-drain": "0s"}
        file = self.site.cluster.where / f"{self.name}.json"
        defined = {name: usual | keys for name, keys in services.items()}
        file.write_text(json.dumps({"services": defined, "volumes": {"rows": {}}}))
        waiting = () if "-d" in flags or status else ("--wait", f"{PATIENCE}s")
        done = self.site.cli("up", "-p", self.name, "-f", file, *waiting, *flags, status=status)
        return done.stdout + done.stderr

    def view(self, service: str) -> dict:
        return json.loads(self.site.cli("ps", f"{self.name}-{service}", "-o", "json").stdout)

    def build(self, service: str) -> str:
        return self.site.cli("exec", "-n", f"{self.name}-{service}.1", "--", "cat", "/name", status=None).stdout

    def await_verdict(self, status: str) -> None:
        def latest() -> str:
            history = json.loads(self.site.cli("stack", "history", self.name, "-o", "json").stdout)
            return history["revisions"][0]["status"]

        wait_until(f"the revision is {status}", PATIENCE, lambda: latest() == status, 0.2)


@pytest.fixture(scope="module")
def site():
    with site_of("late_push", masters=1, agents=1) as made:
        made.push(archive("old"))
        yield made


def test_a_detached_up_warns_and_completes_when_the_image_arrives(site):
    stack, services = Stack(site, "late"), {"web": {}, "db": {"volumes": ["rows:/rows"]}}
    stack.up("old", services)
    services["migrate"] = {"command": ["true"], "restart": "no"}
    services["api"] = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    assert "warning: late-db: image images.conclave/new not found" in stack.up("new", services, "-d")

    # A command that waits for a new service gives up, and names the cause. The detached deployment keeps waiting.
    assert "image not found" in Stack(site, "typo").up("typo", {"web": {}}, status=1)
    for name in "web", "db":
        assert "conclave image push" in stack.view(name)["services"][0]["reason"]
        assert stack.build(name) == "old"

    site.push(archive("new"))
    stack.await_verdict("deployed")
    assert [stack.build(name) for name in ("web", "db", "api")] == ["new"] * 3


def test_every_other_form_is_rejected_and_a_lost_copy_ends_the_wait(site):
    stack, web = Stack(site, "strict"), {"web": {}}
    stack.up("old", web | {"spare": {}})
    for flags in (), ("-d", "--atomic"), ("-d", "--remove-orphans"):
        assert "nothing was changed" in stack.up("typo", web, *flags, status=1)

    stack.up("typo", web, "-d")
    site.cluster.must("task", "kill", stack.view("web")["copies"][0]["task"])
    stack.await_verdict("failed")
    wait_until("the old build runs again", PATIENCE, lambda: stack.build("web") == "old", 0.2)


def test_the_update_fails_if_the_image_misses_the_deadline(site):
    stack = Stack(site, "never")
    stack.up("old", {"db": {"volumes": ["rows:/rows"]}})
    task = stack.view("db")["copies"][0]["task"]
    stack.up("typo", {"db": {"volumes": ["rows:/rows"], "deploy": {"update_config": {"x-deadline": "1s"}}}}, "-d")
    stack.await_verdict("failed")
    wait_until("the rollback", PATIENCE, lambda: stack.view("db")["services"][0]["version"] == 1, 0.2)
    assert [copy["task"] for copy in stack.view("db")["copies"]] == [task]
