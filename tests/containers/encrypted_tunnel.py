#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures TCP through a virtual address on another machine of a cluster with encryption, in turns with two hosts that
plain wireguard-go joins. Those have iperf3 at the tunnel's own addresses, without routing and without rules.

The figure is bytes a second by the wall clock, so it needs a quiet machine. Bytes for a CPU second of iperf3 and
wireguard-go are printed too, and depend less on other work."""

import contextlib
import functools
import json
import os
import pathlib
import statistics
import subprocess
import sys

from rig import PATIENCE, enter

import unpacked
from cluster import wait_until
from encrypted_hosts import EncryptedHosts
from images import tool
from stack_hosts import NET
from tunnel import CLIENT, STACK

TURNS, LEAST = 7, 0.8
# The scheduler may group processes by session, so each plain one gets its own, as tasks and the agents' tunnels have.
HOST = """
ip netns add host{own}
ip link add host{own} up master hub type veth peer eth0 netns host{own}
ip netns exec host{own} sh -ec '
  ip address add {net}.20{own}/24 dev eth0; ip link set eth0 up
  setsid wireguard-go plain{own} >/dev/null 2>&1
  wg genkey | wg set plain{own} listen-port 51820 private-key /dev/stdin
  ip address add 10.78.0.{own}/24 dev plain{own}; ip link set plain{own} up mtu 1440'
"""
PEER = """
key=$(wg show plain{other} public-key)
wg set plain{own} peer $key endpoint {net}.20{other}:51820 allowed-ips 10.78.0.0/24
"""


def wireguard_seconds() -> float:
    """The CPU time of all wireguard-go in this PID namespace."""
    ticks = 0
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # It has ended.
            _, found, rest = path.read_text().partition("(wireguard-go)")
            ticks += sum(map(int, rest.split()[11:13])) if found else 0
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(run) -> tuple:
    """Bytes a second, and bytes for a CPU second."""
    before = wireguard_seconds()
    end = json.loads(run())["end"]
    received, used = end["sum_received"], end["cpu_utilization_percent"]
    seconds = wireguard_seconds() - before + (used["host_total"] + used["remote_total"]) / 100 * received["seconds"]
    return received["bits_per_second"] / 8, received["bytes"] / seconds


def compare(what: str, ours: tuple, plain: tuple) -> float:
    ratio = statistics.median(one / other for one, other in zip(ours, plain, strict=True))
    print(f"MB {what}: {statistics.median(ours) / 1e6:.0f} through a virtual address, ", end="")
    print(f"{statistics.median(plain) / 1e6:.0f} by plain wireguard-go; ratio {ratio:.2f}")
    return ratio


def main() -> int:
    if os.path.exists("/sys/module/wireguard"):
        sys.exit("this kernel has WireGuard, so the agents would not use wireguard-go")
    enter("encrypted_tunnel")
    with unpacked.mounted("iperf3"), EncryptedHosts(agents=2) as hosts:
        hosts.encryption_await()
        hosts.up("bench", STACK)
        assert all(map(hosts.wireguard_go, hosts.agents))
        for script in HOST, PEER:
            for own, other in (1, 2), (2, 1):
                tool("sh", "-ec", script.format(own=own, other=other, net=NET))
        server = subprocess.Popen("ip netns exec host2 setsid iperf3 --server -4".split(), stdout=subprocess.DEVNULL)
        hosts.inside("bench-client", "until iperf3 --bytes 1 --client server; do sleep 0.2; done")
        wait_until("the plain server", PATIENCE, lambda: ":5201" in tool("ip", "netns", "exec", "host2", "ss", "-lnt"))
        ours, plain = [], []
        for _ in range(TURNS):
            plain.append(measure(functools.partial(tool, *f"ip netns exec host1 setsid {CLIENT} 10.78.0.2".split())))
            ours.append(measure(functools.partial(hosts.inside, "bench-client", f"{CLIENT} server")))
        server.kill()
    ours_by, plain_by = tuple(zip(*ours, strict=True)), tuple(zip(*plain, strict=True))
    compare("for a CPU second", ours_by[1], plain_by[1])
    ratio = compare("a second", ours_by[0], plain_by[0])
    print(f"The last ratio must be at least {LEAST}.")
    return int(ratio < LEAST)


if __name__ == "__main__":
    sys.exit(main())
