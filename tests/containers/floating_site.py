# SPDX-License-Identifier: Apache-2.0
"""A stateless site with x-failover behind examples/floating-ip, on three hosts that can lose power."""

import contextlib
import time

import floating_ip
from cluster import Node, wait_until
from images import tool
from public_network import PUBLIC_IP, PublicNetwork
from rig import PATIENCE, WHERE
from shop_hosts import PoweredHosts
from stack_hosts import NET, StackHosts, who

ADDRESS = f"{NET}.100"
VRRP_PROTOCOL = 112
KEEPALIVED, WEB = "floating-ip-keepalived", "site-web"
SITE = """
x-failover: true
services:
  web: {image: IMAGE, command: SERVE, ports: ["80:8000"], restart: always}
"""


@contextlib.contextmanager
def dropping(hosts: StackHosts, agent: Node, incoming: str, outgoing: str):
    """Drops the packets of a host that match these nftables expressions."""
    chains = (
        f"chain {hook} {{ type filter hook {hook} priority -400; {match} drop; }};"
        for hook, match in (("prerouting", incoming), ("postrouting", outgoing))
    )
    hosts.on(agent, "nft", f"table ip fault {{ {' '.join(chains)} }}")
    try:
        yield
    finally:
        hosts.on(agent, "nft", "delete table ip fault")


class TwoInterfaceHosts(PoweredHosts):
    public: PublicNetwork | None = None

    def __init__(self) -> None:
        super().__init__(election_ms=None)
        self.public = PublicNetwork(self)

    def power_cut(self, agent: Node) -> float:
        moment = time.monotonic()
        tool("ip", "link", "set", f"public-{agent.name}", "nomaster")  # keepalived would notice a lost carrier.
        super().power_cut(agent)
        tool("ip", "link", "delete", f"public-{agent.name}")
        return moment

    def _boot(self, agent: Node) -> None:
        if self.public:
            self.public.connect(agent)
        super()._boot(agent)


class FloatingSite:
    address, uses_vrrp = ADDRESS, True

    def __init__(self, hosts: PoweredHosts):
        self.hosts = hosts
        self.file = WHERE / "floating-ip.yaml"
        self.file.write_text(floating_ip.compose_file(floating_ip.add_image(hosts.image)))

    def address_up(self, **variables: str) -> None:
        self.hosts.cli("up", "-f", self.file, FLOATING_IP=ADDRESS, **variables)

    def site_up(self) -> None:
        self.hosts.up("site", SITE)

    def holders(self) -> list[Node]:
        return [one for one in self.hosts.agents if self.hosts.on(one, "ip", "address", "show", "to", self.address)]

    def web_host(self) -> Node:
        def find() -> list:
            return [copy for copy in self.hosts.copies(WEB) if not copy.get("silent")]

        return self.hosts.agent_of(wait_until("a ready copy of the site", PATIENCE, find, 0.2)[0])

    def _speaks_vrrp(self, agent: Node) -> bool:
        return not self.uses_vrrp or f":{VRRP_PROTOCOL:04X} " in self.hosts.on(agent, "cat", "/proc/net/raw")

    def settled(self) -> Node:
        """Waits until keepalived runs everywhere, and only the host of the site has the address. Returns that host."""
        # After a reboot, the masters still list the earlier copy until the agent reports.
        wait_until("keepalived on each host", PATIENCE, lambda: all(map(self._speaks_vrrp, self.hosts.agents)), 0.2)
        wait_until("keepalived is ready", PATIENCE, lambda: len(self.hosts.copies(KEEPALIVED)) == 3, 0.2)
        wait_until("the address on the site's host", PATIENCE, lambda: self.holders() == [self.web_host()], 0.2)
        self.visit()
        return self.web_host()

    def visit(self) -> list[str]:
        """Waits for a response. Like a visitor who reloads the page, it opens a new connection for each attempt."""
        return wait_until(f"the site at {self.address}", PATIENCE, lambda: who(self.address, timeout=0.5), 0.1)

    def cut(self, victim: Node) -> float:
        """Cuts the power of a host, and returns the seconds until the site responds."""
        moment = self.hosts.power_cut(victim)
        self.visit()
        return time.monotonic() - moment

    def dropping(self, agent: Node, incoming: str, outgoing: str):
        return dropping(self.hosts, agent, incoming, outgoing)


class PublicSite(FloatingSite):
    """The address is on the public interface, and is deployed from the files that conclave proxy up uses."""

    address = PUBLIC_IP

    def __init__(self, hosts: TwoInterfaceHosts):
        self.hosts = hosts

    def address_up(self, **variables: str) -> None:
        self.uses_vrrp = "HCLOUD_ENDPOINT" not in variables
        names = ["host.yaml"] if self.uses_vrrp else ["host.yaml", "hetzner.yaml", "host-hook.yaml"]
        files = [f"--file={floating_ip.EXAMPLE / name}" for name in names]
        peers = ",".join(agent.host for agent in self.hosts.agents)
        defaults = {"FLOATING_IP": PUBLIC_IP, "FLOATING_PEERS": peers, "FLOATING_HOOK_FILE": "hooks/hetzner.sh"}
        self.hosts.cli("up", "-p", "floating-ip", *files, **defaults | variables)
