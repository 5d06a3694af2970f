# SPDX-License-Identifier: Apache-2.0
"""Nested relative mounts, implied restart policies, and the process settings that follow Docker. The cluster begins
with release 0.3.0, which deploys the stack `old`, and is then upgraded."""

import os

import pytest
import releases
from apart import enter, needs_root
from cluster import wait_until
from images import tool
from rig import PATIENCE
from run_cli import BINARY
from stack_site import ProjectTestbed, project, write

pytestmark = needs_root

DATABASE = {
    "command": ["sh", "-c", "until [ -e /tmp/exit ]; do sleep 0.3; done"],
    "healthcheck": {"test": "true", "interval": "1s", "timeout": "60s"},
    "deploy": None,
}
NEEDS_DATABASE = {"depends_on": {"db": {"condition": "service_healthy"}}}
NEEDED = {"db": DATABASE, "app": NEEDS_DATABASE}
OLD = {
    "app": {"volumes": ["./data:/data", "./other:/other:RO"], "tty": True, **NEEDS_DATABASE},
    "web": {"volumes": ["./data/public:/public", "./data/conf:/conf:ro"]},
    "tool": {"volumes": ["./data/tool:/tool"], "profiles": ["tools"]},
    "db": DATABASE,
}


@pytest.fixture(scope="module")
def site():
    released = releases.program("bd81eba4")
    enter("test_file_meanings")
    with ProjectTestbed(released) as site:
        project("old", {"data/conf/site": "one"})
        site.up(OLD)
        site.switch_program(BINARY)
        site.plan_at_level_3 = site.up(OLD, "--plan")
        project("level3", {})
        site.up(NEEDED, "-d")
        site.raise_level(4)
        yield site


def test_corrections_wait_for_the_next_version(site):
    project("old", {})
    assert "nested mounts require feature level 4" in site.plan_at_level_3
    for plan in site.plan_at_level_3, site.up(OLD):
        assert plan.count(": unchanged") == 3 and "take effect when the service is next changed" in plan
    plan = site.up({key: own | {"environment": ["A=1"]} for key, own in OLD.items()}, "--plan")
    assert "+ tty: true" in plan and "/other:ro" in plan and "condition: any" in plan and "subpaths" not in plan


def test_a_stack_that_this_release_deployed_at_level_3_is_unchanged_at_level_4(site):
    project("level3", {})
    assert site.up(NEEDED, "--plan").count(": unchanged") == 2
    site.down()


def test_an_existing_inner_volume_stays_until_it_is_merged(site):
    project("old", {})
    services = {"app": {"volumes": ["./data:/data"]}, "web": {"volumes": ["./data/public:/public"]}}
    site.sh("app", "echo outer >/data/a")
    site.sh("web", "echo inner >/public/b")
    site.down()
    assert "the existing volume old_local_data__public stays mounted; to merge it" in site.up(services)
    assert site.sh("web", "cat /public/b") == ["inner"]
    site.down()
    os.makedirs("merged/public")
    for volume, directory in ("old_local_data", "merged"), ("old_local_data__public", "merged/public"):
        site.text("volume", "save", volume, f"{volume}.tar")
        tool("tar", "--numeric-owner", "-xpf", f"{volume}.tar", "-C", directory)
        site.text("volume", "rm", volume)
    wait_until("both are gone", PATIENCE, lambda: "old_local_data" not in site.text("volume", "ls"), 0.2)
    tool("tar", "--numeric-owner", "-cf", "merged.tar", "-C", "merged", ".")
    site.text("volume", "load", "old_local_data", "merged.tar", "--machine", "a1")
    assert "stays mounted" not in site.up(services)
    site.sh("web", "echo new >>/public/b")
    assert site.sh("app", "cat /data/a /data/public/b") == ["outer", "inner", "new"]


def test_nested_mounts_share_writes_and_keep_their_data_when_the_file_changes(site):
    project("nested", {})
    services = {
        "web": {"volumes": ["./data/public:/public:ro"]},
        "db": {"volumes": ["./data/deep/db:/db"], "user": "70"},
        "app": {"volumes": ["./data:/data", "./data/public/:/again"], "user": "1000", "profiles": ["late"]},
    }
    site.up(services)
    site.sh("db", "echo row >/db/rows")
    assert site.up(services, "--profile", "late").count(": unchanged") == 2
    line = "cp /data/deep/db/rows /data/new; ln /data/new /data/public/page; cat /again/page; stat -c %u /data/deep/db"
    assert site.sh("app", line) == ["row", "70"]
    assert site.sh("web", "cat /public/page; touch /public/x 2>&- || echo read-only") == ["row", "read-only"]
    assert "upgrade the client" in site.text("update", "nested-db", "-e", "A=1", status=None, program=site.released)
    site.down()
    site.up({"db": services["db"]})
    assert site.sh("db", "cat /db/rows") == ["row"]
    site.up({"db": {"volumes": ["./data:/db"]}})
    assert site.sh("db", "cat /db/public/page") == ["row"]


def test_an_older_client_keeps_the_layout_of_a_volume(site):
    project("layout", {"data/conf/site": "one", "data/state": "one", "tree/top": "one"})
    inner = ["./data/my db:/db", "./data/public:/public:ro", "./data/conf:/conf:ro", "./data/state:/state"]
    services = {"app": {"volumes": ["./data:/data", "./tree:/tree:ro"]}, "db": {"volumes": [*inner, "./tree/a:/a"]}}

    def check() -> None:
        assert site.sh("db", "cat /db/rows /public/page /conf/site /state /a/b") == ["new"] * 5
        assert site.sh("app", "cat /tree/top /tree/a/b") == ["one", "new"]

    site.up(services)
    site.sh("app", "cd /data; echo new | tee 'my db/rows' public/page conf/site state")
    site.sh("db", "echo new >/a/b")
    site.down(program=site.released)
    said = site.up(services, program=site.released)
    check()
    assert "/db stays a nested mount" in said
    first = site.task("db")
    site.up(services, program=site.released)
    assert site.task("db") == first

    # Without revisions and after a restart, only the volume itself has the layout.
    site.down("--purge")
    site.switch_program(BINARY)
    site.up(services, program=site.released)
    check()
    assert "stays mounted" not in site.up(services)
    check()
    site.down()


def test_an_older_client_keeps_mounts_that_were_never_nested_separate(site):
    project("flat", {"data/conf/site": "one"})
    mounts = ["./data:/data", "./data/conf:/conf:ro", "./data/db:/db"]
    site.up({"app": {"volumes": mounts}}, program=site.released)
    site.sh("app", "echo row >/db/rows; touch /data/changed")
    site.down(program=site.released)
    write({"data/conf/site": "two"})
    assert "nested mount" not in site.up({"app": {"volumes": [*mounts, "./data/new:/new"]}}, program=site.released)
    assert site.sh("app", "cat /db/rows /conf/site; test ! -e /data/new") == ["row", "two"]
    site.down()


def test_a_nested_mount_is_kept_while_its_agent_is_down(site):
    project("away", {})
    services = {"app": {"volumes": ["./data:/data"]}, "db": {"volumes": ["./data/db:/db"]}}
    site.up(services)
    site.sh("db", "echo row >/db/rows")
    site.down("--purge")
    for agent in site.cluster.agents:
        agent.kill()
        agent.reap()
    site.up(services, "-d", program=site.released)
    site.switch_program(BINARY)
    assert site.sh("db", "cat /db/rows") == ["row"]
    site.down()


def test_edits_arrive_beside_a_database_and_overwrite_nothing(site):
    project("edits", {f"src/{name}": "one" for name in ("main", "gone", "state", "site.conf", "pg/.gitkeep")})
    services = {
        "db": {"volumes": ["./src/pg:/pg"], "user": "70"},
        "web": {"volumes": ["./src/site.conf:/site.conf:ro"], "depends_on": ["db"]},
        "app": {"volumes": ["./src:/src"], "user": "1000", "depends_on": ["web"]},
    }
    site.up(services)
    assert site.sh("db", "ls -A /pg; echo row >/pg/rows") == []
    site.sh("app", "echo written >/src/state")
    write({"src/main": "two", "src/site.conf": "two", "src/lib/new": "two"})
    os.remove("src/gone")
    assert "edits-db: unchanged" in site.up(services)
    line = "cd /src; test ! -e gone; touch lib/new; cat main lib/new state pg/rows; echo more >>site.conf"
    assert site.sh("app", line) == ["two", "two", "written", "row"]
    assert site.sh("web", "cat /site.conf") == ["two", "more"]
    write({"src/state": "two"})
    assert "changed by a copy: state\n" in site.up(services)
    site.sh("app", "echo written >/src/main; echo written >/src/lib/new")
    site.text("rollback", "edits-app", "--wait", f"{PATIENCE}s")
    assert site.sh("app", "cd /src; cat gone state main lib/new") == ["one", "written", "written", "written"]


def test_a_fresh_checkout_does_not_remove_the_files_of_a_database(site):
    project("checkout", {f"src/{name}": "one" for name in ("main", "db/key", "db/rows", "static/page")})
    services = {"app": {"volumes": ["./src:/src", "./src/db:/db", "./src/static:/static"]}}
    site.up(services)
    site.sh("app", "echo row >/db/journal")
    for name in "db/key", "db/rows", "static/page":
        os.remove(f"src/{name}")
    site.up(services)
    assert site.sh("app", "ls /db; ls /static") == ["journal", "key", "rows"]


def test_a_partial_upload_keeps_the_files_of_the_outer_mount(site):
    project("partial", {f"src/{name}": "one" for name in ("lib/main", "static/page", "static/gone")})
    services = {"app": {"volumes": ["./src:/src"], "profiles": ["all"]}, "web": {"volumes": ["./src/static:/static"]}}
    site.up(services, "--profile", "all")
    write({"src/large": "x" * 600_000, "src/static/page": "two"})
    os.remove("src/static/gone")
    site.up(services, "web")
    assert site.sh("app", "cd /src; cat lib/main static/*") == ["one", "two"]
    os.remove("src/static/page")
    site.up({"web": services["web"]})
    assert site.sh("app", "cd /src; cat lib/main") == ["one"]


def test_a_link_is_followed_only_within_the_volume(site):
    project("links", {"outside/file": "host"})
    services = {"app": {"volumes": ["./data:/data"]}}
    site.up(services)
    site.sh("app", f"cd /data; mkdir v1; echo one >v1/page; ln -s v1 current; ln -s {os.getcwd()}/outside out")
    site.up(services | {key: {"volumes": [f"./data/{key}:/mnt"]} for key in ("current", "out")}, "-d")
    assert site.sh("current", "cat /mnt/page") == ["one"]
    wait_until("it fails", PATIENCE, lambda: "out of the volume" in site.text("why", "links-out", status=None), 0.3)
    site.down()


def test_mounts_stay_separate_if_nothing_is_written_or_they_need_several_machines(site):
    project("apart", {"conf/a/file": "one"})
    assert "subpaths" not in site.up({"app": {"volumes": ["./conf:/conf:ro", "./conf/a:/a:ro"]}}, "--plan")
    first, second = ({"placement": {"constraints": [f"node.hostname == {name}"]}} for name in ("a1", "a2"))
    for deploy in second, {"mode": "global"}:
        services = {"a": {"volumes": ["./d:/d"], "deploy": first}, "b": {"volumes": ["./d/b:/b"], "deploy": deploy}}
        plan = site.up(services, "--plan")
        assert "subpaths" not in plan and "run on one machine" in plan


def test_a_database_that_a_migration_needs_healthy_restarts(site):
    project("restarts", {})
    once = {"command": ["true"], "deploy": None}
    needs = {"migrate": {"condition": "service_completed_successfully"}, "seed": {"condition": "service_started"}}
    site.up({"db": DATABASE, "migrate": once | NEEDS_DATABASE, "seed": once, "app": {"depends_on": needs}})
    first = site.task("db")
    site.sh("db", "touch /tmp/exit", status=None)
    wait_until("a new copy", PATIENCE, lambda: site.task("db") != first, 0.2)
    site.task("seed", "finished")


def test_only_a_derived_restart_policy_outlasts_its_cause(site):
    project("derived", {})
    stated = {"deploy": {"restart_policy": {"condition": "any", "x-growth-percent": 200}}}
    site.up({"db": DATABASE, "stated": stated, "app": NEEDS_DATABASE}, "-d")
    plan = site.up({"db": DATABASE, "stated": {"deploy": None}}, "--plan")
    assert "derived-db: unchanged" in plan and "derived-stated: unchanged" not in plan
    site.down()


def test_the_process_is_set_up_as_in_docker(site):
    project("process", {"script": "#!/bin/sh\necho executed"})
    os.chmod("script", 0o755)
    line = "test -t 0 && echo $$TERM $$HOSTNAME $$(grep Groups /proc/self/status) $$(/script) >/tmp/seen; exec sh"
    terminal = {"command": ["sh", "-c", line], "tty": True, "user": "7:8", "hostname": "box", "configs": ["script"]}
    reader = {"command": ["sh", "-c", "timeout 1 cat; echo $$? >/tmp/seen; exec cat"], "stdin_open": True}
    site.up({"terminal": terminal | {"tmpfs": "/tmp"}, "reader": reader}, configs={"script": {"file": "script"}})
    for key, expected in ("terminal", "xterm box Groups: 8 executed"), ("reader", "143"):
        assert site.sh(key, "until [ -s /tmp/seen ]; do sleep 0.1; done; cat /tmp/seen") == expected.split()
    assert site.sh("reader", "cat /.dockerenv; readlink /etc/mtab") == ["/proc/mounts"]


def test_from_level_6_the_volumes_record_has_its_layout(site):
    site.raise_level(6)
    project("record", {})
    services = {"app": {"volumes": ["./data:/data", "./data/db:/db"]}}
    site.up(services)
    site.sh("app", "echo row >/db/rows")
    site.down("--purge")
    for agent in site.cluster.agents:
        agent.kill()
        agent.reap()
    site.up(services, "-d", program=site.released)
    site.switch_program(BINARY)
    assert site.sh("app", "cat /db/rows") == ["row"]
