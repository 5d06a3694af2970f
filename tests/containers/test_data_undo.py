# SPDX-License-Identifier: Apache-2.0
"""The commands for snapshots, restores, the trash and x-backup. A text file stands in for the database."""

import json
import re
import tarfile
import time

import pytest
from marks import needs_root
from testbed import Namespaces, Testbed, isolate

pytestmark = needs_root
QUICK = {"image": "IMAGE", "stop_signal": "SIGKILL", "deploy": {"update_config": {"monitor": "0s"}}}
SERVER = QUICK | {"command": "sleep 900", "restart": "always", "x-drain": "0s"}


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("test_data_undo") / "c", images=True, tls=True, hosts=Namespaces) as made:
        yield made


def database(**top: object) -> dict:
    health = {"test": "true", "interval": "300ms"}  # A copy is not ready as soon as it starts.
    service = SERVER | {"volumes": ["rows:/data"], "healthcheck": health}
    return {"services": {"db": service}, "volumes": {"rows": {}}} | top


def application(release: int, migration: str = "true", backup: object = True) -> dict:
    file = database(**{"x-backup": backup})
    awaits = {"migrate": {"condition": "service_completed_successfully"}}
    file["services"] |= {
        "migrate": QUICK | {"command": ["sh", "-c", migration], "volumes": ["rows:/data"], "depends_on": ["db"]},
        "web": SERVER | {"environment": {"RELEASE": release}, "depends_on": awaits},
    }
    return file


def write(bed: Testbed, stack: str, text: str) -> None:
    bed.shell(f"{stack}-db", f"echo {text} >/data/rows")


def rows(bed: Testbed, stack: str) -> str:
    return bed.shell(f"{stack}-db", "cat /data/rows").stdout.strip()


def state(bed: Testbed, stack: str) -> tuple[str, str]:
    return rows(bed, stack), bed.shell(f"{stack}-web", "echo $RELEASE").stdout.strip()


def points(bed: Testbed, volume: str, **options: str) -> list[dict]:
    return bed.json("volume", "history", volume, **options).get("points", [])


def advice(stderr: str, purpose: str) -> list[str]:
    """Returns the arguments of the command that a message suggests."""
    found = re.search(f"{purpose}.*run: conclave (.*)", stderr)
    assert found, stderr
    return found[1].split()


def load(bed: Testbed, volume: str, *flags: str) -> None:
    (bed.where / "rows").write_text("loaded")
    with tarfile.open(bed.where / "in.tar", "w") as archive:
        archive.add(bed.where / "rows", "rows")
    bed.cli("volume", "load", volume, bed.where / "in.tar", "--machine", "a1", *flags)


def saved(bed: Testbed, volume: str, *flags: str, **options: str) -> str:
    bed.cli("volume", "save", volume, bed.where / "out.tar", *flags, **options)
    with tarfile.open(bed.where / "out.tar") as archive:
        file = archive.extractfile(next(member for member in archive if member.name.endswith("rows")))
        assert file
        return file.read().decode().strip()


def test_a_migration_and_a_removal_are_undone(bed):
    def shop(release: int, migration: str) -> dict:
        file = application(release, migration) | {"name": "shop", "secrets": {"key": {"file": "key"}}}
        file["services"]["web"]["secrets"] = ["key"]
        return file

    directory = bed.stack_file("shop").parent
    (directory / "key").write_text("secret")
    bed.up("shop", shop(1, "true"))
    write(bed, "shop", "orders")
    bad = shop(2, "echo dropped >>/data/rows")
    assert "shop_rows on a1: take a snapshot first" in bed.up("shop", bad, "--plan").stdout
    assert points(bed, "shop_rows") == []
    bed.cli("compose", "up", "--wait", cwd=directory)
    assert [(one["cause"], one["revision"]) for one in points(bed, "shop_rows")] == [("deployment", 1)]

    first = bed.cli("stack", "rollback", "shop", "--with-data")
    assert state(bed, "shop") == ("orders", "1")
    assert "undoes the previous rollback" not in first.stderr
    assert "undoes the previous rollback" in bed.cli(*advice(first.stderr, "to undo this")).stderr
    assert state(bed, "shop") == ("orders\ndropped", "2")

    removal = bed.cli("compose", "down", "-v", "--yes", cwd=directory)
    assert "shop_rows on a1: deleted\n" in removal.stderr and "shop_rows" not in bed.must("volume", "ls")
    assert "shop_rows starts without its earlier data" in bed.up("shop", bad, "--plan").stderr
    bed.cli(*advice(removal.stderr, "to bring back the stack"), cwd=directory)
    assert state(bed, "shop") == ("orders\ndropped", "2")


def test_a_failed_deployment_names_the_rollback_with_data(bed):
    bed.up("blog", application(1))
    write(bed, "blog", "posts")
    failure = bed.up("blog", application(2, "echo half >/data/rows; false"), "--atomic", status=1)
    assert state(bed, "blog") == ("half", "1")
    bed.cli(*advice(failure.stderr, "to also restore the data"))
    assert bed.copies("blog-db") and state(bed, "blog") == ("posts", "1")

    failure = bed.up("blog", application(3, "false"), "--no-snapshot", status=1)
    assert "--with-data" not in failure.stderr
    assert "no snapshot" in bed.cli("stack", "rollback", "blog", "--with-data", status=1).stderr


def test_a_snapshot_is_saved_and_restored_and_the_restore_is_undone(bed):
    bed.up("wiki", database())
    write(bed, "wiki", "old")
    task = bed.copies("wiki-db")[0]["task"]
    [taken] = json.loads(bed.must("volume", "snapshot", "--stack", "wiki", "--json"))["volumes"]
    for line, offered in {
        "volume restore wiki_rows --from": taken["point"],
        "stack rollback": "wiki",
        "backup test": "wiki",
        "drill machine": bed.copies("wiki-db")[0]["host"],
    }.items():
        # Completion gives up on a slow cluster.
        bed.until(line, lambda line=line, offered=offered: f"{offered}\t" in bed.must("complete", *line.split(), ""))
    write(bed, "wiki", "new")
    assert "--snapshot" in bed.cli("volume", "save", "wiki_rows", bed.where / "out.tar", status=1).stderr
    assert saved(bed, "wiki_rows", "--snapshot") == "new"
    assert saved(bed, "wiki_rows", "--from", taken["point"][:8]) == "old"
    bed.cli("volume", "restore", "wiki_rows", "--as", "wiki_old")
    assert saved(bed, "wiki_old") == "old"
    bed.cli("volume", "restore", "wiki_rows", "--as", "wiki_old", status=1)
    bed.cli("volume", "restore", "wiki_rows", "--from", "none", status=1)
    assert bed.copies("wiki-db")[0]["task"] == task

    restore = bed.cli("volume", "restore", "wiki_rows", "--json")
    assert json.loads(restore.stdout)["state"] == "done" and bed.copies("wiki-db")
    assert rows(bed, "wiki") == "old"
    bed.cli(*advice(restore.stderr, "to undo this"))
    assert rows(bed, "wiki") == "new"
    metrics = bed.api("GET", "/metrics/services", status=200).body.decode()
    for name in "age_seconds", "size_bytes", "pause_seconds":
        assert float(re.findall(rf'snapshot_{name}{{volume="wiki_rows",role="\*"}} (.*)', metrics)[0]) > 0


def test_only_a_purge_or_a_disabled_trash_deletes_data(bed):
    load(bed, "notes")
    bed.cli("volume", "snapshot", "notes")
    [snapshot] = points(bed, "notes")
    bed.cli("volume", "rm", "notes", "--point", snapshot["id"], status=64)
    bed.cli("volume", "rm", "notes", "--point", snapshot["id"], "--purge")
    assert points(bed, "notes") == []
    removal = bed.cli("volume", "rm", "notes")
    assert removal.stdout == "notes on a1: deleted\n"
    bed.cli(*advice(removal.stderr, "to restore it"))
    assert saved(bed, "notes") == "loaded"
    bed.cli("volume", "rm", "notes")
    bed.cli("volume", "rm", "--purge", "notes")
    assert "no restore points" in bed.cli("volume", "restore", "notes", status=1).stderr

    load(bed, "notes")
    bed.cli("config", "set", "trash_keep_ms", 0)
    removal = bed.cli("volume", "rm", "notes")
    bed.cli("config", "set", "trash_keep_ms", 7 * 86_400_000)
    assert "does not go to the trash" in removal.stderr and points(bed, "notes") == []


def test_an_outdated_directory_is_restored_only_by_its_id(bed):
    load(bed, "draft")
    bed.cli("volume", "abandon", "draft")
    abandoned_ms = time.time() * 1000
    bed.cli("volume", "rm", "draft")
    [point] = points(bed, "draft")
    assert point["cause"] == "leftover" and point["created_wall_ms"] <= abandoned_ms
    assert "--from" in bed.cli("volume", "restore", "draft", status=1).stderr


def test_a_deployed_service_does_not_start_on_the_local_edits_of_a_one_off_command(bed):
    directory = bed.stack_file("tools").parent
    (directory / "sql").mkdir()
    (directory / "sql/script").write_text("deployed")
    bed.up("tools", {"services": {"job": SERVER | {"volumes": ["./sql:/sql"]}}})
    bed.cli("compose", "stop", cwd=directory)
    (directory / "sql/script").write_text("draft")
    run = bed.cli("compose", "run", "job", "cat", "/sql/script", cwd=directory)
    assert run.stdout == "draft" and "until job starts again" in run.stderr
    bed.cli("compose", "start", cwd=directory)
    bed.until("the copy is ready", lambda: bed.copies("tools-job"))
    assert bed.shell("tools-job", "cat /sql/script").stdout == "deployed"
    bed.cli("compose", "up", "--wait", cwd=directory)
    assert bed.shell("tools-job", "cat /sql/script").stdout == "draft"


def test_restore_points_need_the_permissions_of_their_volume(bed):
    for name, permission in ("owner", "run team in images"), ("rival", "run other in images"), ("operator", "operate"):
        bed.user(name, permission)
    load(bed, "ledger", "--role", "team")
    job = json.loads(bed.must("volume", "snapshot", "ledger", "--json", user="owner"))
    [point], [volume] = points(bed, "ledger", user="operator"), bed.get("volumes?name=ledger")["volumes"]
    for user, status in ("rival", 404), ("operator", 403):
        bed.api("POST", "volume-snapshots", {"volumes": [volume["number"]]}, user=user, status=status)
        bed.api("POST", f"restore-points/{point['id']}/restore", {}, user=user, status=status)
        bed.api("DELETE", f"restore-points/{point['id']}", user=user, status=status)
        bed.api("POST", f"volume-jobs/{job['id']}/cancel", {}, user=user, status=status)
    archive = f"volumes/archive?name=ledger&agent={point['agent_id']}&point={point['id']}"
    bed.api("GET", f"{archive}&role=other", user="rival", status=404)
    bed.api("GET", f"{archive}&role=team", user="operator", status=403)
    bed.api("GET", f"volume-jobs/{job['id']}", user="rival", status=404)
    assert points(bed, "ledger", user="rival") == []
    assert b"ledger" not in bed.api("GET", "/metrics/services", user="rival", status=200).body
    assert saved(bed, "ledger", "--from", point["id"], user="owner") == "loaded"


def test_a_failed_snapshot_raises_an_alarm_and_stops_a_deployment(bed):
    def alarms() -> dict[str, str]:
        return {alarm["code"]: alarm["next"] for alarm in bed.get("status").get("alarms", [])}

    role, often = ("--role", "small"), {"schedule": "* * * * * *", "keep": 2}
    bed.up("mail", database(), *role)
    bed.shell("mail-db", "head -c 3000000 /dev/urandom >/data/rows")
    task = bed.copies("mail-db")[0]["task"]
    assert "x-backup: enable snapshots" in bed.up("mail", database(**{"x-backup": often}), *role).stdout
    assert bed.until("a scheduled snapshot", lambda: points(bed, "mail_rows"))[0]["cause"] == "schedule"
    assert bed.copies("mail-db")[0]["task"] == task

    bed.cli("role", "set", "small", "--limit", "disk:1")
    assert "disk limit" in bed.until("the alarm", lambda: alarms().get("VOLUME_SNAPSHOT_FAILED"))
    assert re.search(rb'snapshot_failed{volume="mail_rows".*} 1\n', bed.api("GET", "/metrics/services").body)
    assert "--no-snapshot" in bed.up("mail", application(1), *role, status=1).stderr
    assert "mail-migrate" not in bed.must("ps")
    assert "x-backup: remove the snapshot settings" in bed.up("mail", database(), *role).stdout
    assert "VOLUME_SNAPSHOT_FAILED" not in alarms()


@pytest.mark.parametrize(
    "value",
    [
        *({"image": "${UNSET:?}"}, ["a"], "nightly", "61 * * * *", {}, {"keep": 0}, {"schedule": "soon"}),
        *({"max-pause": 5}, {"schedule": "daily", "image": "a"}, {"keep": 3, "other": "${UNSET:?}"}),
    ],
)
def test_other_values_of_x_backup_are_ignored_with_a_note(bed, value):
    plan = bed.up("anchors", database(**{"x-backup": value}), "--plan")
    assert "x-backup: this key is ignored" in plan.stderr and "snapshots" not in plan.stdout


@pytest.mark.parametrize(
    ("value", "plan", "note"),
    [
        ("daily", "is daily, and the last 7", None),
        ("30 3 * * 1", "is 30 3 * * 1, and the last 7", None),
        ({"schedule": "weekly", "keep": 0}, "is weekly, and the last 7", "invalid keep '0'"),
        ({"schedule": "soon", "keep": 3}, "is daily, and the last 3", "invalid schedule 'soon'"),
        ({"schedule": "hourly", "kepp": 3}, "is hourly, and the last 7", "unknown option 'kepp'"),
        ({"schedule": "hourly", "keep": {"daily": 3}}, "is hourly, and the last 7", "invalid keep"),
    ],
)
def test_a_bare_schedule_and_the_valid_options_take_effect(bed, value, plan, note):
    done = bed.up("options", database(**{"x-backup": value}), "--plan")
    assert f"x-backup: the schedule {plan}" in done.stdout
    assert f"an option is ignored; {note}" in done.stderr if note else "x-backup" not in done.stderr


def test_a_value_that_a_release_ignored_does_not_fail_a_deployment(bed):
    role, daily = ("--role", "lenient"), {"x-backup": "daily"}
    bed.up("news", database(**daily), *role)
    bed.shell("news-db", "head -c 3000000 /dev/urandom >/data/rows")
    bed.cli("volume", "snapshot", "news_rows")
    bed.cli("role", "set", "lenient", "--limit", "disk:1")
    assert "the snapshot has failed" in bed.up("news", application(1, backup="daily"), *role).stderr


def test_a_one_off_command_that_may_change_data_gets_a_snapshot_first(bed):
    file = application(1)
    file["services"]["tool"] = QUICK | {"profiles": ["tools"], "x-run-write": True, "x-role": "diarists"}
    bed.up("diary", file, "--role", "diarists")
    write(bed, "diary", "before")
    compose = ("compose", "-p", "diary", "-f", bed.stack_file("diary"), "run", "--no-deps")

    def snapshots(*words: object) -> int:
        before = {point["id"] for point in points(bed, "diary_rows")}
        assert bed.cli(*words, "echo", "output").stdout == "output\n"
        return sum(point["id"] not in before and point["cause"] == "deployment" for point in points(bed, "diary_rows"))

    bed.cli(*compose, "--write", "db", "sh", "-c", "echo after >/data/rows")
    assert rows(bed, "diary") == "after"
    bed.cli("volume", "restore", "diary_rows", "--from", points(bed, "diary_rows")[0]["id"])
    assert rows(bed, "diary") == "before"
    assert snapshots("stack", "run", "-p", "diary", "--write", "web") == 1  # It may write through the database.
    assert snapshots(*compose, "migrate") == 1
    assert snapshots(*compose, "--write", "--no-snapshot", "db") == 0
    assert snapshots(*compose, "db") == 0
    assert snapshots(*compose, "tool") == 0

    bed.cli("role", "set", "diarists", "--limit", "disk:0")
    done = bed.cli(*compose, "--write", "db", "echo", "output")
    assert done.stdout == "output\n" and "no snapshot was taken" in done.stderr


def test_a_volume_overrides_and_inherits_the_top_level(bed):
    file = database(**{"x-backup": {"keep": "${KEEP:-3}", "schedule": "weekly"}})
    file["volumes"] = {"rows": {"x-backup": {"max-pause": "1m"}}, "tmp": {"x-backup": False}}
    file["services"]["db"] |= {"volumes": ["rows:/data", "tmp:/tmp"], "deploy": {"replicas": 0}}
    bed.up("keys", file, "--role", "keys")
    top = {"volume": "", "enabled": True, "schedule": "@weekly", "keep": 3, "stack": "keys"}
    assert bed.get("volume-protections?role=keys")["protections"] == [
        top,
        top | {"volume": "keys_rows", "max_pause_ms": 60_000},
        {"volume": "keys_tmp", "enabled": False, "stack": "keys"},
    ]
    assert "snapshot" not in bed.up("keys", file, "--role", "keys", "--plan").stdout
