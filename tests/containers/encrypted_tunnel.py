#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures TCP through a virtual address on another machine of a cluster with encryption, in turns with two hosts that
plain wireguard-go joins. Those have iperf3 at the tunnel's own addresses, without routing and without rules.

The figure is bytes a second by the wall clock, because most of the work is done in wireguard-go."""

import json
import os
import statistics
import subprocess
import sys

from rig import PATIENCE, enter

from cluster import wait_until
from encrypted_hosts import EncryptedHosts
from images import tool
from stack_hosts import NET
from tunnel import CLIENT, STACK

TURNS, LEAST = 7, 0.8
HOST = """
ip netns add host{own}
ip link add host{own} up master hub type veth peer eth0 netns host{own}
ip netns exec host{own} sh -ec '
  ip address add {net}.20{own}/24 dev eth0; ip link set eth0 up
  wireguard-go plain{own} >/dev/null 2>&1
  wg genkey | wg set plain{own} listen-port 51820 private-key /dev/stdin
  ip address add 10.78.0.{own}/24 dev plain{own}; ip link set plain{own} up mtu 1440'
"""
PEER = """
key=$(wg show plain{other} public-key)
wg set plain{own} peer $key endpoint {net}.20{other}:51820 allowed-ips 10.78.0.0/24
"""


def bytes_a_second(report: str) -> float:
    return json.loads(report)["end"]["sum_received"]["bits_per_second"] / 8


def main() -> int:
    if os.path.exists("/sys/module/wireguard"):
        sys.exit("this kernel has WireGuard, so the agents would not use wireguard-go")
    enter("encrypted_tunnel")
    with EncryptedHosts(agents=2) as hosts:
        hosts.encryption_await()
        hosts.up("bench", STACK)
        assert all(map(hosts.wireguard_go, hosts.agents))
        for script in HOST, PEER:
            for own, other in (1, 2), (2, 1):
                tool("sh", "-ec", script.format(own=own, other=other, net=NET))
        server = subprocess.Popen("ip netns exec host2 iperf3 --server -4".split(), stdout=subprocess.DEVNULL)
        hosts.inside("bench-client", "until iperf3 --bytes 1 --client server; do sleep 0.2; done")
        wait_until("the plain server", PATIENCE, lambda: ":5201" in tool("ip", "netns", "exec", "host2", "ss", "-lnt"))
        ours, plain = [], []
        for _ in range(TURNS):
            plain.append(bytes_a_second(tool("ip", "netns", "exec", "host1", *CLIENT.split(), "10.78.0.2")))
            ours.append(bytes_a_second(hosts.inside("bench-client", f"{CLIENT} server")))
        server.kill()
    ratio = statistics.median(one / other for one, other in zip(ours, plain, strict=True))
    print(f"MB a second: {statistics.median(ours) / 1e6:.0f} through a virtual address, ", end="")
    print(f"{statistics.median(plain) / 1e6:.0f} by plain wireguard-go; ratio {ratio:.2f} (must be at least {LEAST})")
    return int(ratio < LEAST)


if __name__ == "__main__":
    sys.exit(main())
