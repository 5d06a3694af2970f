# SPDX-License-Identifier: Apache-2.0
"""`conclave backup`, and what the other commands say about backups. The tests share a cluster, and run in order."""

import json
import os
import re

import pytest
from backup_targets import Directory, fast_restic, password
from marks import needs_root
from testbed import Namespaces, Testbed, isolate
from typist import typist

pytestmark = needs_root
SERVER = {"image": "IMAGE", "command": "sleep 900", "stop_signal": "SIGKILL", "restart": "always", "x-drain": "0s",
          "deploy": {"update_config": {"monitor": "0s"}}}
SHOP = {"services": {"db": SERVER | {"volumes": ["orders:/data", "thumbnails:/thumbnails"]}},
        "volumes": {"orders": {}, "thumbnails": {"x-backup": False}}}
OTHER_KEY = "0123-4567-89AB-CDEF-0123-4567-89AB-CDEF"


@pytest.fixture(scope="module")
def bed():
    where = isolate("test_backup_commands")
    (where / "uploads").mkdir()
    flags = "--host-paths", f"{where}/c/layout,{where}/uploads"
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(fast_restic(where / "restic")), prepend=os.pathsep)
        with Testbed(where / "c", images=True, tls=True, hosts=Namespaces, agent_flags=flags) as made:
            made.up("shop", SHOP)
            made.up("files", {"services": {"web": SERVER | {"volumes": [f"{where}/uploads:/uploads"]}}})
            made.shell("shop-db", "echo first >/data/rows")
            yield made


@pytest.fixture(scope="module")
def target(bed):
    return Directory(bed.where / "storage")


def states(bed: Testbed, user: str = "") -> dict[str, str]:
    return {os.path.basename(row["name"]): row["state"] for row in bed.get("backups/status", user)["volumes"]}


def points(bed: Testbed, kind: str) -> list[str]:
    return [point["id"] for point in bed.get("restore-points?name=shop_orders")["points"] if point["kind"] == kind]


def alarms(bed: Testbed) -> set[str]:
    return {alarm["code"] for alarm in bed.get("status").get("alarms", [])}


def findings(bed: Testbed) -> list[tuple[str, str]]:
    return [(row["verdict"], row["text"]) for row in bed.json("doctor", status=None) if row["check"] == "backups"]


def metrics(bed: Testbed, user: str = "") -> str:
    return bed.api("GET", "/metrics/services", user=user, status=200).body.decode()


def test_a_cluster_without_backups_gets_only_a_note(bed):
    assert "note: the cluster has no off-site backups" in bed.must("status")
    assert findings(bed) == [("note", "the cluster has no off-site backups")]
    assert re.search(r"shop_orders +unprotected .* not set up", bed.must("backup", "status"))
    assert "\nconclave_backup_enabled 0\n" in metrics(bed)
    for verb in "run", "key":
        assert "conclave backup setup" in bed.text("backup", verb, status=1)


def test_an_invalid_setup_creates_nothing_and_repeats_no_secret(bed, target):
    for words in [], ["relative"], [target.url, "--schedule", "often"], [target.url, "--keep-daily", 1000]:
        bed.cli("backup", "setup", *words, status=64)
    assert "hush" not in bed.text("backup", "setup", "rest:http://user:hush@127.0.0.1:1", status=64)
    assert "hush" not in bed.text("backup", "setup", target.url, "--key-file", "hush", status=1)
    for body in {"attempt": "hush"}, {"attempt": 1, "url": target.url, "key": "hush"}:
        assert b"hush" not in bed.api("PUT", "backups/target", body, status=400).body
    assert not target.files() and not bed.get("backups/status")["enabled"]


def test_the_guide_works_as_written(bed, target):
    user = typist("BACKUPS.md", "home", bed.cluster)
    user.patience = bed.command_timeout
    user.stands_for[r"s3:\S+"] = target.url
    key = re.findall(r"Recovery key: (\S+)", user.type("backup setup", "1 of 1 agents", "has started"))[0]
    assert user.type("backup key") == f"{key}\n"
    backup = user.type("backup run", "is complete: 1 of 1").split("backup ")[1].split()[0]
    user.type("backup ls", rf"^{backup} +\S+ +1 +0 ")
    user.type("backup status", "shop_orders +ok", "thumbnails .*x-backup is false", "host path of files-web")
    user.type("backup test", "passed")
    user.run("conclave status", "^backups +1 of 1", "restore test of shop passed")
    user.type("volume history", "backup +off-site")
    user.stands_for["POINT"] = point = points(bed, "backup")[0]
    bed.shell("shop-db", "echo second >/data/rows")
    user.type("backup pin", f"{point} .* is pinned")
    user.type("--keep-monthly")
    assert bed.shell("shop-db", "cat /data/rows").stdout == "first\n"
    bed.cli("volume", "rm", "--purge", "old_orders")
    user.run("conclave backup disable", "--yes", status=64)
    user.finish()
    assert not points(bed, "backup")

    assert "--key-file" in bed.text("backup", "setup", target.url, status=1)
    assert key not in bed.text("backup", "setup", target.url, "--key-file", "-", "--no-run", stdin=key.lower())
    bed.until("the earlier backup is listed again", lambda: point in points(bed, "backup"))


def test_omitted_settings_and_a_failed_check_change_nothing(bed):
    key = bed.must("backup", "key")
    bed.cli("backup", "setup", "--schedule", "monthly", "--keep-weekly", 0, "--append-only")
    assert "key" not in json.loads(bed.must("backup", "setup", "--keep-daily", 3, "--json"))
    bed.cli("backup", "setup", "--keep-daily", 9, CONCLAVE_RECOVERY_KEY=OTHER_KEY, status=1)
    settings = bed.get("backups/status")["target"]
    assert settings["retention"] == {"last": 24, "daily": 3, "weekly": 0, "monthly": 6}
    assert (settings["schedule"], settings["append_only"], bed.must("backup", "key")) == ("@monthly", True, key)
    bed.cli("backup", "setup", "--prune")
    assert not bed.get("backups/status")["target"]["append_only"]


def test_a_reused_attempt_number_does_not_skip_the_check(bed):
    def setup(**fields: str) -> str | None:
        state = bed.api("PUT", "backups/target", {"attempt": 1} | fields, status=200).json()["state"]
        return None if state == "checking" else state

    assert bed.until("the first check", setup) == "done"
    assert bed.until("the second check", lambda: setup(key=OTHER_KEY)) == "failed"


def test_a_failure_is_reported_until_a_backup_succeeds(bed, target):
    bed.cli("backup", "run")
    target.stop()
    assert "does not exist" in bed.text("backup", "run", status=1)
    assert alarms(bed) >= {"BACKUP_FAILED", "VOLUME_BACKUP_FAILED"}
    assert re.search(r"shop_orders +failed .*does not exist", bed.must("backup", "status", status=2))
    assert "does not exist" in bed.text("backup", "setup", "--keep-daily", 5, status=1)
    assert not target.files(), "a missing mount must not become a new target"
    target.start()
    bed.cli("backup", "run")
    bed.until("the alarms end", lambda: not alarms(bed))
    assert states(bed) == {"shop_orders": "ok", "shop_thumbnails": "unprotected", "uploads": "unprotected"}


def test_doctor_and_metrics_report_the_age_and_the_gaps(bed):
    state, volumes, test, image = findings(bed)
    assert image[0] == "note" and bed.image in image[1]
    assert (state[0], volumes[0], test) == ("ok", "note", ("note", "no restore has been tested"))
    assert volumes[1].endswith("2 unprotected")
    assert re.findall(r'^conclave_volume_backup_age_seconds{volume="(\w+)"', metrics(bed), re.M) == ["shop_orders"]
    assert re.search(r'^conclave_volume_backup_enabled{volume="shop_thumbnails".* 0$', metrics(bed), re.M)
    assert 0 <= float(re.findall(r"^conclave_backup_age_seconds (\S+)", metrics(bed), re.M)[0]) < 3600


def test_other_roles_see_nothing_and_no_read_has_the_key(bed, target):
    bed.user("other", "run other as nobody")
    seen = bed.text("backup", "status", user="other") + bed.text("status", user="other") + metrics(bed, "other")
    assert not states(bed, "other") and "shop" not in seen and target.url not in seen
    key = bed.must("backup", "key").strip()
    reads = "backup status", "backup ls", "log ls", "events", "audit"
    texts = [bed.text(*words.split(), "--json").encode() for words in reads]
    texts += [node.log.read_bytes() for node in bed.masters + bed.agents]
    texts += [path.read_bytes() for path in bed.masters[0].dir.rglob("*") if path.is_file()]
    for secret in key, password(key, None), password(key, "*"):
        assert not any(secret.encode() in text for text in texts)


def test_the_audit_log_names_who_has_read_the_key(bed):
    bed.user("ada", "admin")
    bed.cli("backup", "key", user="ada")
    assert re.search(r"ada +backup_key_reveal", bed.must("audit"))


def test_a_migration_gets_a_snapshot_without_x_backup(bed):
    services = SHOP["services"] | {"migrate": {"image": "IMAGE", "command": "true", "restart": "no"}}
    plan = bed.up("shop", SHOP | {"services": services}, "--plan", status=None).stdout
    assert re.findall(r"(\w+) on \S+: take a snapshot first", plan) == ["shop_orders"]


def test_a_restore_prefers_the_local_snapshot_and_a_purge_leaves_the_backups(bed):
    snapshot, backup = points(bed, "snapshot")[0], points(bed, "backup")[0]
    assert snapshot in bed.must("volume", "restore", "shop_orders", "--as", "newest")
    assert "off-site" in bed.text("volume", "save", "shop_orders", bed.where / "out.tar", "--from", backup, status=1)
    bed.cli("volume", "rm", "--purge", "shop_orders", "--point", backup, status=1)
    bed.down("shop")
    assert "backups of shop_orders remain" in bed.text("volume", "rm", "--purge", "shop_orders")
    assert backup in bed.must("volume", "restore", "shop_orders")


def test_setup_names_an_agent_that_cannot_use_the_target(bed):
    bed.agents[0].kill()
    bed.agents[0].reap()
    assert f"agent {bed.agents[0].name}: " in bed.text("backup", "setup", status=2)
