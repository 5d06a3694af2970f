# SPDX-License-Identifier: Apache-2.0
"""After a key rotation, the old key opens nothing that a master stores, and the earlier backups expire."""

import contextlib
import json
import os
import shutil
import subprocess

import faketime
import pytest
from backup_site import BackupSite
from backup_targets import repository_of
from marks import needs_root
from rotations import latest, restart
from sealed_search import opened_values
from testbed import ANY, Testbed, isolate, until
from testbed.machine import CRASH

pytestmark = needs_root
SECRET, REMOVED, VARIABLE, URL, PEM = b"hunter2-now", b"hunter2-gone", b"A=inherit", b"http://127.0", b"-----BEGIN"
VALUES = {SECRET, REMOVED, VARIABLE, URL, PEM}


@pytest.fixture(scope="module")
def where():
    return isolate("test_key_erasure")


def keys_of(directory) -> set[str]:
    return {line for line in (directory / "secrets.key").read_text().splitlines() if line and line[0] != "#"}


def store_every_kind_of_value(site) -> None:
    pem, key = site.where / "site.pem", site.where / "site.key"
    words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a.test"
    files = "-addext", "subjectAltName=DNS:a.test", "-keyout", key, "-out", pem
    subprocess.run(["openssl", *words.split(), *files], check=True, capture_output=True)
    site.cli("site", "set-cert", "a.test", "--cert", pem, "--key", key)
    site.cli("secret", "set", "--config", "token", stdin=SECRET.decode())
    site.cli("secret", "set", "removed", stdin=REMOVED.decode())
    site.cli("config", "set", "webhook_url", "http://127.0.0.1:9/")
    site.cli("batch", "run", "--detach", "--hold", "--name", "held", "--export=A", "--", "true", A="inherited")


def archive_a_snapshot(site, master) -> None:
    """A rotation causes a snapshot. The master itself links one into its archive only once a day."""
    site.cli("key", "rotate")
    snapshot = max(master.dir.glob("snapshot-*"))
    with contextlib.suppress(FileExistsError):
        os.link(snapshot, master.dir / "archive" / snapshot.name)
    site.cli("secret", "rm", "removed")


def leave_leftovers(master) -> None:
    """Copies of real files, where repairs, restores and killed backup workers leave theirs."""
    snapshot, segment = max(master.dir.glob("snapshot-*")), min(master.dir.glob("log-*"))
    for name in "damaged-snapshot", "before-restore-1/state", ".backup/conclave-scratch-1/state", "archive/x.damaged":
        (master.dir / name).parent.mkdir(exist_ok=True, parents=True)
        shutil.copy(snapshot, master.dir / name)
    shutil.copy(segment, master.dir / f"aside-1-{segment.name}")


def history(site, index: int) -> list[str]:
    """What the tools show of the entries up to `index`."""
    state = site.must("state", "show", "secret", "--index", index).partition("\n")[2]  # The hash covers the values.
    events = [line for line in site.must("events", "--from", 1).splitlines() if "secret removed" in line]
    assert "name=token" in state and events
    return [site.must("log", "ls", "--from", 1, "--to", index), state, *events]


def test_one_master_keeps_its_history_without_the_old_values(where):
    with Testbed(where / "single", tls=True) as site:
        [master] = site.masters
        store_every_kind_of_value(site)
        archive_a_snapshot(site, master)
        leave_leftovers(master)
        index = until("a quiet log", site.cluster.same_applied)
        before = history(site, index)
        archived = {path.name for path in master.dir.glob("archive/[es]*")}
        old_keys = keys_of(master.dir)
        assert set().union(*opened_values(old_keys, master.dir, VALUES).values()) == VALUES

        assert "erase the old values" in site.text("key", "rotate", "--plan")
        site.cli("key", "rotate")
        assert opened_values(old_keys, master.dir, VALUES) == {}
        assert set().union(*opened_values(keys_of(master.dir), master.dir, VALUES).values()) == VALUES - {REMOVED}
        assert archived <= {path.name for path in master.dir.glob("archive/*")}

        # A later restore keeps its way back, and a restart erases nothing again.
        (master.dir / "before-restore-2").mkdir()
        restart(master)
        site.leader()
        assert history(site, index) == before
        assert site.must("secret", "show", "token") == SECRET.decode()
        assert "has erased" in site.text("snapshot", "save", site.where / "past.snapshot", "--index", index)
        assert "has erased" not in site.text("snapshot", "save", site.where / "present.snapshot")
        site.cli("log", "verify", "--data-dir", master.dir)
        assert master.log.read_text().count("retired_values_erased") == 2
        assert (master.dir / "before-restore-2").exists()


def restart_until(master, event: str) -> None:
    count = master.log.read_text().count(event)
    restart(master)
    until(event, lambda: master.log.read_text().count(event) > count or list(master.dir.glob("erased-*")), pause=0.002)


def test_three_masters_and_a_new_backup_have_no_old_value(where):
    (where / "three").mkdir()
    made = BackupSite(where / "three", masters=3, tls=True, master_flags=("--election-ms", "1000"))
    with made as site:
        site.create_volume("rows")
        store_every_kind_of_value(site)
        site.cli("backup", "run")
        site.cli("secret", "rm", "removed")
        site.cli("key", "rotate", status=1)
        canceled_key = site.must("key", "show").strip()
        site.cli("operation", "cancel")
        values = VALUES | {site.key[:12].encode(), canceled_key[:12].encode()}
        off = next(master for master in site.masters if master is not site.leading())
        until("the staged key has arrived", lambda: len(keys_of(off.dir)) == 2)
        until("the masters are equal", site.cluster.same_applied)
        off.kill()
        off.reap()
        stolen = shutil.copytree(off.dir, site.where / "stolen")
        old_keys = keys_of(stolen)
        assert set().union(*opened_values(old_keys, stolen, values).values()) == values

        report = site.text("key", "rotate", "--save-key", site.where / "new.key")
        assert f"when they return: {off.name[1:]}" in report
        for master in set(site.masters) - {off}:
            assert opened_values(old_keys, master.dir, values) == {}
        new_key = site.must("backup", "key").strip()
        for backup in site.get("backups")["backups"]:
            restored = site.where / backup["id"]
            with contextlib.suppress(AssertionError):  # The retention may have removed it.
                site.target.restic(new_key, None, "restore", "--no-lock", backup["id"], "--target", restored)
        [*restored] = (path.parent for path in site.where.glob("?" * 64 + "/secret.key"))
        assert restored
        for directory in restored:
            assert opened_values(old_keys, directory, values) == {}
            assert opened_values(keys_of(site.leading().dir), directory, {SECRET})

        # The master is killed again at ever later moments of its erasure.
        for event in "secret_key_retired", "snapshot_taken", "retired_values_erased":
            restart_until(off, event)
        assert opened_values(old_keys, off.dir, values) == {}
        assert len(set(site.cluster.hashes(until("the masters are equal", site.cluster.same_applied)))) == 1
        assert not any(CRASH.findall(master.log.read_text()) for master in site.masters)


def test_a_full_disk_delays_the_success(where):
    disk = where / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", disk], check=True)
    made = Testbed(where / "full", masters=3, agents=0, tls=True)
    full = made.masters[2]
    full.arguments[full.arguments.index("--data-dir") + 1] = str(disk)
    with made as site:
        site.cli("members", "transfer", 1, status=ANY)
        site.cli("secret", "set", "--config", "token", stdin=SECRET.decode())
        old_keys = until("the key", lambda: (disk / "secrets.key").exists() and keys_of(disk))
        with open(disk / "ballast", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk).free - (256 << 10))
        site.cli("key", "rotate", "--detach")
        until("the report names the cause", lambda: "not enough disk space" in json.dumps(latest(site)))
        assert latest(site)["status"] == "running"
        (disk / "ballast").unlink()
        site.cli("operation", "show", "--follow")
        assert opened_values(old_keys, disk, {SECRET}) == {}


def earlier(site) -> dict[str, dict]:
    return {one["generation"]: one for one in site.get("backups").get("earlier", [])}


def cluster_ms(site) -> int:
    return site.json("state", "show", "globals")[0]["record"]["cluster_ms"]


def let_an_hour_pass(site) -> None:
    """Cluster time follows the leader's monotonic clock, so the master runs with a fast one."""
    [master], target = site.masters, "time-passes"
    usual, began = list(master.arguments), cluster_ms(site)
    master.arguments[1:1] = [f"LD_PRELOAD={faketime.library()}", "FAKETIME=+0 x100", "NO_FAKE_STAT=1"]
    restart(master)

    def has_passed() -> bool:
        site.cli("secret", "set", target, stdin="x", status=ANY)
        return cluster_ms(site) > began + 3_700_000

    until("an hour has passed", has_passed, 600, pause=1)
    master.arguments[:] = usual
    restart(master)
    site.leader()


def test_earlier_backups_are_listed_and_deleted_after_their_retention(where):
    (where / "earlier").mkdir()
    with BackupSite(where / "earlier", tls=True) as site:
        site.create_volume("rows")
        keys = [site.key]
        for number in range(3):
            site.rewrite("rows")
            site.cli("backup", "run")
            if number == 1:
                site.cli("backup", "pin", "rows", "--role", "shop")
                until("the pin is stored", lambda: not site.get("backups/status")["target"].get("pins_pending"))
            site.cli("key", "rotate", "--yes", "--save-key", site.where / f"{number}.key")
            keys.append(site.must("backup", "key").strip())
        plain, pinned, shared, current = keys

        def exists(key: str) -> set[bool]:
            return {(site.target.root / repository_of(key, role)).exists() for role in (None, "shop")}

        listed = earlier(site)
        assert list(listed) == [shared[-4:], pinned[-4:], ""]
        assert "pinned" in listed[pinned[-4:]]["note"] and "expires_wall_ms" not in listed[pinned[-4:]]
        stored = {one["id"] for one in json.loads(site.target.restic(plain, None, "snapshots", "--json"))}
        assert {one["id"] for one in listed[""]["backups"]} == stored
        text = site.must("backup", "ls")
        assert min(stored)[:8] in text and "has eight groups" in text and f"ends with {shared[-4:]}" in text
        site.target.restic(shared, None, "backup", site.where / "0.key")  # as a cluster that was restored from it does
        site.cli("backup", "run")
        assert all(exists(key) == {True} for key in keys)

        let_an_hour_pass(site)
        site.cli("backup", "run")
        until("the oldest backups are deleted", lambda: "" not in earlier(site))
        until("the shared ones stay", lambda: "does not know" in earlier(site)[shared[-4:]].get("note", ""))
        assert [exists(key) for key in keys] == [{False}, {True}, {True}, {True}]

        for role in None, "shop":
            shutil.rmtree(site.target.root / repository_of(pinned, role))
        word = site.rewrite("rows")
        site.cli("backup", "run")
        until("what the operator has deleted is not listed", lambda: list(earlier(site)) == [shared[-4:]])
        assert site.restored_word("rows") == word and exists(current) == {True}
