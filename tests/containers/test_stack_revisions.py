# SPDX-License-Identifier: Apache-2.0
"""Stack revisions through the CLI: history, rollback, `up --atomic`, `down` and overlapping pipelines."""

import json
import os
import pathlib
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from apart import enter, needs_root
from cluster import Cluster, request, wait_until
from fake_registry import FakeRegistry
from images import entry, tool
from rig import PATIENCE, WHERE
from secured import SecuredCluster

pytestmark = needs_root
QUICK = {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "0s"}}
IDLE = {"deploy": {"replicas": 0}}
AFTER_MIGRATION = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}


class Site(SecuredCluster):
    def typed(self, *words, status: int = 0, secret: str = "") -> str:
        done = self.cli(secret or self.admin, *words, status=status, timeout=3 * PATIENCE)
        return done.stdout + done.stderr

    def write(self, services: dict, **top) -> None:
        common = {"image": self.old, "stop_grace_period": "0s", "network_mode": "none", "deploy": QUICK}
        whole = {name: {**common, "command": "sleep 900", **keys} for name, keys in services.items()}
        pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}))

    def up(self, *flags, **more) -> str:
        return self.typed("up", "-p", self.name, "--wait", f"{PATIENCE}s", *flags, **more)

    def history(self) -> dict:
        return json.loads(self.must("stack", "history", self.name, "--json"))

    def statuses(self) -> list:
        return [(one["action"], one["status"]) for one in reversed(self.history()["revisions"])]

    def view(self, service: str) -> dict:
        return json.loads(self.must("ps", f"{self.name}-{service}", "--json"))

    def shell(self, service: str, line: str) -> str:
        return self.must("task", "exec", self.view(service)["copies"][0]["task"], "--", "sh", "-c", line).strip()


@pytest.fixture(scope="module")
def running():
    enter("stack_revisions")
    os.environ["no_proxy"] = "*"
    registry, made = FakeRegistry(), Site(WHERE / "c", masters=1, agents=1)
    try:
        for name in "old", "new":
            registry.push(name, name, entry("build", name.encode()))
            setattr(made, name, f"{registry.address}/{name}")
        made.registry = registry
        made.start()
        made.ready(PATIENCE)
        yield made
    finally:
        print(made.tails())
        made.stop()
        registry.close()


@pytest.fixture
def site(running, request, monkeypatch):
    running.name = f"s{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / running.name).mkdir()
    monkeypatch.chdir(WHERE / running.name)
    yield running
    running.typed("down", "-d", "-p", running.name)


def release(site, number: int, web: str = "sleep 900", migration: str = "exit 0") -> None:
    pathlib.Path("key").write_text(f"key{number}")
    shared = {"environment": {"N": str(number)}, "volumes": ["rows:/rows"]}
    services = {
        "migrate": {**shared, "command": ["sh", "-c", f"echo {number} >>/rows/log; {migration}"]},
        "web": {"environment": {"N": str(number)}, "command": ["sh", "-c", web], **AFTER_MIGRATION},
        "worker": {**shared, "secrets": ["key"]},
    }
    site.write(services, volumes={"rows": {}}, secrets={"key": {"file": "key"}})


def worker_state(site) -> list:
    return site.shell("worker", "echo $N; cat /rows/log /run/secrets/key").split()


def test_a_failed_up_names_the_rollback_which_also_undoes_down(site):
    release(site, 1)
    tool("git", "init", "-q")
    tool("git", "-c", "user.name=a", "-c", "user.email=a@b", "commit", "-q", "--allow-empty", "-m", "first")
    site.up("--message", "first & best")
    release(site, 2, web="exit 3")
    ending = site.up(status=1).splitlines()[-3:]
    name = site.name
    assert ending[0] == f"conclave: at revision 2: {name}-migrate, {name}-worker"
    assert ending[1] == f"conclave: at revision 1: {name}-web"
    said = site.typed(*ending[2].split("run: conclave ")[1].split())
    assert f"secret {name}_key is reverted from version 2 to version 1" in said
    assert worker_state(site) == ["1", "1", "2", "key1"]
    assert site.statuses() == [("up", "deployed"), ("up", "failed"), ("rollback", "deployed")]
    commit = tool("git", "rev-parse", "HEAD")[:12]
    assert re.search(rf"^1 +deployed .* admin +{commit} +first & best", site.typed("stack", "history"), re.M)
    assert "stack_rollback" in site.typed("audit")
    assert f"Stack {name} is being rolled back to revision 1" in site.typed("events", "-n", "1000")

    site.typed("down")
    assert name not in site.typed("stack", "ls") + site.typed("secret", "ls") + site.typed("ps")
    assert f"conclave secret set {name}_key FILE" in site.typed("stack", "rollback", status=1)
    assert "has its current value" in site.typed("stack", "rollback", "--from-files")
    release(site, 1)
    pathlib.Path("key").write_text("key2")
    assert site.up().count(": unchanged") == 3 and len(site.statuses()) == 4
    assert worker_state(site) == ["1", "1", "2", "key2"]
    site.typed("down", "--purge")
    assert "No revisions found" in site.typed("stack", "rollback", status=1)
    assert f"{name}_rows" in site.typed("volume", "ls")


def log_position(site) -> str:
    return re.search(r"applied (\d+)", site.typed("status"))[1]


def test_an_earlier_definition_runs_the_earlier_build(site):
    site.registry.push("moving", "good")
    site.write({"web": {"image": f"{site.registry.address}/moving"}})
    site.up()
    moment = log_position(site)
    site.registry.push("moving", "bad")
    site.up("--pull")
    assert site.shell("web", "cat /build") == "bad"
    pathlib.Path("web.yaml").write_text(site.must("inspect", "--index", moment, "web"))
    site.typed("up", "web.yaml")
    assert site.shell("web", "cat /build") == "good"


def test_an_earlier_definition_reports_a_deleted_secret(site):
    release(site, 1)
    site.up()
    inspect = "inspect", "--index", log_position(site), "worker"
    assert "warning" not in site.typed(*inspect)
    site.typed("down")
    assert f"secret {site.name}_key was deleted; to supply it again" in site.typed(*inspect)
    release(site, 2)
    site.up()
    assert "a value that was set later" in site.typed(*inspect)


def test_a_rollback_reports_a_deleted_volume(site):
    site.write({"db": {"volumes": ["rows:/rows"]}}, volumes={"rows": {}})
    site.up()
    site.typed("down")
    assert "empty volume" not in site.typed("stack", "rollback", "--plan")
    site.typed("volume", "rm", "--purge", f"{site.name}_rows")
    for flags in ["--plan"], []:
        assert f"volume {site.name}_rows was deleted" in site.typed("stack", "rollback", *flags)


def test_atomic_rolls_back_without_its_client_and_its_leader(site):
    release(site, 1)
    site.up()
    release(site, 2, migration="echo no such table; exit 1")
    said = site.up("--atomic", status=1)
    assert "no such table" in said and said.endswith("was rolled back to revision 1\n")
    release(site, 3, web="exit 3")
    site.up("--atomic", "-d")
    site.masters[0].kill()
    site.masters[0].reap()
    site.masters[0].start()
    site.ready(PATIENCE)
    expected = [("up", "failed"), ("rollback", "deployed")]
    wait_until("the rollback", PATIENCE, lambda: site.statuses()[3:] == expected, 0.3)
    assert worker_state(site) == ["1", "1", "2", "3", "key1"]
    assert site.shell("web", "echo $N") == "1"


def test_an_image_that_has_written_a_volume_is_downgraded_only_by_force(site):
    db = {"volumes": ["rows:/rows"]}
    site.write({"db": db}, volumes={"rows": {}})
    site.up()
    broken = {"depends_on": ["db"], "command": "sh -c 'exit 1'", "restart": "no"}
    site.write({"db": {**db, "image": site.new}, "web": broken}, volumes={"rows": {}})
    said = site.up("--atomic", status=1)
    assert f"{site.name}-db was not rolled back" in said and said.endswith("only partly rolled back to revision 1\n")
    assert "--force" in site.typed("stack", "rollback", "--to", "1", status=1)
    assert site.shell("db", "cat /build") == "new"
    site.typed("stack", "rollback", "--to", "1", "--force")
    assert site.shell("db", "cat /build") == "old"
    assert [one["name"] for one in site.history()["services"]] == [f"{site.name}-db"]

    site.write({"store": {**db, "image": site.new}}, volumes={"rows": {}})
    site.up("--remove-orphans")
    assert f"{site.name}-store has written to volume" in site.typed("stack", "rollback", status=1)
    site.typed("down")
    assert "--force" in site.typed("stack", "rollback", "--to", "1", status=1)
    site.typed("stack", "rollback", "--plan")


def test_atomic_pulls_every_image_before_it_stops_a_writer(site):
    def write(db: str, web: str) -> None:
        services = {"db": {"image": db, "volumes": ["rows:/rows"]}, "web": {"image": web, "depends_on": ["db"]}}
        site.write(services, volumes={"rows": {}})

    write(site.old, site.old)
    site.up()
    task = site.view("db")["copies"][0]["task"]
    write(site.new, f"{site.new}:typo")
    said = site.up("--atomic", status=1)
    assert f"{site.name}-web: the image pull failed" in said and said.endswith("was rolled back to revision 1\n")
    write(site.new, "images.conclave/typo:1")
    assert "nothing was changed" in site.up(status=1)
    assert site.view("db")["copies"][0]["task"] == task
    write(site.new, site.new)
    assert "earlier image" not in site.up("--atomic")
    write(site.old, site.old)
    assert site.up("--plan").count("returns to the earlier image") == 1
    assert f"{site.name}-web depends on {site.name}-db" in site.typed("down", "db")


def test_a_wrong_secret_from_a_file_can_be_corrected(site):
    key = pathlib.Path("key")
    web = {"secrets": ["key"], "command": ["sh", "-c", '[ "$$(cat /run/secrets/key)" = right ] && sleep 900']}
    site.write({"web": {**web, "restart": "no"}}, secrets={"key": {"file": "key"}})
    key.write_text("right")
    site.up()
    key.write_text("")
    assert "replaced with an empty value" in site.up("--plan")
    assert f"secret {site.name}_key is deleted" in site.typed("down")
    key.write_text("wrong")
    assert "conclave secret set" in site.typed("stack", "rollback", "--from-files", status=1)
    key.write_text("right")
    said = site.typed("stack", "rollback", "--from-files", status=1)
    site.typed(*re.search(r"differs from .* run: conclave (.*) FILE", said)[1].split(), "key")
    assert site.shell("web", "cat /run/secrets/key") == "right"


def test_a_rejected_rollback_withdraws_the_values_from_files(site):
    shared = f"{site.name}-shared"
    pathlib.Path("key").write_text("value")
    site.typed("secret", "set", shared, "key")
    secrets = {"key": {"file": "key"}, shared: {"external": True}}
    site.write({"web": {"secrets": list(secrets), **IDLE}}, secrets=secrets)
    site.up()
    site.typed("down")
    site.typed("secret", "rm", shared)
    assert f"{site.name}_key: create" in site.typed("stack", "rollback", "--from-files", status=1)
    assert f"{site.name}_key" not in site.must("secret", "ls")
    site.typed("secret", "set", shared, "key")
    site.typed("stack", "rollback", "--from-files")
    assert f"{site.name}_key" in site.must("secret", "ls")


def test_a_server_that_exits_with_0_fails_an_atomic_deployment(site):
    web = {"network_mode": "bridge", "ports": ["8070:80"], "restart": "on-failure"}
    site.write({"web": web})
    site.up()
    site.write({"web": {**web, "command": "sh -c 'exit 0'"}})
    assert "exited with status 0 instead of serving" in site.up("--atomic", status=1)
    assert site.shell("web", "echo alive") == "alive"
    assert "nothing serves its public ports" in site.up()


def test_down_during_a_migration_is_undone_to_the_previous_release(site):
    release(site, 1)
    site.up()
    release(site, 2, migration="sleep 900")
    site.up("-d")
    wait_until("the migration", PATIENCE, lambda: site.view("migrate")["services"][0]["running"], 0.3)
    assert f"interrupts the running job {site.name}-migrate" in site.typed("down")
    assert site.history()["rollback_to"] == 1
    site.typed("stack", "rollback", "--from-files")
    assert site.shell("web", "echo $N") == "1"


def test_a_dropped_mount_is_reported_again_after_a_rollback(site):
    site.write({"db": {"volumes": ["rows:/rows"]}}, volumes={"rows": {}})
    site.up()
    site.write({"db": {}})
    site.up("-d")
    site.typed("stack", "rollback", site.name)
    assert f"volume {site.name}_rows is removed from /rows" in site.up("-d")


def test_an_orphan_is_kept_if_an_image_was_never_pushed(site):
    db = {"volumes": ["rows:/rows"]}
    site.write({"db": db}, volumes={"rows": {}})
    site.up()
    site.write({"store": {**db, "image": "images.conclave/typo:1"}}, volumes={"rows": {}})
    assert "conclave image push" in site.up("--remove-orphans", "-d", status=1)
    assert site.shell("db", "echo alive") == "alive"


def test_a_rollback_needs_the_permissions_to_deploy_the_revision(site):
    team, other = site.user("team", "run shop in images"), site.user("other", "run blog in images")
    site.write({"web": {**IDLE, "privileged": True}})
    site.up("--role", "shop", "-d")
    site.typed("down", "-p", site.name)
    for command in "sleep 1", "sleep 2":
        site.write({"web": {**IDLE, "command": command}})
        site.up("--role", "shop", "-d", secret=team)
    assert "permission" in site.typed("stack", "rollback", site.name, "--to", "1", secret=team, status=1)
    for verb in "history", "rollback":
        assert "No revisions found" in site.typed("stack", verb, site.name, "--role", "shop", secret=other, status=1)
    assert "rolled back to revision 2" in site.typed("stack", "rollback", secret=team)
    path = f"/conclave/v1/stacks/{site.name}/rollback"
    for query, body, status in ("?dry_run=1", {}, 400), ("", {"dryrun": True}, 400), ("", {"if_revision": 1}, 412):
        headers = {"Content-Type": "application/json"}
        assert request(site.masters[0].host, "POST", path + query, json.dumps(body), headers)[0] == status


def test_an_older_pipeline_with_a_slow_build_does_not_land_last(site):
    here = pathlib.Path.cwd()
    gate = f"touch {here}/building; until [ -e {here}/go ]; do sleep 0.1; done"
    buildah = f"{shutil.which('buildah')} --root {WHERE}/layers --runroot {WHERE}/locks --storage-driver vfs"
    (here / "buildah").write_text(f'#!/bin/sh\n{gate}\nexec {buildah} "$@"\n')
    (here / "buildah").chmod(0o755)
    (here / "Dockerfile").write_text("FROM scratch\nCOPY Dockerfile /\n")
    (here / "older.yaml").write_text(json.dumps({"services": {"web": {"build": ".", **IDLE}}}))
    site.write({"web": {**IDLE, "image": site.new}})
    words = "up", "-d", "-p", site.name, "-f", "older.yaml", "--builder", "buildah"
    with ThreadPoolExecutor() as pool:
        older = pool.submit(site.cli, site.admin, *words, timeout=3 * PATIENCE, PATH=f"{here}:{os.environ['PATH']}")
        wait_until("the build", PATIENCE, (here / "building").exists)
        site.up("-d")
        (here / "go").touch()
    assert older.result().returncode == 1 and "began later" in older.result().stderr, older.result().stderr
    assert site.new in site.typed("inspect", f"{site.name}-web")


def test_a_stack_from_before_level_4_can_be_restored(site):
    cluster = Cluster(WHERE / "level3", masters=1, agents=0, master_flags=("--feature-level", "3"))
    site.write({"web": {**IDLE, "environment": {"PASSWORD": "hush0hush"}}})
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        cluster.conclave("down", "-p", "old", "--purge", status=0)
        for line in "up -p old --atomic", "stack history old", "stack rollback old":
            assert "feature level 4" in cluster.conclave(*line.split(), status=1).stderr
        assert "is ignored" in cluster.conclave("up", "-d", "-p", "old", "--message", "a", status=0).stderr
        cluster.conclave("config", "set", "level", "4", status=0)
        cluster.conclave("down", "-p", "old", status=0)
        changes = cluster.conclave("state", "diff", "1", "now", status=0).stdout
        assert "saved_version" in changes and "hush0hush" not in changes
        assert "old-web: create" in cluster.conclave("stack", "rollback", "old", status=0).stdout
    finally:
        cluster.stop()
