# SPDX-License-Identifier: Apache-2.0
"""What commands meant in the release e321a4b, and still mean: which service a name ends, what the exit status of
`status` says during an upgrade, and which volume a writer gets. surface.py compares only names."""

import json
import os
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))
from apart import enter, needs_root
from cluster import request, wait_until
from images import Registry
from rig import PATIENCE, WHERE
from testbed import Testbed

pytestmark = needs_root

QUICK = "--set", "stop_grace_period=0s", "--set", "deploy.update_config.monitor=0s", "--wait", f"{PATIENCE}s"


class VolumeTestbed(Testbed):
    def __init__(self, name: str, image: str, *master_flags: str):
        super().__init__(WHERE / name, agents=2, master_flags=master_flags)
        self.image = image

    def file(self, directory: str, name: str, volume: str = "", **keys) -> pathlib.Path:
        """Writes a file with one service. Each copy adds the service's name to the volume, and prints all of it."""
        line = f"echo {name} >>/mnt/rows; echo rows: $$(cat /mnt/rows) end; " if volume else ""
        service = {"image": self.image, "command": ["sh", "-c", f"{line}exec sleep 600"], "stop_grace_period": "0s"}
        service |= {"volumes": [f"{volume}:/mnt"] if volume else [], **keys}
        service["deploy"] = {"update_config": {"monitor": "0s"}, **keys.get("deploy", {})}
        path = WHERE / directory / "compose.yaml"
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps({"services": {name: service}, "volumes": {volume: None} if volume else {}}))
        return path

    def up(self, *words, status: int = 0) -> str:
        return self.text("up", "--wait", f"{PATIENCE}s", *words, status=status)

    def placement(self, name: str) -> list:
        return [copy["host"] for copy in self.json("ps", name)["copies"]]

    def rows(self, name: str) -> str:
        """What the newest copy or run has found in its volume."""
        said = self.until(f"the rows of {name}", lambda: self._ended(name))
        return said.rpartition("rows: ")[2].removesuffix(" end")

    def _ended(self, name: str) -> str:
        said = self.cli("logs", name, status=None).stdout.strip()
        return said if said.endswith(" end") else ""

    def raised(self) -> set:
        """The codes of all alarms and warnings."""
        status = self.cluster.status()
        return {one["code"] for one in status.get("alarms", []) + status.get("warnings", [])}

    def stands(self, *codes: str) -> None:
        self.until(f"{codes} and nothing else", lambda: self.raised() == set(codes))


@pytest.fixture(scope="module")
def image():
    enter("releases_meanings")
    os.chdir(WHERE)
    registry = Registry(WHERE / "registry")
    try:
        yield registry.push("app")
    finally:
        registry.node.kill()


@pytest.fixture(scope="module")
def site(image):
    """Level 2 is closed, so what works there needs no new rule of apply."""
    with VolumeTestbed("level2", image, "--feature-level", "2") as made:
        yield made


@pytest.fixture
def old(image, request):
    with VolumeTestbed(f"old{request.session.items.index(request.node)}", image, "--feature-level", "1") as made:
        yield made


# ---- short names ----


@pytest.fixture
def shop(site):
    path = site.file("shop", "db", network_mode="none", deploy={"replicas": 1}, **{"x-drain": "0s"})
    site.up("-p", "shop", path)
    return path


@pytest.mark.parametrize(
    "line",
    [
        "down db",
        "stop db",
        "restart db",
        "rebalance db",
        "rollback db",
        "scale db 0",
        "update db -e A=1",
        "job run db",
        "task exec db true",
        "task attach db",
    ],
)
def test_no_command_that_changes_something_guesses_a_stack(site, shop, line):
    def facts() -> tuple:
        view = site.json("ps", "shop-db")
        return view["services"][0]["revision"], [(copy["task"], copy["status"]) for copy in view["copies"]]

    before = facts()
    said = site.text(*line.split(), status=1)
    assert "service or job db not found" in said
    assert "use shop-db" in said
    assert facts() == before


def test_the_file_of_another_project_does_not_stand_for_the_stack(site, shop, monkeypatch):
    other = site.file("blog", "db")
    assert "use shop-db" in site.text("down", "-f", other, "db", status=1)
    monkeypatch.chdir(other.parent)
    assert "use shop-db" in site.text("down", "db", status=1)
    site.text("task", "kill", "db", status=1)
    assert site.json("ps", "shop-db")["services"][0]["running"] == 1


def test_commands_that_only_read_take_the_short_name_anywhere(site, shop):
    assert site.json("ps", "db")["services"][0]["name"] == "shop-db"
    for command in "logs", "inspect", "history", "why":
        site.text(command, "db")


def test_the_short_name_ends_a_service_beside_its_file_or_with_the_name_of_the_stack(site, shop, monkeypatch):
    site.text("stop", "-p", "shop", "db")
    assert site.json("ps", "shop-db")["services"][0]["stopped"]
    monkeypatch.chdir(shop.parent)
    site.text("restart", "db")
    site.text("task", "exec", "db", "true")
    assert "shop-db: removed" in site.text("down", "db")


# ---- the health ----


def assert_only_warned(site: VolumeTestbed, *codes: str) -> None:
    site.stands(*codes)
    said = site.text("status")
    assert all(f"warning: {code}: " in said for code in codes), said
    assert site.json("status")["health"] == "healthy"
    assert not site.cluster.status().get("alarms"), "the command of an older release judges by this list"
    assert b"conclave_alarms{" not in request(site.cluster.masters[0].host, "GET", "/metrics")[2]
    for words in ("doctor",), ("upgrade", "check"):
        found = [one for one in site.json(*words, status=None) if one["check"] == "alarms"]
        assert {one["text"].partition(":")[0] for one in found if one["verdict"] == "note"} == set(codes)
        assert "problem" not in {one["verdict"] for one in found}


def test_volumes_leave_a_cluster_healthy_before_and_after_its_level_is_raised(old):
    line = "echo rows: end | tee /mnt/rows; exec sleep 600"
    old.text("run", "--name", "db", *QUICK, "-v", "torn:/mnt", "--constraint", "node.hostname==a1", line)
    old.rows("db")
    old.text("update", "db", "--constraint", "node.hostname==a2")
    assert_only_warned(old, "VOLUME_NOT_KEPT")
    old.text("config", "set", "level", "2")
    assert_only_warned(old, "VOLUME_SPLIT")


def test_an_alarm_counts_from_the_level_of_its_release(old):
    """One agent sees a /proc/meminfo that the test writes."""
    meminfo, (short, other) = WHERE / "meminfo", old.cluster.agents
    meminfo.write_text("MemTotal: 16777216 kB\nMemAvailable: 102400 kB\n")
    short.kill()
    short.reap()
    short.arguments[:0] = "unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /proc/meminfo; exec "$@"', str(meminfo)
    short.start()
    assert_only_warned(old, "AGENT_MEMORY_SHORT")
    other.dir.rename(WHERE / "away")
    old.stands("AGENT_MEMORY_SHORT", "AGENT_WORK_DIR_GONE")
    assert [one["code"] for one in old.json("status", status=2)["alarms"]] == ["AGENT_WORK_DIR_GONE"]
    (WHERE / "away").rename(other.dir)
    old.stands("AGENT_MEMORY_SHORT")
    old.text("config", "set", "level", "2")
    assert [one["code"] for one in old.json("status", status=2)["alarms"]] == ["AGENT_MEMORY_SHORT"]


def test_a_split_is_an_alarm_in_a_cluster_that_has_always_kept_volumes(site):
    site.text("run", "--name", "torn", *QUICK, "-v", "torn:/mnt", "--constraint", "node.hostname==a1", "sleep 600")
    site.text("run", "--image", site.image, "--host", "a2", "-v", "torn:/mnt", "echo >/mnt/file")
    site.stands("VOLUME_SPLIT")
    site.text("status", status=2)
    site.text("down", "torn")


# ---- volumes ----

APPEND = "echo {} >>/mnt/rows; echo rows: $(cat /mnt/rows) end"


def test_two_files_return_to_their_own_volumes_of_one_name(old):
    files = {name: old.file(name, name, "data") for name in ("wiki", "mail")}
    for path, away in zip(files.values(), ("a2", "a1"), strict=True):
        old.text("agent", "drain", away)
        old.up(path)
        old.text("agent", "undrain", away)
    assert (old.placement("wiki"), old.placement("mail")) == (["a1"], ["a2"])
    old.text("config", "set", "level", "2")
    wait_until("both volumes", PATIENCE, lambda: len(old.json("volume", "ls").get("volumes", [])) == 2, 0.1)
    for (name, path), home in zip(files.items(), ("a1", "a2"), strict=True):
        before = old.rows(name)
        old.text("down", path)
        assert "contains data from" not in old.up(path)
        assert (old.placement(name), old.rows(name)) == ([home], f"{before} {name}")
    said = old.text("job", "run", "--name", "which", "--image", old.image, "-v", "data:/mnt", "true;", status=1)
    assert "exists on several machines" in said


def test_a_file_does_not_return_beside_another_that_has_taken_its_volume_over(site):
    first, second = (site.file(name, name, "taken") for name in ("first", "second"))
    site.up(first)
    site.text("down", first)
    assert "contains data from first, which is not defined in this file" in site.text("up", "--plan", second)
    site.up(second)
    assert "rename your volume" in site.up(first, status=1)
    site.text("stop", "second")
    assert "rename your volume" in site.up(first, status=1)
    site.text("down", second)


def test_a_single_task_writes_beside_a_service_with_a_note(site):
    site.up(site.file("one", "one", "single"))
    assert site.rows("one") == "one"
    assert "or use --image to run a one-off task" in site.text("run", "-v", "single:/mnt", "true;", status=64)
    mounted = "--image", site.image, "-v", "single:/mnt"
    said = site.text("run", *mounted, APPEND.format("task"))
    assert "rows: one task end" in said
    assert "note: the volume single" in said
    assert "is mounted read-write by both one" in said
    (spare,) = {"a1", "a2"} - set(site.placement("one"))
    site.text("run", "--host", spare, *mounted, APPEND.format("stray"))
    wait_until("the other directory", PATIENCE, lambda: spare in site.text("volume", "show", "single"), 0.1)
    assert "rows: one task again end" in site.text("run", *mounted, APPEND.format("again"))
    site.text("down", "one")


def test_each_run_of_a_job_writes_beside_a_service_also_after_a_move(site):
    site.up(site.file("two", "two", "jobs"))
    assert site.rows("two") == "two"
    (home,) = site.placement("two")
    job = "--name", "mend", "--image", site.image, "-v", "jobs:/mnt", APPEND.format("job")
    assert f"two also writes to volume jobs; both services will run on {home}" in site.text("job", "run", *job)

    def run_finds(rows: str) -> None:
        wait_until(rows, PATIENCE, lambda: site.rows("mend") == rows, 0.1)
        wait_until("the run's end", PATIENCE, lambda: not site.json("ps", "mend")["services"][0].get("running"), 0.1)

    run_finds("two job")
    site.text("job", "run", "mend")
    run_finds("two job job")
    site.text("volume", "move", "jobs", *({"a1", "a2"} - {home}))
    wait_until("the moved copy", PATIENCE, lambda: site.rows("two") == "two job job two", 0.1)
    site.text("job", "run", "mend")
    run_finds("two job job two job")
    site.text("down", "two", "mend")


def test_a_service_returns_and_grows_beside_a_writer_that_was_asked_for(site):
    path = site.file("host", "db", "v", network_mode="none", **{"x-drain": "0s"})
    site.up("-p", "host", path)
    assert site.rows("host-db") == "db"
    (home,) = site.placement("host-db")
    guest = "--name", "guest", *QUICK, "--image", site.image, "-v", "host_v:/mnt"
    assert "host-db also writes" in site.text("run", *guest, APPEND.format("guest") + "; exec sleep 600")
    assert site.rows("guest") == "db guest"
    site.text("down", "-p", "host")
    assert "guest also writes" in site.up("-p", "host", path)
    assert (site.placement("host-db"), site.rows("host-db")) == ([home], "db guest db")
    site.text("scale", "host-db", "2")
    assert site.placement("host-db") == [home, home]
    site.text("down", "guest", "host-db")
