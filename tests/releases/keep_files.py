#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""keep_files.py COMMIT: makes kept/COMMIT-files.tar.xz with the real program of that release. Run it once, when a commit is released.
With the version in candidate.tsv in place of COMMIT, it uses the program that CONCLAVE_BIN names.

The archive has a master's directory (m1), an agent's (a1), a backup, an export, and in `told.json` what the release itself reads in
them, and what it answered while it ran. `shop`, `depot`, `yard.json` and `vault.json` define stacks, and `admin.token` opens that
cluster. `offsite` is its backup target, which `recovery.key` opens, and `keys` has further keys of the scene.
stored_files.py is the test. Needs root."""
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile

from scene import HERE, ask, enclose_with_bridges, fill, finish  # it sets the path for the others

import releases
from cluster import BINARY, wait_until
from scene_level_5 import backup_make, fast_restic_use
from scene_level_6 import keys_rotate, level_6_fill, level_6_finish, rotation_begin
from scheduler_api import labels, subscribe_and_leave
from secured import SecuredCluster

NET = "127.0.77"        # the master's address is part of its directory
STAMP = "trusted.conclave.volume"

# Each is run with -o json beside the files.
READINGS = ["log verify --data-dir m1", "log ls --data-dir m1", "log ls --export export", "log grep accept --export export",
            "log grep service_put --data-dir m1", "events --from 1 --data-dir m1", "task history fails --export export",
            "snapshot ls --data-dir m1", "snapshot verify backup", "snapshot save --data-dir m1 saved", "state show --data-dir m1",
            "state show --data-dir m1 --index 20", "state show --export export", "state diff 10 40 --export export"]
# Each is asked of the cluster with -o json. A restart changes none of the answers.
QUESTIONS = ["inspect shop-till", "inspect shop-front", "inspect team-app", "secret ls", "secret show shop_motd", "reservation ls",
             "maintenance ls", "batch tasks sums", "batch tasks later"]
QUESTIONS_LEVEL_3 = ["inspect yard-keeper", "batch tasks sealed"]
QUESTIONS_LEVEL_4 = ["inspect depot-clerk", "stack history depot"]
QUESTIONS_LEVEL_5 = ["inspect vault-teller", "stack history vault", "batch tasks once"]
QUESTIONS_LEVEL_6 = ["batch show badge", "role show team"]
# The files that the scene of each level leaves beside the directories.
SCENE_FILES = {"shop": 2, "yard.json": 3, "depot": 4, "vault.json": 5, "offsite": 5, "recovery.key": 5, "keys": 6}


def candidates() -> list:
    """The version that is about to be released, as a list of at most one."""
    rows = [line.split("\t") for line in (HERE / "candidate.tsv").read_text().splitlines() if not line.startswith("#")]
    return [releases.Release(name, version, int(level)) for name, version, level, *_ in rows]


def reading(where: pathlib.Path, line: str):
    done = subprocess.run([BINARY, *line.split(), "-o", "json"], cwd=where, capture_output=True, text=True, check=False)
    key_note = r"conclave: note: the back-?up (has|contains) secrets, but not their (encryption )?key.*\n"
    if done.returncode or re.sub(key_note, "", done.stderr):
        raise AssertionError(f"conclave {line}: status {done.returncode}: {done.stderr}")
    (where / "saved").unlink(missing_ok=True)
    return json.loads(done.stdout)


def archive_grow(cluster: SecuredCluster) -> None:
    """Fills the log until its beginning is in the archive alone."""
    def grown() -> bool:
        subscribe_and_leave(cluster, "filler", 50_000, failover_timeout=0)
        directory = cluster.masters[0].dir
        return any(directory.glob("archive/entries-*")) and not (directory / f"log-{1:016x}").exists()
    cluster.must("config", "set", "history_frameworks", "2")
    wait_until("an archive", 300, grown)


def incidents_await(cluster: SecuredCluster) -> list:
    """The service `huge` fits on no machine, which becomes an incident."""
    return wait_until("an incident", 300, lambda: ask(cluster, "incidents"), pause=1)


def files_make(cluster: SecuredCluster) -> dict:
    where, master, agent = cluster.where, cluster.masters[0], cluster.agents[0]
    master.arguments += ["--segment-mb", "1", "--snapshot-mb", "1"]
    cluster.hold_ca_key()
    fast_restic_use(cluster)
    cluster.start()
    cluster.ready()
    fill(cluster, lease="10s")      # A cluster that opens these files on another machine waits for the lease to expire.
    level = cluster.status()["level"]
    if level >= 6:
        level_6_fill(cluster)
    cluster.must("log", "export", str(where / "export"))
    if level >= 6:
        keys_rotate(cluster)
    if level >= 5:
        backup_make(cluster)
    if level >= 6:
        rotation_begin(cluster)
    archive_grow(cluster)
    cluster.must("snapshot", "save", str(where / "backup"))
    cluster.must("scale", "web", "3")
    questions = QUESTIONS + (QUESTIONS_LEVEL_3 if level >= 3 else []) + (QUESTIONS_LEVEL_4 if level >= 4 else [])
    questions += QUESTIONS_LEVEL_5 if level >= 5 else []
    questions += QUESTIONS_LEVEL_6 if level >= 6 else []
    told = {"cluster_id": cluster.cluster_id, "agent_id": ask(cluster, "agent", "ls")[0]["id"],
            "answers": {line: ask(cluster, *line.split()) for line in questions}}
    if level >= 5:
        told["incidents"] = incidents_await(cluster)
        told["backups"] = ask(cluster, "backup", "ls")["backups"]
    if level >= 6:
        told |= level_6_finish(cluster)
    for node in master, agent:
        node.kill(15)
        node.reap()
    cluster.stop()
    return {**told, "readings": {line: reading(where, line) for line in READINGS}}


def portable(where: pathlib.Path, entry: tarfile.TarInfo):
    """Leaves out what names this machine, and what has no content. A volume keeps the attribute by which its agent knows it."""
    if entry.name in ("a1/meta/machine", "a1/meta/groups", "a1/meta/mounts", "a1/meta/resolv.conf") or "spare-" in entry.name:
        return None
    if "/volumes/.reserve-" in entry.name:      # random bytes, which the agent writes again
        return None
    if entry.isdir() and STAMP in os.listxattr(where / entry.name):
        entry.pax_headers[STAMP] = os.getxattr(where / entry.name, STAMP).hex()
    return entry


def main() -> int:
    candidate = next((one for one in candidates() if one.commit == sys.argv[1]), None)
    commit, _, level = candidate or releases.guarded(sys.argv[1])
    if not candidate and BINARY != releases.program(commit):
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, "CONCLAVE_BIN": releases.program(commit)})
    enclose_with_bridges()
    scene_files = [name for name, since in SCENE_FILES.items() if level >= since]
    with tempfile.TemporaryDirectory(dir="/var/tmp", prefix="kept-") as work:
        cluster = SecuredCluster(pathlib.Path(work) / "c", masters=1, agents=1, net=NET)
        try:
            (cluster.where / "told.json").write_text(json.dumps(files_make(cluster)))
            (cluster.where / "admin.token").write_text(cluster.admin)
            (cluster.where / "admin.token").chmod(0o600)
            with tarfile.open(HERE / "kept" / f"{commit}-files.tar.xz", "w:xz", preset=9) as kept:
                for name in "m1", "a1", "backup", "export", "admin.token", "told.json", *scene_files:
                    kept.add(cluster.where / name, name, filter=lambda entry: portable(cluster.where, entry))
        finally:
            finish(cluster, 0)
    return 0


if __name__ == "__main__":
    sys.exit(main())
