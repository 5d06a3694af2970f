# SPDX-License-Identifier: Apache-2.0
"""Deploys the example's image as docs/reference/FLOATING-ADDRESS.md says, with keepalived and a mock of OpenStack."""

import subprocess

import pytest
from apart import enter, needs_root
from cluster import wait_until
from floating_ip import EXAMPLE
from floating_site import ADDRESS, FloatingSite
from openstack_mock import OpenStack
from rig import PATIENCE
from shop_hosts import PoweredHosts
from stack_hosts import OUTSIDE
from typist import typist

pytestmark = needs_root


@pytest.fixture(scope="module")
def site():
    enter("test_floating_ip")
    with PoweredHosts(election_ms=1000) as hosts:
        yield FloatingSite(hosts)
        print(hosts.cli("logs", "floating-ip-keepalived", status=None).stdout)


@pytest.fixture(scope="module")
def user(site):
    made = typist("reference/FLOATING-ADDRESS.md", "home", site.hosts.cluster)
    made.write("examples/floating-ip/compose.yaml", site.file.read_text())
    made.write("examples/floating-ip/openstack.yaml", (EXAMPLE / "openstack.yaml").read_text())
    made.stands_for = {f"10.0.0.{number}": agent.host for number, agent in enumerate(site.hosts.agents, 1)}
    made.stands_for["203.0.113.10"] = ADDRESS
    return made


def test_one_host_holds_the_address_without_a_proxy_until_keepalived_is_killed(site, user):
    user.type("conclave up")
    wait_until("one host has the address", PATIENCE, lambda: len(site.holders()) == 1, 0.1)
    user.type("conclave logs")
    reported = site.hosts.cluster.status
    wait_until("a report", PATIENCE, lambda: any(ip.get("holders") for ip in reported().get("floating_ips", [])), 0.2)
    user.run("conclave compose -p floating-ip kill")
    wait_until("the address expires", PATIENCE, lambda: not site.holders(), 0.1)
    user.type("conclave down")


def test_the_address_and_the_cloud_follow_the_site_through_a_power_cut(site, user):
    ports = {agent.name: site.hosts.mac_address(agent) for agent in site.hosts.agents}
    with OpenStack(OUTSIDE, ADDRESS, ports) as cloud:

        def is_associated_with(agent) -> bool:
            return (cloud.floating["port_id"], cloud.floating.get("fixed_ip_address")) == (agent.name, agent.host)

        cloud.failures = 1
        site.site_up()
        user.variables |= cloud.variables
        user.type("openstack.yaml")
        assert not user.left
        victim = site.settled()
        task, client = site.visit()
        assert OUTSIDE in client
        wait_until("the cloud's first association", PATIENCE, lambda: is_associated_with(victim), 0.1)

        print(f"the site responds after {site.cut(victim):.1f} s")
        assert site.visit()[0] != task
        successor = site.web_host()
        wait_until("the cloud follows", PATIENCE, lambda: is_associated_with(successor), 0.1)
        wait_until("only one host has the address", PATIENCE, lambda: site.holders() == [successor], 0.1)


@pytest.mark.usefixtures("site")
@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"FLOATING_IP": f"{ADDRESS}/24"}, "expected an IPv4 address without a prefix"),
        ({"FLOATING_IP": OUTSIDE}, "set FLOATING_IP to an unused address"),
        ({"FLOATING_PEERS": "host1"}, "invalid address 'host1' in FLOATING_PEERS"),
        ({"FLOATING_INTERFACE": "missing0"}, "interface 'missing0' not found"),
        ({"FLOATING_ROUTER_ID": "256"}, "expected 1 to 255"),
        ({"FLOATING_MODE": "hook"}, "requires FLOATING_HOOK"),
        ({"FLOATING_HOOK": "/missing"}, "not an executable file"),
    ],
)
def test_invalid_settings_are_rejected(variables, message):
    variables = {"PATH": "/usr/sbin:/usr/bin", "FLOATING_IP": ADDRESS} | variables
    done = subprocess.run(
        [EXAMPLE / "floating-ip.sh"], env=variables, capture_output=True, text=True, timeout=PATIENCE, check=False
    )
    assert done.returncode == 1
    assert message in done.stderr
