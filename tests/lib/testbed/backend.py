# SPDX-License-Identifier: Apache-2.0
"""The interface between a testbed and the hosts that run its masters and agents."""

import abc
import dataclasses
import os
import pathlib
import ssl
from collections.abc import Sequence
from typing import Protocol

from cluster import Endpoint

# Seconds. Only a failing test waits this long, so the default allows for a very busy machine.
PATIENCE = int(os.environ.get("TESTBED_PATIENCE", "120"))


@dataclasses.dataclass(frozen=True)
class Layout:
    """The cluster that a test asks for. The directory `where` does not exist yet."""

    where: pathlib.Path
    masters: int
    agents: int
    master_flags: tuple[str, ...]
    agent_flags: tuple[str, ...]
    resources: str
    program: str
    tls: bool
    users: bool = True  # With TLS, whether the API requires a token.


class Machine(Protocol):
    """A machine that runs an agent. `host` is its IP address."""

    name: str
    host: str


class Backend(abc.ABC):
    """Runs a cluster. The constructor starts no process, so that a test can adjust the hosts first."""

    machines: Sequence[Machine]

    def __init__(self, layout: Layout):
        self.layout = layout

    @abc.abstractmethod
    def start(self) -> None:
        """Returns when the cluster has a leader and all agents have registered."""

    @abc.abstractmethod
    def stop(self) -> None:
        """Stops all processes. This is also called after start() has failed."""

    @abc.abstractmethod
    def environment(self) -> dict[str, str]:
        """The administrator's CLI variables: CONCLAVE_MASTERS, and with TLS also CONCLAVE_CA and CONCLAVE_TOKEN."""

    @abc.abstractmethod
    def logs(self) -> str:
        """The last lines of each log, for a failure report."""

    def endpoints(self) -> list[Endpoint]:
        """The API address of each master, without credentials."""
        variables, context = self.environment(), None
        if variables.get("CONCLAVE_CA"):
            context = ssl.create_default_context(cafile=variables["CONCLAVE_CA"])
            context.check_hostname = False
        return [Endpoint(address, context) for address in variables["CONCLAVE_MASTERS"].split(",")]
