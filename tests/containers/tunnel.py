#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures TCP through a virtual address on another machine, in turns with two namespaces that plain VXLAN joins.

The figure is bytes for a CPU second of both ends, which is where the kernel does this work."""

import json
import statistics
import subprocess
import sys

from rig import PATIENCE, enter

import unpacked
from cluster import wait_until
from images import tool
from stack_hosts import NET, StackHosts

TURNS, LEAST = 7, 0.75
CLIENT = "iperf3 --json --time 3 --client"
STACK = """
services:
  client: {command: sleep 9999, networks: [default], deploy: {placement: {constraints: [node.hostname == a1]}}}
  server:
    command: iperf3 --server -4
    networks: [default]
    healthcheck: {disable: true}
    deploy: {placement: {constraints: [node.hostname == a2]}}
"""
PLAIN = """
ip netns add host{own}; ip netns add copy{own}
ip link add host{own} up master hub type veth peer eth0 netns host{own}
ip netns exec host{own} sh -ec '
  ip address add {net}.20{own}/24 dev eth0; ip link set eth0 up
  ip link add tunnel up mtu 1450 type vxlan id 1 dstport 4789 local {net}.20{own} remote {net}.20{other}
  ip address add 10.78.0.{own}/24 dev tunnel; ip route add 10.78.{other}.0/24 via 10.78.0.{other}
  ip link add copy up mtu 1450 type veth peer eth0 mtu 1450 netns copy{own}; ip address add 10.78.{own}.1/24 dev copy
  echo 1 >/proc/sys/net/ipv4/ip_forward'
ip netns exec copy{own} sh -ec '
  ip address add 10.78.{own}.2/24 dev eth0; ip link set eth0 up; ip route add default via 10.78.{own}.1'
"""


def for_a_cpu_second(report: str) -> float:
    end = json.loads(report)["end"]
    used = end["cpu_utilization_percent"]
    return end["sum_received"]["bits_per_second"] / 8 / ((used["host_total"] + used["remote_total"]) / 100)


def main() -> int:
    enter("tunnel")
    with unpacked.mounted("iperf3"), StackHosts(agents=2) as hosts:
        hosts.up("bench", STACK)
        for own, other in (1, 2), (2, 1):
            tool("sh", "-ec", PLAIN.format(own=own, other=other, net=NET))
        server = subprocess.Popen("ip netns exec copy2 iperf3 --server -4".split(), stdout=subprocess.DEVNULL)
        hosts.inside("bench-client", "until iperf3 --bytes 1 --client server; do sleep 0.2; done")
        wait_until("the plain server", PATIENCE, lambda: ":5201" in tool("ip", "netns", "exec", "copy2", "ss", "-lnt"))
        ours, plain = [], []
        for _ in range(TURNS):
            plain.append(for_a_cpu_second(tool("ip", "netns", "exec", "copy1", *CLIENT.split(), "10.78.2.2")))
            ours.append(for_a_cpu_second(hosts.inside("bench-client", f"{CLIENT} server")))
        server.kill()
    ratio = statistics.median(one / other for one, other in zip(ours, plain, strict=True))
    print(f"MB for a CPU second: {statistics.median(ours) / 1e6:.0f} through a virtual address, ", end="")
    print(f"{statistics.median(plain) / 1e6:.0f} by plain VXLAN; ratio {ratio:.2f} (must be at least {LEAST})")
    return int(ratio < LEAST)


if __name__ == "__main__":
    sys.exit(main())
