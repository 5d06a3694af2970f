# SPDX-License-Identifier: Apache-2.0
"""Host paths in stacks, and the keys that a service gets from the others. tests/unit/test_host_paths.c has the
variants of placement. Both agents see the same files, so the tests ask where a copy runs."""

import contextlib
import json
import os
import shutil

import pytest
from apart import enter, needs_root
from cluster import wait_until
from fuse_directory import fuse_directory
from rig import PATIENCE, WHERE
from test_stacks import ALONE, ComposeTestbed

pytestmark = needs_root

IDLE = {**ALONE, "sh": ""}


def older_write(site, version: str) -> None:
    mount = {"type": "bind", "source": f"{WHERE}/older/data", "target": "/data", "bind": {"create_host_path": False}}
    site.write({"db": {**ALONE, "sh": f"echo {version}", "volumes": [mount]}})


@pytest.fixture(scope="module")
def running():
    """The stack `older` runs since before the cluster had feature level 3."""
    enter("host_mounts")
    with ComposeTestbed(master_flags=("--feature-level", "2")) as made:
        (WHERE / "older" / "data").mkdir(parents=True)
        with contextlib.chdir(WHERE / "older"):
            older_write(made, "1")
            made.up("-p", "older")
            made.plan_at_level_2 = made.text("up", "--plan", "-p", "older")
        made.text("config", "set", "level", "3", status=None)  # a released program has no such level
        yield made


@pytest.fixture
def site(running, request, monkeypatch):
    """Each test has a directory, whose name is that of its stack. Its host paths lie in it."""
    name = f"t{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / name).mkdir()
    monkeypatch.chdir(WHERE / name)
    monkeypatch.setattr(running, "up", lambda *words, **more: ComposeTestbed.up(running, "-p", name, *words, **more))
    running.name, running.data = name, WHERE / name / "data"
    yield running
    running.text("down", "-d", "-p", name)


def copies(site, name: str, key: str = "host") -> list:
    return [copy[key] for copy in site.view(f"{site.name}-{name}")["copies"]]


def why_awaited(site, name: str, words: str) -> None:
    wait_until(words, PATIENCE, lambda: words in site.text("why", f"{site.name}-{name}", status=None), 0.2)


def on(host: str) -> dict:
    return {"deploy": {"placement": {"constraints": [f"node.hostname == {host}"]}}}


def homes(site) -> list:
    rows = json.loads(site.cluster.conclave("volume", "ls", "-o", "json", status=0).stdout)["volumes"]
    return [(row["name"], row["machine"]) for row in rows if row["name"].startswith(f"{WHERE / site.name}/")]


def test_a_single_copy_stays_with_its_path_and_stops_first_and_its_readers_follow(site):
    def write(version: int) -> None:
        db = {**ALONE, "sh": f"while :; do echo {version} >>/data/rows; sleep 0.1; done"}
        backup = {**IDLE, "volumes": [f"{site.data}:/data:ro"], "deploy": {"replicas": 2}}
        everywhere = {**backup, "deploy": {"mode": "global"}}
        site.write({"db": {**db, "volumes": [f"{site.data}:/data"]}, "backup": backup, "everywhere": everywhere})

    site.data.mkdir()
    write(1)
    said = site.up()
    home = copies(site, "db")
    write(2)
    site.up()
    assert copies(site, "db") == home and copies(site, "backup") == 2 * home
    assert len(set(copies(site, "everywhere"))) == 2
    assert "so it is pinned to its first machine" in said and "so it runs on the same machine as db" in said
    assert "the stack remains pinned to that machine" in site.text("down", "-p", site.name)
    write(3)
    site.up()
    assert copies(site, "db") == home and homes(site) == [(str(site.data), *home)]
    wait_until("the third version", PATIENCE, lambda: "3" in (site.data / "rows").read_text(), 0.1)
    rows = (site.data / "rows").read_text().split()
    assert rows == sorted(rows) and set(rows) == set("123")

    other = ({"a1", "a2"} - set(home)).pop()
    assert "Cannot move host path" in site.text("volume", "move", site.data, other, status=1)
    said = site.text("agent", "drain", *home)
    assert f"conclave volume rm {site.data}," in said and "--move-volumes" not in said
    said = site.text("agent", "drain", *home, "--wait", status=1)
    assert "host paths must be moved manually" in said and "--move-volumes" not in said
    site.text("restart", "-d", f"{site.name}-db")
    why_awaited(site, "db", f"for {home[0]}, which has {site.data}")
    site.text("agent", "undrain", *home)
    site.text("down", "-p", site.name)
    assert "forgotten" in site.text("volume", "rm", site.data)
    assert homes(site) == [] and (site.data / "rows").exists()
    site.write({"db": {**IDLE, "volumes": [f"{site.data}:/data"], **on(other)}})
    site.up()
    assert homes(site) == [(str(site.data), other)]


def test_a_move_names_the_job_whose_other_volume_stays_behind(site):
    job = {**IDLE, "x-schedule": {"cron": "0 0 1 1 *"}, "volumes": ["left:/left:ro", "right:/right:ro"]}
    writers = {name: {**IDLE, "volumes": [f"{name}:/data"]} for name in ("left", "right")}
    site.text("agent", "drain", "a2")
    site.write({**writers, "backup": job}, volumes={"left": None, "right": None})
    site.up()
    site.text("agent", "undrain", "a2")
    said = site.text("volume", "move", f"{site.name}_left", "a2")
    assert f"{site.name}-backup cannot start" in said and f"run: conclave volume move {site.name}_right a2" in said
    assert "cannot start" not in site.text("volume", "move", f"{site.name}_right", "a2")


def test_a_take_over_is_refused_until_a_constraint_names_the_machine_of_the_files(site):
    pg, reader = ({"sh": "", "volumes": [f"{site.data}:/data{mode}"]} for mode in ("", ":ro"))
    site.data.mkdir()
    site.write({"pg": pg, "reader": reader})
    assert "read as a plain file, not a stack" in ComposeTestbed.up(site)
    before = site.view("pg")["copies"][0]
    for keys in {}, on(({"a1", "a2"} - {before["host"]}).pop()):
        site.write({"pg": {**pg, **keys}, "reader": reader})
        said = site.up("--take-over", status=1)
        assert f'add "node.hostname == {before["host"]}"' in said and "nothing was changed" in said
        assert site.view("pg")["copies"][0]["task"] == before["task"] and homes(site) == []
    site.write({"pg": {**pg, **on(before["host"])}, "reader": reader})
    site.up("--take-over")
    assert copies(site, "pg") == [before["host"]] and homes(site) == [(str(site.data), before["host"])]
    site.when(f"{site.name}-reader", lambda view: [copy.get("host") for copy in view["copies"]] == [before["host"]])


def test_a_path_without_a_home_gets_a_note_while_several_machines_could_become_that(site):
    def noted(**keys) -> bool:
        site.write({"app": {**IDLE, "volumes": [f"{site.data}/:/data"], **keys}})
        return f"{site.data} will be pinned to the machine" in site.text("up", "--plan", "-p", site.name)

    assert not noted(**on("a2")) and not noted(**{"x-shared-paths": [str(site.data)]}) and noted()
    assert "is created if the path is missing; if the files already exist, specify their machine" in site.up()
    for typed in f"{site.data}/", f"{site.data.parent}//./x/../data":
        assert site.text("volume", "show", typed).startswith(f"{site.data} on ")
    site.text("down", "-p", site.name)
    assert not noted()
    assert "forgotten" in site.text("volume", "rm", f"{site.data}/")
    assert noted()


def test_a_template_in_the_source_of_a_mount_gets_a_note(site):
    site.write({"app": {**IDLE, "volumes": [f"{site.data}{{{{.Task.Slot}}}}:/t"]}})
    assert "for one volume per copy, use a named volume with x-per-copy: true" in site.up()
    assert f"{site.name}-app: unchanged" in site.up()
    site.write({"app": {**IDLE, "volumes": ["t:/t"]}}, volumes={"t": {"name": "t{{.Task.Slot}}"}})
    assert "cannot contain templates; set x-per-copy" in site.up(status=1)


def test_a_missing_directory_is_made_at_its_first_use_and_never_at_its_home(site):
    path, name = site.data / "new" / "deep", f"{site.name}-app"
    site.write({"app": {**IDLE, "volumes": [f"{path}:/config"], "restart": "always"}})
    site.up()
    assert path.stat().st_mode & 0o777 == 0o755
    home = copies(site, "app")
    site.text("down", "-p", site.name)
    shutil.rmtree(site.data)
    site.text("up", "-d", "-p", site.name)
    why_awaited(site, "app", "is missing on this agent: restore it")
    assert not site.data.exists() and homes(site) == [(str(path), *home)]
    site.text("volume", "abandon", path)
    site.when(name, lambda view: view["services"][0]["running"])
    assert path.is_dir()


def test_a_path_that_could_not_be_mounted_gets_no_home(site):
    mount = {"type": "bind", "source": str(site.data), "target": "/data", "bind": {"create_host_path": False}}
    site.write({"app": {**IDLE, "volumes": [mount], "restart": "no"}})
    assert "is missing on this agent: restore it" in site.up(status=1)
    assert not site.data.exists() and homes(site) == []


def test_a_service_from_before_the_level_is_unchanged_and_its_next_version_stays_where_it_runs(site):
    def copy() -> dict:
        return site.view("older-db")["copies"][0]

    before = copy()
    older_write(site, "1")
    for said in site.plan_at_level_2, ComposeTestbed.up(site, "-p", "older"):
        assert "older-db: unchanged" in said and "without its host path data; to prevent this, upgrade" in said
    assert copy()["task"] == before["task"]
    older_write(site, "2")
    ComposeTestbed.up(site, "-p", "older")
    assert copy()["task"] != before["task"] and copy()["host"] == before["host"]
    assert "may be rescheduled without" not in site.text("up", "--plan", "-p", "older")
    site.text("down", "-d", "-p", "older")


def moves(site, **keys) -> bool:
    """Whether an update takes a writer of the path to the other machine."""
    for host in "a1", "a2":
        site.write({"app": {**IDLE, "volumes": [f"{site.data}:/data"], **on(host), **keys}})
        site.up()
    return copies(site, "app") == ["a2"] and homes(site) == []


def test_a_path_that_the_file_calls_shared_has_no_home(site):
    assert moves(site, **{"x-shared-paths": [str(site.data.parent)]})


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="this machine has no FUSE")
def test_a_path_on_fuse_has_no_home(site):
    with fuse_directory(site.data):
        assert moves(site)
        site.text("down", "-p", site.name)


def test_nothing_restarts_when_other_services_come_and_go(site):
    rows, mail = ({**IDLE, "volumes": [f"{name}:/data"]} for name in ("rows", "mail"))
    optional = {"tool": {"condition": "service_started", "required": False}}
    own = {
        "rows": {**rows, "deploy": {"placement": {"constraints": ["node.hostname == a2"]}}},
        "mail": {**mail, "deploy": {"placement": {"constraints": ["node.hostname == a2"]}}, "depends_on": optional},
        "files": {**IDLE, "volumes": [f"{site.data}:/data"]},
        "vpn": {"sh": ""},
        "setup": {**ALONE, "command": ["echo", "done"]},
    }
    tool, volumes = {"tool": {**IDLE, "profiles": ["debug"]}}, {"rows": None, "mail": None, "queue": None}
    waiter = {**IDLE, "depends_on": {"setup": {"condition": "service_completed_successfully"}}}
    others = {
        "backup": {**IDLE, "volumes": ["rows:/a:ro", "mail:/b:ro"]},
        "viewer": {**IDLE, "volumes": [f"{site.data}:/data:ro"], "depends_on": ["files"]},
        "guest": {"sh": "", "network_mode": "service:vpn", "volumes": ["queue:/data"]},
    }
    site.data.mkdir()
    site.write({**own, **tool, "waiter": waiter}, volumes=volumes)
    site.up()
    tasks = {name: copies(site, name, "task") for name in own}
    for more, words in ({**others, "waiter": waiter}, ("--profile", "debug")), ({}, ("--remove-orphans",)):
        site.write({**own, **tool, **more}, volumes=volumes)
        said = site.up(*words)
        assert [name for name in own if f"{site.name}-{name}: unchanged" not in said] == []
        assert {name: copies(site, name, "task") for name in own} == tasks


def test_the_owner_of_a_network_stays_with_the_path_of_its_guest(site):
    guest = {"sh": "", "network_mode": "service:vpn", "volumes": [f"{site.data}:/data"]}
    site.data.mkdir()
    for version in "12":
        site.write({"vpn": {"sh": f"echo {version}"}, "guest": guest})
        site.up()
        assert copies(site, "vpn") == [homes(site)[0][1]]
