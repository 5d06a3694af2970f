# SPDX-License-Identifier: Apache-2.0
"""Archives of a stopped testbed, named RELEASE-KIND.tar.xz. They preserve holes and extended attributes."""

import pathlib
import subprocess

from cluster import TOP, Cluster

KEPT = TOP / "tests/releases/kept"
TAR = ["tar", "--xattrs", "--xattrs-include=*", "--numeric-owner"]
CLUSTER_ID = "5" * 32


def levels() -> dict[str, int]:
    """Returns the feature level of each release, and of the candidate."""
    tables = (KEPT.with_name(name).read_text() for name in ("releases.tsv", "candidate.tsv"))
    rows = [line.split("\t") for table in tables for line in table.splitlines() if not line.startswith("#")]
    return {name: int(level) for name, _, level, *_ in rows}


def releases() -> list[str]:
    """Lists those from feature level 5 on. A test fails if one of them has no archive."""
    return [name for name, level in levels().items() if level >= 5]


def use_fixed_id(cluster: Cluster) -> None:
    """Call this before the masters start, both to create an archive and to open one."""
    cluster.cluster_id = CLUSTER_ID
    for master in cluster.masters:
        master.arguments[master.arguments.index("--cluster-id") + 1] = CLUSTER_ID


def pack(where: pathlib.Path, release: str, kind: str, *arguments: str) -> None:
    archive = KEPT / f"{release}-{kind}.tar.xz"
    unneeded = "--exclude=spare-*", "--exclude=.reserve-*"
    subprocess.run([*TAR, "--sparse", *unneeded, "-cJf", archive, "-C", where, *arguments], check=True)


def unpack(where: pathlib.Path, release: str, kind: str) -> None:
    subprocess.run([*TAR, "-xJf", KEPT / f"{release}-{kind}.tar.xz", "-C", where], check=True)
