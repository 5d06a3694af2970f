# SPDX-License-Identifier: Apache-2.0
"""Restore tests, a rehearsal, and the loss of the masters or of one host. The tests share a cluster, in this order."""

import contextlib
import os
import pathlib
import re
import shutil

import pytest
from apart import needs_root
from backup_targets import Directory, fast_restic
from cluster import Node
from testbed import ANY, Namespaces, Testbed, isolate, until
from testbed.namespaces import OUTSIDE
from webhook_receiver import receiving

pytestmark = needs_root
RESTORE = "backup", "restore", "--missing"
# The database is healthy with both the outside network and its host path, or, as in `backup test`, with neither.
SHOP = """
services:
  db:
    image: IMAGE
    command: [sh, -c, 'if test -e /data/corrupt; then echo invalid page; exit 1; fi; exec httpd -f -p 8000 -h /data']
    stop_signal: SIGKILL
    volumes: ['orders:/data', 'journal:/journal', 'HOST_FILES:/host:ro']
    ports: ['8080:8000']
    healthcheck:
      test: 'if nc -w 1 MASTER 5050 -e true; then test -e /host; else test ! -e /host -a -s /data/rows; fi'
      interval: 1s
  migrate:
    image: IMAGE
    command: [sh, -c, 'echo SCHEMA >/data/schema']
    volumes: ['orders:/data']
    depends_on: {db: {condition: service_healthy}}
  web:
    image: IMAGE
    command: sleep 900
    stop_signal: SIGKILL
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {orders: {}, journal: {}}
"""


@pytest.fixture(scope="module")
def where():
    made = isolate("test_backup_recovery")
    os.environ["PATH"] = f"{fast_restic(made / 'bin')}:{os.environ['PATH']}"
    return made


@pytest.fixture(scope="module")
def target(where):
    return Directory(where / "storage")


def deploy(bed: Testbed, schema: int) -> None:
    text = SHOP.replace("SCHEMA", str(schema)).replace("MASTER", bed.masters[0].host)
    bed.up("shop", text.replace("HOST_FILES", str(bed.where / "layout")), "--wait", "60s")


@pytest.fixture(scope="module")
def bed(where, target):
    with Testbed(where / "c", agents=2, images=True, hosts=Namespaces) as made:
        deploy(made, schema=1)
        assert "no backups" in made.text(*RESTORE, status=1)
        made.shell("shop-db", "echo saved >/data/rows")
        made.cli("backup", "setup", target.url, "--no-run")
        assert "has no backup of its current data" in made.text("backup", "test", "shop", status=1)
        made.cli("backup", "run")
        yield made


def volumes(bed: Testbed) -> set[tuple[str, str, str]]:
    return {(row["name"], row["machine"], row["state"]) for row in bed.get("volumes")["volumes"]}


def inventory(bed: Testbed) -> tuple:
    services = {row["name"] for row in bed.get("services")["services"]}
    points = {row["volume"] for row in bed.get("restore-points")["points"]}
    settings = bed.get("volume-protections").get("protections")
    return volumes(bed), services, points, settings, bed.copies("shop-db")[0]["task"]


def alarms(bed: Testbed) -> str:
    return bed.text("status", status=ANY)


def restore_master(bed: Testbed, into: Testbed, *flags: object) -> str:
    master = into.masters[0]
    words = "--peers", f"1={master.host}", f"1={master.dir}", "--secret-key", bed.where / "secrets.key"
    return bed.text("snapshot", "restore", bed.where / "state", *words, *flags)


def lose(bed: Testbed, agent: Node) -> None:
    agent.kill()
    agent.reap()
    until("the leader misses the agent", lambda: bed.get("backups/recovery")["machines"])


def destroy(master: Node) -> None:
    """A restic process outlives its master for a moment, and its threads write to the directory until they exit."""

    def uses_directory(thread: pathlib.Path) -> bool:
        with contextlib.suppress(OSError):
            names = (thread / "environ").read_bytes() + os.fsencode(os.readlink(thread / "cwd"))
            return os.fsencode(master.dir) in names
        return False

    def is_removed() -> bool:
        shutil.rmtree(master.dir, ignore_errors=True)
        return not master.dir.exists()

    master.kill()
    master.reap()
    until("its workers have exited", lambda: not any(map(uses_directory, pathlib.Path("/proc").glob("[0-9]*/task/*"))))
    until("its directory is removed", is_removed)


def save_master(bed: Testbed) -> None:
    (bed.where / "state").unlink(missing_ok=True)
    bed.cli("snapshot", "save", bed.where / "state")
    shutil.copy(bed.masters[0].dir / "secrets.key", bed.where)


def test_a_key_file_may_come_from_an_editor(bed, where):
    (where / "key").write_text("\ufeff\r\n  Recovery key: " + bed.must("backup", "key"), encoding="utf-8")
    bed.cli("backup", "setup", "--key-file", where / "key")


def test_a_backup_whose_database_cannot_start_fails_the_test(bed):
    bed.shell("shop-db", "touch /data/corrupt")
    bed.cli("backup", "run")
    bed.shell("shop-db", "rm /data/corrupt")
    before = inventory(bed)
    output = bed.text("backup", "test", "shop", status=1)
    assert "shop-db did not become healthy" in output and "invalid page" in output, output
    assert inventory(bed) == before
    until("an alarm", lambda: "BACKUP_TEST_FAILED" in alarms(bed))


def test_a_good_backup_passes_in_isolation(bed):
    bed.cli("backup", "run")
    before = inventory(bed)
    output = bed.text("backup", "test", "shop", "--wait", "30s")
    assert "shop-db: healthy" in output and "tested without the files" in output, output
    assert "shop-web" not in output and "shop-migrate" not in output
    assert inventory(bed) == before
    until("the alarm clears", lambda: "BACKUP_TEST_FAILED" not in alarms(bed))


def test_the_leader_removes_the_stack_of_a_killed_test(bed):
    before = inventory(bed)
    with bed.spawn("backup", "test", "shop") as client:
        until("the test starts its services", lambda: len(bed.get("services")["services"]) > len(before[1]))
        client.kill()
    [lease] = (row for row in bed.get("volume-protections")["protections"] if row.get("lease_ms"))
    assert inventory(bed) != before
    shorter = {"protections": [{"volume": "", "enabled": False, "lease_ms": 500}]}
    bed.api("POST", "volume-protections?source=shop", shorter, status=409)
    bed.api("POST", f"volume-protections?source={lease['stack']}", shorter, status=200)
    until("the stack is removed", lambda: inventory(bed) == before)
    assert "backup-test" not in bed.text("stack", "ls")


def test_a_rehearsal_does_not_affect_production(bed, target, where):
    with receiving() as receiver:
        for setting in "webhook_url", "heartbeat_url":
            bed.cli("config", "set", setting, receiver.url(setting))
        until("production has sent both", lambda: receiver.beats_of("heartbeat_url") and receiver.tried(200))
        save_master(bed)
        for setting in "webhook_url", "heartbeat_url":
            bed.cli("config", "set", setting, "")

        def observed() -> tuple:
            return inventory(bed), target.files(), len(receiver.beats_of("heartbeat_url")), len(receiver.tried(200))

        rehearsal = Testbed(where / "r")
        cluster_id = re.findall(r"--cluster-id (\w+)", restore_master(bed, rehearsal, "--rehearsal"))[0]
        assert cluster_id != bed.cluster.cluster_id
        arguments = rehearsal.masters[0].arguments
        arguments[arguments.index("--cluster-id") + 1] = cluster_id
        before = observed()
        with rehearsal:
            assert all(row["stopped"] for row in rehearsal.get("services")["services"])
            assert "sealed" not in rehearsal.text("config", "get")
            assert bed.agents[0].host not in rehearsal.text("agent", "ls", "--json")
            rehearsal.cli("task", "exec", bed.copies("shop-db")[0]["task"], "true", status=1)
            assert "has not been restored yet" in rehearsal.text("backup", "disable", "--yes", status=1)
            rehearsal.cli(*RESTORE, "--yes")
            assert [file.read_text() for file in rehearsal.agents[0].dir.rglob("rows")] == ["saved\n"]
            assert "rehearsal" in rehearsal.text("backup", "run", status=1)
            share = {"driver_opts": {"type": "nfs", "o": f"addr={OUTSIDE}", "device": ":/files"}}
            service = {"image": bed.image, "command": "true", "volumes": ["files:/files"]}
            output = rehearsal.up("nfs", {"services": {"a": service}, "volumes": {"files": share}}, "-d", status=ANY)
            assert "in a rehearsal" in output.stderr + rehearsal.text("why", "nfs-a", status=ANY)
        assert observed() == before


def test_no_volume_is_replaced_when_only_the_masters_are_lost(bed):
    save_master(bed)
    bed.shell("shop-db", "echo newer >>/data/rows")
    before, master = inventory(bed), bed.masters[0]
    destroy(master)
    restore_master(bed, bed)
    master.start()
    bed.leading()
    assert bed.must(*RESTORE, "--yes") == "no volume or image is missing\n"
    assert inventory(bed) == before
    assert bed.shell("shop-db", "cat /data/rows").stdout == "saved\nnewer\n"
    volume = bed.get("volumes")["volumes"][0]
    bed.api("POST", f"backups/recovery/volumes/{volume['number']}", status=409)
    bed.api("POST", f"backups/recovery/machines/{volume['agent_id']}", status=409)
    bed.cli("backup", "run")


def test_a_pin_outlives_the_masters_although_their_restored_state_is_older(bed):
    save_master(bed)
    bed.cli("backup", "run")
    bed.cli("backup", "pin", "shop_orders", "--name", "audit")
    bed.cli("backup", "run")
    master = bed.masters[0]
    destroy(master)
    restore_master(bed, bed)
    master.start()
    bed.leading()
    bed.cli(*RESTORE, "--yes")
    bed.cli("backup", "run")
    assert "pinned as audit" in bed.must("volume", "history", "shop_orders")


def test_a_lost_host_is_recovered_and_its_return_overwrites_nothing(bed, target):
    deploy(bed, schema=2)
    bed.shell("shop-db", "echo unsaved >>/data/rows")
    before = volumes(bed)
    (lost,) = (agent for agent in bed.agents if ("shop_orders", agent.name, "kept") in before)
    lose(bed, lost)
    plan = bed.must(*RESTORE, "--dry-run")
    assert f"machine {lost.name}" in plan and plan.count("will be restored") == 2, plan
    assert "pass --yes" in bed.text(*RESTORE, status=1, stdin="")

    target.stop()
    assert "was not restored" in bed.text(*RESTORE, "--yes", status=1)
    assert volumes(bed) == before and not bed.copies("shop-db"), "the database must wait for its data"
    assert "backup restore --missing" in bed.text("why", "shop-db", status=ANY)
    target.start()
    bed.cli(*RESTORE, "--yes")
    assert bed.shell("shop-db", "cat /data/rows; echo recovered >/data/rows").stdout == "saved\nnewer\n"
    assert bed.shell("shop-db", "cat /data/schema").stdout == "2\n", "the migration must run again"
    until("the cluster is healthy", lambda: bed.cli("status", status=ANY).returncode == 0)

    lost.start()
    until("the host is back", lambda: all(row["reachable"] for row in bed.get("volumes")["volumes"]))
    assert bed.must(*RESTORE) == "no volume or image is missing\n"
    assert ("shop_orders", lost.name, "set-aside") in volumes(bed)
    assert bed.shell("shop-db", "cat /data/rows").stdout == "recovered\n"
    assert "saved\nnewer\nunsaved\n" in [file.read_text() for file in lost.dir.rglob("rows")]
    bed.cli("backup", "run")


def test_an_earlier_backup_can_replace_a_lost_volume(bed):
    """The manual's remedy for a damaged backup."""
    home = next(agent for agent in bed.agents if ("shop_orders", agent.name, "kept") in volumes(bed))
    (other,) = set(bed.agents) - {home}
    lose(bed, home)
    assert "already has another volume" in bed.text(*RESTORE, "--yes", status=1)
    bed.cli("stop", "shop-db")
    for name in "shop_orders", "shop_journal":
        points = bed.get(f"restore-points?name={name}")["points"]
        earlier = [point["id"] for point in points if point["kind"] == "backup"][1]
        bed.cli("volume", "rm", name, "--machine", other.name)
        bed.cli("volume", "abandon", name)
        bed.cli("volume", "restore", name, "--from", earlier)
    bed.cli("restart", "shop-db", "--wait", "60s")
    assert bed.shell("shop-db", "cat /data/rows").stdout == "saved\nnewer\n"


def test_the_backup_of_a_deleted_volume_does_not_pass_for_its_successor(bed):
    bed.cli("stop", "shop-db")
    [home] = (machine for name, machine, state in volumes(bed) if (name, state) == ("shop_journal", "kept"))
    bed.cli("volume", "rm", "shop_journal", "--machine", home)
    bed.cli("restart", "shop-db", "--wait", "60s")
    assert "shop_journal has no backup of its current data" in bed.text("backup", "test", "shop", status=1)
