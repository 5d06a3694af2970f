#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What the real program of each release stored (keep_files.py) opens today with the same records and hashes, and a cluster runs on it.
The same files with the number of a later version are named as such, and never called damaged. Arguments select releases.
Needs root."""
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import tarfile

from scene import HERE, ask, enclose_with_bridges, finish  # it sets the path for the others

import releases
import scene_level_6
from certificates import Certificates
from claims import check, equal, need_root, run
from cluster import BINARY, wait_until
from damaged_logs import BLOCK
from keep_files import NET, STAMP, candidates, reading
from offsite_restore import master_restore
from scene_level_2 import LINES, greetings, stack_file
from scene_level_3 import level_3_use
from scene_level_4 import level_4_use
from scene_level_5 import backup_use, fast_restic_use, level_5_use, notes, recovery_key_file, target_mount
from secured import SecuredCluster, run_directory


def contained(old, new, path: str) -> None:
    """Today's JSON may have more keys than the release's, but nothing else may differ."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            check(key in new, f"{path}.{key} is gone")
            if key == "kinds":      # it also lists the kinds of records that there are none of
                contained(*([kind for kind in kinds if kind["count"]] for kinds in (value, new[key])), f"{path}.{key}")
            elif key == "fields":       # of a difference: a new record comes with the fields that were added since
                named = {field["field"] for field in value}
                added = [field for field in new[key] if field["field"] not in named]
                check(all(field.get("after", field.get("before")) in ("", "0", "false") for field in added), f"{path} also has {added}")
                contained(value, [field for field in new[key] if field not in added], f"{path}.{key}")
            else:
                contained(value, new[key], f"{path}.{key}")
    elif isinstance(old, list) and isinstance(new, list):
        equal(len(new), len(old), f"the length of {path}")
        for i, pair in enumerate(zip(old, new)):
            contained(*pair, f"{path}[{i}]")
    else:
        equal(new, old, path)


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def patch(file, at: int, data: bytes) -> None:
    with open(file, "r+b") as opened:
        opened.seek(at)
        opened.write(data)


class Stored:
    """The claims about every release."""

    _SERVICES = ["db", "huge", "nightly", "web"]
    _LAST_CLAIMS = []       # These replace the cluster that the others use.

    def __init__(self, cluster: SecuredCluster, release: releases.Release, others: list):
        self._cluster, self._where, self._release, self._others = cluster, cluster.where, release, others
        self._unpack(self._where)
        # A master deletes these files when it starts, once they are older than --history-keep.
        self._archive_formats = {file.read_bytes()[:8] for file in self._where.glob("m1/archive/entries-*")}
        self._told = json.loads((self._where / "told.json").read_text())
        self._saved = self._told["readings"]["snapshot save --data-dir m1 saved"]
        # No key is kept, so the cluster gets a new CA.
        cluster.cluster_id, cluster.admin = self._told["cluster_id"], (self._where / "admin.token").read_text()
        shutil.rmtree(cluster.certificates.directory)
        cluster.certificates = Certificates(BINARY, cluster.certificates.directory, cluster.cluster_id)
        cluster.certificates.master(1), cluster.certificates.agent("a1")
        cluster.context = cluster.tls_context()
        master = cluster.masters[0]
        master.arguments[master.arguments.index("--cluster-id") + 1] = cluster.cluster_id
        master.host = cluster.at(master, cluster.admin)

    def _unpack(self, where):
        with tarfile.open(HERE / "kept" / f"{self._release.commit}-files.tar.xz") as kept:
            kept.extraction_filter = lambda entry, _: entry        # it has FIFOs, and owners matter
            kept.extractall(where)
            for entry in kept:
                if STAMP in entry.pax_headers:
                    os.setxattr(where / entry.name, STAMP, bytes.fromhex(entry.pax_headers[STAMP]))
        return where

    def _restore_flags(self) -> list:
        return []

    def _data_lose(self, name: str) -> None:
        """Moves the master's directory away. Deleting it would race with a backup worker that removes its own files."""
        self._cluster.masters[0].dir.rename(self._where / name)

    def _named(self, where, line: str, words: str) -> None:
        """The command refuses with status 4, and names the version and the next step."""
        done = subprocess.run([BINARY, *line.split()], cwd=where, capture_output=True, text=True, timeout=60, check=False)
        said = done.stdout + done.stderr
        check(done.returncode == 4 and re.search(words, said) and not re.search("damage|corrupt|cannot be restored", said, re.I), f"{done}")

    def every_reading_gives_what_the_release_read(self) -> None:
        check(any(self._where.glob("m1/archive/entries-*")), "the directory has no archive")
        for line, told in self._told["readings"].items():
            check(told, f"the release read nothing by {line}")
            contained(told, reading(self._where, line), f"conclave {line}: ")

    def a_master_starts_on_the_directory_with_the_same_hash(self) -> None:
        for other in self._others:      # the files of all releases have the same addresses
            other.stop()
        self._cluster.masters[0].start()
        wait_until("the log is applied", 30, lambda: self._cluster.status().get("applied", 0) > self._saved["index"])
        equal(self._cluster.hashes(self._saved["applied"]), [self._saved["hash"]], "the hash")
        equal(self._cluster.status()["level"], self._release.level, "the level")

    def an_agent_starts_on_its_directory_and_the_database_finds_its_volume(self) -> None:
        self._cluster.agents[0].start()
        wait_until("the old row and a new one", 90, lambda: self._cluster.conclave("logs", "db").stdout.count("row") == 2, pause=0.2)
        equal([agent["id"] for agent in ask(self._cluster, "agent", "ls")], [self._told["agent_id"]], "the agents")

    def the_backup_is_restored_with_its_services_and_users(self) -> None:
        master = self._cluster.masters[0]
        master.kill()
        master.reap()
        flags = self._restore_flags()
        self._data_lose("before-restore")
        self._cluster.must("snapshot", "restore", str(self._where / "backup"), *flags, "--peers", f"1={master.host}", f"1={master.dir}")
        master.start()
        wait_until("a leader", 30, lambda: self._cluster.conclave("ps").returncode == 0, pause=0.1)
        equal(sorted(service["name"] for service in ask(self._cluster, "ps")["services"]), sorted(self._SERVICES), "services")
        equal(sorted(user["name"] for user in ask(self._cluster, "user", "ls")), ["ada", "admin"], "users")

    def a_directory_of_another_version_is_named_and_left_alone(self) -> None:
        where = self._unpack(self._where / "directory")
        master = f"master --data-dir m1 --cluster-id {self._told['cluster_id']} --node 1 --peers 1={NET}.99"
        for number, writer in (9, "newer version"), (2, "unreleased build"):
            words = f"has format {number}, .* use the {writer} that wrote it"
            patch(where / "m1/identity", 8, struct.pack("<I", number))
            patch(where / "m1/identity", 60, struct.pack("<I", crc32c((where / "m1/identity").read_bytes()[:60])))
            files = sorted(where.glob("m1/*"))
            for line in ("log verify --data-dir m1", "log verify --data-dir m1 -o json", "state show --data-dir m1", "log ls --data-dir m1",
                         "snapshot save --data-dir m1 saved", "recover plan --data-dir m1 --out plan", master, f"{master} --reinstall"):
                self._named(where, line, words)
            equal(sorted(where.glob("m1/*")), files, "the files")

    def the_other_files_of_a_later_version_are_named(self) -> None:
        where = self._unpack(self._where / "files")
        later = "9, but this binary supports .*: use the newer version that wrote"
        patch(where / "backup", 7, b"9\x09")
        for line in "snapshot verify backup", "snapshot verify backup -o json", "snapshot inspect backup", \
                    "snapshot restore backup --peers 1=127.0.0.1 1=new":
            self._named(where, line, later)
        (where / "export").write_text((where / "export").read_text().replace('"version":1', '"version":9', 1))
        self._named(where, "log ls --export export", later)
        for file in where.glob("m1/archive/entries-*"):
            patch(file, 7, b"9")
        self._named(where, "log ls --data-dir m1 --from 1", later)
        (where / "a1/meta/version").write_text("9\n")
        self._named(where, f"agent --work-dir a1 --masters {NET}.99 --listen {NET}.98", later)

    def damage_is_still_called_damage(self) -> None:
        where = self._unpack(self._where / "damage")
        patch(where / "backup", 8, b"\x09")
        patch(where / "m1/identity", 8, b"\x09")
        for words in ("snapshot", "verify", where / "backup"), ("log", "verify", "--data-dir", where / "m1"):
            done = self._cluster.conclave(*map(str, words))
            check(done.returncode == 4 and "DAMAGED" in done.stdout, f"{done}")


class StoredAtLevel2(Stored):
    """The further claims about a release whose scene has what level 2 added."""

    _SERVICES = [*Stored._SERVICES, "shop-front", "shop-till", "team-app"]

    def _restore_flags(self) -> list:
        return ["--secret-key", str(shutil.copy(self._where / "m1/secrets.key", self._where))]

    def the_backup_is_restored_with_its_services_and_users(self) -> None:
        super().the_backup_is_restored_with_its_services_and_users()
        equal(self._cluster.must("secret", "show", "shop_motd"), "from the config\n", "a value that the key opens")

    def the_state_has_each_kind_of_record_and_the_archive_is_compressed(self) -> None:
        kinds = {record["kind"] for record in self._told["readings"]["state show --data-dir m1"]}
        equal({"volume", "claim", "maintenance", "block", "lease", "secret", "operation", "batch", "batch_part", "batch_input",
               "batch_note"} - kinds, set(), "kinds that the files lack")
        check(b"CNCLVEN2" in self._archive_formats, "no file of format 2")

    def the_cluster_answers_what_the_release_answered(self) -> None:
        for line, told in self._told["answers"].items():
            check(told, f"the release answered nothing to {line}")
            contained(told, ask(self._cluster, *line.split()), f"conclave {line}: ")

    def the_stack_starts_again_with_its_stored_image_and_its_secret(self) -> None:
        wait_until("the old greeting and a new one", 90, lambda: greetings(self._cluster) == 2, pause=0.1)

    def the_file_of_the_stack_plans_as_unchanged(self) -> None:
        plan = self._cluster.must("up", "--plan", "-f", str(stack_file(self._cluster)))
        equal(sorted(re.findall(r"^\W*(shop-\w+)\W.*unchanged", plan, re.M)), ["shop-front", "shop-till"], plan)

    def the_held_batch_runs_with_its_lines(self) -> None:
        self._cluster.must("batch", "release", "later")
        self._cluster.must("batch", "wait", "later")
        equal(self._cluster.must("batch", "logs", "later").splitlines(), LINES, "the output")

    def the_level_is_raised_with_all_of_that(self) -> None:
        self._cluster.must("config", "set", "level", str(releases.NEWEST_LEVEL))
        self.the_file_of_the_stack_plans_as_unchanged()


class StoredAtLevel3(StoredAtLevel2):
    """The further claims about a release whose scene has what level 3 added."""

    _SERVICES = [*StoredAtLevel2._SERVICES, "yard-keeper"]

    def the_pushed_image_the_encrypted_network_and_the_batch_environment_work(self) -> None:
        kinds = {record["kind"] for record in self._told["readings"]["state show --data-dir m1"]}
        equal({"lock", "image"} - kinds, set(), "kinds that the files lack")
        level_3_use(self._cluster)
        images = [(image["name"], image.get("machines")) for image in ask(self._cluster, "image", "ls")]
        equal(images, [("tool:latest", ["a1"])], "the images and the machines that store them")


class StoredAtLevel4(StoredAtLevel3):
    """The further claims about a release whose scene has what level 4 added."""

    _SERVICES = [*StoredAtLevel3._SERVICES, "depot-clerk"]

    def a_stored_revision_is_restored_with_the_data_of_its_nested_mounts(self) -> None:
        kinds = {record["kind"] for record in self._told["readings"]["state show --data-dir m1"]}
        equal({"stack", "revision", "pulled_tag"} - kinds, set(), "kinds that the files lack")
        level_4_use(self._cluster)


class StoredAtLevel5(StoredAtLevel4):
    """The further claims about a release whose scene has what level 5 added."""

    _SERVICES = [*StoredAtLevel4._SERVICES, "vault-teller"]
    _LAST_CLAIMS = ["the_off_site_backup_restores_the_cluster_state", "the_off_site_backup_restores_the_volumes_and_the_image"]

    def a_master_starts_on_the_directory_with_the_same_hash(self) -> None:
        target_mount(self._cluster)
        super().a_master_starts_on_the_directory_with_the_same_hash()

    def the_incidents_and_backups_are_kept(self) -> None:
        kinds = {record["kind"] for record in self._told["readings"]["state show --data-dir m1"]}
        equal({"idempotency_key", "point", "protection", "volume_job", "volume_job_item", "backup_target", "backup_repository",
               "cluster_backup", "image_backup", "incident_entry"} - kinds, set(), "kinds that the files lack")
        for told in self._told["incidents"]:
            found = ask(self._cluster, "incidents", str(told["id"]))
            contained({key: told[key] for key in ("id", "kind", "begun_wall_ms")}, found, "an incident")
        listed = {backup["id"]: backup for backup in ask(self._cluster, "backup", "ls")["backups"]}
        for told in self._told["backups"]:
            contained(told, listed.get(told["id"]), "a backup")

    def the_settings_are_kept_and_each_kind_of_local_restore_point_is_restored(self) -> None:
        level_5_use(self._cluster)

    def the_backup_of_a_volume_is_restored_and_the_repositories_accept_another(self) -> None:
        backup_use(self._cluster)

    def the_off_site_backup_restores_the_cluster_state(self) -> None:
        """It uses only the target and the recovery key. The target is a fresh copy at another path."""
        cluster, master = self._cluster, self._cluster.masters[0]
        cluster.stop()
        self._data_lose("before-off-site-restore")
        target = self._unpack(self._where / "moved") / "offsite"
        master_restore(self._where / "host", target, recovery_key_file(cluster), master.host).rename(master.dir)
        master.start()
        wait_until("a leader", 30, lambda: cluster.conclave("ps").returncode == 0, pause=0.1)
        equal(sorted(service["name"] for service in ask(cluster, "ps")["services"]), sorted(self._SERVICES), "services")
        equal(sorted(user["name"] for user in ask(cluster, "user", "ls")), ["ada", "admin"], "users")
        equal(cluster.must("secret", "show", "shop_motd"), "from the config\n", "a value that the restored key opens")

    def the_off_site_backup_restores_the_volumes_and_the_image(self) -> None:
        cluster = self._cluster
        cluster.agents = [cluster.agent(2)]
        cluster.agents[0].start()
        wait_until("the new agent", 60, lambda: "a2" in cluster.must("agent", "ls"), pause=0.1)
        # A framework's persistent volume has no backup, so the recovery stays incomplete.
        done = cluster.conclave("backup", "restore", "--missing", "--yes", timeout=180, status=1)
        equal(re.findall(r"volume (\S+) on a1 was not restored", done.stderr), ["mesos.pages"], done.stderr)
        equal(notes(cluster, "vault_notes", "a2"), ["backup"], "the data of the volume")
        wait_until("the pushed image", 60, lambda: "a2" in ask(cluster, "image", "ls")[0].get("machines", []), pause=0.1)


class StoredAtLevel6(StoredAtLevel5):
    """The further claims about a release whose scene has what level 6 added."""

    _SERVICES = [*StoredAtLevel5._SERVICES, *scene_level_6.SERVICES]

    def _restore_flags(self) -> list:
        """The finished rotation has deleted the backup's key from the master's directory."""
        return ["--secret-key", str(self._unpack(self._where / "key") / "m1/secrets.key")]

    def a_master_starts_on_the_directory_with_the_same_hash(self) -> None:
        fast_restic_use(self._cluster)      # The rotation creates repositories.
        super().a_master_starts_on_the_directory_with_the_same_hash()

    def the_unfinished_deployment_continues(self) -> None:
        kinds = {record["kind"] for record in self._told["readings"]["state show --data-dir m1"]}
        equal({"deployment", "deployment_part", "certificate", "acme_account", "cluster_op", "seal_key", "earlier_backups"} - kinds,
              set(), "kinds that the files lack")
        scene_level_6.deployment_use(self._cluster, self._told)

    def the_usage_history_is_read(self) -> None:
        scene_level_6.usage_use(self._cluster, self._told)

    def the_proxy_gets_the_stored_certificate_and_the_acme_account_is_kept(self) -> None:
        scene_level_6.sites_use(self._cluster, self._told)

    def the_held_batch_submits_another_with_its_identity(self) -> None:
        scene_level_6.identity_use(self._cluster)

    def the_paused_schedule_is_resumed(self) -> None:
        scene_level_6.schedule_use(self._cluster)

    def a_pinned_backup_and_one_of_an_earlier_key_are_restored(self) -> None:
        scene_level_6.backups_use(self._cluster)

    def the_erasure_is_not_repeated_and_the_unfinished_rotation_succeeds(self) -> None:
        check("retired_values_erased" not in self._cluster.masters[0].log.read_text(), "the master has ignored its mark")
        scene_level_6.rotation_use(self._cluster, self._told)

    def the_proof_reveals_a_log_that_has_lost_its_end(self) -> None:
        where = self._unpack(self._where / "proof")
        # The scene's deployment is among the last entries.
        text = scene_level_6.DOOR_COMMAND.encode()
        segment = max(file for file in where.glob("m1/log-*") if text in file.read_bytes())
        end = segment.read_bytes().rindex(text) // BLOCK * BLOCK
        patch(segment, end, bytes(segment.stat().st_size - end))
        master = f"master --data-dir m1 --cluster-id {self._told['cluster_id']} --node 1 --peers 1={NET}.99"
        done = subprocess.run([BINARY, *master.split()], cwd=where, capture_output=True, text=True, timeout=60, check=False)
        check(done.returncode == 4 and "conclave recover accept-loss" in done.stderr, f"{done}")


BY_LEVEL = {1: Stored, 2: StoredAtLevel2, 3: StoredAtLevel3, 4: StoredAtLevel4, 5: StoredAtLevel5, 6: StoredAtLevel6}


def claims_of(test: Stored) -> list:
    """The claims of a later level need the cluster that runs on the directories, so they come before the restore."""
    common, *later = ([name for name in vars(kind) if name[0] != "_"] for kind in BY_LEVEL.values() if isinstance(test, kind))
    at = common.index("the_backup_is_restored_with_its_services_and_users")
    added = [name for own in later for name in own if name not in common + test._LAST_CLAIMS]
    return [*common[:at], *added, *common[at:], *test._LAST_CLAIMS]


def main() -> int:
    need_root("releases_stored_files", "a task with a volume")
    enclose_with_bridges()
    clusters, claims, status = [], [], 1
    try:
        for release in releases.GUARDED + candidates():
            if sys.argv[1:] and release.commit not in sys.argv[1:]:
                continue
            clusters.append(SecuredCluster(run_directory(), masters=1, agents=1, net=NET))
            test = BY_LEVEL[release.level](clusters[-1], release, clusters[:-1])
            claims += [(f"{release.commit}_{name}", getattr(test, name)) for name in claims_of(test)]
        status = run(claims)
    finally:
        for cluster in clusters:
            finish(cluster, status)
    return status


if __name__ == "__main__":
    sys.exit(main())
