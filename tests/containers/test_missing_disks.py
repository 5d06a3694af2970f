# SPDX-License-Identifier: Apache-2.0
"""Disks that did not mount, and a work directory that was wiped. A disk is a bind mount in this test's namespace."""

import os
import pathlib
import shutil

import pytest
from apart import enter, needs_root
from cluster import request
from fuse_directory import fuse_directory
from images import tool
from rig import PATIENCE, WHERE
from test_stacks import ALONE, ComposeTestbed

pytestmark = needs_root

MISSING, CHANGED = "AGENT_MOUNT_MISSING", "AGENT_MOUNT_CHANGED"


class Disk:
    def __init__(self, point: pathlib.Path):
        self.point, self.files = point, point.with_suffix(".disk")
        point.mkdir(exist_ok=True)
        self.files.mkdir(exist_ok=True)
        self.mount()

    def mount(self) -> None:
        tool("mount", "--bind", self.files, self.point)

    def unmount(self) -> None:
        tool("umount", "--lazy", self.point)


class Site(ComposeTestbed):
    def alarms(self) -> dict:
        status = self.get("status")
        return {one["code"]: one for one in status.get("alarms", []) + status.get("warnings", [])}

    def alarm(self, code: str) -> dict:
        return self.until(code, lambda: self.alarms().get(code))

    def resolved(self, code: str) -> None:
        self.until(f"the end of {code}", lambda: code not in self.alarms())

    def explains(self, service: str, words: str) -> None:
        self.until(words, lambda: words in self.text("why", service, status=None))

    def deploy(self, *volumes, **keys) -> None:
        """Runs a database once, which adds a row at each start."""
        self.write({"db": {**ALONE, "sh": "echo row >>/data/rows", "volumes": volumes, "restart": "always", **keys}})
        self.up("-p", self.name)
        self.said(self.db)
        self.text("stop", self.db)

    def resume(self) -> None:
        self.text("up", "-d", "-p", self.name)

    def rows_await(self, directory: pathlib.Path, count: int) -> None:
        rows = directory / "rows"
        self.until(f"{count} rows", lambda: rows.exists() and len(rows.read_text().split()) == count)

    def agent_restart(self, meanwhile) -> None:
        self.agents[0].kill()
        self.agents[0].reap()
        meanwhile()
        self.agents[0].start()


@pytest.fixture(scope="module")
def running():
    enter("missing_disks")
    tool("mount", "--make-shared", WHERE)  # as under systemd
    with Site(agents=1) as made:
        yield made


@pytest.fixture
def site(running, request, monkeypatch):
    running.name = f"t{request.session.items.index(request.node)}"
    running.db, running.home = f"{running.name}-db", WHERE / running.name
    running.home.mkdir()
    monkeypatch.chdir(running.home)
    yield running
    running.text("down", "-p", running.name)


@pytest.mark.parametrize("propagation", ["shared", "private"])
def test_a_database_waits_for_its_disk(site, propagation):
    tool("mount", "--bind", f"--make-{propagation}", site.home, site.home)
    disk = Disk(site.home / "mnt")
    site.deploy(f"{disk.point}:/data")
    site.agent_restart(disk.unmount)
    site.resume()
    assert str(disk.point) in site.alarm(MISSING)["text"]
    site.text("status", status=2)
    site.explains(site.db, "is not mounted")
    assert not os.listdir(disk.point)
    disk.mount()
    site.rows_await(disk.files, 2)
    site.resolved(MISSING)
    assert CHANGED not in site.alarms()


def test_one_command_starts_it_without_the_paths_below_the_mount_point(site):
    disk = Disk(site.home / "mnt")
    (site.home / "link").symlink_to("mnt")
    site.deploy(f"{site.home}/link/db:/data", f"{disk.point}/log:/log")
    disk.unmount()
    (disk.point / "NOT_MOUNTED").touch()
    site.resume()
    command = site.alarm(MISSING)["next"].partition("run conclave ")[2].split()
    assert "No task on this agent" in site.text(*command[:-1], site.home / "typo", status=1)
    assert os.listdir(disk.point) == ["NOT_MOUNTED"]
    site.text(*command)
    site.rows_await(disk.point / "db", 1)
    site.text(*command)
    site.resolved(MISSING)
    assert CHANGED not in site.alarms()


@pytest.mark.parametrize("change", ["update", "rollback"])
def test_the_same_command_releases_a_replacement_while_its_old_copy_runs(site, change):
    disk = Disk(site.home / "mnt")

    def write(word):
        volumes = [f"{disk.point}/db:/data", f"{disk.point}/log:/log"]
        site.write({"db": {**ALONE, "sh": f"echo {word} >>/data/rows", "volumes": volumes, "restart": "always"}})

    for count, word in enumerate(["first", "second"], 1):
        write(word)
        site.up("-p", site.name)
        site.rows_await(disk.files / "db", count)
    disk.unmount()
    write("third")
    if change == "update":
        assert "is not mounted" in site.text("up", "-p", site.name, status=1)
    else:
        site.text("rollback", "-d", site.db)
        site.explains(site.db, "is not mounted")
    assert site.copies(site.db) and not os.listdir(disk.point)
    site.text("agent", "accept-mount", "a1", disk.point)
    if change == "update":
        site.text("up", "-p", site.name)
    site.rows_await(disk.point / "db", 1)
    shutil.rmtree(disk.point / "db")  # The command does not cover a later loss.
    write("fourth")
    assert "is missing on this agent" in site.text("up", "-p", site.name, status=1)


def test_the_command_also_covers_a_service_that_has_not_tried_to_start(site):
    disk = Disk(site.home / "mnt")
    site.deploy(f"{disk.point}/db:/data")
    disk.unmount()
    site.text("agent", "accept-mount", "a1", disk.point)
    site.up("-p", site.name)
    site.rows_await(disk.point / "db", 1)


@pytest.mark.parametrize("end", ["mount", "accept"])
def test_a_service_waits_for_a_disk_below_its_host_path(site, end):
    (top := site.home / "top").mkdir()
    disk = Disk(top / "db")
    site.deploy(f"{top}:/top", sh="echo row >>/top/db/rows")
    site.agent_restart(disk.unmount)
    site.resume()
    assert str(disk.point) in site.alarm(MISSING)["text"] and not os.listdir(disk.point)
    if end == "mount":
        disk.mount()
    else:
        site.text("agent", "accept-mount", "a1", disk.point)
    site.rows_await(disk.point, 2 if end == "mount" else 1)
    site.resolved(MISSING)


def test_disks_below_a_host_path_that_may_come_and_go_delay_nothing(site):
    (top := site.home / "top").mkdir()
    ejected, shared, image = (Disk(top / name) for name in ("ejected", "shared", "image"))
    tool("mount", "-o", "remount,bind,ro", image.point)
    site.deploy(f"{top}:/data", **{"x-shared-paths": [str(shared.point)]})
    for disk in ejected, shared, image:
        disk.unmount()
    ejected.point.rmdir()
    site.up("-p", site.name)
    site.rows_await(top, 2)
    assert CHANGED not in site.alarms()


def test_every_kind_of_task_waits(site):
    disk = Disk(site.home / "mnt")
    site.deploy(f"{disk.point}:/data")
    disk.unmount()
    (disk.point / "empty").mkdir()
    (disk.point / "empty/.NOT_MOUNTED").touch()
    mount, write = ("-v", f"{disk.point}:/mnt"), "echo row >>/mnt/rows"
    site.text("run", "-d", "--name", "plain", *mount, f"{write}; sleep 600")
    site.text("job", "run", "--name", "job", *mount, write)
    one_off = site.spawn("compose", "run", "db", "cat", "/data/rows")
    site.until("three tasks that wait", lambda: 3 == sum(
        "is not mounted" in task.get("message", "") for task in site.get("tasks?live=1")["tasks"]))
    assert os.listdir(disk.point) == ["empty"]
    disk.mount()
    site.rows_await(disk.files, 3)
    assert "row" in one_off.communicate(timeout=PATIENCE)[0]
    site.text("down", "-d", "plain", "job")


@pytest.mark.parametrize("below", ["", "/films"])
def test_a_reader_starts_with_a_warning_and_a_later_writer_still_waits(site, below):
    disk = Disk(site.home / "mnt")
    path = f"{disk.point}{below}"
    site.deploy(f"{path}:/media:ro", sh="echo started")
    site.agent_restart(disk.unmount)
    site.resume()
    site.until("the reader runs or waits", lambda: site.copies(site.db) or MISSING in site.alarms())
    assert MISSING not in site.alarms() and str(disk.point) in site.alarm(CHANGED)["text"]
    assert "was not mounted" in site.text("status")
    site.deploy(f"{path}:/media:ro", sh="echo updated")
    site.text("up", "-p", site.name)
    site.text("compose", "run", "--rm", "db", "true")
    site.text("run", "-d", "--name", "writer", "-v", f"{path}:/mnt", "echo row >>/mnt/rows; sleep 600")
    site.alarm(MISSING)
    assert not list(disk.point.rglob("rows"))
    disk.mount()
    site.rows_await(pathlib.Path(path), 1)
    site.text("down", "writer")
    site.text("stop", site.db)
    site.resolved(CHANGED)


@pytest.mark.parametrize("change", ["new disk", "copied"])
def test_another_file_system_causes_only_a_warning(site, change, tmp_path):
    disk = Disk(tmp_path / "mnt")  # WHERE is below /run, where a tmpfs is exempt.
    site.deploy(f"{disk.point}:/data")
    disk.unmount()
    if change == "copied":
        shutil.copy(disk.files / "rows", disk.point)
    else:
        tool("mount", "-t", "tmpfs", "new", disk.point)
    site.resume()
    site.rows_await(disk.point, 2 if change == "copied" else 1)
    assert str(disk.point) in site.alarm(CHANGED)["text"]
    site.text("status")
    site.text("agent", "accept-mount", "a1", disk.point)
    site.resolved(CHANGED)


def test_the_warning_lasts_as_long_as_the_copy_that_started_without_the_disk(site):
    disk = Disk(site.home / "mnt")
    site.deploy(f"{disk.point}:/data")
    assert "No task on this agent" in site.text("agent", "accept-mount", "a1", disk.point / "typo", status=1)
    disk.unmount()
    (disk.point / "stray").write_text("data")
    site.up("-p", site.name)
    disk.mount()
    site.text("compose", "run", "--rm", "db", "true")
    site.agent_restart(lambda: site.resolved(CHANGED))
    assert "was not mounted" in site.alarm(CHANGED)["text"]
    site.text("stop", site.db)
    site.resolved(CHANGED)


def test_a_bind_mount_from_a_missing_disk_counts_as_missing(site, tmp_path):
    (tmp_path / "mnt.disk").mkdir()
    tool("mount", "-t", "tmpfs", "disk", tmp_path / "mnt.disk")
    bound = Disk(tmp_path / "mnt")
    site.deploy(f"{bound.point}/db:/data")
    tool("umount", "--lazy", bound.point, bound.files)
    bound.mount()
    site.resume()
    assert "is bound to" in site.alarm(MISSING)["text"] and not os.listdir(bound.point)
    site.text("agent", "accept-mount", "a1", f"{bound.point}/")
    site.rows_await(bound.point / "db", 1)
    site.resolved(MISSING)


def test_a_pull_repairs_a_layer_without_harming_the_copies_that_use_it(site):
    site.write({"db": {**ALONE, "sh": ""}})
    site.up("-p", site.name)
    [seed] = site.agents[0].dir.glob("cache/images/l*/rootfs/data/seed")
    seed.unlink()
    site.text("compose", "pull")
    assert seed.exists()
    agent = f"{site.agents[0].host}:5051"
    assert request(agent, "POST", "/api/v1", '{"type": "PRUNE_IMAGES"}', timeout=PATIENCE)[0] == 200
    assert site.inside(site.db, "cat /entry >/dev/null && echo intact") == ["intact"]
    assert "seed" in site.must("compose", "run", "--rm", "db", "cat", "/data/seed")


def test_a_shared_path_does_not_wait_even_if_another_service_would(site):
    disk = Disk(site.home / "mnt")
    site.deploy(f"{disk.point}:/data")
    disk.unmount()
    site.deploy(f"{disk.point}:/data", **{"x-shared-paths": [f"{disk.point}/"]})
    site.rows_await(disk.point, 1)


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="this machine has no FUSE")
def test_a_directory_of_a_network_file_system_is_not_created_while_that_is_unmounted(site, tmp_path):
    share = tmp_path / "share"  # WHERE is below /run, where missing directories are always created.
    with fuse_directory(share):
        site.deploy({"type": "bind", "source": str(share), "target": "/share"})
    site.agent_restart(share.rmdir)
    site.resume()
    site.explains(site.db, "is missing on this agent")
    assert not share.exists()


def test_a_disk_below_the_host_path_of_a_task_from_before_an_upgrade_is_guarded(site):
    (top := site.home / "top").mkdir()
    disk = Disk(top / "db")
    site.deploy(f"{top}:/data")
    site.up("-p", site.name)
    site.agent_restart(lambda: shutil.rmtree(site.agents[0].dir / "meta/mounts/nested"))
    site.text("stop", site.db)
    disk.unmount()
    site.resume()
    assert str(disk.point) in site.alarm(MISSING)["text"]
    site.text("stop", site.db)
    site.resolved(MISSING)


def test_the_disk_of_a_task_from_before_an_upgrade_is_guarded(site, tmp_path):
    point = tmp_path / "mnt"
    point.mkdir()
    tool("mount", "-t", "tmpfs", "disk", point)
    site.deploy(f"{point}:/data")
    site.up("-p", site.name)
    site.agent_restart(lambda: shutil.rmtree(site.agents[0].dir / "meta/mounts"))
    site.text("stop", site.db)
    tool("umount", "--lazy", point)
    site.resume()
    assert str(point) in site.alarm(MISSING)["text"]
    site.text("stop", site.db)
    site.resolved(MISSING)


@pytest.mark.parametrize("directory", ["volumes", "."])
def test_a_volume_does_not_start_empty_while_the_agents_own_disk_is_missing(site, directory):
    point = site.agents[0].dir / directory
    site.write({"db": {**ALONE, "sh": "echo row >>/data/rows; cat /data/rows", "volumes": ["rows:/data"],
                       "restart": "always"}}, volumes={"rows": None})
    site.up("-p", site.name)
    site.said(site.db)
    site.text("stop", site.db)
    site.agent_restart(lambda: tool("mount", "-t", "tmpfs", "empty", point))
    if directory == ".":
        site.until("a second identity", lambda: len(site.get("agents")["agents"]) == 2)
    site.resume()
    site.explains(site.db, f"{site.name}_rows")
    site.until("an alarm", site.alarms)
    assert not site.copies(site.db) and not list(point.rglob("rows"))
    site.agent_restart(lambda: tool("umount", "--lazy", point))
    site.until("the database", lambda: site.copies(site.db))
    assert site.said(site.db) == "row row"


def sleepers(seconds: int) -> set:
    found = set()
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if path.read_text() == f"sleep\0{seconds}\0":
                found.add(path.parent.name)
        except (OSError, UnicodeDecodeError):
            continue
    return found


def test_a_copy_without_data_does_not_outlive_a_wiped_work_directory(site):
    web, db, job = (10_000_000 * n + os.getpid() for n in (1, 2, 3))
    site.text("run", "-d", "--name", "web", f"exec sleep {web}")
    site.text("run", "-d", "--name", "db", "-v", "kept:/mnt", f"exec sleep {db}")
    site.text("job", "run", "--name", "long", f"exec sleep {job}")
    old = {one: site.until("its process", lambda one=one: sleepers(one)) for one in (web, db, job)}
    site.text("config", "set", "agent_timeout_ms", "3000")
    site.agent_restart(lambda: shutil.rmtree(site.agents[0].dir))
    site.until("only the new copy", lambda: (now := sleepers(web)) and not now & old[web])
    site.until("the warning", lambda: "2 running tasks" in site.alarm("AGENT_ORPHANS")["text"])
    assert old[db] <= sleepers(db) and old[job] <= sleepers(job)
