# SPDX-License-Identifier: Apache-2.0
"""What feature level 3 adds to the scene: a pushed image, an exclusive copy that runs it, a grant of shared storage,
encryption, and a batch with an environment. Import `scene` first, which sets the path."""

import json
import pathlib
import tarfile

from fake_registry import ARCHITECTURE, digest_of
from images import BUSYBOX, entry, tar
from scene_level_2 import QUICK
from secured import SecuredCluster


def image_archive(cluster: SecuredCluster) -> pathlib.Path:
    return cluster.where / "image.tar"


def image_push(cluster: SecuredCluster) -> None:
    """The image `tool` has two layers, and no program, so that an agent's directory with it is small enough to keep."""
    layers = {"lower": tar(entry("bin", type=tarfile.DIRTYPE), entry("bin/busybox")), "upper": tar(entry("pushed"))}
    rootfs = {"type": "layers", "diff_ids": [digest_of(layer) for layer in layers.values()]}
    config = json.dumps({"os": "linux", "architecture": ARCHITECTURE, "config": {}, "rootfs": rootfs}).encode()
    manifest = json.dumps([{"Config": "config", "Layers": list(layers)}]).encode()
    files = {**layers, "config": config, "manifest.json": manifest}
    image_archive(cluster).write_bytes(tar(*(entry(name, data) for name, data in files.items())))
    cluster.must("image", "push", str(image_archive(cluster)), "tool")


def stack_start(cluster: SecuredCluster) -> None:
    """The stack `yard`. Its volume stays plain, because an agent on loopback replicates none."""
    keeper = {
        "image": "images.conclave/tool:latest",
        "command": ["/bin/busybox", "sh", "-c", "env; exec /bin/busybox sleep 100000"],
        "volumes": [f"{BUSYBOX}:/bin/busybox:ro", "ledger:/ledger"],
        "labels": {
            "traefik.enable": "true",
            "traefik.http.routers.yard.rule": "Host(`yard.example`)",
        },
        "expose": ["80"],
        "x-host": True,
        "x-exclusive": True,
        "x-exclusive-lease": "1m",  # It outlasts the stalls of a crowded machine.
        **QUICK,
    }
    volumes = {"ledger": {"x-replicated": True, "x-size": "64M"}}
    file = cluster.where / "yard.json"
    file.write_text(json.dumps({"name": "yard", "services": {"keeper": keeper}, "volumes": volumes}))
    cluster.must("up", "--wait", "90s", "-f", str(file), timeout=120)


def level_3_fill(cluster: SecuredCluster) -> None:
    """Leaves one more task running, yard-keeper. Batch 3, `sealed`, is held."""
    cluster.must("role", "set", "team", "--mounts", "nfs:files.example")
    cluster.must("config", "set", "encryption", "on")
    image_push(cluster)
    stack_start(cluster)
    cluster.must("batch", "run", "-d", "--name", "sealed", "--hold", "--array", "1-3", "--export=COLOUR=grey", "env")
