# SPDX-License-Identifier: Apache-2.0
"""Replaces the key of the secrets and the recovery key, with real restic."""

import json
import os
import subprocess

import pytest
from backup_site import BackupSite
from backup_targets import password, repository_of
from marks import needs_root
from offsite_restore import master_restore
from rotations import backed_up, kill_leader_at_each_step, latest, restart
from testbed import Testbed, isolate, until
from testbed.machine import CRASH

pytestmark = needs_root
WEB = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "stop_signal": "SIGKILL"}
WEB |= {"secrets": ["token"], "restart": "always", "deploy": {"update_config": {"monitor": "0s"}}}


@pytest.fixture(scope="module")
def where():
    return isolate("test_key_rotation")


@pytest.fixture(scope="module")
def site(where):
    made = BackupSite(where, masters=3, tls=True, master_flags=("--election-ms", "1000"))
    made.cluster.hold_ca_key()
    with made:
        made.create_volume("rows")
        made.cli("secret", "set", "token", stdin="hunter2")
        made.up("app", {"services": {"web": WEB}, "secrets": {"token": {"external": True}}})
        yield made
        for node in made.masters:
            assert not CRASH.findall(node.log.read_text())


def keys_in(text: str) -> set[str]:
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def keys_of(master) -> set[str]:
    return keys_in((master.dir / "secrets.key").read_text())


def backed_up_word(site, key: str) -> str:
    [volume] = json.loads(backed_up(site, key, "/manifest.json"))["volumes"]
    assert volume["repository"] == repository_of(key, "shop")
    return site.target.restic(key, "shop", "dump", "--no-lock", volume["snapshot"], "/data/word")


def opens(site, secret: str, repository: str) -> bool:
    words = "restic", "--no-cache", "--no-lock", "-r", site.target.root / repository, "cat", "config"
    variables = {"PATH": os.environ["PATH"], "RESTIC_PASSWORD": secret}
    return subprocess.run(words, env=variables, capture_output=True, check=False).returncode == 0


def tasks(site) -> list[str]:
    return [copy["task"] for service in ("app-web", "rows-db") for copy in site.copies(service)]


def mounted_secret(site) -> str:
    site.cli("restart", "app-web")
    return site.shell("app-web", "cat /run/secrets/token").stdout


def test_old_keys_open_nothing_new_and_old_backups_stay(site):
    old_word, old_key, old_keys = site.rewrite("rows"), site.key, keys_of(site.leading())
    running = tasks(site)
    assert "Recovery key: " in site.text("key", "rotate", status=1)
    new_key = site.must("key", "show").strip()
    assert site.must("backup", "key").strip() == old_key != new_key

    # The old recovery key opens this backup, which must therefore not contain the new key of the secrets.
    site.cli("backup", "run")
    assert keys_of(site.leading()) > old_keys == keys_in(backed_up(site, old_key, "/secret.key"))

    new_word = site.rewrite("rows")
    site.cli("operation", "resume", "--confirm")
    site.cli("operation", "show", "--follow")
    site.key = new_key
    assert tasks(site) == running
    assert site.must("backup", "key").strip() == new_key
    new_keys = keys_in(backed_up(site, new_key, "/secret.key"))
    assert len(new_keys) == 1 and not new_keys & old_keys
    assert [keys_of(master) for master in site.masters] == [new_keys] * 3
    for role in None, "shop":
        assert opens(site, password(new_key, role), repository_of(new_key, role))
        assert not opens(site, password(old_key, role), repository_of(new_key, role))
    assert (backed_up_word(site, old_key), backed_up_word(site, new_key)) == (old_word, new_word)
    assert site.restored_word("rows") == new_word
    assert mounted_secret(site) == "hunter2"
    site.cli("key", "show", status=1)
    for name, key, keys in ("before", old_key, old_keys), ("after", new_key, new_keys):
        (file := site.where / f"{name}.key").write_text(key)
        restored = master_restore(site.where / name, site.target.root, file, "127.0.0.9", "--force")
        assert keys_in((restored / "secrets.key").read_text()) == keys


def test_a_volume_is_restored_with_the_old_key_which_the_cluster_does_not_keep(site: BackupSite) -> None:
    word = site.rewrite("rows")
    site.cli("backup", "run")
    old_point, old_key = site.points("rows")[0], site.key
    (old_file := site.where / "dropped.key").write_text(old_key)
    (wrong_file := site.where / "wrong.key").write_text("0000-" * 8 + old_key[-4:])
    site.rewrite("rows")
    site.cli("key", "rotate", "--save-key", new_file := site.where / "latest.key")
    site.key = site.must("backup", "key").strip()
    assert f"old key {old_key[-4:]}" in site.must("volume", "history", "rows")

    restore = "volume", "restore", "rows", "--role", "shop", "--from", old_point, "--as", "earlier"
    for flags in (), ("--key-file", new_file):
        assert f"ends with {old_key[-4:]}" in site.text(*restore, *flags, status=1)
    site.cli(*restore, "--key-file", wrong_file, status=1)
    site.cli(*restore, "--key-file", old_file)
    assert site.word("earlier") == word
    site.cli("volume", "rm", "--purge", "earlier", "--role", "shop")
    assert "precedes a key rotation" in site.text("backup", "pin", "rows", old_point, "--role", "shop", status=1)
    files = (path for master in site.masters for path in (master.log, *master.dir.rglob("*")) if path.is_file())
    found = subprocess.run(["grep", "-lsF", "-e", old_key, "-e", password(old_key, "shop"), *files], check=False)
    assert found.returncode != 0


def test_the_old_recovery_key_restores_an_old_backup_in_the_cluster(site):
    word, old_file, new_file = site.rewrite("rows"), site.where / "old.key", site.where / "new.key"
    site.cli("backup", "run")
    old_file.write_text(site.key)
    assert "already exists" in site.text("key", "rotate", "--save-key", old_file, status=1)
    site.rewrite("rows")
    site.cli("key", "rotate", "--save-key", new_file)
    site.cli("backup", "setup", "--key-file", old_file, "--no-run")

    def current() -> list[str]:
        rows = site.get("restore-points").get("points", [])
        return [row["id"] for row in rows if row["kind"] == "backup" and "key_generation" not in row]

    site.cli("volume", "restore", "rows", "--role", "shop", "--from", until("the old backups are listed", current)[0])
    assert site.word("rows") == word


def test_a_master_that_was_off_gives_up_its_key(site):
    off = next(master for master in site.masters if master is not site.leading())
    old_keys = keys_of(off)
    off.kill()
    off.reap()
    until("the plan names it", lambda: off.host in site.text("key", "rotate", "--plan"))
    site.cli("key", "rotate", "--save-key", site.where / "off.key")
    new_keys = keys_of(site.leading())
    assert keys_of(off) == old_keys and not old_keys & new_keys
    off.start()
    until("all masters have only the new key", lambda: all(keys_of(master) == new_keys for master in site.masters))
    with (off.dir / "secrets.key").open("a") as file:
        file.write("\n".join(old_keys) + "\n")
    until("a retired key is deleted again", lambda: all(keys_of(master) == new_keys for master in site.masters))


def test_it_halts_before_the_switch_while_a_volume_cannot_be_backed_up(site):
    [agent], key, file = site.agents, site.must("backup", "key").strip(), site.where / "halted.key"
    agent.kill()
    agent.reap()
    until("the plan names it", lambda: "volume rows cannot be backed up" in site.text("key", "rotate", "--plan"))
    assert "The old keys remain in use" in site.text("key", "rotate", "--save-key", file, status=2)
    assert site.must("backup", "key").strip() == key and site.points("rows")
    agent.start()
    until("the agent", lambda: all(one.get("connected") for one in site.get("agents")["agents"]))
    site.cli("operation", "resume")
    assert backed_up_word(site, site.must("backup", "key").strip())


def test_a_root_agent_lets_the_masters_user_create_repositories(site):
    roles = site.target.root / "roles"
    os.chown(site.target.root / "cluster", 4321, -1)
    assert roles.stat().st_uid == 0
    site.cli("backup", "run")
    assert roles.stat().st_uid == 4321


def test_a_canceled_rotation_changes_nothing(site):
    key = site.must("backup", "key").strip()
    site.cli("key", "rotate", status=1)
    site.cli("operation", "cancel")
    assert latest(site)["status"] == "canceled"
    site.cli("secret", "set", "other", stdin="x")
    word = site.rewrite("rows")
    site.cli("backup", "run")
    assert backed_up_word(site, key) == word


def test_it_survives_a_killed_leader_at_each_step(site):
    old_keys, running, word = keys_of(site.leading()), tasks(site), site.rewrite("rows")
    print(kill_leader_at_each_step(site, "key-rotations"))
    assert backed_up_word(site, site.must("backup", "key").strip()) == word
    until("the old keys are gone", lambda: not any(keys_of(master) & old_keys for master in site.masters))
    assert tasks(site) == running
    assert mounted_secret(site) == "hunter2"


def test_without_backups_every_kind_of_value_is_encrypted_again(where):
    with Testbed(where / "plain", tls=True) as site:
        [master], output, pem = site.masters, where / "output", where / "site.pem"
        words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a.test"
        files = "-addext", "subjectAltName=DNS:a.test", "-keyout", where / "site.key", "-out", pem
        subprocess.run(["openssl", *words.split(), *files], check=True, capture_output=True)
        site.cli("site", "set-cert", "a.test", "--cert", pem, "--key", where / "site.key")
        for number in range(3):
            site.cli("secret", "set", "--config", f"large{number}", stdin=str(number) * 200_000)
        site.cli("config", "set", "webhook_url", "http://127.0.0.1:9/")
        job = "batch", "run", "--detach", "--hold", "--name", "held", "--export=ALL", "--"
        site.cli(*job, "sh", "-c", f'echo "$WORD" >{output}', WORD="inherited")
        for _ in range(3):
            old_keys = keys_of(master)
            site.cli("key", "rotate")
            assert len(keys_of(master)) == 1 and keys_of(master) != old_keys
        restart(master)
        site.leader()
        assert "stay as they are" not in site.text("key", "rotate", "--plan")
        assert site.must("secret", "show", "large2") == "2" * 200_000
        assert site.must("config", "get", "webhook_url").split()[-1] == "sealed"
        site.cli("batch", "release", "held")
        until("the batch has run", lambda: output.exists() and output.read_text() == "inherited\n")
