# SPDX-License-Identifier: Apache-2.0
"""Tasks without a grant, and storage servers that trust the agent's address. The NFS server is the kernel's, in a
guest, and the client is libnfs. Other servers are sockets of this test. The tests share a cluster, and run in order."""

import contextlib
import itertools
import json
import pathlib
import re
import socket
import sys
import types

import pytest
from apart import needs_root
from cluster import BINARY, TOP, wait_until
from images import BUSYBOX, entry, tool
from releases import program
from rig import PATIENCE, WHERE
from stack_hosts import NET, OUTSIDE, network_inside, network_of
from tenant_hosts import TenantHosts

sys.path.append(str(TOP / "tests/kernels"))
from uml import nfs
from uml.host import Host
from uml.kit import kit

pytestmark = needs_root

SERVER, CLIENTS = f"{NET}.30", f"{NET}.0/24"
LIST = f"nfs-ls 'nfs://{SERVER}/?version=4' 2>&1"
TENANTS = "bridged", "stacked-main"
TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
low_ports = itertools.cycle(range(600, 1024))


def client_files(root: pathlib.Path) -> list:
    client = root / "usr/bin/nfs-ls"
    libraries = tool("env", f"LD_LIBRARY_PATH={next(root.glob('usr/lib/*-linux-gnu'))}", "ldd", client)
    paths = str(client), *re.findall(r"(/\S+) \(", libraries)
    return [entry(path.removeprefix(str(root))[1:], pathlib.Path(path).read_bytes()) for path in paths]


def tap_add(name: str) -> None:
    tool("sh", "-ec", f"ip tuntap add {name} mode tap; ip link set {name} master hub up")


@pytest.fixture(scope="module")
def site():
    """The agent a1 begins as version 0.3.0."""
    root, released = kit(*nfs.PACKAGES), program("bd81eba4")
    made = TenantHosts("test_storage_guard", agents=2)
    made.agent.arguments[2] = released
    shared = TOP / "build/test_storage_guard-run"
    made.server = Host(types.SimpleNamespace(add_tap=tap_add), root, shared, "nfs", SERVER, disk_mb=64, memory_mb=256)
    made.server.switch_on()
    try:
        with made.running(*client_files(root)):
            made.up("bridged", "lab")
            made.up("stacked", "lab", stack=True)
            made.server.await_boot()
            nfs.serve(made.server, CLIENTS)
            made.server.run(f"touch {nfs.EXPORT}/payroll")
            yield made
    finally:
        made.server.power_off()


def lists(site: TenantHosts, service: str) -> bool:
    return "payroll" in site.hosts.inside(service, LIST, None)


def listener(port: int, kind: int = TCP, namespace: str = "/proc/self/ns/net") -> socket.socket:
    with network_of(namespace):
        made = socket.socket(socket.AF_INET6, kind)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    made.bind(("::", port))
    made.settimeout(PATIENCE)
    if kind == TCP:
        made.listen()
    return made


def seen(site: TenantHosts, service: str, server: socket.socket, host: str, port: int = 0) -> str:
    """How the server sees a client in that service which uses a privileged port."""
    scope = (0, int(site.hosts.inside(service, "cat /sys/class/net/eth0/ifindex"))) if ":" in host else ()
    with site.socket_in(service, server.type, socket.AF_INET6 if scope else socket.AF_INET) as client:
        client.bind(("", next(low_ports)))
        try:
            client.connect((host, port or server.getsockname()[1], *scope))
            client.send(b"x")
        except (ConnectionRefusedError, PermissionError):
            return "refused"
        if server.type == TCP:
            connection, source = server.accept()
            connection.close()
        else:
            source = server.recvfrom(1)[1]
            server.sendto(b"y", source)
            assert client.recv(1) == b"y"
    return "privileged" if source[1] < 1024 else "unprivileged"


def grant(site: TenantHosts, mounts: str) -> None:
    site.hosts.cli("role", "set", "shop", "--mounts", mounts)


def test_an_upgrade_guards_running_tasks_and_keeps_their_connections(site):
    assert all(lists(site, service) for service in TENANTS)
    address = site.hosts.inside("bridged", "ip -o -4 address show eth0").split()[3].split("/")[0]
    with site.socket_in("bridged") as server:
        server.bind(("", 80))
        server.listen()
        with network_of(site.hosts.namespace(site.agent)):
            client = socket.create_connection((address, 80), PATIENCE)
        with client, server.accept()[0] as accepted:
            site.agent.arguments[2] = str(BINARY)
            site.restart_agent("bridged")
            wait_until("the rules", PATIENCE, lambda: not any(lists(site, service) for service in TENANTS), 0.3)
            accepted.send(b"x")
            assert client.recv(1) == b"x"


def test_an_unconfined_task_needs_root_on_the_host_for_a_privileged_port(site):
    token = site.cluster.user("bob", "run lab as nobody")
    site.up("of-admin", "lab", admin=True, user="nobody", network_mode="bridge")
    assert lists(site, "of-admin")
    path = WHERE / "of-bob.yaml"
    path.write_text((WHERE / "of-admin.yaml").read_text().replace("of-admin", "of-bob"))
    site.cluster.must("up", "-f", path, secret=token)
    assert "NFS4ERR_PERM" in site.hosts.inside("of-bob", LIST, None)


@pytest.mark.parametrize("kind", [TCP, UDP])
def test_servers_on_other_ports_stay_reachable_but_see_no_privileged_port(site, kind):
    with listener(20490, kind) as other, listener(2049, kind) as standard:
        for service in TENANTS:
            assert seen(site, service, other, OUTSIDE) == "unprivileged"
            assert seen(site, service, standard, OUTSIDE) == "refused"


def test_only_a_grant_opens_an_export_that_checks_only_the_address(site):
    grant(site, f"nfs:{SERVER}")
    site.up("granted", "shop/web")
    assert lists(site, "granted")
    nfs.export(site.server, CLIENTS, "insecure")
    assert not any(lists(site, service) for service in TENANTS)
    at_once = site.cluster.cli(site.token, "run", "--host", "a1", "--role", "lab", "--image", site.image, LIST)
    assert "Failed to mount" in at_once.stdout


def test_tasks_on_the_host_network_need_a_grant_also_after_a_firewall_reload(site):
    def connects(role: str, user: str) -> bool:
        words = "run", "--host", "a1", "--role", role, "--user", user, f"{BUSYBOX} nc {SERVER} 2049 -e true"
        return site.hosts.cli(*words, status=None).returncode == 0

    assert not connects("lab", "nobody") and connects("shop/new", "nobody") and connects("lab", "root")
    saved = site.hosts.on(site.agent, "nft", "list", "table", "inet", "conclave_storage_0000")
    site.hosts.on(site.agent, "nft", "--check", saved)
    site.hosts.on(site.agent, "nft", "delete", "table", "inet", "conclave_storage_0000")
    wait_until("the table is back", PATIENCE, lambda: not connects("lab", "nobody"), 0.3)


def test_rules_outlast_the_agent_and_follow_a_revocation(site):
    site.agent.kill()
    with site.socket_in("bridged") as client, pytest.raises(ConnectionRefusedError):
        client.connect((SERVER, 2049))
    site.restart_agent("granted")
    assert lists(site, "granted")
    grant(site, "none")
    wait_until("the revocation", PATIENCE, lambda: not lists(site, "granted"), 0.3)
    assert "conclave_storage" not in site.hosts.on(site.agent, "nft", "list", "tables")


def test_an_smb_server_is_closed_once_a_volume_names_it(site):
    options = {"type": "cifs", "device": f"//{OUTSIDE}/files", "o": "credentials=/none,port=4455"}
    service = {"image": site.hosts.image, "volumes": ["files:/files"], "deploy": {"replicas": 0}}
    with listener(445) as standard, listener(4455) as custom, listener(443) as web:
        assert seen(site, "bridged", standard, OUTSIDE) == "unprivileged"
        site.hosts.up("smb", json.dumps({"services": {"a": service}, "volumes": {"files": {"driver_opts": options}}}))
        wait_until("the rules", PATIENCE, lambda: seen(site, "bridged", standard, OUTSIDE) == "refused", 0.2)
        assert seen(site, "bridged", custom, OUTSIDE) == "refused"
        assert seen(site, "bridged", web, OUTSIDE) == "unprivileged"
        grant(site, f"cifs:{OUTSIDE}")
        wait_until("the grant", PATIENCE, lambda: seen(site, "granted", custom, OUTSIDE) == "unprivileged", 0.2)


def test_a_server_on_the_agents_host_is_closed_at_each_of_its_addresses(site):
    grant(site, "cifs:localhost")
    links = site.hosts.on(site.agent, "ip", "-o", "-6", "address", "show", "conclave0")
    paths = [("bridged", re.findall(r"fe80[^/]+", links)[0]), *((service, site.agent.host) for service in TENANTS)]
    paths += [(service, site.hosts.inside(service, "ip route | grep default").split()[2]) for service in TENANTS]
    with contextlib.ExitStack() as stack:
        namespace = site.hosts.namespace(site.agent)
        servers = [stack.enter_context(listener(port, TCP, namespace)) for port in (445, 2049, 20490)]
        wait_until("the rules", PATIENCE,
                   lambda: all(seen(site, name, servers[0], site.agent.host) == "refused" for name in TENANTS), 0.2)
        for service, host in paths:
            assert [seen(site, service, one, host) for one in servers] == ["refused", "refused", "unprivileged"], host


def test_a_stack_reaches_its_own_server_across_the_tunnel_but_not_as_the_agent(site):
    file = json.loads((WHERE / "stacked.yaml").read_text())
    deploy = {"placement": {"constraints": ["node.hostname == a2"]}, "update_config": {"monitor": "0s"}}
    changes = {"image": site.hosts.image, "deploy": deploy, "ports": ["12049:2049"], "healthcheck": {"disable": True}}
    file["services"]["files"] = file["services"]["main"] | changes | {"x-host": True}
    site.hosts.up("stacked", json.dumps(file))
    copy = site.hosts.copies("stacked-files")[0]
    with listener(2049, TCP, network_inside(site.hosts, copy)) as server:
        wait_until("the port", PATIENCE,
                   lambda: seen(site, "bridged", server, site.agent.host, 12049) != "refused", 0.2)
        for service in TENANTS:
            assert seen(site, service, server, site.agent.host, 12049) == "unprivileged"
        for host in copy["network_address"], site.hosts.view("stacked-files")["services"][0]["virtual_address"]:
            assert seen(site, "stacked-main", server, host) == "privileged"
