# SPDX-License-Identifier: Apache-2.0
"""The agent's rules load with the oldest supported nft, which is downloaded from Debian 11."""

import os

import pytest
from apart import enter, needs_root
from cluster import TOP, wait_until
from images import tool
from rig import PATIENCE, WHERE
from stack_hosts import StackHosts, network_of, who
from test_forwarding import CLIENT, STACK

pytestmark = needs_root


@pytest.fixture
def hosts():
    old_nft = tool("env", f"CONCLAVE_TOP={TOP}", "bash", TOP / "tools/dev/old_nft.sh").strip()
    enter("test_old_nft")
    tool("cp", "-a", old_nft, WHERE / "nft")
    assert "v0.9.8" in tool(WHERE / "nft" / "nft", "--version")
    made = StackHosts(agents=2)
    for agent in made.agents:       # The agent then also loads the rules that restrict forwarding.
        made.on(agent, "sysctl", "-w", "net.ipv4.ip_forward=0", "net.ipv4.conf.default.forwarding=0")
    with made:
        yield made


def test_the_rules_load_with_the_nft_of_debian_11(hosts):
    a1 = hosts.agents[0]
    a1.kill()
    a1.arguments = ["env", f"PATH={WHERE / 'nft'}:{os.environ['PATH']}", *a1.arguments]
    a1.start()
    hosts.up("site", STACK)
    a1.kill()  # The next agent writes all backends by a script.
    a1.start()
    hosts.up("client", CLIENT, "--wait", f"{PATIENCE}s")
    virtual = hosts.view("site-web")["services"][0]["virtual_address"]
    for target, place in ((a1.host, 80), "/proc/self/ns/net"), ((virtual, 8000), hosts.namespace(a1)):
        seen = set()
        with network_of(place):
            wait_until("each copy answers", PATIENCE, lambda s=seen, t=target: s.add(who(*t)[0]) or len(s) == 12, 0)
    assert not [code for code, _ in hosts.alarms() if code.startswith("NETWORK")]
    hosts.down("site")
    hosts.down("client")
