# SPDX-License-Identifier: Apache-2.0
"""The default backend: masters and agents are child processes with loopback addresses."""

import functools
import threading

from cluster import Cluster
from secured import SecuredCluster

from testbed.backend import PATIENCE, Backend, Layout


def cluster_environment(cluster: Cluster) -> dict[str, str]:
    variables = {"CONCLAVE_MASTERS": cluster.http}
    if isinstance(cluster, SecuredCluster):
        # The admin socket and a saved login would both grant permissions that the token does not have.
        variables |= {"CONCLAVE_RUN_DIR": "", "XDG_CONFIG_HOME": str(cluster.where / "config")}
        variables |= {"CONCLAVE_CA": cluster.ca, "CONCLAVE_TOKEN": cluster.admin}
    return variables


class Loopback(Backend):
    def __init__(self, layout: Layout, net: str = "", patient: bool = True):
        """`net` is the first three octets of every address, and defaults to a free loopback network. With
        patient=False, the masters use the program's default election timeout and segment size."""
        super().__init__(layout)
        create = SecuredCluster if layout.tls and layout.users else functools.partial(Cluster, tls=layout.tls)
        self.cluster = create(
            layout.where, layout.masters, layout.agents, layout.resources, layout.master_flags, net=net, patient=patient
        )
        self.machines = self.cluster.agents
        for node in self.cluster.masters + self.cluster.agents:
            node.arguments[0] = layout.program
        for agent in self.cluster.agents:
            agent.arguments += layout.agent_flags

    def start(self) -> None:
        if threading.current_thread() is threading.main_thread():
            self.cluster.start()
        else:  # Cluster.start() installs a signal handler, which only the main thread may do.
            for node in self.cluster.masters + self.cluster.agents:
                node.start()
        self.cluster.ready(PATIENCE)

    def stop(self) -> None:
        self.cluster.stop()

    def environment(self) -> dict[str, str]:
        return cluster_environment(self.cluster)

    def logs(self) -> str:
        return self.cluster.tails()
