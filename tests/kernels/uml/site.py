# SPDX-License-Identifier: Apache-2.0
"""A testbed on guests, with direct access to their kernels and to the masters' processes."""
import contextlib
import functools
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, Node
from testbed import Testbed
from testbed.guests import Guests

from .agent_host import WORK
from .agent_host import AgentHost as Machine
from .kit import DEFAULT_KERNEL

__all__ = ["WORK", "Machine", "Site", "running"]


class Site(Testbed):
    """The masters m1, m2, ... and the machines h1, h2, ..., which are also the names of their ports on `lan`."""

    def __init__(self, where: Path, masters: int = 3, machines: int = 3, master_flags: tuple[str, ...] = (),
                 agent_flags: tuple[str, ...] = (), packages: tuple[str, ...] = (), patient: bool = True,
                 linux: str = DEFAULT_KERNEL) -> None:
        hosts = functools.partial(Guests, linux=linux, packages=packages, patient=patient, master_faults=False)
        super().__init__(where, masters, machines, master_flags=master_flags, agent_flags=agent_flags, hosts=hosts)
        self.lan, self.boot, self.await_agents = self.hosts.lan, self.hosts.boot, self.hosts.await_agents
        self.conclave, self.evidence = self.cluster.conclave, self.hosts.logs

    @property
    def cluster(self) -> Cluster:
        return self.hosts.cluster

    @property
    def machines(self) -> list[Machine]:
        return [machine.guest for machine in self.hosts.machines]

    @property
    def masters(self) -> list[Node]:
        return self.cluster.masters

    def leading(self) -> Node:
        return self.cluster.leading()

    def crash(self, *masters: Node) -> None:
        """Kills masters. master.start() brings one back."""
        for master in masters:
            master.kill()
        for master in masters:
            master.reap(60)

    def do(self, *words: str, timeout: float = 180) -> str:
        """The output of a command of the CLI, which must succeed."""
        return self.cli(*words, timeout=timeout).stdout


@contextlib.contextmanager
def running(site: Site) -> Iterator[Site]:
    """Like `with site`, but prints the logs only after an exception, because these tests run with `pytest -s`."""
    try:
        site.start()
        yield site
    except Exception:
        print(site.evidence())
        raise
    finally:
        site.stop()
