# SPDX-License-Identifier: Apache-2.0
"""The interface of the clusters that swarm.py compares, and their workload. See orchestrator_*.py for each system.

A cluster has three hosts, and each is a control plane node and a worker. All systems use TLS and default timers."""

import abc
import contextlib
import dataclasses
import pathlib
import sys
import tarfile

from bridged_hosts import Host

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from images import BUSYBOX, entry, tar, tool

READY_S = 120
COMPOSE_FILE = """version: "3.8"
{top}
services:
  app:
    image: {image}
    command: [sleep, "{seconds}"]
    stop_signal: SIGKILL
    deploy:
      replicas: {replicas}
      endpoint_mode: dnsrr
      {deploy}
"""


@dataclasses.dataclass(frozen=True)
class Version:
    """One version of a stack. `number` is unique, and becomes part of the command."""

    number: int
    stack: str
    replicas: int
    top: str = ""
    deploy: str = ""


def layer_write(directory: pathlib.Path) -> pathlib.Path:
    """Writes the only layer of the workload's image, which contains BusyBox as /bin/sleep."""
    program = entry("bin/sleep", pathlib.Path(BUSYBOX).read_bytes())
    (directory / "layer.tar").write_bytes(tar(entry("bin", type=tarfile.DIRTYPE), program))
    return directory / "layer.tar"


def layout_write(directory: pathlib.Path) -> pathlib.Path:
    """Writes an OCI layout in which the workload's image has the tag `sleep`."""
    layout = directory / "layout"
    tool("umoci", "init", "--layout", layout)
    tool("umoci", "new", "--image", f"{layout}:sleep")
    tool("umoci", "raw", "add-layer", "--image", f"{layout}:sleep", layer_write(directory))
    return layout


class Orchestrator(abc.ABC):
    name = ""
    version = ""
    image = ""  # as a manifest names it
    hosts: list[Host]

    @abc.abstractmethod
    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        """Starts a new cluster that `cleanup` ends, and waits until all three hosts have joined."""

    def manifest(self, version: Version, seconds: int) -> str:
        """The text of the file for `deploy`. By default, this is a Compose file whose only service is `app`."""
        return COMPOSE_FILE.format(image=self.image, seconds=seconds, **dataclasses.asdict(version))

    @abc.abstractmethod
    def deploy(self, stack: str, file: pathlib.Path) -> None:
        """Submits a manifest, without waiting for its containers."""

    @abc.abstractmethod
    def is_settled(self, stack: str, replicas: int) -> bool:
        """Whether the cluster itself reports that the deployment has finished."""

    @abc.abstractmethod
    def remove(self, stack: str, file: pathlib.Path) -> None:
        """Removes a stack. Its containers may still run afterwards."""

    @abc.abstractmethod
    def leader(self) -> Host:
        """The host of the current leader."""

    def outside_cgroups(self) -> list[pathlib.Path]:
        """The directories of the cluster's cgroups that are not below the benchmark's own."""
        return []
