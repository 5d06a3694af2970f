# SPDX-License-Identifier: Apache-2.0
"""The networks and public ports of stacks on three machines: what reaches what, which faults no client notices, and
what is repaired or named. The tests share one cluster and the stack `shop`, and each leaves both as it found them.

With CONCLAVE_TEST_TIMES=1 the masters stay down for a minute, and a lost machine must be passed over within 10 s."""

import contextlib
import functools
import json
import os
import select
import socket
import time

import pytest
from apart import enter, name_server, needs_root
from cluster import request, wait_until
from images import tool
from rig import PATIENCE, WHERE
from stack_hosts import NET, OUTSIDE, Load, StackHosts, fetch, kernel_inventory, network_inside, network_of, who

pytestmark = needs_root
TIMED = bool(os.environ.get("CONCLAVE_TEST_TIMES"))
FLOWS_LISTED = 4096
SHOP = """
x-quick: &quick {image: IMAGE, command: SERVE, stop_signal: SIGKILL}
services:
  web:
    <<: *quick
    environment: {V: VERSION}
    ports: ["80:8000"]
    networks: {front: {aliases: [www]}, back: }
    healthcheck: {x-tcp: true, interval: 1s, timeout: 60s}
    deploy:
      replicas: 2
      placement: {constraints: [node.hostname != a1]}
      update_config: {parallelism: 0, monitor: 0s}
  proxy:
    <<: *quick
    networks: [front]
    links: ["web:site"]
    extra_hosts: ["machine:host-gateway", "printer=192.0.2.9"]
    deploy: {placement: {constraints: [node.hostname == a1]}}
  db:
    <<: *quick
    container_name: the-db
    networks: [back]
    deploy: {placement: {constraints: [node.hostname == a1]}}
networks: {front: , back: {internal: true}}
"""
ONE = "services: {one: {image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s, %s}}\n"


@pytest.fixture(scope="module")
def hosts():
    enter("test_networks")
    (WHERE / "resolv.conf").write_text(f"nameserver {OUTSIDE}\noptions timeout:30\n")
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    with StackHosts(masters=3) as made, name_server(OUTSIDE, "192.0.2.7"):
        made.up("shop", SHOP.replace("VERSION", "one"))
        for agent in made.agents:
            wait_until(f"port 80 of {agent.name}", PATIENCE, functools.partial(who, agent.host))
        yield made


def address_of(hosts: StackHosts, service: str) -> str:
    return hosts.view(service)["services"][0]["virtual_address"]


def heard(hosts: StackHosts, service: str, target: str) -> list:
    """As Hosts.asks, for a copy that has only just come up."""
    line = f"until wget -qO- http://{target}/cgi-bin/who 2>/dev/null; do sleep 0.2; done"
    return hosts.inside(service, line).split()


def test_a_name_reaches_every_copy_on_other_machines(hosts):
    own = hosts.copies("shop-proxy")[0]["network_address"]
    lines = hosts.inside("shop-proxy", "for i in $(seq 40); do wget -qO- http://web:8000/cgi-bin/who; done")
    assert {tuple(line.split()) for line in lines.splitlines()} == {
        (copy["task"], "one", own) for copy in hosts.copies("shop-web")
    }
    names = "for name in www site shop-web; do wget -qO- http://$name:8000/cgi-bin/who; done"
    assert hosts.inside("shop-proxy", names).count("shop-web.") == 3
    assert hosts.asks("shop-web", "the-db:8000")[0].startswith("shop-db.")
    assert hosts.inside("shop-web", "wget -qO- http://db:8000/large | wc -c").split() == ["200000"]


def test_the_gateway_answers_by_the_askers_networks(hosts):
    lookups = "nslookup -type=a tasks.web $GW; nslookup -type=a web $GW; nslookup -type=a a.example $GW"
    gateway = "GW=$(awk '/ machine$/ {print $1}' /etc/hosts) && "
    told = hosts.inside("shop-proxy", f"{gateway}({lookups}; nslookup -type=a db $GW; grep printer /etc/hosts)")
    wanted = [*(copy["network_address"] for copy in hosts.copies("shop-web")), address_of(hosts, "shop-web")]
    assert all(f"Address: {address}\n" in told for address in [*wanted, "192.0.2.7"]), told
    assert "192.0.2.9 printer" in told
    assert address_of(hosts, "shop-db") not in told


def test_only_what_shares_a_network_is_reached(hosts):
    db, web = hosts.copies("shop-db")[0], hosts.copies("shop-web")[0]
    assert " db" not in hosts.inside("shop-proxy", "cat /etc/hosts")
    for address in address_of(hosts, "shop-db"), db["network_address"]:
        assert hosts.is_refused("shop-proxy", f"{address}:8000")
    assert hosts.asks("shop-proxy", f"{web['network_address']}:8000")[0] == web["task"]
    for agent in hosts.agents:
        with pytest.raises(ConnectionRefusedError):
            fetch(agent.host, 8000)
    tool("ip", "route", "add", f"{db['network_address']}/32", "via", hosts.agent_of(db).host)
    with pytest.raises(TimeoutError):
        fetch(db["network_address"], 8000, timeout=1)


def test_an_internal_network_leads_nowhere_else(hosts):
    with socket.create_server((OUTSIDE, 0)) as server:
        port = server.getsockname()[1]
        assert hosts.is_refused("shop-db", f"{OUTSIDE}:{port}")
        hosts.inside("shop-proxy", f"nc {OUTSIDE} {port} -e true")
        peer, (address, _) = server.accept()
        peer.close()
    assert address == hosts.agents[0].host


def test_a_public_port_answers_on_every_machine_and_prefers_a_local_copy(hosts):
    for copy in hosts.copies("shop-web"):
        assert who(hosts.agent_of(copy).host) == [copy["task"], "one", OUTSIDE]
        assert f"{hosts.agent_of(copy).host}:80" in hosts.cli("ps", "shop-web").stdout
    assert who(hosts.agents[0].host)[0].startswith("shop-web.")
    for agent in hosts.agents:
        with network_of(hosts.namespace(agent)):
            assert who("127.0.0.1")[1] == "one"
    own = hosts.copies("shop-web")[0]
    assert hosts.asks("shop-web", hosts.agent_of(own).host)[0] == own["task"]


def test_a_port_has_one_owner_and_lies_in_the_allowed_range(hosts):
    for port, words in ("80", "published by shop-web"), ("22", "public_ports"), ("5051", "reserved for Conclave"):
        done = hosts.up("other", ONE % f"ports: ['{port}:8000']", status=1)
        assert words in done.stdout + done.stderr


def test_a_second_stack_has_its_own_network_and_ports(hosts):
    ports = "ports: ['8080:8000', '127.0.0.1:8081:8000', '8000']"
    hosts.up("blog", ONE % f"{ports}, dns: [192.0.2.53], dns_search: [blog.example], dns_opt: ['ndots:3']")
    copy = hosts.copies("blog-one")[0]
    for agent in hosts.agents:
        assert wait_until("port 8080", PATIENCE, functools.partial(who, agent.host, 8080))[0] == copy["task"]
        with pytest.raises(ConnectionRefusedError):
            fetch(agent.host, 8081)
        with network_of(hosts.namespace(agent)):
            assert who("127.0.0.1", 8081)[0] == copy["task"]
    free = next(port["port"] for port in copy["ports"] if not port.get("published"))
    assert who(copy["address"], free)[0] == copy["task"]
    assert hosts.is_refused("blog-one", f"{address_of(hosts, 'shop-web')}:8000")
    assert hosts.asks("blog-one", hosts.agents[0].host)[1] == "one"
    resolv_conf = hosts.inside("blog-one", "cat /etc/resolv.conf").splitlines()
    assert resolv_conf == ["nameserver 127.0.0.11", "search blog.example", "options ndots:3"]
    hosts.down("blog")


def test_another_stack_joins_by_name_and_running_copies_learn_of_it(hosts):
    joins = "networks: [shared], external_links: ['shop-web:old'], deploy: {endpoint_mode: vip}"
    hosts.up("tool", ONE % joins + "networks: {shared: {external: true, name: shop_front}}")
    assert hosts.asks("tool-one", "old:8000")[1] == "one"
    hosts.inside("shop-proxy", "until grep -q tool-one /etc/hosts; do sleep 0.2; done")
    assert heard(hosts, "shop-proxy", "one:8000")[0].startswith("tool-one.")
    hosts.down("tool")
    hosts.inside("shop-proxy", "while grep -q tool-one /etc/hosts; do sleep 0.2; done; grep -q printer /etc/hosts")


LABELLED = """expose: [8000], networks: [edge], environment: {V: NAME}, labels: [
  'traefik.http.routers.site.rule=Host(`NAME.example`)', traefik.http.routers.site.middlewares=short@docker,
  'traefik.http.middlewares.short.stripprefix.prefixes=/a,/b', traefik.http.routers.site.priority=7]"""


@pytest.fixture
def sites(hosts):
    for name in "red", "blue":
        hosts.up(name, ONE % LABELLED.replace("NAME", name) + "networks: {edge: }")
    yield hosts
    for name in "red", "blue":
        hosts.down(name)


def test_labels_become_a_configuration_for_traefik(sites):
    master, a1 = sites.cluster.leading(), sites.agents[0]
    http = json.loads(request(master.host, "GET", "/conclave/v1/traefik", timeout=PATIENCE)[2])["http"]
    assert sorted(http["routers"]) == ["blue-one:site", "red-one:site"]
    wanted = {"rule": "Host(`red.example`)", "middlewares": ["red-one:short"], "service": "red-one:default"}
    assert http["routers"]["red-one:site"] == {**wanted, "priority": "7"}
    assert http["middlewares"]["red-one:short"] == {"stripprefix": {"prefixes": ["/a", "/b"]}}
    address = address_of(sites, "red-one")
    assert http["services"]["red-one:default"] == {"loadbalancer": {"servers": [{"url": f"http://{address}:8000"}]}}
    with network_of(sites.namespace(a1)):
        assert wait_until("the server", PATIENCE, lambda: who(address, 8000, timeout=2))[1] == "red"


def test_a_guest_shares_a_network_and_follows_its_host(hosts):
    pair = """
x-quick: &quick {image: IMAGE, stop_signal: SIGKILL, x-drain: 0s}
services:
  vpn: {<<: *quick, command: [sleep, '999'], ports: ['8082:8000'], deploy: {update_config: {monitor: 0s}}}
  app: {<<: *quick, command: SERVE, network_mode: 'service:vpn'}
  peer: {<<: *quick, command: SERVE, deploy: {endpoint_mode: dnsrr}}
"""
    hosts.up("pair", pair)
    first = heard(hosts, "pair-vpn", "127.0.0.1:8000")[0]
    assert first.startswith("pair-app.")
    assert heard(hosts, "pair-app", "peer:8000")[1] == hosts.copies("pair-vpn")[0]["network_address"]
    assert hosts.copies("pair-peer")[0]["network_address"] in hosts.inside("pair-app", "nslookup -type=a peer", None)
    hosts.cli("restart", "pair-vpn")
    wait_until("a new guest", PATIENCE, lambda: who(hosts.agents[0].host, 8082, timeout=5)[0] != first, 0.2)
    hosts.down("pair")


def test_no_request_fails_while_the_cluster_changes(hosts):
    with Load([agent.host for agent in hosts.agents]) as load:
        hosts.up("shop", SHOP.replace("VERSION", "two"))
        load.goes_on()
        assert load.answers[-1][1] == "two"
        hosts.cli("rollback", "shop-web")
        load.goes_on()
        assert load.answers[-1][1] == "one"
        hosts.cluster.leading().kill()
        load.goes_on()
        for master in hosts.cluster.masters:
            master.kill()
            master.reap()
        for agent in hosts.agents[:2]:  # Each must find its views on its disk.
            agent.kill()
            agent.reap()
            load.goes_on()
            agent.start()
        time.sleep(60 * TIMED)
        load.goes_on(60)
        assert hosts.on(hosts.agents[0], "nft", "list", "map", "ip", "conclave", "open_ports").count("goto port2") == 1
        for master in hosts.cluster.masters:
            master.start()
        hosts.cluster.ready(PATIENCE)
        hosts.cli("agent", "drain", "a3")
        wait_until(
            "the move", PATIENCE, lambda: [one["host"] for one in hosts.view("shop-web")["copies"]] == ["a2"] * 2, 0.5
        )
        load.goes_on()
    print(f"{len(load.answers)} requests succeeded, {len(load.failures)} failed")
    assert load.failures == []
    hosts.cli("agent", "undrain", "a3")
    for count in 1, 2:
        hosts.cli("scale", "shop-web", str(count))
    assert sorted(copy["host"] for copy in hosts.copies("shop-web")) == ["a2", "a3"]


def test_no_change_so_far_has_needed_the_whole_table(hosts):
    """A change that the kernel refuses would be repaired, and no client would notice."""
    for agent in hosts.agents:
        assert "network_repaired" not in agent.log.read_text()


def all_answer(host: str, timeout: float) -> bool:
    return all(who(host, timeout=timeout) for _ in range(20))


def arrives(client: socket.socket, server: socket.socket) -> bool:
    """Sends a datagram. The server may have older ones."""
    text = os.urandom(8)
    client.send(text)
    while select.select([server], [], [], 0.05)[0]:
        if server.recv(8) == text:
            return True
    return False


@contextlib.contextmanager
def flows_must_leave_a3(hosts: StackHosts):
    """Yields a function to call as soon as a3 is cut off. A UDP flow from a1 to the web copy there, and the connections
    that this function begins, must end up at the other copy."""
    a1, target = hosts.agents[0], (address_of(hosts, "shop-web"), 9000)
    with contextlib.ExitStack() as sockets:
        servers, waiting = {}, [sockets.enter_context(socket.socket()) for _ in range(20)]
        for copy in hosts.copies("shop-web"):
            with network_of(network_inside(hosts, copy)):
                servers[copy["host"]] = sockets.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            servers[copy["host"]].bind(("", target[1]))

        def flow_to_a3() -> socket.socket | None:
            with network_of(hosts.namespace(a1)):
                client = sockets.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            client.connect(target)
            return client if arrives(client, servers["a3"]) else None

        def connections_begin() -> None:
            for one in waiting:
                one.setblocking(False)
                one.connect_ex((a1.host, 80))

        flow = wait_until("a flow to a3", PATIENCE, flow_to_a3)
        yield connections_begin
        wait_until("the UDP flow moves", PATIENCE, lambda: arrives(flow, servers["a2"]))
        wait_until("all connect", PATIENCE, lambda: len(select.select([], waiting, [], 0)[1]) == len(waiting))
        assert all(one.getpeername() for one in waiting)


def listed(hosts: StackHosts, name: str) -> str:
    """The elements of a set of a1."""
    return hosts.on(hosts.agents[0], "nft", "list", "set", "ip", "conclave", name).partition("elements")[2]


def list_fill(hosts: StackHosts) -> bool:
    """Flows that were struck off hold their room for a second, so one round may not be enough."""
    db = address_of(hosts, "shop-db")
    with network_of(hosts.namespace(hosts.agents[0])), socket.socket(type=socket.SOCK_DGRAM) as crowd:
        for port in range(10_000, 10_000 + FLOWS_LISTED):
            crowd.sendto(b"", (db, port))
    return listed(hosts, "flows").count("expires") >= FLOWS_LISTED


def test_answered_connections_leave_the_list_of_flows(hosts):
    a1 = hosts.agents[0]
    hosts.on(a1, "nft", "flush set ip conclave flows")
    with socket.create_connection((a1.host, 80), PATIENCE):
        assert listed(hosts, "flows") == ""
    with network_of(hosts.namespace(a1)):
        assert who("127.0.0.1")
    wait_until("an empty list", PATIENCE, lambda: listed(hosts, "flows") == "")


def test_a_machine_without_power_is_passed_over_before_the_masters_notice(hosts):
    with flows_must_leave_a3(hosts) as connections_begin:
        tool("ip", "link", "set", "a3", "down")
        begun = time.monotonic()
        connections_begin()
        wait_until("all requests succeed", PATIENCE, lambda: all_answer(hosts.agents[0].host, 0.5 if TIMED else 2))
        took = time.monotonic() - begun
    assert listed(hosts, "unlisted") == ""
    print(f"requests succeed again after {took:.1f} s")
    assert not TIMED or took < 10
    assert len(hosts.copies("shop-web")) == 2
    tool("ip", "link", "set", "a3", "up")
    wait_until("both copies", PATIENCE, lambda: len({who(hosts.agents[0].host)[0] for _ in range(10)}) == 2, 0.3)
    hosts.calm()


def test_a_blocked_tunnel_port_is_named_and_a_waiting_client_gets_another_copy(hosts):
    """Here a1's list of flows is full."""
    a1, _, a3 = hosts.agents
    wait_until("a full list", PATIENCE, lambda: list_fill(hosts), 0.3)
    rule = "chain in { type filter hook input priority 0; udp dport 4789 drop; };"
    with flows_must_leave_a3(hosts) as connections_begin:
        hosts.on(a3, "nft", f"table ip wall {{ {rule} }}")
        connections_begin()
    assert all(copy["network_address"] in listed(hosts, "unlisted") for copy in hosts.copies("shop-web"))
    assert all_answer(a1.host, PATIENCE)
    hosts.alarm("NETWORK_PEER_SILENT", f"a1: {a3.host}")
    assert "open UDP port 4789" in hosts.cli("doctor", status=None).stdout
    hosts.on(a3, "nft", "delete table ip wall")
    hosts.calm()


def test_a_wrong_mtu_is_named_and_the_tunnel_follows_the_remedy(hosts):
    tool("ip", "link", "set", "a1", "mtu", "1300")
    hosts.alarm("NETWORK_MTU", "a1: packets of 1500 bytes")
    assert "NETWORK_MTU" in hosts.cli("doctor", status=None).stdout
    for agent in hosts.agents:
        hosts.on(agent, "ip", "link", "set", "eth0", "mtu", "1300")
    hosts.calm()
    assert hosts.inside("shop-web", "wget -qO- http://db:8000/large | wc -c").split() == ["200000"]
    tool("ip", "link", "set", "a1", "mtu", "1500")
    for agent in hosts.agents:
        hosts.on(agent, "ip", "link", "set", "eth0", "mtu", "1500")


@pytest.mark.parametrize(
    "harm",
    [
        "nft flush ruleset",
        "nft flush table ip conclave",
        "ip link delete cnv-tunnel",
        "ip nexthop flush",
        "echo 1 >/proc/sys/net/ipv4/ip_forward; echo 0 >/proc/sys/net/ipv4/ip_forward",
    ],
)
def test_what_others_remove_is_repaired(hosts, harm):
    hosts.on(hosts.agents[0], "sh", "-c", harm)
    assert wait_until("an answer", PATIENCE, lambda: who(hosts.agents[0].host, timeout=1), 0.2)[1] == "one"


def test_the_gateway_of_a_block_that_the_host_has_lost_is_removed(hosts):
    """A forgotten host returns with such an address. Peers have no route to it, so it must not be a source."""
    agent, stale = hosts.agents[0], "198.51.100.1/32"
    show = "ip", "-o", "-4", "address", "show", "cnv-tunnel"
    own = hosts.on(agent, *show).split()[3]
    changes = f"add {stale}", f"delete {own}", f"replace {own}"
    hosts.on(agent, "sh", "-c", "; ".join(f"ip address {change} dev cnv-tunnel" for change in changes))
    wait_until("the address is removed", PATIENCE, lambda: stale not in hosts.on(agent, *show), 0.2)
    assert wait_until("an answer", PATIENCE, lambda: who(agent.host, timeout=1), 0.2)[1] == "one"


def test_a_firewall_that_drops_forwarded_packets_is_named(hosts):
    hosts.on(hosts.agents[0], "iptables", "-P", "FORWARD", "DROP")
    hosts.alarm("NETWORK_FORWARD_DROPPED")
    hosts.on(
        hosts.agents[0], "sh", "-c", "iptables -I FORWARD -i cnv+ -j ACCEPT; iptables -I FORWARD -o cnv+ -j ACCEPT"
    )
    hosts.calm()
    assert who(hosts.agents[0].host)[1] == "one"


def test_a_pool_that_overlaps_a_network_of_the_host_is_named(hosts):
    hosts.on(hosts.agents[1], "ip", "address", "add", "10.200.0.5/24", "dev", "eth0")
    hosts.alarm("NETWORK_OVERLAP", "10.200.0.0/24 on eth0 overlaps network_pool")
    assert "NETWORK_OVERLAP" in hosts.cli("doctor", status=None).stdout
    assert "conclave down" in hosts.cli("config", "set", "network_pool", "10.64.0.0/16", status=1).stderr
    hosts.on(hosts.agents[1], "ip", "address", "delete", "10.200.0.5/24", "dev", "eth0")
    hosts.calm()


def test_a_program_of_the_host_keeps_its_port(hosts):
    a1, a2, _ = hosts.agents
    with network_of(hosts.namespace(a1)):
        server = socket.create_server(("", 2222))
    with server:
        hosts.up("ssh", ONE % "ports: ['2222:8000']")
        hosts.alarm("PUBLIC_PORT_TAKEN", "a1: cannot publish public port 2222/tcp")
        assert wait_until("the other machine", PATIENCE, lambda: who(a2.host, 2222))[0].startswith("ssh-one.")
        server.settimeout(PATIENCE)
        with socket.create_connection((a1.host, 2222), PATIENCE):
            server.accept()[0].close()
    hosts.down("ssh")
    hosts.calm()


def test_nothing_stays_after_the_last_stack(hosts):
    hosts.down("shop")
    for agent in hosts.agents:
        run = functools.partial(hosts.on, agent)
        wait_until(f"{agent.name} is clean", PATIENCE, lambda run=run: not kernel_inventory(run), 0.3)


def test_a_pool_that_has_the_machines_themselves_is_named_and_cuts_none_off(hosts):
    hosts.cli("config", "set", "network_pool", f"{NET}.0/24")
    hosts.up("lost", ONE % "deploy: {placement: {constraints: [node.hostname == a1]}}", "--detach")
    cause = f"its host address {hosts.agents[0].host} is inside network_pool"
    hosts.alarm("NETWORK_OVERLAP", f"a1 cannot run stacks because {cause}")
    assert "assign an unused range to the pool" in hosts.cli("doctor", status=None).stdout
    wait_until("a reason", PATIENCE, lambda: "different pool" in hosts.cli("why", "lost-one", status=None).stdout, 0.2)
    run = functools.partial(hosts.on, hosts.agents[0])
    wait_until("a1 is clean", PATIENCE, lambda: not kernel_inventory(run), 0.3)  # A launch briefly enables forwarding.
    hosts.down("lost")
    hosts.calm()


def test_the_pool_and_the_tunnel_port_can_change(hosts):
    """The machines lie in the new pool, but in none of its blocks that are in use."""
    hosts.cli("config", "set", "network_pool", "10.64.0.0/12")
    hosts.cli("config", "set", "tunnel_port", "4790")
    hosts.up("shop", SHOP.replace("VERSION", "one"))
    assert heard(hosts, "shop-proxy", "web:8000")[2].startswith("10.64.")
