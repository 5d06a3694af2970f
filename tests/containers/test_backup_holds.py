# SPDX-License-Identifier: Apache-2.0
"""Which backups outlive the retention, and what a restore says about them. The tests share a cluster, in this order."""

import json
import re

import pytest
from backup_site import BackupSite
from marks import needs_root
from testbed import ANY, isolate, until

pytestmark = needs_root
ROLE = "--role", "shop"


@pytest.fixture(scope="module")
def site():
    with BackupSite(isolate("test_backup_retention"), agents=2) as made:
        made.create_volume("rows")
        yield made


def point(site, wanted):
    [found] = (row for row in site.get("restore-points")["points"] if row["id"] == wanted)
    return found


def warnings(site):
    return [row["code"] for row in site.get("backups/status").get("warnings", [])]


def advice(text, start):
    """Returns the words of the command that a message recommends."""
    return re.search(rf"conclave ({start}[^;\n]*)", text)[1].split()


def back_up(site, volume="rows"):
    site.cli("backup", "run")
    return site.points(volume)[0]


def backup_of(site, volume):
    [row] = (row for row in site.get("backups/status")["volumes"] if row["name"] == volume)
    return row


def prune_to(site, *kept):
    """Backs up twice, so that a prune follows. It must keep only the latest backup and these."""
    back_up(site)
    site.run_and_prune()
    until("the other backups expire", lambda: set(site.points("rows")[1:]) <= set(kept))
    assert site.points("rows")[1:] == list(kept)


def test_the_last_full_backup_of_a_shrunk_volume_is_held_until_its_release(site):
    word, full = site.rewrite("rows"), back_up(site)
    (site.directory("rows") / "large").unlink()
    (site.directory("rows") / "word").write_text("")
    prune_to(site, full)
    assert "held_until_wall_ms" in point(site, full)
    assert re.search(rf"{full} .* held", site.must("volume", "history", "rows"))
    assert "VOLUME_SHRANK" in site.must("status")
    status = site.must("backup", "status")

    site.cli(*advice(status, "volume restore"))
    assert site.word("rows") == word
    back_up(site)
    assert not warnings(site) and full in site.points("rows")
    site.cli(*advice(status, "backup unpin"))
    prune_to(site)


def test_a_pinned_backup_stays_and_is_restored_by_its_name(site):
    word, pinned = site.rewrite("rows"), back_up(site)
    assert pinned in site.must("backup", "pin", "rows", "--name", "year-end")
    site.rewrite("rows")
    prune_to(site, pinned)
    assert "has that name" in site.text("backup", "pin", "rows", "--name", "year-end", status=1)
    assert "Invalid name" in site.text("backup", "pin", "rows", "--name", "2027", status=64)
    assert "not a backup" in site.text("backup", "pin", "rows", site.points("rows", "snapshot")[0], status=1)

    site.cli("volume", "restore", "rows", "--from", "year-end")
    assert site.word("rows") == word
    site.cli("backup", "unpin", "rows", "year-end")
    prune_to(site)


def test_pins_and_holds_survive_disabling_and_another_target(site):
    (site.where / "key").write_text(site.key)
    keep = "--keep-last=1", "--keep-daily=0", "--keep-weekly=0", "--keep-monthly=0"
    set_up_again = "backup", "setup", site.target.url, "--key-file", site.where / "key", "--no-run", "--yes", *keep
    released = back_up(site)
    site.cli("backup", "pin", "rows")
    word, pinned = site.rewrite("rows"), back_up(site)
    site.cli("backup", "pin", "rows", "--name", "audit")
    site.rewrite("rows")
    held = back_up(site)
    (site.directory("rows") / "large").unlink()
    back_up(site)

    site.cli("backup", "unpin", "rows", released)
    site.cli("backup", "disable", "--yes")
    site.cli(*set_up_again)
    prune_to(site, held, pinned)
    assert warnings(site) == ["VOLUME_SHRANK"]
    site.cli("backup", "unpin", "rows", held)
    site.cli("backup", "setup", site.where / "elsewhere", "--no-run")
    assert not site.points("rows")
    site.cli(*set_up_again)
    prune_to(site, pinned)

    site.cli("volume", "restore", "rows", "--from", "audit")
    assert site.word("rows") == word
    site.cli("backup", "unpin", "rows", "audit")


def test_a_long_upload_does_not_delay_another_team_on_its_machine(site):
    site.rewrite("rows")
    with site.paused("backup", "backup", "run"):
        site.create_volume("posts", role="blog")
        site.cli("backup", "run", "-d")
        until("the other team's upload", lambda: site.points("posts"))
    site.down("posts", "--role", "blog")
    site.cli("volume", "rm", "--purge", "posts", "--role", "blog")


def test_the_saved_output_of_setup_is_a_key_file(site):
    saved = site.where / "setup.txt"
    saved.write_text(f"backups go to {site.target.url}\n\nRecovery key: {site.key}\n\nStore the key.\n")
    site.cli("backup", "setup", site.target.url, "--key-file", saved, "--no-run")


def test_a_host_without_a_cluster_lists_the_backups_with_the_saved_output_of_setup(site):
    saved = site.where / "setup.txt"
    site.cli("backup", "run")
    until("the older backups expire", lambda: len(site.get("backups")["backups"]) == 1)
    listed = json.loads(site.must("backup", "ls", "--json"))
    environment = {"CONCLAVE_MASTER": "127.0.0.1:1"}
    for text in (
        f"backups go to {site.target.url}; 1 of 1 masters can use it\n\nRecovery key: {site.key}\n\nStore the key.\n",
        json.dumps({"state": "done", "key": site.key}),
        json.dumps({"state": "done", "key": site.key}, indent=2),
    ):
        saved.write_text(text)
        command = "backup", "ls", site.target.url, "--key-file", saved, "--json"
        assert json.loads(site.must(*command, **environment)) == listed
    saved.write_text("backups go to nowhere\n")
    assert "invalid recovery key" in site.text(*command, status=64)


def deploy_shop(site):
    db = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "volumes": ["orders:/data"]}
    db |= {"stop_signal": "SIGKILL", "restart": "always", "secrets": ["password"]}
    db["deploy"] = {"update_config": {"monitor": "0s"}}
    file = {"services": {"db": db}, "volumes": {"orders": {}}, "secrets": {"password": {"external": True}}}
    site.up("shop", file, *ROLE)


def set_password(site, value):
    site.cli("secret", "set", "password", "-", *ROLE, stdin=value)


def test_a_restore_names_a_newer_secret_and_the_command_that_brings_back_the_matching_one(site):
    set_password(site, "first")
    deploy_shop(site)
    site.shell("shop-db", "cp /run/secrets/password /data/password")
    backup = back_up(site, "shop_orders")
    restore = "volume", "restore", "shop_orders", "--from", backup
    assert "secret" not in site.text(*restore)

    set_password(site, "second")
    warning = site.text(*restore)
    assert "secret" in warning
    site.cli(*advice(warning, "stack rollback"), "--yes")
    site.shell("shop-db", "cmp /run/secrets/password /data/password")
    assert "secret" not in site.text(*restore)


def test_the_status_and_the_checks_name_the_images_that_only_a_registry_has(site):
    assert site.image in site.text("backup", "test", "shop", *ROLE)
    [needed] = site.get("backups/status")["dependencies"]
    assert (needed["kind"], needed["name"]) == ("image", site.image)
    assert site.image in site.must("backup", "status")
    assert site.image in site.text("doctor", status=ANY)


def remove_shop(site):
    site.cli("compose", "-p", "shop", "-f", site.stack_file("shop"), "down", "-v", "--yes", *ROLE)


def test_the_backup_of_a_volume_follows_the_data_that_it_has(site):
    earlier = back_up(site, "shop_orders")
    site.cli("backup", "pin", "shop_orders")
    remove_shop(site)
    deploy_shop(site)
    own = back_up(site, "shop_orders")
    for source, expected in (site.points("shop_orders", "trash")[0], earlier), (own, own):
        site.cli("volume", "restore", "shop_orders", "--from", source)
        assert backup_of(site, "shop_orders")["point"] == expected


def test_a_restore_of_an_empty_backup_from_before_an_undo_holds_the_full_one(site):
    site.create_volume("undone")
    empty = back_up(site, "undone")
    site.down("undone", *ROLE)
    site.cli("backup", "pin", "undone")
    site.cli("volume", "rm", "undone", *ROLE)
    site.cli("volume", "restore", "undone", *ROLE)
    site.rewrite("undone")
    full = back_up(site, "undone")
    site.cli("volume", "restore", "undone", "--from", empty)
    back_up(site, "undone")
    assert "held_until_wall_ms" in point(site, full)
    site.cli("volume", "rm", "--purge", "undone", *ROLE)


def test_a_volume_keeps_its_backups_through_removals_and_their_undo(site):
    site.shell("shop-db", "echo paid >/data/order")
    backup = back_up(site, "shop_orders")
    for _ in range(2):
        remove_shop(site)
        site.cli("volume", "restore", "shop_orders")
        deploy_shop(site)
    row = backup_of(site, "shop_orders")
    assert row["point"] == backup

    [home] = (agent for agent in site.agents if agent.name == row["machine"])
    home.kill()
    site.cli("backup", "restore", "--missing", "--yes")
    until("the service is back", lambda: site.copies("shop-db"))
    assert site.shell("shop-db", "cat /data/order").stdout == "paid\n"
