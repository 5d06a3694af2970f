# SPDX-License-Identifier: Apache-2.0
"""A backend that gives each agent its own network namespace, as stack networks and public ports require.

A bridge in the test's namespace connects the agents. The masters and the test's clients use addresses on that bridge.
"""

import os
import subprocess

from images import tool

from testbed.backend import Layout, Machine
from testbed.isolation import is_isolated
from testbed.loopback import Loopback

NET = "10.77.0"
OUTSIDE = f"{NET}.1"  # The test's own address, and the agents' default gateway.


class Namespaces(Loopback):
    """Each agent's namespace and bridge port are named after the agent: a1, a2 and so on."""

    def __init__(self, layout: Layout):
        assert is_isolated(), "hosts=Namespaces would change this machine's network; call testbed.isolate() first"
        super().__init__(layout, NET)
        os.environ["no_proxy"] = "*"
        # A bridge without a fixed MAC address uses the lowest one of its ports, so a new port would outdate ARP caches.
        tool("ip", "link", "add", "hub", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        for address in OUTSIDE, *(master.host for master in self.cluster.masters):
            tool("ip", "address", "add", f"{address}/24", "dev", "hub")
        for agent in self.cluster.agents:
            self._connect(agent)
            agent.arguments = ["nsenter", f"--net={self.namespace(agent)}", *agent.arguments]

    def _connect(self, machine: Machine) -> None:
        name, address = machine.name, machine.host
        tool("ip", "netns", "add", name)
        tool("ip", "link", "add", name, "up", "master", "hub", "type", "veth", "peer", "eth0", "netns", name)
        self.on(machine, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0")
        self.on(machine, "ip", "route", "add", "default", "via", OUTSIDE)

    def stop(self) -> None:
        """Also removes the network, so that another testbed can follow. The test may have removed parts of it."""
        super().stop()
        commands = ["link delete hub"]
        for name in (machine.name for machine in self.machines):
            # wireguard-go outlives its agent, and exits when its device is deleted.
            commands += f"-netns {name} link delete cnv-tunnel", f"link delete {name}", f"netns delete {name}"
        for command in commands:
            subprocess.run(["ip", *command.split()], capture_output=True, check=False)

    @staticmethod
    def namespace(machine: Machine) -> str:
        return f"/run/netns/{machine.name}"

    def on(self, machine: Machine, *words: object) -> str:
        """Runs a command in the machine's network namespace, and returns its output."""
        return tool("nsenter", f"--net={self.namespace(machine)}", *words)
