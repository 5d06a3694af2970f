# SPDX-License-Identifier: Apache-2.0
"""Stacks that release 0.2.0 deployed keep their behavior after an upgrade, at each later feature level."""

import os
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))
import releases
from apart import enter, needs_root
from images import Registry
from rig import PATIENCE, WHERE
from run_cli import BINARY
from testbed import Testbed

pytestmark = needs_root

WAIT = "--wait", f"{PATIENCE}s"
SEEDS = {
    "seed": {"restart": "no", "command": ["sh", "-c", "exit 0"]},
    "failing": {"restart": "no", "command": ["sh", "-c", "exit 1"]},
    "mixed": {"restart": "no", "scale": 3},
    "web": {"depends_on": ["seed"]},
}
APP = {"x-role": "team", "restart": "no", "volumes": ["data:/mnt", "./app.conf:/app.conf"]}


class UpgradedTestbed(Testbed):
    def __init__(self, level: int, image: str):
        super().__init__(WHERE / f"level{level}", program=releases.program("16dffd8b"))
        self.level, self.image = level, image

    def stack_file(self, name: str) -> pathlib.Path:
        return WHERE / "compose.yaml"

    def up(self, stack: str, services: dict, *words, status: int = 0) -> str:
        common = {
            "image": self.image,
            "command": ["sh", "-c", "until [ -s /status ]; do sleep 1; done; exit $$(cat /status)"],
            "network_mode": "none",
            "stop_grace_period": "0s",
            "deploy": {"update_config": {"monitor": "0s"}},
        }
        volumes = {"data": None, "one": None, "two": None, "each": {"x-per-copy": True}}
        file = {"services": {key: common | own for key, own in services.items()}, "volumes": volumes}
        done = super().up(stack, file, *words, status=status)
        return done.stdout + done.stderr

    def tasks(self, name: str, *statuses: str) -> list:
        """Waits until the copies have these statuses, and returns their task IDs."""

        def settled() -> list:
            view = self.view(name)
            copies = view.get("copies", [])
            matches = view["services"][0]["phase"] == "steady" and tuple(c["status"] for c in copies) == statuses
            return [copy["task"] for copy in copies] if matches else []

        return self.until(f"{name} is {statuses}", settled)


@pytest.fixture(scope="module")
def image():
    enter("releases_upgraded_stacks")
    os.chdir(WHERE)
    (WHERE / "app.conf").write_text("setting\n")
    registry = Registry(WHERE / "registry")
    try:
        yield registry.push("app")
    finally:
        registry.node.kill()


@pytest.fixture(scope="module", params=[3, 4], ids="level{}".format)
def site(image, request):
    with UpgradedTestbed(request.param, image) as site:
        site.text("role", "set", "team", "--max-volumes", "1")
        site.up("seeds", SEEDS, "-d")
        site.up("full", {"app": APP}, *WAIT)
        for status, task in enumerate(site.tasks("seeds-mixed", "running", "running", "running")[:2]):
            site.cluster.conclave("task", "exec", task, "--", "sh", "-c", f"echo {status} >/status")
        site.tasks("seeds-mixed", "finished", "failed", "running")
        site.tasks("seeds-seed", "finished")
        site.tasks("seeds-failing", "failed")
        site.switch_program(BINARY)
        site.raise_level(site.level)
        yield site


def test_up_starts_failed_copies_and_leaves_finished_ones(site):
    seed, failing = site.tasks("seeds-seed", "finished"), site.tasks("seeds-failing", "failed")
    mixed = site.tasks("seeds-mixed", "finished", "failed", "running")
    for flag in "--plan", "-d":
        output = site.up("seeds", SEEDS, flag)
        assert {"seeds-seed: unchanged", "seeds-failing: start", "seeds-mixed: start"} <= set(output.splitlines())
        assert "rerun them with conclave up seed" in output
    assert site.tasks("seeds-failing", "failed") != failing
    assert site.tasks("seeds-mixed", "finished", "running", "running")[::2] == mixed[::2]
    site.up("seeds", SEEDS, "web", *WAIT)
    assert site.tasks("seeds-seed", "finished") == seed
    site.up("seeds", SEEDS | {"mixed": SEEDS["mixed"] | {"scale": 2}}, "-d")
    assert site.tasks("seeds-mixed", "finished", "running")[0] == mixed[0]


def test_a_finished_service_reruns_when_it_is_named_or_has_changed(site):
    def reruns(services: dict, *words) -> bool:
        before = site.tasks("seeds-seed", "finished")
        site.up("seeds", services, "-d", *words)
        return site.tasks("seeds-seed", "finished") != before

    unchanged = {"seed": SEEDS["seed"]}
    assert reruns(unchanged, "seed")
    assert not reruns(unchanged)
    site.text("restart", "seeds-seed", "-d")
    assert not reruns(unchanged)
    if site.level >= 4:  # The CLI of 0.2.0 always sends the put, and apply is frozen at level 3.
        site.program = releases.program("16dffd8b")
        rerun, site.program = reruns(unchanged), BINARY
        assert not rerun
    changed = {"seed": SEEDS["seed"] | {"environment": ["A=1"]}}
    assert reruns(changed)
    assert reruns(changed)


def test_a_service_with_a_writable_file_restarts_at_the_volume_limit(site):
    before = site.tasks("full-app", "running")
    site.text("task", "exec", "full-app", "--", "sh", "-c", "echo row >/mnt/rows")
    assert ("the same version" in site.text("restart", "full-app", *WAIT)) == (site.level == 3)
    assert site.tasks("full-app", "running") != before
    site.text("stop", "full-app", *WAIT)
    site.text("restart", "full-app", *WAIT)
    assert site.text("task", "exec", "full-app", "--", "sh", "-c", "echo >>/app.conf && cat /mnt/rows") == "row\n"
    assert "full-app: unchanged" in site.up("full", {"app": APP}, "-d")


def test_a_change_that_exceeds_the_volume_limit_is_rejected(site):
    revision = site.view("full-app")["services"][0]["revision"]
    changed = {"app": APP | {"environment": ["A=1"]}}
    for output in (
        site.up("full", changed, "--plan", status=1),
        site.up("full", changed, "-d", status=1),
        site.up("new", {"app": APP | {"volumes": ["./app.conf:/app.conf"]}}, "--plan", status=1),
        site.text("update", "full-app", "-d", "-e", "A=1", status=1),
        site.text("secret", "set", "--role", "team", "full_local_app.conf", "compose.yaml", status=1),
    ):
        assert "role team would have 2 volumes with the writable file /app.conf (limit 1)" in output
        assert ":ro" in output and "--max-volumes" in output
    assert site.view("full-app")["services"][0]["revision"] == revision
    site.up("full", {"app": APP | {"volumes": ["data:/mnt", "./app.conf:/app.conf:ro"]}}, *WAIT)


def test_the_volumes_of_one_change_count_together(site):
    def services(*sources: str, scale: int = 1) -> dict:
        return {f"s{i}": {"x-role": "few", "scale": scale, "volumes": [f"{v}:/mnt"]} for i, v in enumerate(sources)}

    site.text("role", "set", "few", "--max-volumes", "1")
    site.up("sum", services("one", "one"), "--plan")
    assert "would have 2 volumes" in site.up("sum", services("one", "two"), "-d", status=1)
    assert "with the host path" in site.up("sum", services(str(WHERE / "path"), "one"), "--plan", status=1)
    site.up("sum", services("each", "two", scale=0), "-d")
    assert "would have 2 volumes with the volume sum_each" in site.text("scale", "sum-s0", "2", "-d", status=1)
    site.text("scale", "sum-s0", "1", *WAIT)
    assert "with the volume sum_two" in site.text("scale", "sum-s1", "1", "-d", status=1)
