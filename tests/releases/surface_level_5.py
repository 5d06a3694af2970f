# SPDX-License-Identifier: Apache-2.0
"""The probes of surface.py for what came with feature level 5. Its lists of the same names explain these."""

import json
import re
import tarfile

from cluster import wait_until
from fake_registry import ARCHITECTURE, digest_of
from images import BUSYBOX, entry, tar
from scene_level_5 import point_await, recovery_key_file, stack_start, target_mount, volume_create
from secured import SecuredCluster

# POINT stands for the snapshot of vault_notes, and INCIDENT for the incident of the drill.
JSON_COMMANDS = """volume ls --unknown;volume snapshot data;volume snapshot --stack vault;volume history
volume history data;volume restore vault_notes --from POINT --as NAME;stack show vault;inspect vault-teller
batch show once;backup test vault;backup status;backup ls;backup key
backup restore --missing --dry-run;drill ls;drill show;incidents;incidents INCIDENT
incidents --search none;doctor --scrub"""

EXIT_COMMANDS = """volume rm --unknown nothing;agent accept-mount nothing /none;volume restore nothing
volume rm --purge nothing;volume save vault_notes NEW --from POINT;stack rollback shop --with-data --plan
backup setup /dev/null/target;backup restore --missing;backup test nothing;drill machine none --plan
drill zone none --plan;incidents 999999"""

# JOB stands for a finished snapshot job, VOLUME for the number of vault_notes, and TOKEN for a join token.
MASTER_ROUTES = """unknown-replicas restore-points volume-protections volume-jobs/JOB stacks?details=1 backups
backups/status backups/recovery drills drills/1 incidents incidents/INCIDENT incidents/999999 scrub"""
AGENT_ROUTES = "/mounts/accept"
MASTER_CHANGES = """DELETE unknown-replicas/none {}
POST mounts/accept?agent=AGENT&path=relative {}
POST volume-snapshots {"volumes": ["VOLUME"]}
POST volume-protections {}
POST volume-jobs/JOB/cancel {}
POST restore-points/POINT/restore {"name": "data"}
PUT backups/target {}
POST backups/key {}
POST backups/tests {"role": "*", "stack": "vault", "duration_ms": 1}
POST backups/recovery/finish {}
POST backups/recovery/machines/AGENT {}
POST backups/recovery/volumes/VOLUME {}
POST drills {}
POST scrub {}"""

# These operations are older, but the lines of the earlier releases do not show them.
OLDER_CHANGES = """POST services/web/retry?dry_run=1 {}
POST stacks/depot/rollback {"to": 1, "dry_run": true}
POST batches/2/lines {}
DELETE volumes/VOLUME {}
POST volumes/VOLUME/move {}
POST volumes/VOLUME/cancel {}
POST volumes/VOLUME/choose {}
POST volumes/VOLUME/abandon {}
POST volumes/archive?name=data&agent=AGENT&load=none {}
DELETE volumes/archive?name=data&agent=AGENT&load=none {}
DELETE secrets/shop_password {}
POST maintenance/schedule {"nonsense": 1}
POST maintenance/down {"machines": [{"hostname": "nothing"}]}
POST maintenance/up {"machines": [{"hostname": "nothing"}]}
POST users/principals_confirm {}
POST join-tokens {"agent": true}
DELETE join-tokens?id=TOKEN {}
POST snapshot {}"""
# The earlier probes of these operations get a 404.
ACCEPTED_CHANGES = """POST batches {"task": {"command": "true", "user": "root"}, "held": true}
POST reservations/add {"machine": "a1", "role": "spare", "resources": "mem:32"}
POST reservations/release {"machine": "a1", "role": "spare", "resources": "mem:32"}"""


def under_systemd(cluster: SecuredCluster) -> None:
    """A master accepts a leader drill only if this variable suggests that it will be restarted."""
    for master in cluster.masters:
        master.arguments[:0] = ["env", f"NOTIFY_SOCKET={cluster.where}/notify"]


def drill_run(cluster: SecuredCluster) -> None:
    """Runs drill 1. It requires a cluster without problems."""
    leader = cluster.leading()
    drill = "drill", "leader", "--tolerance", "5m", "--probe", f"tcp://{cluster.agents[0].host}:5051"
    wait_until("a healthy cluster", 60, lambda: cluster.conclave(*drill, "--plan").returncode == 0, pause=0.2)
    cluster.must(*drill, "--yes", "--detach")
    leader.reap(60)
    leader.start()
    cluster.must("drill", "show", "--follow", timeout=120)


def shell_image_push(cluster: SecuredCluster) -> str:
    """A restore test mounts no host paths, so its image has to contain the program."""
    with open(BUSYBOX, "rb") as program:
        layer = tar(entry("bin", type=tarfile.DIRTYPE), entry("bin/busybox", program.read(), mode=0o755))
    rootfs = {"type": "layers", "diff_ids": [digest_of(layer)]}
    config = json.dumps({"os": "linux", "architecture": ARCHITECTURE, "config": {}, "rootfs": rootfs}).encode()
    manifest = json.dumps([{"Config": "config", "Layers": ["layer"]}]).encode()
    archive = cluster.where / "shell.tar"
    archive.write_bytes(tar(entry("layer", layer), entry("config", config), entry("manifest.json", manifest)))
    return cluster.must("image", "push", str(archive), "shell").strip()


def prepare(cluster: SecuredCluster) -> dict[str, str]:
    """Completes the scene, and returns what the words in capitals stand for."""

    def ask(*words: str):
        return json.loads(cluster.must(*words, "--json"))

    target_mount(cluster)
    recovery_key_file(cluster).touch(0o600)
    recovery_key_file(cluster).write_text("0" * 32)
    stack_start(cluster, shell_image_push(cluster))
    return {
        "POINT": point_await(cluster, "snapshot"),
        "JOB": ask("volume", "snapshot", "data")["id"],
        "VOLUME": next(str(one["number"]) for one in ask("volume", "ls")["volumes"] if one["name"] == "vault_notes"),
        "TOKEN": str(ask("join-token", "create", "--agent")["id"]),
        "INCIDENT": next(str(one["id"]) for one in ask("incidents") if "drill" in one),
    }


def trash_fill(cluster: SecuredCluster) -> str:
    """Creates the volume `litter`, and returns the ID of a snapshot of it."""
    volume_create(cluster, "litter", "litter")
    return json.loads(cluster.must("volume", "snapshot", "litter", "--json"))["volumes"][0]["point"]


def variables(cluster: SecuredCluster) -> set[str]:
    printed = cluster.conclave("stack", "run", "-p", "vault", "teller", "/bin/busybox", "env").stdout
    return {f"variable one-off : {name}" for name in re.findall(r"^([A-Z][A-Z0-9_]*)=", printed, re.M)}
