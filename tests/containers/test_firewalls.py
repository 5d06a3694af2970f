# SPDX-License-Identifier: Apache-2.0
"""Stacks on a machine with a firewall, and where public ports answer. The firewalls are the real ones, on the agent a1.
The commands that open them are taken from the alarm. The tests share one cluster and the stack `base`."""

import contextlib
import functools
import json
import os
import pathlib
import socket
import struct
import time

import pytest
from apart import enter, needs_root
from cluster import wait_until
from host_firewalls import Shell, firewalld, overlay, root_make, ufw
from rig import PATIENCE
from stack_hosts import OUTSIDE, StackHosts, fetch, network_inside, network_of, who

pytestmark = needs_root
OPENING = "run on the host as root: "
CODES = "NETWORK_FORWARD_DROPPED", "NETWORK_HOST_CLOSED"
ALL_PATHS = "copy to copy, between machines, outbound, public ports, DNS, the tunnel"
QUERY = struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + b"\3far\0\0\1\0\1"
PROBE_OUTSIDE = socket.inet_aton("192.0.2.247")
ETH_P_IP = 0x800


def service(name: str, where: str, ports: str = "") -> str:
    deploy = f"{{placement: {{constraints: [node.hostname == {where}]}}, update_config: {{monitor: 0s}}}}"
    usual = "image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s"
    return f"  {name}: {{{usual}, deploy: {deploy}, ports: [{ports}]}}\n"


BASE = "services:\n" + service("client", "a1") + service("near", "a1", "80:8000") + service("far", "a2", "8081:8000")


class FirewalledHosts(StackHosts):
    def __init__(self, debian: str):
        super().__init__(agents=2, directory="firewalls")
        self.debian, self.a1 = debian, self.namespace(self.agents[0])
        self.outside = socket.create_server((OUTSIDE, 0), backlog=1000)
        self.inside_of, self.virtual, self.gateway = {}, {}, ""

    def base_up(self) -> None:
        self.up("base", BASE)
        for name in "client", "near", "far":
            copy = self.copies(f"base-{name}")[0]
            held = wait_until(name, PATIENCE, lambda copy=copy: os.open(network_inside(self, copy), os.O_RDONLY))
            self.inside_of[name] = f"/proc/self/fd/{held}"
            self.virtual[name] = self.view(f"base-{name}")["services"][0]["virtual_address"]
        address = socket.inet_aton(self.copies("base-client")[0]["network_address"])
        self.gateway = socket.inet_ntoa(address[:3] + bytes([address[3] // 64 * 64 + 1]))

    def name_ask(self, kind: int) -> None:
        with socket.socket(type=kind) as sock:
            sock.settimeout(1)
            sock.connect((self.gateway, 53))
            sock.sendall(QUERY if kind == socket.SOCK_DGRAM else struct.pack(">H", len(QUERY)) + QUERY)
            assert socket.inet_aton(self.virtual["far"]) in sock.recv(512)

    def works(self) -> bool:
        """Real traffic takes each path of a1, or this raises OSError."""
        with network_of(self.inside_of["client"]):
            who(self.virtual["near"], 8000, timeout=1)
            who(self.virtual["far"], 8000, timeout=1)
            self.name_ask(socket.SOCK_DGRAM)
            self.name_ask(socket.SOCK_STREAM)
            socket.create_connection(self.outside.getsockname(), 1).close()
        for place in self.inside_of["far"], self.a1:
            with network_of(place):
                who(self.virtual["near"], 8000, timeout=1)
        return all(who(agent.host, port, timeout=1) for agent in self.agents for port in (80, 8081))

    def firewall_alarms(self) -> list:
        return [alarm for alarm in self.cluster.status().get("alarms", []) if alarm["code"] in CODES]

    def alarm_of(self, code: str, words: str) -> dict:
        self.alarm(code, words)
        (alarm,) = self.firewall_alarms()
        assert alarm["text"].startswith("agent a1: ")
        return alarm

    def follow(self, alarm: dict, shell: Shell, reload: str) -> None:
        """The alarm is true, and its commands are enough, also for a firewall that is then loaded anew."""
        with pytest.raises(OSError):
            self.works()
        assert alarm["next"].startswith(OPENING)
        shell(alarm["next"].removeprefix(OPENING))
        wait_until("the stack", PATIENCE, self.works, 0.2)
        shell(reload)
        wait_until("the stack after a reload", PATIENCE, self.works, 0.2)
        self.calm()


@pytest.fixture(scope="module")
def site():
    debian = root_make()
    enter("test_firewalls")
    overlay("/etc", "/etc")
    with FirewalledHosts(debian) as made:
        made.base_up()
        wait_until("the stack", PATIENCE, made.works, 0.2)
        yield made


@pytest.fixture
def shell(site):
    """That of a1, whose plain firewalls are removed afterwards."""
    made = Shell(site.a1)
    yield made
    made("rm -rf /etc/iptables /etc/nftables.conf; iptables-legacy -F; iptables-legacy -P FORWARD ACCEPT")
    made("for one in 'ip filter' 'inet guard'; do nft add table $one; nft delete table $one; done")
    site.calm()


@contextlib.contextmanager
def nothing_leaves():
    """No probe, and no refusal of one, gets to the bridge between the machines."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as wire:
        wire.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)  # SO_RCVBUFFORCE
        wire.bind(("a1", 3))  # ETH_P_ALL
        yield
        wire.setblocking(False)
        packets = []
        with contextlib.suppress(BlockingIOError):
            while True:
                packets.append(wire.recvfrom(2000))
    of_ip = [packet for packet, (_, protocol, *_) in packets if protocol == ETH_P_IP]
    assert of_ip
    assert [packet for packet in of_ip if PROBE_OUTSIDE in packet[12:20] or b"cn\0\0cnv" in packet] == []


def test_a_healthy_machine_has_no_alarm_while_it_or_its_peer_restarts(site):
    probed = functools.partial(site.on, site.agents[0], "nft", "list", "set", "ip", "conclave", "probes_passed")
    with nothing_leaves():
        for agent in site.agents:
            agent.kill()
            agent.reap()
            agent.start()
        site.cluster.ready(PATIENCE)
        time.sleep(6)  # more than an alarm takes
        wait_until("a probe from outside", PATIENCE, lambda: "192.0.2.247" in probed(), 0.2)
    assert site.firewall_alarms() == []
    assert not any("blocks stacks" in agent.log.read_text() for agent in site.agents)


def test_firewalld(site):
    with nothing_leaves(), firewalld(site.a1, site.debian) as shell:
        alarm = site.alarm_of(CODES[0], "(firewalld) blocks stacks: copy to copy, between machines, outbound, DNS")
        assert "the tunnel" in alarm["text"]
        site.follow(alarm, shell, "firewall-cmd --reload")
        shell("firewall-cmd --permanent --add-service=conclave-master")
        shell("firewall-cmd --permanent --add-service=conclave-agent")
        shell("firewall-cmd --reload")
        assert "5051/tcp 30900-30999/tcp 4789/udp" in shell("firewall-cmd --info-service=conclave-agent")
        socket.create_connection((site.agents[0].host, 5051), PATIENCE).close()


def test_ufw(site, shell):
    with ufw(site.a1, site.debian) as inside:
        site.follow(site.alarm_of(CODES[0], f"(ufw) blocks stacks: {ALL_PATHS}"), inside, "ufw reload")
        with pytest.raises(TimeoutError), network_of(site.inside_of["client"]):
            socket.create_connection((site.agents[0].host, 5051), 1)


def test_a_strict_ufw_with_the_profile_and_forwarding_still_stops_names(site, shell):
    strict = f"""ufw allow conclave-agent; ufw allow conclave-master; ufw default allow routed
        ufw default deny outgoing; ufw allow out to {OUTSIDE}/24 port 5061
        sed -i '/before-input.*echo-request/s/ACCEPT/DROP/' /etc/ufw/before.rules"""
    with ufw(site.a1, site.debian, strict) as inside:
        alarm = site.alarm_of(CODES[1], "(ufw) blocks stacks: DNS, the tunnel, pings, host to copy")
        socket.create_connection((site.agents[0].host, 5051), PATIENCE).close()
        site.follow(alarm, inside, "ufw reload")


def test_iptables_legacy(site, shell):
    shell("iptables-legacy -P FORWARD DROP; mkdir -p /etc/iptables; iptables-legacy-save >/etc/iptables/rules.v4")
    alarm = site.alarm_of(CODES[0], "(iptables-legacy) blocks stacks: copy to copy, between machines, outbound")
    site.follow(alarm, shell, "iptables-legacy-restore /etc/iptables/rules.v4")


def test_a_rule_that_names_our_interfaces_silences_no_alarm(site, shell):
    shell("iptables-nft -A FORWARD -i cnv+ -j ACCEPT; iptables-nft -A FORWARD -p tcp -j REJECT --reject-with tcp-reset")
    shell("iptables-nft -P FORWARD DROP; mkdir -p /etc/iptables; iptables-nft-save >/etc/iptables/rules.v4")
    with nothing_leaves():
        alarm = site.alarm_of(CODES[0], "(iptables-nft) blocks stacks: outbound, public ports")
    site.follow(alarm, shell, "iptables-nft-restore /etc/iptables/rules.v4")


def test_nftables(site, shell):
    usual = "ct state established,related accept; iif lo accept; tcp dport 5051 accept"
    chains = f"""chain in {{ type filter hook input priority 0; policy drop; {usual}; }}
        chain out {{ type filter hook output priority 0; ct state established accept; tcp dport 5061 accept; drop; }}
        chain through {{ type filter hook forward priority 5; {usual}; reject; }}"""
    pathlib.Path("/etc/nftables.conf").write_text(f"flush ruleset\ntable inet guard {{\n{chains}\n}}")
    shell("nft -f /etc/nftables.conf")
    alarm = site.alarm_of(CODES[0], f"(nftables) blocks stacks: {ALL_PATHS}, pings")
    found = json.loads(site.cli("doctor", "-o", "json", status=None).stdout)
    assert alarm["next"] in [finding.get("next") for finding in found]
    assert f"network_advice {alarm['next']}" in site.agents[0].log.read_text()
    site.follow(alarm, shell, "nft -f /etc/nftables.conf")


def test_rules_for_the_real_uplink_and_peer_raise_no_alarm(site, shell):
    forward = ["-i cnv+ -o cnv+", "-i cnv+ -o eth0", "-i eth0 -o cnv+ -m conntrack --ctstate ESTABLISHED,DNAT"]
    of_peer = f"-i eth0 -s {site.agents[1].host} -p udp --dport 4789"
    arriving = ["-m conntrack --ctstate ESTABLISHED", "-i cnv+", of_peer]
    for chain, rules in ("FORWARD", forward), ("INPUT", arriving):
        shell("".join(f"iptables-nft -A {chain} {rule} -j ACCEPT; " for rule in rules))
        shell(f"iptables-nft -P {chain} DROP")
    end = time.monotonic() + 9  # more than an alarm takes
    while time.monotonic() < end:
        assert site.works() and site.firewall_alarms() == []
        time.sleep(1)


def test_the_plan_and_doctor_say_that_the_input_chain_does_not_close_a_public_port(site, shell):
    shell("iptables-nft -A INPUT -p tcp --dport 80 -j DROP")
    assert who(site.agents[0].host)
    done = site.up("base", BASE, "--plan")
    plan = done.stdout + done.stderr
    (note,) = [one for one in json.loads(site.cli("doctor", "-o", "json").stdout) if one["check"] == "public"]
    assert note["verdict"] == "note" and "80 of base" in note["text"]
    for text in plan, note["text"] + note["next"]:
        assert "on every machine" in text and "input chain" in text and "public_addresses" in text


def is_refused(host: str, port: int = 80) -> bool:
    try:
        return not fetch(host, port)
    except ConnectionRefusedError:
        return True


def test_a_setting_limits_public_ports_to_some_addresses_and_machines(site):
    a1, a2 = site.agents
    second = "10.77.0.200"
    site.on(a1, "ip", "address", "add", f"{second}/24", "dev", "eth0")
    ports = f"'{a2.host}:8082:8000', '127.0.0.1:8083:8000', {{published: 8084, target: 8000, mode: host}}"
    site.up("bound", "services:\n" + service("one", "a2", ports))
    closing = [(a1.host, 80), (a2.host, 80), (a2.host, 8082), (a2.host, 8084)]
    wait_until("all ports", PATIENCE, lambda: all(who(*target) for target in closing))

    site.cli("config", "set", "public_addresses", f"{second},10.77.0.192/26")
    wait_until("the limit", PATIENCE, lambda: all(is_refused(*target) for target in closing), 0.2)
    assert who(second)[0].startswith("base-near") and who(second, 8081)[0].startswith("base-far")
    with network_of(site.namespace(a2)):
        assert who("127.0.0.1", 8083)
        server = socket.create_server(("", 80))
    with server:
        time.sleep(3)
        assert [code for code, _ in site.alarms() if code.startswith(("NETWORK", "PUBLIC"))] == []
    assert f"only at {second}" in site.cli("doctor").stdout

    for slip in "", "0.0.0.0":
        assert "use 0.0.0.0/0" in site.cli("config", "set", "public_addresses", slip, status=64).stderr
    site.cli("config", "set", "public_addresses", "0.0.0.0/0")
    wait_until("all ports again", PATIENCE, lambda: all(who(*target) for target in closing))
