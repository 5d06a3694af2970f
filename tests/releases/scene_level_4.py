# SPDX-License-Identifier: Apache-2.0
"""What feature level 4 adds to the scene: a stack with revisions, a pulled tag, nested mounts and a terminal, an image
limit, and new settings. Import `scene` first, which sets the path."""

import json
import pathlib
import re

from claims import check, equal
from cluster import wait_until
from images import BUSYBOX
from scene_level_2 import QUICK, SmallRegistry
from secured import SecuredCluster

VERIFY_MS = "604800000"
WAIT = "--wait", "90s"


def depot_file(cluster: SecuredCluster) -> pathlib.Path:
    return cluster.where / "depot/compose.json"


def depot_write(cluster: SecuredCluster, image: str, edition: str) -> str:
    """Each copy of depot-clerk appends its edition to a file in the inner mount."""
    clerk = {
        "image": image,
        "command": ["/bin/busybox", "sh", "-c", f"echo {edition} >>/inner/rows; exec /bin/busybox sleep 100000"],
        "volumes": [f"{BUSYBOX}:/bin/busybox:ro", "./data:/outer", "./data/inner:/inner"],
        "tty": True,
        "stdin_open": True,
        "x-socket-families": ["AF_VSOCK"],
        "x-host": True,
        **QUICK,
    }
    file = depot_file(cluster)
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps({"name": "depot", "services": {"clerk": clerk}, "networks": {"default": {}}}))
    return str(file)


def rows_await(cluster: SecuredCluster, *editions: str) -> None:
    """Reads the file through the outer mount. A restarted copy repeats its edition, so repetitions are dropped."""
    read = "exec -n depot-clerk.1 -- /bin/busybox uniq /outer/inner/rows".split()
    wait_until(f"the rows {editions}", 90, lambda: tuple(cluster.conclave(*read).stdout.split()) == editions, pause=0.2)


def level_4_fill(cluster: SecuredCluster) -> None:
    """Leaves one more task running, depot-clerk, at revision 2 of its stack. The registry is gone afterward."""
    cluster.must("role", "set", "team", "--max-image-mb", "48")
    cluster.must("config", "set", "volume_verify_ms", VERIFY_MS)
    registry = SmallRegistry()
    try:
        file = depot_write(cluster, registry.image, "first")
        cluster.must("up", *WAIT, "-f", file, "--message", "first edition", timeout=120)
        rows_await(cluster, "first")
        depot_write(cluster, registry.image, "second")
        cluster.must("up", *WAIT, "-f", file, "--message", "second edition", "--atomic", timeout=120)
        rows_await(cluster, "first", "second")
        cluster.must("compose", "-f", file, "pull", timeout=120)
    finally:
        registry.close()


def level_4_use(cluster: SecuredCluster) -> None:
    """Checks after an upgrade that what level_4_fill has stored still works. Replaces the copy of depot-clerk."""
    equal(cluster.must("config", "get", "volume_verify_ms").strip(), VERIFY_MS, "the verification interval")
    check("48 MB" in cluster.must("role", "show", "team"), "the role has lost its image limit")
    rows_await(cluster, "first", "second")
    plan = cluster.must("up", "--plan", "-f", str(depot_file(cluster)))
    check(re.search(r"depot-clerk\W.*unchanged", plan), plan)
    history = cluster.must("stack", "history", "depot")
    check("first edition" in history and "second edition" in history, history)
    cluster.must("stack", "rollback", "depot", "--to", "1", *WAIT, timeout=120)
    rows_await(cluster, "first", "second", "first")
