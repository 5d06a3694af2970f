# SPDX-License-Identifier: Apache-2.0
"""The default backend: masters and agents are child processes with loopback addresses."""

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
    net = ""  # The first three octets of every address. By default, a free loopback network is chosen.

    def __init__(self, layout: Layout):
        super().__init__(layout)
        kind = SecuredCluster if layout.tls else Cluster
        self.cluster = kind(
            layout.where, layout.masters, layout.agents, layout.resources, layout.master_flags, net=self.net
        )
        self.machines = self.cluster.agents
        for node in self.cluster.masters + self.cluster.agents:
            node.arguments[0] = layout.program
        for agent in self.cluster.agents:
            agent.arguments += layout.agent_flags

    def start(self) -> None:
        self.cluster.start()
        self.cluster.ready(PATIENCE)

    def stop(self) -> None:
        self.cluster.stop()

    def environment(self) -> dict[str, str]:
        return cluster_environment(self.cluster)

    def logs(self) -> str:
        return self.cluster.tails()
