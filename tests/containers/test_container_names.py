# SPDX-License-Identifier: Apache-2.0
"""The names and the name server that Compose and Swarm give a container, and who reaches copies that still start. The
tests share one cluster of two machines. real_names.py has the same with nginx and etcd."""

import re
import struct

import pytest
from apart import enter, name_server, needs_root
from cluster import wait_until
from images import tool
from rig import PATIENCE, WHERE
from stack_hosts import NET, OUTSIDE, StackHosts, fetch, network_of

pytestmark = needs_root
OTHER_SERVER = f"{NET}.2"
QUICK = "x-quick: &quick {image: IMAGE, command: SERVE, stop_signal: SIGKILL, x-drain: 0s}\n"
PATIENT = "interval: 1s, start_interval: 1s, start_period: 1h, timeout: 60s"
SHOP = f"""{QUICK}
services:
  app:
    <<: *quick
    links: ["db:sql"]
    external_links: ["shop-db-2:second"]
    deploy: {{placement: {{constraints: [node.hostname == a1]}}}}
  db:
    <<: *quick
    networks: {{default: {{aliases: [store]}}}}
    deploy: {{replicas: 2, placement: {{constraints: [node.hostname == a2]}}, update_config: {{monitor: 0s}}}}
  named: {{<<: *quick, hostname: mail, domainname: shop.test, container_name: the-named}}
  own_dns: {{<<: *quick, command: [httpd, -f, -p, '0.0.0.0:53'], dns: [{OTHER_SERVER}]}}
  guest: {{<<: *quick, command: [sleep, '999'], network_mode: 'service:app'}}
  hidden: {{<<: *quick, networks: [back]}}
networks: {{back: }}
"""


@pytest.fixture(scope="module")
def hosts():
    enter("test_container_names")
    (WHERE / "resolv.conf").write_text(f"nameserver {OUTSIDE}\noptions timeout:30\n")
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    with StackHosts(agents=2) as made:
        tool("ip", "address", "add", f"{OTHER_SERVER}/24", "dev", "hub")
        with name_server(OUTSIDE, "192.0.2.7"), name_server(OTHER_SERVER, "192.0.2.8"):
            made.up("shop", SHOP)
            yield made


def running(hosts: StackHosts, service: str, count: int = 1) -> list:
    """The copies in the order of their slots, whether they are healthy or not."""

    def look() -> list:
        found = [copy for copy in hosts.view(service).get("copies", []) if copy.get("state") == "TASK_RUNNING"]
        return sorted(found, key=lambda copy: copy["task"]) if len(found) == count else []

    return wait_until(f"{count} copies of {service}", PATIENCE, look, 0.2)


def run(hosts: StackHosts, copy: dict, line: str) -> str:
    done = hosts.cli("task", "exec", copy["task"], "--", "sh", "-c", line, status=None)
    return (done.stdout + done.stderr).strip()


def looked_up(hosts: StackHosts, copy: dict, *names: str) -> dict:
    """The addresses that 127.0.0.11 gives for each name."""
    told = run(hosts, copy, "; ".join(f"echo @; nslookup -type=a {name} 127.0.0.11" for name in names))
    parts = zip(names, told.split("@")[1:], strict=True)
    return {name: set(re.findall(r"Address: ([\d.]+)$", part, re.M)) for name, part in parts}


def resolves(hosts: StackHosts, copy: dict, wanted: dict) -> None:
    """A view takes a moment to reach a machine."""
    try:
        wait_until("the names", PATIENCE, lambda: looked_up(hosts, copy, *wanted) == wanted, 0.3)
    finally:
        assert looked_up(hosts, copy, *wanted) == wanted


def reached(hosts: StackHosts, copy: dict, name: str) -> str:
    """The task that answers at a name, or the error."""
    told = run(hosts, copy, f"wget -qO- http://{name}:8000/cgi-bin/who")
    return told if told.startswith("wget") else told.split()[0]


def addresses(*copies: dict) -> set:
    return {copy["network_address"] for copy in copies}


def virtual(hosts: StackHosts, service: str) -> set:
    return {hosts.view(service)["services"][0]["virtual_address"]}


def test_dockers_resolver_answers_by_udp_and_tcp(hosts):
    (app,), (own_dns,) = running(hosts, "shop-app"), running(hosts, "shop-own-dns")
    assert run(hosts, app, "head -1 /etc/resolv.conf") == "nameserver 127.0.0.11"
    resolves(hosts, app, {"db": virtual(hosts, "shop-db"), "a.example": {"192.0.2.7"}})
    resolves(hosts, own_dns, {"db": virtual(hosts, "shop-db"), "a.example": {"192.0.2.8"}})
    query = struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + b"\2db\0\0\1\0\1"
    octal = "".join(f"\\{byte:03o}" for byte in struct.pack(">H", len(query)) + query)
    for copy in app, own_dns:  # The second listens at port 53 itself.
        answer = run(hosts, copy, f"printf '{octal}' | nc 127.0.0.11 53 | tail -c 4 | od -An -tu1")
        assert {".".join(answer.split())} == virtual(hosts, "shop-db")


def test_services_and_containers_have_dockers_names(hosts):
    (app,), (named,) = running(hosts, "shop-app"), running(hosts, "shop-named")
    one, two = running(hosts, "shop-db", 2)
    assert reached(hosts, app, "shop-db-2") == two["task"]
    db, host_name = virtual(hosts, "shop-db"), run(hosts, two, "hostname")
    wanted = {
        **dict.fromkeys(["db", "shop-db", "shop_db", "store", "sql", "SHOP_DB"], db),
        **dict.fromkeys(["tasks.db", "tasks.shop_db", "tasks.store"], addresses(one, two)),
        **dict.fromkeys(["shop-db-1", "shop_db_1", f"shop_db.1.{one['task']}"], addresses(one)),
        **dict.fromkeys(["shop-db-2", "second", host_name], addresses(two)),
        **dict.fromkeys(["mail", "the-named"], virtual(hosts, "shop-named")),
        "mail.shop.test": addresses(named),
        "shop-own_dns-1": addresses(*running(hosts, "shop-own-dns")),
        **{name: set() for name in ("shop-db-3", "shop-hidden-1", "shop_hidden")},
    }
    resolves(hosts, app, {**wanted, **{f"{name}.shop_default": found for name, found in wanted.items()}})
    resolves(hosts, app, {"db.shop_back": set(), "db-1": addresses(one), "db_2": addresses(two), "named-1": set()})
    assert reached(hosts, app, host_name) == two["task"] and run(hosts, two, "echo $HOSTNAME") == host_name
    assert f"{two['network_address']} shop-db-2.shop_default shop-db-2 " in run(hosts, app, "cat /etc/hosts")


def test_an_address_leads_back_to_its_name(hosts):
    (app,), (hidden,) = running(hosts, "shop-app"), running(hosts, "shop-hidden")
    (one, _), (db,) = running(hosts, "shop-db", 2), virtual(hosts, "shop-db")
    for address, words in ((one["network_address"], "name = shop-db-1.shop_default"), (db, "name = db.shop_default"),
                           (hidden["network_address"], "NXDOMAIN")):
        assert words in run(hosts, app, f"nslookup {address} 127.0.0.11")


def test_a_guest_has_the_host_name_and_the_resolver_of_its_host(hosts):
    (app,), (guest,) = running(hosts, "shop-app"), running(hosts, "shop-guest")
    assert run(hosts, guest, "hostname") == run(hosts, app, "hostname")
    resolves(hosts, guest, {"shop-app-1": addresses(app)})


def test_the_name_of_a_container_follows_its_slot(hosts):
    (app,), old = running(hosts, "shop-app"), running(hosts, "shop-db", 2)
    hosts.cli("restart", "shop-db")
    one, two = running(hosts, "shop-db", 2)
    assert not addresses(one, two) & addresses(*old)
    resolves(hosts, app, {"shop-db-1": addresses(one), "shop-db-2": addresses(two)})
    wait_until("/etc/hosts", PATIENCE, lambda: reached(hosts, app, "shop-db-2") == two["task"], 0.3)


def test_swarms_templates_are_filled_in_and_other_braces_stay(hosts):
    others = "{{.Name}} {{ .Task.Other }} {{json .}} {x}"
    hosts.up("tpl", QUICK + """
services:
  node:
    <<: *quick
    hostname: "{{.Node.Hostname}}-n{{ .Task.Slot }}"
    environment:
      OURS: '{{.Service.Name}} {{.Task.Slot}} {{.Task.ID}} {{.Node.Hostname}} {{index .Service.Labels "a.b"}}'
      TASK: "{{.Task.Name}}"
      NODE: "{{.Node.ID}}"
      OTHERS: "BRACES"
    deploy: {replicas: 2, labels: {a.b: c}}
""".replace("BRACES", others))
    copies = running(hosts, "tpl-node", 2)
    for slot, (copy, peer) in enumerate(zip(copies, reversed(copies), strict=True), 1):
        told = run(hosts, copy, 'hostname; printf "%s\\n" "$OURS" "$OTHERS" "$TASK" "$NODE"').splitlines()
        assert told[:3] == [f"{copy['host']}-n{slot}", f"tpl_node {slot} {copy['task']} {copy['host']} c", others]
        assert told[4] in hosts.cli("agent", "ls", "-o", "json").stdout
        resolves(hosts, peer, dict.fromkeys([told[0], told[3]], addresses(copy)))
    hosts.down("tpl")


def test_members_that_need_each_other_become_healthy(hosts):
    asks = "wget -qO- http://%s:8000/cgi-bin/who"
    counts = "[ $$(nslookup -type=a tasks.ring | grep -c '^Name') = 2 ]"
    checks = {"left": asks % "right", "right": asks % "left",
              "ring": f"{counts} && {asks % 'pair-ring-1'} && {asks % 'pair-ring-2'}"}
    services = "".join(
        f"""  {name}: {{<<: *quick, healthcheck: {{test: "{check}", {PATIENT}}}, scale: {1 + (name == "ring")}}}\n"""
        for name, check in checks.items())
    hosts.up("pair", f"{QUICK}services:\n{services}", "--detach")
    for name, count in ("left", 1), ("right", 1), ("ring", 2):
        wait_until(f"a healthy {name}", PATIENCE, lambda n=name, c=count: len(hosts.copies(f"pair-{n}")) == c, 0.3)
    hosts.down("pair")


def test_only_its_own_stack_reaches_a_starting_copy(hosts):
    hosts.up("late", QUICK + """
services:
  web:
    <<: *quick
    ports: ["8080:8000"]
    healthcheck: {test: test -e /tmp/healthy, PATIENT}
    deploy: {replicas: 2}
  client: *quick
  traefik: *quick
networks: {default: {name: shop_default, external: true}}
""".replace("PATIENT", PATIENT), "--detach")
    (client,), (proxy,), (one, two) = (running(hosts, "late-client"), running(hosts, "late-traefik"),
                                       running(hosts, "late-web", 2))
    (stranger,), (address,) = running(hosts, "shop-app"), virtual(hosts, "late-web")
    wait_until("a starting copy", PATIENCE, lambda: reached(hosts, client, "web").startswith("late-web."), 0.3)
    resolves(hosts, client, {"tasks.web": addresses(one, two), "late-web-2": addresses(two)})
    for copy in stranger, proxy:
        resolves(hosts, copy, {"web": {address}, "tasks.web": set(), "late-web-2": set()})
        assert "Connection refused" in reached(hosts, copy, "web")
    for agent in hosts.agents:
        with pytest.raises(ConnectionRefusedError):
            fetch(agent.host, 8080)
        with network_of(hosts.namespace(agent)), pytest.raises(ConnectionRefusedError):
            fetch(address, 8000)

    run(hosts, one, "touch /tmp/healthy")
    resolves(hosts, client, {"tasks.web": addresses(one), "late-web-2": addresses(two)})
    resolves(hosts, one, {"tasks.web": addresses(one, two)})
    wait_until("the healthy copy", PATIENCE, lambda: reached(hosts, stranger, "web") == one["task"], 0.3)
    many = "for i in $(seq 20); do wget -qO- http://web:8000/cgi-bin/who; done | cut -d' ' -f1 | sort -u"
    wait_until("the healthy copy alone", PATIENCE, lambda: run(hosts, client, many) == one["task"], 0.3)
    assert reached(hosts, one, "late-web-2") == two["task"]
    hosts.down("late")
