# SPDX-License-Identifier: Apache-2.0
"""What feature level 5 adds to the scene: a protected stack, each kind of restore point, an off-site backup, and new
settings. Import `scene` first, which sets the path."""

import json
import os
import pathlib
import re

from backup_targets import fast_restic
from claims import check, equal
from cluster import wait_until
from images import BUSYBOX, entry, tar, tool
from scene_level_2 import QUICK
from secured import SecuredCluster

TARGET = pathlib.Path("/run/offsite")  # The cluster state contains this path, so it is the same on every machine.
MOUNT_TABLE = pathlib.Path("/proc/self/mountinfo")
RARELY = "0 3 29 2 *"
TRASH_KEEP_MS = "1209600000"
WAIT = "--wait", "90s"
# The volume and cause of each kind of restore point. The file `note` in each contains the name of the kind.
POINTS = {
    "snapshot": ("vault_notes", "manual"),
    "replaced": ("vault_notes", "restore"),
    "backup": ("vault_notes", "schedule"),
    "trash": ("scrap", "removal"),
}
LOCAL_KINDS = "snapshot", "replaced", "trash"


def fast_restic_use(cluster: SecuredCluster) -> None:
    """Makes new repositories fast to open. Call it before the cluster starts."""
    os.environ["PATH"] = f"{fast_restic(cluster.where / 'bin')}:{os.environ['PATH']}"


def target_mount(cluster: SecuredCluster) -> None:
    """Mounts the cluster's directory `offsite` at TARGET. The caller has a private /run."""
    for directory in TARGET, cluster.where / "offsite":
        directory.mkdir(exist_ok=True)
    if not TARGET.samefile(cluster.where / "offsite"):
        if any(line.split()[4] == str(TARGET) for line in MOUNT_TABLE.read_text().splitlines()):
            tool("umount", "--lazy", str(TARGET))  # A second mount would propagate to the previous cluster's directory.
        tool("mount", "--bind", str(cluster.where / "offsite"), str(TARGET))


def recovery_key_file(cluster: SecuredCluster) -> pathlib.Path:
    return cluster.where / "recovery.key"


def vault_file(cluster: SecuredCluster) -> pathlib.Path:
    return cluster.where / "vault.json"


def note_write(cluster: SecuredCluster, text: str) -> None:
    cluster.must("exec", "-n", "vault-teller.1", "--", "/bin/busybox", "sh", "-c", f"echo {text} >/mnt/note")


def notes(cluster: SecuredCluster, volume: str, agent: str = "a*") -> list[str]:
    return [file.read_text().strip() for file in cluster.where.glob(f"{agent}/volumes/*/{volume}/note")]


def point_await(cluster: SecuredCluster, kind: str) -> str:
    """Returns the ID of the scene's restore point of this kind, which is the oldest one that needs no earlier key."""

    def listed() -> list[dict]:
        points = json.loads(cluster.must("volume", "history", "--json")).get("points", [])
        points = [one for one in points if "key_generation" not in one]
        wanted = (kind, *POINTS[kind], "available")
        return [one for one in points if (one["kind"], one["volume"], one["cause"], one["state"]) == wanted]

    return wait_until(f"a restore point of the kind {kind}", 60, listed, pause=0.1)[-1]["id"]


def volume_create(cluster: SecuredCluster, name: str, note: str) -> None:
    archive = cluster.where / f"{name}.tar"
    archive.write_bytes(tar(entry("note", f"{note}\n".encode())))
    cluster.must("volume", "load", name, str(archive), "--machine", "a1")


def stack_start(cluster: SecuredCluster, image: str = "") -> None:
    """The stack `vault`. An `image` must contain /bin/busybox; the default one gets it from the host."""
    teller = {
        "image": image or "images.conclave/tool:latest",
        "command": ["/bin/busybox", "sleep", "100000"],
        "volumes": ["notes:/mnt", *([] if image else [f"{BUSYBOX}:/bin/busybox:ro"])],
        "healthcheck": {"test": ["CMD", "/bin/busybox", "true"], "interval": "200ms"},
        "x-host": not image,
        "x-run-write": True,
        **QUICK,
    }
    stack = {
        "name": "vault",
        "x-backup": {"schedule": RARELY, "keep": 3},
        "services": {"teller": teller},
        "volumes": {"notes": {"x-backup": {"max-pause": "1m"}}},
    }
    vault_file(cluster).write_text(json.dumps(stack))
    cluster.must("up", *WAIT, "-f", str(vault_file(cluster)), timeout=120)


def backup_make(cluster: SecuredCluster) -> None:
    """A backup compacts the log, so this is not part of level_5_fill: first read or export the log from its start."""
    target_mount(cluster)
    note_write(cluster, "backup")
    cluster.must("backup", "setup", str(TARGET), "--no-run", "--schedule", RARELY, "--keep-last", "30")
    recovery_key_file(cluster).touch(0o600)
    recovery_key_file(cluster).write_text(cluster.must("backup", "key"))
    cluster.must("backup", "run", timeout=120)
    note_write(cluster, "current")


def level_5_fill(cluster: SecuredCluster) -> None:
    """Leaves one more task running, vault-teller. Batch 4, `once`, is held."""
    cluster.must("config", "set", "trash_keep_ms", TRASH_KEEP_MS)
    cluster.must("config", "set", "webhook_grouping", "1")
    cluster.must("role", "set", "team", "--cpu-binding", "on")
    cluster.must("batch", "run", "-d", "--name", "once", "--hold", "--no-requeue", "true")
    volume_create(cluster, "scrap", "trash")
    cluster.must("volume", "rm", "scrap", "--yes")
    stack_start(cluster)
    note_write(cluster, "snapshot")
    cluster.must("volume", "snapshot", "vault_notes")
    note_write(cluster, "replaced")
    cluster.must("volume", "restore", "vault_notes", *WAIT, timeout=120)
    for kind in LOCAL_KINDS:
        point_await(cluster, kind)


def point_restore(cluster: SecuredCluster, kind: str) -> None:
    """Restores the scene's restore point of this kind into a new volume."""
    restored = f"from_{kind}"
    cluster.must("volume", "restore", POINTS[kind][0], "--from", point_await(cluster, kind), "--as", restored, *WAIT)
    equal(notes(cluster, restored), [kind], f"the data of the {kind}")


def level_5_use(cluster: SecuredCluster) -> None:
    """Checks after an upgrade that what level_5_fill has stored still works. Replaces no copy."""
    equal(cluster.must("config", "get", "trash_keep_ms").strip(), TRASH_KEEP_MS, "the time in the trash")
    equal(cluster.must("config", "get", "webhook_grouping").strip(), "1", "the grouping of alerts")
    plan = cluster.must("up", "--plan", "-f", str(vault_file(cluster)))
    check(re.search(r"vault-teller\W.*unchanged", plan), plan)
    current = notes(cluster, "vault_notes")
    for kind in LOCAL_KINDS:
        point_restore(cluster, kind)
    equal(notes(cluster, "vault_notes"), current, "the data of the original volume")


def backup_use(cluster: SecuredCluster) -> None:
    """Checks after an upgrade that the backup of backup_make can be restored, and that the target accepts another."""
    equal(cluster.must("backup", "key"), recovery_key_file(cluster).read_text(), "the recovery key")
    point_restore(cluster, "backup")
    equal(notes(cluster, "vault_notes"), ["current"], "the data of the original volume")
    cluster.must("backup", "run", timeout=120)
