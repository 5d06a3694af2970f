#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""examples/floating-ip with a proxy on every host, with VRRP and with a mock of Hetzner. A global BusyBox web server
stands in for the proxy. The arguments are passed to pytest, for example -k vrrp."""

import contextlib
import os
import subprocess
import sys
import time

import pytest
from rig import PATIENCE, WHERE, enter  # isort: skip (it adds tests/lib to the path)

import floating_ip
from cluster import Node, wait_until
from floating_site import KEEPALIVED, PublicSite, TwoInterfaceHosts
from images import entry
from stack_hosts import NET, Load
from testbed import Namespaces, Testbed
from testbed.busybox import busybox_image

CUTS = 3
OUTAGE_MAX_S = 5
WATCH_S = 8  # longer than every timeout of the elections
WEB = "proxy-web"
PROXY = """
services:
  web:
    image: IMAGE
    command: SERVE
    ports: [{published: 80, target: 8000, mode: host}]
    restart: always
    stop_signal: SIGKILL
    x-all-networks: true
    x-proxy: routes
    deploy: {mode: global, update_config: {order: start-first, monitor: 0s}}
"""


class Site(PublicSite):
    def serving_host(self) -> Node:
        task = self.visit()[0]
        return self.hosts.agent_of(next(one for one in self.hosts.view(WEB)["copies"] if one["task"] == task))

    def has_proxy(self, agent: Node) -> bool:
        return any("task" in one and self.hosts.agent_of(one) is agent for one in self.hosts.view(WEB)["copies"])

    def settled(self) -> Node:
        def is_complete() -> bool:
            ports = (self.hosts.on(agent, "ss", "-Hltn", "sport", "112") for agent in self.hosts.agents)
            is_running = all(map(self._speaks_vrrp, self.hosts.agents)) if self.uses_vrrp else all(ports)
            return is_running and len(self.hosts.copies(WEB)) == len(self.hosts.copies(KEEPALIVED)) == 3

        wait_until("all copies", PATIENCE, is_complete, 0.3)
        wait_until("one holder", PATIENCE, lambda: self.holders() == [self.serving_host()], 0.3)
        return self.serving_host()

    def stays(self, holder: Node, seconds: int = WATCH_S) -> None:
        task = self.visit()[0]
        with Load([self.address]) as load:
            time.sleep(seconds)
        assert not load.failures
        assert {answer[0] for answer in load.answers} == {task}
        assert self.settled() is holder


@pytest.fixture(scope="module")
def hosts():
    floating_ip.host_programs_install()
    with TwoInterfaceHosts() as made:
        made.up("proxy", PROXY)
        yield made


@pytest.fixture(scope="module", params=["hook", "vrrp"])
def site(hosts, request):
    """Starts with the settings for a single proxy, as a conversion does."""
    made = Site(hosts)
    with hosts.public.hetzner() if request.param == "hook" else contextlib.nullcontext() as cloud:
        made.variables = {"FLOATING_EVERY_HOST": "true"} | (cloud.variables if cloud else {})
        made.cloud = cloud
        if not cloud:
            made.address_up()
        made.address_up(**made.variables)
        yield made
        hosts.down("floating-ip")


hook_only = pytest.mark.parametrize("site", ["hook"], indirect=True)


def test_first_hook():
    """No host calls the hook until the proxy runs, which is after the deployment of the address has succeeded."""
    (where := WHERE / "traefik").mkdir()
    image = busybox_image(where, entry("bin/traefik", b"#!/bin/sh\nexec httpd -f -p 0.0.0.0:80 -h /www\n"))
    hook = where / "hook"
    words = "proxy", "up", "--no-failover", "--image", image, "--address", f"{NET}.100", "--hook", hook
    with Testbed(WHERE / "first", 1, 1, tls=True, hosts=Namespaces, agent_flags=("--host-paths", str(WHERE))) as made:
        hook.write_text("#!/bin/sh\necho quota exceeded >&2\nexit 1\n")
        assert "quota exceeded" in made.cli(*words, status=1).stderr
        hook.write_text("#!/bin/sh\n")
        assert "is held by" in made.cli(*words).stdout


def test_power_cuts(site):
    for _ in range(CUTS):
        victim = site.settled()
        outage = site.cut(victim)
        print(f"\n{victim.name}: the site responds after {outage:.1f} s", end="")
        successor = site.serving_host()
        site.hosts.power_on(victim)
        site.hosts.whole()
        assert site.settled() is successor
        site.stays(successor, 3)
        assert outage <= OUTAGE_MAX_S


def test_partition(site):
    """The holder loses the private network but still reaches the cloud. Two rounds cover both orders of addresses."""
    for _ in range(2):
        old = site.settled()
        with site.dropping(old, "iifname eth0", "oifname eth0"):
            [new] = wait_until("a new holder", PATIENCE, lambda old=old: set(site.holders()) - {old}, 0.2)
            time.sleep(WATCH_S)
        site.hosts.whole()
        assert site.settled() is new
        assert not site.cloud or site.cloud.assignments[-1] == site.hosts.public.addresses[new]


@hook_only
def test_broken_link(site):
    """One host cannot reach the holder. VRRP has no protection against that."""
    holder = site.settled()
    other = next(agent for agent in site.hosts.agents if agent is not holder)
    with site.dropping(other, f"ip saddr {holder.host}", f"ip daddr {holder.host}"):
        time.sleep(WATCH_S)
        assert site.holders() == [holder]


def test_proxy_failure(site):
    holder = site.settled()
    task, began = site.visit()[0], time.monotonic()
    refuse = f"ip daddr {site.hosts.public.addresses[holder]} tcp dport 80 reject with tcp reset"
    chain = f"chain out {{ type filter hook output priority -400; {refuse}; }}"
    site.hosts.on(holder, "nft", f"table ip fault {{ {chain}; }}")
    wait_until("another host", PATIENCE, lambda: site.visit()[0] != task, 0.05)
    print(f"\nthe address leaves a failed proxy after {time.monotonic() - began:.1f} s", end="")
    site.hosts.on(holder, "nft", "delete table ip fault")
    site.stays(site.settled(), 3)


def test_drain(site):
    holder = site.settled()
    task = site.visit()[0]
    with Load([site.address]) as load:
        site.hosts.cli("agent", "drain", holder.name)
        began = time.monotonic()
        wait_until("another host", PATIENCE, lambda: site.visit()[0] != task, 0.1)
        print(f"\nthe address leaves a drained host after {time.monotonic() - began:.1f} s", end="")
        wait_until("the address leaves", PATIENCE, lambda: holder not in site.holders(), 0.2)
        wait_until("the proxy stops", PATIENCE, lambda: not site.has_proxy(holder), 0.2)
        load.goes_on()
    successor = site.serving_host()
    site.hosts.cli("agent", "undrain", holder.name)
    assert site.settled() is successor
    assert not load.failures


def test_proxy_removal(site):
    """The address's own copy keeps running, and leaves because the agent reports the drain."""
    holder = site.settled()
    elsewhere = f"mode: global, placement: {{constraints: [node.hostname != {holder.name}]}}"
    with Load([site.address]) as load:
        site.hosts.up("proxy", PROXY.replace("mode: global", elsewhere))
        wait_until("the proxy stops", PATIENCE, lambda: not site.has_proxy(holder), 0.2)
        load.goes_on()
    site.hosts.up("proxy", PROXY)
    site.settled()
    assert not load.failures


def test_saturation(site):
    holder = site.settled()
    with contextlib.ExitStack() as burners:
        for _ in range(2 * len(os.sched_getaffinity(0))):
            burner = burners.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
            burners.callback(burner.kill)
        site.stays(holder, 2 * WATCH_S)


@hook_only
def test_hook_updates(site):
    """An update of the address's stack keeps the holder, and one with a failing hook is rolled back."""
    holder = site.settled()
    count = len(site.cloud.assignments)
    with Load([site.address]) as load:
        site.address_up(**site.variables, FLOATING_ROUTER_ID="7")
        for _ in range(2):
            with pytest.raises(AssertionError, match="HTTP 403"):
                site.address_up(**site.variables | {"HCLOUD_TOKEN": site.cloud.read_only_token})
            assert site.settled() is holder
        (WHERE / "failing.sh").write_text("#!/bin/sh\nexit 1\n")
        files = [f"--file={floating_ip.EXAMPLE / name}" for name in ("host.yaml", "host-hook.yaml")]
        custom = {"FLOATING_IP": site.address, "FLOATING_HOOK_FILE": str(WHERE / "failing.sh")}
        peers = ",".join(agent.host for agent in site.hosts.agents)
        with pytest.raises(AssertionError, match="the hook does not work"):
            site.hosts.cli("up", "-p", "floating-ip", *files, FLOATING_PEERS=peers, **site.variables, **custom)
        assert site.settled() is holder
        assert site.hosts.cli("inspect", KEEPALIVED).stdout.count("HCLOUD_ENDPOINT")
    assert (load.failures, len(site.cloud.assignments)) == ([], count)


@hook_only
def test_two_peers(site):
    """Half of the peers take over after a power cut, but not while the address responds."""
    holder = site.settled()
    other = next(agent for agent in site.hosts.agents if agent is not holder)
    site.address_up(**site.variables, FLOATING_PEERS=f"{holder.host},{other.host}")
    with site.dropping(other, f"ip saddr {holder.host}", f"ip daddr {holder.host}"):
        time.sleep(WATCH_S)
        assert site.holders() == [holder]
    assert site.cut(holder) <= OUTAGE_MAX_S
    site.hosts.power_on(holder)
    site.hosts.whole()
    site.address_up(**site.variables)
    assert site.settled() is other


if __name__ == "__main__":
    enter("address_moves")
    sys.exit(pytest.main(["-v", "-s", "--tb=short", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
