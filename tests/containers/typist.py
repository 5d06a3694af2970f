# SPDX-License-Identifier: Apache-2.0
"""Lets the user of tests/manual type a guide on a cluster with users. The caller must have entered its namespaces."""

import os
import pathlib
import sys

from cluster import BINARY, TOP, Cluster
from rig import WHERE
from secured import SecuredCluster

sys.path.insert(0, str(TOP / "tests/manual"))
from guide import User, text_of

OF_BUILDERS = "TMPDIR", "DOCKER_HOST", "CONTAINERS_STORAGE_CONF", "BUILDAH_ISOLATION"


def typist(page: str, home: str, cluster: Cluster) -> User:
    """It is logged in as the administrator. Its home has that secret, and so ends with the namespaces."""
    if not (WHERE / "bin/conclave").exists():
        (WHERE / "bin").mkdir(exist_ok=True)
        (WHERE / "bin/conclave").symlink_to(pathlib.Path(BINARY).resolve())
    variables = {name: os.environ[name] for name in OF_BUILDERS if name in os.environ}
    variables["CONCLAVE_MASTERS"] = cluster.http
    if isinstance(cluster, SecuredCluster):
        variables |= {"CONCLAVE_CA": cluster.ca, "CONCLAVE_TOKEN": cluster.admin}
    variables |= {"PATH": f"{WHERE}/bin:/usr/sbin:/usr/bin", "CONCLAVE_RUN_DIR": ""}
    user = User(text_of(page), pathlib.Path("/run") / home, variables)
    user.patience = 600  # Builds take their time on a crowded machine.
    return user


def replaced(text: str, *pairs: tuple[str, str]) -> str:
    for old, new in pairs:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text
