# SPDX-License-Identifier: Apache-2.0
"""Archives of a stopped testbed, named RELEASE-KIND.tar.xz. They preserve holes and extended attributes."""

import pathlib
import subprocess

from cluster import TOP, Cluster

KEPT = TOP / "tests/releases/kept"
TAR = ["tar", "--xattrs", "--xattrs-include=*", "--numeric-owner"]
CLUSTER_ID = "5" * 32


def releases() -> list[str]:
    """Lists the releases from feature level 5 on, and the candidate. A test fails if one of them has no archive."""
    tables = (KEPT.with_name(name).read_text() for name in ("releases.tsv", "candidate.tsv"))
    rows = [line.split("\t") for table in tables for line in table.splitlines() if not line.startswith("#")]
    return [name for name, _, level, *_ in rows if int(level) >= 5]


def use_fixed_id(cluster: Cluster) -> None:
    """Call this before the masters start, both to create an archive and to open one."""
    cluster.cluster_id = CLUSTER_ID
    for master in cluster.masters:
        master.arguments[master.arguments.index("--cluster-id") + 1] = CLUSTER_ID


def pack(where: pathlib.Path, release: str, kind: str, *arguments: str) -> None:
    archive = KEPT / f"{release}-{kind}.tar.xz"
    subprocess.run([*TAR, "--sparse", "--exclude=spare-*", "-cJf", archive, "-C", where, *arguments], check=True)


def unpack(where: pathlib.Path, release: str, kind: str) -> None:
    subprocess.run([*TAR, "-xJf", KEPT / f"{release}-{kind}.tar.xz", "-C", where], check=True)
