# SPDX-License-Identifier: Apache-2.0
"""The leader runs a deployment without its client. `./dev campaign deployment-kills` tries every point of failure."""

import concurrent.futures
import functools
import json
import re
import signal
import subprocess

import pytest
from deployment_kills import (
    QUICK,
    SERVER,
    STORIES,
    Stack,
    Story,
    kill_leader_in_each_phase,
    next_deployment,
    restart,
    run_killed,
    shop,
    slow_commits,
)
from marks import needs_root
from run_cli import TOP
from testbed import PATIENCE, Testbed, isolate, until

pytestmark = needs_root
SMALL = "cpus:8;mem:1000;disk:8192"
IDLE = {"image": "IMAGE", "network_mode": "none", "deploy": {"replicas": 0}}


@pytest.fixture(scope="module")
def where():
    return isolate("leader_deployments")


@pytest.fixture(scope="module")
def bed(where):
    with Testbed(where / "c", images=True) as made:
        yield made


def verdict(bed: Testbed, number: int, **options: str) -> dict:
    def has_ended() -> dict | None:
        status = bed.get(f"deployments/{number}", **options)
        return None if status["status"] == "running" else status

    return until("the verdict", has_ended)


def submit(bed: Testbed, intent: dict, **options: str) -> dict:
    started = bed.api("POST", "deployments/submit", intent, status=200, **options).json()
    return verdict(bed, started["number"], **options)


def slow_to_stop(bed: Testbed, story: Story) -> Stack:
    """Its database ignores the stop signal, so a deployment stays in the stopping phase until the test kills it."""
    stack, file = Stack(bed, Story("")), shop(1)
    file["services"]["db"] |= {"stop_signal": "SIGWINCH", "stop_grace_period": "10m"}
    stack.write(file, "first")
    bed.cli("up", cwd=stack.directory)
    stack.story, stack.old = story, stack.settled()
    stack.write(story.file, "second")
    return stack


def stopping_await(bed: Testbed, stack: Stack) -> str:
    """Returns the task that does not stop."""
    until("the stop", lambda: bed.get(f"services/{stack.name}-db")["services"][0]["stopped"])
    return bed.get(f"services/{stack.name}-db")["copies"][0]["task"]


def test_a_rename_completes_after_an_interruption(bed):
    stack = slow_to_stop(bed, STORIES["rename"])
    with stack.spawn() as client:
        task = stopping_await(bed, stack)
        until("the client sees the stop", lambda: "waiting for copies" in client.stderr.readline())
        client.send_signal(signal.SIGINT)
        assert "continues in the background" in client.stderr.read()
    assert "phase: stopping" in bed.text("stack", "show", stack.name)
    assert "phase: stopping" in bed.text("why", f"{stack.name}-web")
    bed.cli("task", "kill", "--grace", "0", task)
    end = stack.settled()
    assert set(end["services"]) == {"store", "migrate", "web"} and bed.copies(f"{stack.name}-store")
    assert end["kept volumes"]["rows"] and end["secret"] == 2


def test_a_failure_before_the_switch_releases_everything(bed):
    stack, number = slow_to_stop(bed, STORIES["rename"]), next_deployment(bed)
    with stack.spawn() as client:
        task = stopping_await(bed, stack)
        assert stack.observe()["secret"] == 2
        bed.api("POST", f"deployments/{number}/cancel", {}, status=200)
        errors = client.communicate(timeout=PATIENCE)[1]
    assert client.returncode == 1 and "has changed no definition" in errors, errors
    assert verdict(bed, number)["failed_phase"] == "stopping"
    bed.cli("task", "kill", "--grace", "0", task, status=None)
    stack.ends_as(stack.old)


def test_a_colleagues_stop_is_not_undone(bed):
    stack, number = slow_to_stop(bed, STORIES["rename"]), next_deployment(bed)
    with stack.spawn() as client:
        task = stopping_await(bed, stack)
        client.kill()
    names = [f"{stack.name}-{key}" for key in ("db", "web")]
    stop = {"source": stack.name, "services": [{"name": name, "stop": True} for name in names]}
    assert submit(bed, stop)["status"] == "succeeded"
    bed.cli("task", "kill", "--grace", "0", task)
    assert verdict(bed, number)["failure_status"] == 412
    assert all(bed.get(f"services/{name}")["services"][0]["stopped"] for name in names)


def test_a_rollback_does_not_deploy_a_staged_secret(bed):
    stack = Stack(bed, Story(""))
    bed.cli("down", cwd=stack.directory)
    file = shop(2)
    file["services"]["db"] |= {"stop_signal": "SIGWINCH", "stop_grace_period": "10m"}
    stack.write(file, "deployed")
    bed.cli("up", cwd=stack.directory)
    stack.write(shop(3, "store"), "staged")
    stack.story = STORIES["rename"]
    with stack.spawn() as client:
        task = stopping_await(bed, stack)
        client.kill()
    bed.cli("stack", "rollback", stack.name, "--to", "1", "--detach")
    bed.cli("task", "kill", "--grace", "0", task)
    assert '"1"' in stack.settled()["services"]["web"][1]
    assert bed.shell(f"{stack.name}-web", "cat /run/secrets/key").stdout == "deployed"


def sized(megabytes: int, replicas: int | None = None) -> dict:
    deploy = QUICK["deploy"] | {"resources": {"reservations": {"memory": f"{megabytes}M"}}}
    return {"image": "IMAGE", "deploy": deploy | ({"replicas": replicas} if replicas else {})}


def deploy_database(
    bed: Testbed, key: str, release: int, *flags: str, status: int = 0, migration: str = "true", **changes: object
) -> None:
    environment = {"environment": {"RELEASE": release}}
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    database = SERVER | sized(600) | environment | {"volumes": ["rows:/data"], "depends_on": migrated}
    services = {key: database | changes, "migrate": QUICK | sized(300) | environment | {"command": migration}}
    text = json.dumps({"services": services, "volumes": {"rows": {}}})
    bed.stack_file("shop").write_text(text.replace("IMAGE", bed.image))
    bed.cli("compose", "up", "-d", "--remove-orphans", *flags, cwd=bed.stack_file("shop").parent, status=status)


def fill_with_workers(bed: Testbed) -> None:
    """One copy fits beside the database, and two more wait."""
    bed.up("ads", {"services": {"worker": SERVER | sized(300, 3)}}, "-d", "--role", "ads")
    until("the worker", lambda: bed.copies("ads-worker"))


def test_a_waiting_service_does_not_take_what_a_deployment_frees(where):
    with Testbed(where / "full", images=True, resources=SMALL) as bed:
        deploy = functools.partial(deploy_database, bed)
        deploy("db", 1, "--wait", volumes=["/data"])
        fill_with_workers(bed)
        deploy("db", 2, "--wait", "-V", volumes=["/data"])
        deploy("store", 3, "--wait")
        deploy("broken", 4, "--atomic", status=1, command="false")
        until("the database after the rollback", lambda: bed.copies("shop-store"))
        deploy("web", 5, "--wait", volumes=[], **sized(300, 2))
        assert len(bed.copies("shop-web")) == 2 and len(bed.copies("ads-worker")) == 1
        bed.cli("stack", "rollback", "shop")  # The database needs the memory of the copies that are to be removed.
        assert bed.copies("shop-store") and len(bed.copies("ads-worker")) == 1
        bed.down("shop")
        until("the freed memory", lambda: len(bed.copies("ads-worker")) == 3)


def test_a_new_leader_keeps_what_a_deployment_has_freed(where):
    def is_migrating() -> bool:
        return any(task["id"] == migration for task in bed.get("tasks?live=1")["tasks"])

    def has_finished() -> bool:
        bed.cli("task", "exec", migration, "--", "sh", "-c", ": > /dev/shm/go", status=None)
        return not is_migrating()

    migration = "shop-migrate.run-2"
    with Testbed(where / "full-three", masters=3, images=True, resources=SMALL) as bed:
        deploy_database(bed, "db", 1, "--wait")
        fill_with_workers(bed)
        waits = "sh -c 'until [ -e /dev/shm/go ]; do sleep 0.1; done'"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            client = pool.submit(deploy_database, bed, "store", 2, "--wait", migration=waits)
            until("the migration", is_migrating)
            restart(bed, bed.leading())
            until("the end of the migration", has_finished)
            client.result()
        assert bed.copies("shop-store") and len(bed.copies("ads-worker")) == 1
        bed.down("shop")
        until("the freed memory", lambda: len(bed.copies("ads-worker")) == 3)


def test_overlapping_starts_start_a_service_once(bed):
    stack = Stack(bed, STORIES["compose-start"])
    start = {"source": stack.name, "services": [{"name": f"{stack.name}-db", "action": "start"}]}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert {one["status"] for one in pool.map(submit, [bed] * 8, [start] * 8)} == {"succeeded"}
    assert bed.get(f"services/{stack.name}-db")["services"][0]["version"] == 1


def test_a_canceled_restart_does_not_leave_its_job_disabled(bed):
    job = {"image": bed.image, "network_mode": "none", "command": "sleep 900", "x-schedule": {"cron": "0 0 1 1 *"}}
    bed.api("PUT", "services/nightly", job | {"stop_signal": "SIGWINCH", "stop_grace_period": "10m"}, status=200)
    bed.cli("job", "run", "nightly")
    until("the run", lambda: bed.get("services/nightly")["services"][0]["status"] == "running")
    intent = {"services": [{"name": "nightly", "action": "recreate"}]}
    number = bed.api("POST", "deployments/submit", intent, status=200).json()["number"]
    until("the stop", lambda: bed.get("services/nightly")["services"][0]["stopped"])
    bed.api("POST", f"deployments/{number}/cancel", {}, status=200)
    assert verdict(bed, number)["failed_phase"] == "deploying"
    assert not bed.get("services/nightly")["services"][0]["stopped"]


def test_a_client_is_killed_right_after_its_request(bed):
    stack = Stack(bed, STORIES["compose-down"])
    status, _, changes = run_killed(stack, 3)
    assert status == -signal.SIGKILL and [one.rpartition("/")[2] for one in changes] == ["deployments", "submit"]
    until("the removal", lambda: not stack.observe()["services"] and not stack.observe()["kept volumes"])


def test_the_manuals_request_deploys_a_migration_after_its_snapshot(bed):
    manual = (TOP / "docs/reference/SERVICES-API.md").read_text()
    example = re.search(r"^curl .*/deployments/submit -d '[^']*'", manual, re.MULTILINE)[0]
    example = example.replace("127.0.0.11", bed.masters[0].host).replace("busybox:1.37", bed.image)
    for schema in 1, 2:
        response = subprocess.check_output(example.replace("echo 2", f"echo {schema}"), shell=True)
        status = verdict(bed, json.loads(response)["number"])
        assert (status["status"], status["revision"]) == ("succeeded", schema), status
    assert len(status["report"]["snapshots"]) == 1
    assert bed.shell("shop-web", "cat /data/schema").stdout == "2\n"
    bed.cli("stack", "rollback", "shop", "--with-data")
    assert bed.shell("shop-web", "cat /data/schema").stdout == "1\n"


def test_definitions_that_exceed_one_command_are_staged(bed):
    def file(release: int) -> str:
        shared = json.dumps(IDLE | {"environment": {"RELEASE": release, "TEXT": "x" * 20_000}})
        return f"x-shared: &shared {shared}\nservices:\n" + "".join(f"  s{n}: *shared\n" for n in range(60))

    for release in 1, 2:
        number = next_deployment(bed)
        bed.up("large", file(release), "-d")
        status = verdict(bed, number)
        assert (status["status"], status["revision"]) == ("succeeded", release), status
        assert [one["version"] for one in status["services"]] == [release] * 60


def test_every_leader_continues_a_deployment(where):
    with Testbed(where / "three", masters=3, images=True) as bed:
        stack, number = Stack(bed, STORIES["renew-idle"]), next_deployment(bed)
        with slow_commits(bed), stack.spawn() as client:
            phases, status = kill_leader_in_each_phase(bed, number)
            errors = client.communicate(timeout=3 * PATIENCE)[1]
        assert client.returncode == 0 and phases and len(status["report"]["snapshots"]) == 1, (errors, status)
        end = stack.settled()
        assert end["kept volumes"] == {"rows": True, "cache": False} and '"2"' in end["services"]["web"][1]


def test_a_deployment_has_only_the_permissions_of_its_user(where):
    with Testbed(where / "teams", images=True, tls=True) as bed:
        bed.user("ada", "run red in images", "view")
        for role in "red", "blue":
            bed.up(role, {"services": {"a": IDLE, "b": IDLE}}, "--role", role)
        stops = [{"name": name, "stop": True} for name in ("red-a", "blue-a")]
        status = submit(bed, {"services": stops}, user="ada")
        assert (status["failed_phase"], status["failure_status"]) == ("checking", 403), status
        assert not any(one["stopped"] for one in bed.get("services")["services"])
        bed.user("eve", "run green in images")
        guess = {"services": [{"name": "blue-a", "stop": True, "if_revision": 99}]}
        assert b"already used" in bed.api("POST", "deployments/submit", guess, status=403, user="eve").body
        bed.up("shared", {"services": {"a": IDLE}})
        bed.api("POST", "deployments/submit", {"source": "shared", "more": True}, status=200, user="eve")
        assert bed.get("services/shared-a")["services"][0].get("stack_phase") != "staging"
        errors = bed.cli("compose", "-p", "blue", "restart", user="ada", status=None)
        assert errors.returncode and "accepted" not in errors.stderr and "permission" in errors.stderr, errors.stderr


def test_below_level_6_an_interrupted_client_names_what_is_left(where):
    with Testbed(where / "old", images=True, master_flags=("--feature-level", "5")) as bed:
        stack = slow_to_stop(bed, STORIES["rename"])
        with stack.spawn() as client:
            until("the removal", lambda: bed.get(f"services/{stack.name}-db")["services"][0]["status"] == "removing")
            client.send_signal(signal.SIGINT)
            errors = client.communicate(timeout=PATIENCE)[1]
        assert "run the command again" in errors and "was accepted" not in errors, errors
