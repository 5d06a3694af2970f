# SPDX-License-Identifier: Apache-2.0
"""Saves a run at the end of a day, and restores it. The hosts shut down for that, and boot again."""

import concurrent.futures
import pathlib
import pickle
import shutil
from typing import NamedTuple

from cluster import TOP
from images import tool

from year.record import Record
from year.year_site import Site

# These are restored before anything starts. The others belong to servers that create their own directories.
EARLY = "clock", "authority", "disks", "ca.pem", "conclave.deb", "layout", "transcript"
STORAGE, REGISTRY = "s3/target", "mirror/blobs"


class State(NamedTuple):
    record: Record
    hosts: tuple[list[str], list[str], str]
    tokens: dict[str, str]


def directory(name: str) -> pathlib.Path:
    return TOP / "build" / f"{name}-saved"


def copy(source: pathlib.Path, target: pathlib.Path, *names: str) -> None:
    for name in names:
        if (source / name).exists():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            tool("cp", "-aT", "--sparse=always", source / name, target / name)


def save(site: Site, name: str) -> None:
    """The previous save stays until this one is complete."""
    state = pickle.dumps(State(site.record, site.hosts.describe(), site.tokens))
    new = directory(name).with_suffix(".new")
    site.alerts.respond = lambda _: (503, {})  # The shutdown is not a part of the year.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: host.power_off(180), site.machines))
    for host in site.machines:
        host.release_disk()
    site.storage.stop()
    shutil.rmtree(new, ignore_errors=True)
    copy(site.where, new, *EARLY, STORAGE, REGISTRY)
    (new / "state").write_bytes(state)
    shutil.rmtree(directory(name), ignore_errors=True)
    new.rename(directory(name))


def load(name: str) -> State:
    state: State = pickle.loads((directory(name) / "state").read_bytes())
    return state
