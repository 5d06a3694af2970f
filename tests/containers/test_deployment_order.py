# SPDX-License-Identifier: Apache-2.0
"""A rejected deployment changes nothing, and of overlapping changes the one that began last wins."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import pytest
from apart import needs_root
from buildah_store import builder_set_up
from fake_registry import FakeRegistry
from testbed import PATIENCE, Testbed, isolate, until
from testbed.busybox import BUSYBOX

pytestmark = needs_root
IDLE = {"network_mode": "none", "deploy": {"replicas": 0}}
QUICK = {"network_mode": "none", "stop_grace_period": "0s", "deploy": {"update_config": {"monitor": "0s"}}}
UP = "compose", "up", "-d"


@pytest.fixture(scope="module")
def bed():
    where = isolate("deployment_order")
    builder_set_up(where)
    gate = 'touch "$GATE.reached"; until [ -e "$GATE" ]; do sleep 0.05; done'
    script = f'#!/bin/sh\nif [ -n "$GATE" ]; then {gate}; fi\nexec {shutil.which("buildah")} "$@"\n'
    (where / "bin/buildah").write_text(script)
    (where / "bin/buildah").chmod(0o755)
    os.environ["CONCLAVE_BUILDER"] = "buildah"
    with Testbed(where / "c", images=True) as made:
        yield made


def checkout(bed: Testbed, stack: str, release: str, services: dict | None = None, **top) -> pathlib.Path:
    """A project directory. By default, it builds an image that differs for each release."""
    here = bed.where / release / stack
    here.mkdir(parents=True)
    (here / "Dockerfile").write_text(f"FROM scratch\nCOPY Dockerfile /{release}\n")
    (here / "compose.yaml").write_text(json.dumps({"services": services or {"web": {"build": ".", **IDLE}}, **top}))
    return here


def unbuilt(bed: Testbed, command: str, **keys) -> dict:
    return {"web": {"image": bed.image, "command": command, **IDLE, **keys}}


def wanted(bed: Testbed, service: str) -> dict:
    return next(one for one in bed.api("GET", f"services/{service}").json()["versions"] if one["wanted"])["spec"]


@contextlib.contextmanager
def slow_build(bed: Testbed, here: pathlib.Path, status: int, command=(*UP, "--build")):
    """Runs a deployment whose build lasts until the end of the block."""
    with bed.spawn(*command, cwd=here, GATE=str(here / "gate")) as slow:
        try:
            until("the build", (here / "gate.reached").exists)
            yield
        finally:
            (here / "gate").touch()
        errors = slow.communicate(timeout=PATIENCE)[1]
    assert slow.returncode == status and ("began later" in errors) == bool(status), errors


def test_a_slow_one_off_build_does_not_move_the_tag(bed):
    older, newer = checkout(bed, "run", "1"), checkout(bed, "run", "2")
    shutil.copy(BUSYBOX, older / "true")
    (older / "Dockerfile").write_text("FROM scratch\nCOPY true /\n")
    with slow_build(bed, older, 0, ("compose", "run", "--build", "--rm", "web", "/true")):
        bed.cli(*UP, "--build", cwd=newer)
        image = wanted(bed, "run-web")["image"]
    bed.cli(*UP, "--no-build", cwd=newer)
    assert wanted(bed, "run-web")["image"] == image


def test_a_rejected_build_does_not_move_the_tag(bed):
    older, newer = checkout(bed, "tags", "1"), checkout(bed, "tags", "2")
    with slow_build(bed, older, status=1):
        bed.cli(*UP, "--build", cwd=newer)
        image = wanted(bed, "tags-web")["image"]
    bed.cli(*UP, "--no-build", cwd=newer)
    assert wanted(bed, "tags-web")["image"] == image
    assert "tags-web:<none>" in bed.text("image", "ls")
    bed.cli("compose", "create", "--build", cwd=older)
    bed.cli(*UP, "--no-build", cwd=newer)
    assert wanted(bed, "tags-web")["image"] != image


@pytest.mark.parametrize(
    "stack, command",
    [
        ("whole", "stack rollback --to 1"),
        ("single", "rollback web"),
        ("removed", "compose down"),
        ("updated", "update web --env A=1"),
    ],
)
def test_a_slow_deployment_does_not_overwrite_a_later_command(bed, stack, command):
    for release in "12":
        here = checkout(bed, stack, release, unbuilt(bed, release))
        bed.cli(*UP, cwd=here)
    with slow_build(bed, checkout(bed, stack, "3"), status=1):
        bed.cli(*command.split(), cwd=here)


def commit(*checkouts: pathlib.Path, message: str) -> None:
    """Gives the directories the same git commit."""
    git = ["git", "-c", "user.name=ada", "-c", "user.email=ada@example.org"]
    dates = dict.fromkeys(("GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"), "2020-01-01T00:00:00Z")
    for here in checkouts:
        subprocess.run([*git, "init", "-q"], cwd=here, check=True)
        subprocess.run([*git, "commit", "-qm", message, "--allow-empty"], cwd=here, check=True, env=os.environ | dates)


def test_an_unchanged_file_or_a_dependent_does_not_overtake_a_deployment(bed):
    def services(command: str) -> dict:
        worker = {"image": bed.image, "command": command, "depends_on": ["web"], **IDLE}
        return {"web": {"build": ".", **IDLE}, "worker": worker}

    cron, colleague = checkout(bed, "cron", "1", services("1")), checkout(bed, "cron", "2", services("2"))
    commit(cron, colleague, message="first")
    commit(colleague, message="change the worker")
    bed.cli(*UP, cwd=cron)
    image = wanted(bed, "cron-web")["image"]
    with slow_build(bed, checkout(bed, "cron", "3", services("1")), 0, (*UP, "--build", "web")):
        bed.cli(*UP, cwd=cron)
        bed.cli(*UP, "worker", cwd=colleague)
    assert wanted(bed, "cron-web")["image"] != image


def test_a_build_that_changes_nothing_overtakes_a_deployment(bed):
    here = checkout(bed, "rebuilt", "1")
    bed.cli(*UP, cwd=here)
    image = wanted(bed, "rebuilt-web")["image"]
    with slow_build(bed, checkout(bed, "rebuilt", "2"), status=1):
        assert "rebuilt-web: unchanged" in bed.text(*UP, "--build", cwd=here)
    assert wanted(bed, "rebuilt-web")["image"] == image


def test_a_new_commit_overtakes_the_deployments_of_other_commits_once(bed):
    here, pipeline, other, last = (checkout(bed, "commits", release) for release in "1234")
    commit(here, pipeline, other, last, message="first")
    bed.cli(*UP, cwd=here)
    commit(here, pipeline, message="second")
    with slow_build(bed, pipeline, status=0):
        bed.cli(*UP, cwd=here)
    commit(here, message="third")
    with slow_build(bed, other, status=1):
        bed.cli(*UP, cwd=here)
    with slow_build(bed, last, status=0):
        bed.cli(*UP, cwd=here)


def test_an_api_client_can_protect_an_unchanged_service(bed):
    here = checkout(bed, "api", "1", unbuilt(bed, "1"))
    bed.cli(*UP, cwd=here)
    with slow_build(bed, checkout(bed, "api", "2"), status=1):
        ticket = bed.api("POST", "deployments", status=200).json()["ticket"]
        bed.api("PUT", f"services/api-web?ticket={ticket}&claim=1", wanted(bed, "api-web"), status=200)


def test_scaling_and_one_off_commands_do_not_overtake_a_deployment(bed):
    sleeper = {"image": bed.image, "command": "sleep 900", **QUICK}
    here = checkout(bed, "daily", "1", {"web": sleeper, "tool": {**sleeper, "depends_on": ["web"]}})
    bed.cli(*UP, "web", cwd=here)
    with slow_build(bed, checkout(bed, "daily", "2"), status=0):
        bed.cli("compose", "run", "--rm", "tool", "true", cwd=here, stdin="")
        bed.cli("scale", "daily-web", 0)
        bed.cli("stop", "daily-web")


def test_a_deployment_wins_if_an_earlier_one_lands_after_its_plan(bed):
    done = bed.where / "done"
    orphan = {"command": f"sh -c 'trap : TERM; until [ -e {done} ]; do sleep 0.1; done'", "stop_grace_period": "60s"}
    bed.up("late", {"services": {**unbuilt(bed, "1"), "orphan": orphan}})
    with slow_build(bed, checkout(bed, "late", "2"), status=0):
        later = bed.spawn(*UP, "--remove-orphans", cwd=checkout(bed, "late", "3", unbuilt(bed, "last")))
        until("the orphan's stop", lambda: bed.json("ps", "late-orphan")["services"][0]["stopped"])
    done.touch()
    errors = later.communicate(timeout=PATIENCE)[1]
    assert later.returncode == 0, errors
    assert "last" in wanted(bed, "late-web")["command"]


@pytest.mark.parametrize("stack, command", [("kept", UP), ("keptplain", ("up", "-p", "keptplain"))])
def test_a_service_that_is_not_built_keeps_the_build_that_lands_meanwhile(bed, stack, command):
    api = {"api": {"build": ".", "image": "localhost/api", **IDLE}}
    bed.cli(*command, "--build", cwd=checkout(bed, stack, "1", api))
    first = wanted(bed, f"{stack}-api")["image"]
    earlier, later = checkout(bed, stack, "2", api), checkout(bed, stack, "3", api | {"web": {"build": ".", **IDLE}})
    with contextlib.ExitStack() as later_build:
        with slow_build(bed, earlier, 0, (*command, "--build")):
            later_build.enter_context(slow_build(bed, later, 0, command))
        second = wanted(bed, f"{stack}-api")["image"]
    assert wanted(bed, f"{stack}-api")["image"] == second != first


def test_a_service_that_is_not_pulled_keeps_the_pull_that_lands_meanwhile(bed):
    with contextlib.closing(FakeRegistry()) as registry:
        services = {"api": {"image": f"{registry.address}/app", **IDLE}, "web": {"build": ".", **IDLE}}
        earlier, later = checkout(bed, "keptpull", "1", services), checkout(bed, "keptpull", "2", services)
        registry.push("app", "1")
        bed.cli(*UP, "api", cwd=earlier)
        second = registry.push("app", "2")["digest"]
        with contextlib.ExitStack() as later_build, slow_build(bed, earlier, 0, (*UP, "--pull", "always")):
            later_build.enter_context(slow_build(bed, later, 0))
        assert bed.json("ps", "keptpull-api")["services"][0]["digest"] == second


def test_a_rejected_pull_does_not_move_the_tag(bed):
    with contextlib.closing(FakeRegistry()) as registry:
        web = {"image": f"{registry.address}/app", **IDLE}
        good = checkout(bed, "pulls", "1", {"web": web})
        bad = checkout(bed, "pulls", "2", {"web": {**web, "secrets": ["no"]}}, secrets={"no": {"external": True}})
        first = registry.push("app", "1")["digest"]
        bed.cli(*UP, cwd=good)
        second = registry.push("app", "2")["digest"]
        for words, here, status, digest in [
            ("up -d --pull always", bad, 1, first),
            ("run --pull always web true", bad, 1, first),
            ("run --pull always web true", good, 0, second),
        ]:
            bed.cli("compose", *words.split(), cwd=here, status=status, stdin="")
            bed.cli(*UP, cwd=good)
            assert bed.json("ps", "pulls-web")["services"][0]["digest"] == digest, words


def test_a_rejected_deployment_keeps_secrets_and_orphans(bed):
    def release(number: str, names: str, size: int, **others) -> pathlib.Path:
        services = unbuilt(bed, "true", secrets=list(names)) | others
        here = checkout(bed, "files", number, services, secrets={name: {"file": "value"} for name in names})
        (here / "value").write_text(number * size)
        return here

    bed.cli(*UP, cwd=release("1", "a", 1, orphan={"image": bed.image, **IDLE}))
    before, too_large = bed.json("secret", "ls"), release("2", "abcd", 450_000)
    for words in "up -p files --remove-orphans", "compose up -d --remove-orphans", "compose run web", "up -p files":
        assert "1,500 KB" in bed.text(*words.split(), cwd=too_large, status=1, stdin="")
        assert bed.json("secret", "ls") == before, words
        bed.cli("ps", "files-orphan")


@pytest.mark.parametrize("stack, command", [("plain", "scale web 2 --wait 60s"), ("docker", "compose scale web=2")])
def test_a_scale_that_is_overtaken_fails(bed, stack, command):
    nowhere = {"replicas": 0, "placement": {"constraints": ["node.hostname==absent"]}}
    here = checkout(bed, stack, "1", unbuilt(bed, "true", deploy=nowhere))
    bed.cli(*UP, cwd=here)
    with bed.spawn(*command.split(), cwd=here) as waiting:
        until("the new count", lambda: bed.json("ps", f"{stack}-web")["services"][0]["count"] == 2)
        bed.cli("scale", f"{stack}-web", 0)
        errors = waiting.communicate(timeout=PATIENCE)[1]
    assert waiting.returncode == 1 and "superseded" in errors, errors
