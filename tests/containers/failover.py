#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A stateless site with x-failover behind examples/floating-ip, on three hosts with two interfaces and the default
timeouts.

The site must respond within 15 s of each power cut, and lesser faults must not restart it."""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import time

import pytest
from rig import PATIENCE, enter  # isort: skip (it adds tests/lib to the path)

import floating_ip
from cluster import Node, wait_until
from floating_site import ADDRESS, KEEPALIVED, WEB, FloatingSite, PublicSite, TwoInterfaceHosts
from shop_hosts import PoweredHosts
from stack_hosts import who

CUTS = 9
OUTAGE_MAX_S = 15
ALARM_MAX_S = 60
WATCH_S = 15  # three times the delay after which x-failover replaces a copy
SATURATION_S = 600


@pytest.fixture(scope="module")
def deployed():
    floating_ip.host_programs_install()
    with TwoInterfaceHosts() as hosts:
        site = FloatingSite(hosts)
        site.site_up()
        yield site


@pytest.fixture
def site(deployed):
    deployed.hosts.whole()
    deployed.address_up()
    deployed.settled()
    yield deployed
    deployed.hosts.down("floating-ip")


@pytest.fixture
def public(deployed):
    deployed.hosts.whole()
    yield PublicSite(deployed.hosts)
    deployed.hosts.down("floating-ip")


def leadership_move(hosts: PoweredHosts, agent: Node) -> None:
    (master,) = hosts.masters_on(agent)

    def leads() -> bool:
        if hosts.cluster.leading() is not master:
            hosts.cli("members", "transfer", master.name.removeprefix("m"), status=None)
        return hosts.cluster.leader() is master

    wait_until(f"{master.name} leads", PATIENCE, leads, 0.5)
    hosts.whole()


def other_host(site: FloatingSite, agent: Node) -> Node:
    return next(one for one in site.hosts.agents if one is not agent)


def tasks(site: FloatingSite) -> list:
    """Includes the copies that are not ready, so that a replacement appears as soon as it is launched."""
    return sorted(copy["task"] for service in (WEB, KEEPALIVED) for copy in site.hosts.view(service)["copies"])


def watch(seconds: float) -> None:
    """Requests the site throughout a period in which a wrong replacement would happen."""
    end, outcomes = time.monotonic() + seconds, []
    while time.monotonic() < end:
        try:
            outcomes.append(bool(who(ADDRESS, timeout=5)))
        except OSError:
            outcomes.append(False)
        time.sleep(0.25)
    print(f"\n{outcomes.count(False)} of {len(outcomes)} requests failed in {seconds} s")
    assert any(outcomes)


@contextlib.contextmanager
def nothing_restarts(site: FloatingSite):
    before, serving = tasks(site), site.visit()[0]
    yield
    watch(WATCH_S)
    site.hosts.whole()
    site.settled()
    assert (tasks(site), site.visit()[0]) == (before, serving)


def cut_repeatedly(site: FloatingSite) -> None:
    """The lost host always has the only copy and the address. In every other cut it also has the leader."""
    hosts, outages = site.hosts, []
    for number in range(CUTS):
        victim, leads = site.settled(), number % 2 == 0
        leadership_move(hosts, victim if leads else other_host(site, victim))
        outages.append(site.cut(victim))
        print(f"\n{victim.name}{' (leader)' * leads}: the site responds after {outages[-1]:.1f} s", end="")
        hosts.power_on(victim)
        hosts.whole()
    print(f"\nmin {min(outages):.1f} s, median {statistics.median(outages):.1f} s, max {max(outages):.1f} s")
    site.settled()
    assert max(outages) <= OUTAGE_MAX_S


def test_cuts(site):
    cut_repeatedly(site)


def test_interfaces(public):
    """The address is on the public interface, and VRRP on the private one."""
    public.address_up()
    cut_repeatedly(public)


def test_hetzner(public):
    """There is no VRRP, and the mock delivers the address only to the assigned server."""
    with public.hosts.public.hetzner() as cloud:
        public.address_up(**cloud.variables)
        cut_repeatedly(public)
        assert len(cloud.assignments) == CUTS + 1


def test_partition(public):
    """The holder loses the private network but still reaches the cloud, and its copy of the site keeps running."""
    with public.hosts.public.hetzner() as cloud:
        public.address_up(**cloud.variables)
        old = public.settled()
        with public.dropping(old, "iifname eth0", "oifname eth0"):
            wait_until("the address moves", PATIENCE, lambda: len(cloud.assignments) > 1, 0.2)
            time.sleep(45)  # The old holder would repeat its hook within 30 s.
            assert old in public.holders()
            assert len(cloud.assignments) == 2
        public.hosts.whole()
        public.settled()


def test_alarms(public):
    """Each failure raises its alarm within a minute, and restarts nothing."""
    hosts = public.hosts

    def expect(code: str, text: str) -> None:
        before, began = tasks(public), time.monotonic()
        hosts.alarm(code, text)
        took = time.monotonic() - began
        print(f"\n{code} ({text}) after {took:.1f} s", end="")
        assert took <= ALARM_MAX_S
        assert tasks(public) == before

    def cleared() -> None:
        wait_until("no alarm", PATIENCE, lambda: not any("FLOATING" in code for code, _ in hosts.alarms()), 0.5)

    public.address_up(FLOATING_PEERS="10.77.0.201,10.77.0.202")
    expect("FLOATING_IP_UNASSIGNED", "no connected host")
    public.address_up()
    holder = public.settled()
    cleared()
    with public.dropping(holder, "ip protocol vrrp", "ip protocol vrrp"):
        expect("FLOATING_IP_CONFLICT", "several hosts")
    cleared()
    with public.dropping(holder, f"iifname eth1 ip daddr {public.address}", f"oifname eth1 ip saddr {public.address}"):
        expect("FLOATING_IP_FAILED", "unreachable")
    cleared()
    with hosts.public.hetzner() as cloud:
        public.address_up(**cloud.variables)
        public.settled()
        token, cloud.token = cloud.token, "revoked"
        expect("FLOATING_IP_FAILED", "HTTP 401")
        assert who(public.address)
        cloud.token = token
        cleared()


def test_agent(site):
    """The agent stays down for longer than systemd would leave it, and longer than the delay of x-failover."""
    agent = site.web_host()
    with nothing_restarts(site):
        agent.kill()
        agent.reap()
        watch(10)
        agent.start()


def test_link(site):
    """The host of the site cannot exchange any packet with the host of the leader."""
    host = site.web_host()
    leader = other_host(site, host)
    leadership_move(site.hosts, leader)
    addresses = ", ".join(node.host for node in (leader, *site.hosts.masters_on(leader)))
    with nothing_restarts(site), site.dropping(host, f"ip saddr {{ {addresses} }}", f"ip daddr {{ {addresses} }}"):
        watch(2 * WATCH_S)


def test_leader(site):
    """The leader is killed, once on the host of the site and once on another host."""
    for host in site.web_host(), other_host(site, site.web_host()):
        leadership_move(site.hosts, host)
        (master,) = site.hosts.masters_on(host)
        with nothing_restarts(site):
            master.kill()
            master.reap()
            watch(WATCH_S)
            master.start()


def test_outage(site):
    """The host of the site loses all packets for 3 s, once as the leader and once as a follower."""
    host = site.web_host()
    for leader in host, other_host(site, host):
        leadership_move(site.hosts, leader)
        with nothing_restarts(site), site.dropping(host, "iifname eth0", "oifname eth0"):
            time.sleep(3)


def test_saturation(site):
    """Two busy loops for each CPU run at the same priority as the cluster."""
    with nothing_restarts(site), contextlib.ExitStack() as burners:
        for _ in range(2 * len(os.sched_getaffinity(0))):
            burner = burners.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
            burners.callback(burner.kill)
        watch(SATURATION_S)


def test_priorities(site):
    """Without a site, one host still has the address. A stopped or killed keepalived leaves no address behind."""
    hosts = site.hosts

    def command(*words: str) -> None:
        hosts.cli("compose", "-f", site.file, *words, FLOATING_IP=ADDRESS)

    hosts.down("site")
    for _ in range(WATCH_S):
        assert len(site.holders()) == 1
        time.sleep(1)
    site.site_up()
    for verb in "stop", "kill":
        site.settled()
        command(verb)
        wait_until(f"no host has the address after {verb}", PATIENCE, lambda: not site.holders(), 0.2)
        command("start")


def test_peers(site):
    """A host that is not in FLOATING_PEERS never takes the address, even if it runs the site."""
    outsider = site.web_host()
    site.address_up(FLOATING_PEERS=" ".join(one.host for one in site.hosts.agents if one is not outsider))
    watch(WATCH_S)
    (holder,) = site.holders()
    assert holder is not outsider

    # The other host takes over when the holder cannot reach the site through the tunnel.
    with site.dropping(holder, "udp dport 4789", "udp dport 4789"):
        wait_until("the address moves", PATIENCE, lambda: site.holders() not in ([], [holder]), 0.2)
        site.visit()
        assert outsider not in site.holders()
    site.address_up()


if __name__ == "__main__":
    PARTS = [name.removeprefix("test_") for name in list(globals()) if name.startswith("test_")]
    parser = argparse.ArgumentParser(prog="./dev containers failover", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(PARTS)} (default: all)")
    chosen = parser.parse_args().parts or PARTS
    for unknown in set(chosen) - set(PARTS):
        parser.error(f"unknown part '{unknown}'; choose from {', '.join(PARTS)}")
    enter("failover")
    selected = [f"{__file__}::test_{part}" for part in chosen]
    sys.exit(pytest.main(["-v", "-s", "--tb=short", "-p", "no:cacheprovider", *selected]))
