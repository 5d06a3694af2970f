# SPDX-License-Identifier: Apache-2.0
"""Gives each host a second, public interface with the default route. The cluster stays on the private one, and the
public network does not deliver VRRP, as in most clouds."""

from cluster import Node
from hetzner_mock import Hetzner
from images import tool
from stack_hosts import StackHosts

GATEWAY, PUBLIC_IP = "203.0.113.1", "203.0.113.10"
NO_VRRP = "table ip cloud { chain input { type filter hook input priority 0; iifname eth1 ip protocol vrrp drop; }; }"


class PublicNetwork:
    def __init__(self, hosts: StackHosts):
        self.hosts = hosts
        self.addresses = {agent: f"203.0.113.{number}" for number, agent in enumerate(hosts.agents, 21)}
        tool("ip", "link", "add", "public", "address", "02:00:00:00:01:01", "up", "type", "bridge")
        tool("ip", "address", "add", f"{GATEWAY}/24", "dev", "public")
        for agent in hosts.agents:
            self.connect(agent)

    def connect(self, agent: Node) -> None:
        address = self.addresses[agent]
        tool("ip", *f"link add public-{agent.name} up master public type veth peer eth1 netns {agent.name}".split())
        self.hosts.on(agent, "ip", "link", "set", "eth1", "address", f"02:00:00:00:01:{address[-2:]}", "up")
        self.hosts.on(agent, "ip", "address", "add", f"{address}/24", "dev", "eth1")
        self.hosts.on(agent, "ip", "route", "replace", "default", "via", GATEWAY)
        self.hosts.on(agent, "nft", NO_VRRP)

    def hetzner(self) -> Hetzner:
        return Hetzner(GATEWAY, PUBLIC_IP, list(self.addresses.values()))
