# SPDX-License-Identifier: Apache-2.0
"""Alarms about the kernel's limits name the resource, its setting and its largest user.

Limits that apply to the whole machine are never changed here: the agent only sees a lower number in their files.
tests/kernels/test_kernel_limits.py reaches the real ones in a guest."""

import contextlib
import pathlib
import socket

import pytest
from apart import enter, needs_root
from rig import WHERE
from shortages import alarms, await_alarm, await_no_alarm, hog
from stack_hosts import OUTSIDE, StackHosts, network_inside, network_of

pytestmark = needs_root


@pytest.fixture(scope="module")
def site():
    enter("test_host_limits")
    with StackHosts(agents=1) as hosts:
        service = {"image": "IMAGE", "entrypoint": ["sleep", "1000"], "deploy": {"update_config": {"monitor": "0s"}}}
        hosts.up("shop", {"services": {"web": service, "db": service}})
        yield hosts


@contextlib.contextmanager
def seeming(site, path: str, text: object):
    file = WHERE / path.replace("/", "_")
    file.write_text(str(text))
    site.on(site.agents[0], "mount", "--bind", file, f"/proc/{path}")
    try:
        yield file
    finally:
        site.on(site.agents[0], "umount", "--lazy", f"/proc/{path}")


def set_in_namespace(site, name: str, value: str) -> None:
    site.on(site.agents[0], "sh", "-c", f"echo {value} >/proc/sys/net/{name}")


def test_a_full_connection_tracking_table_is_not_blamed_on_the_firewall(site):
    """A rule drops the packets that the kernel would drop."""
    agent, setting = site.agents[0], "net.netfilter.nf_conntrack_max"
    set_in_namespace(site, "netfilter/nf_conntrack_udp_timeout", "900")
    with network_of(network_inside(site, site.copies("shop-web")[0])), socket.socket(type=socket.SOCK_DGRAM) as sock:
        for port in range(10000, 10500):
            sock.sendto(b"x", (OUTSIDE, port))
    site.on(agent, "nft", "table ip full { chain drops { type filter hook forward priority 0; policy drop; }; }")
    with seeming(site, "sys/net/netfilter/nf_conntrack_max", 500):
        await_alarm(site, "HOST_CONNTRACK_FULL", "connection tracking table", "largest user: service shop-web", setting)
        assert "firewall" not in await_alarm(site, "NETWORK_FORWARD_DROPPED", "connection tracking table", setting)
    await_alarm(site, "NETWORK_FORWARD_DROPPED", "firewall")
    site.on(agent, "nft", "delete table ip full")
    await_no_alarm(site, "HOST_")


def test_inotify_counts_per_user_id_and_inherited_instances_once(site):
    hog(site, "workers", "watches(100); os.fork(); os.fork(); os.fork()")
    hog(site, "leak", "os.seteuid(54321); take(200, libc.inotify_init)")
    instances, watches = "sys/fs/inotify/max_user_instances", "sys/fs/inotify/max_user_watches"
    with seeming(site, instances, 200), seeming(site, watches, 200) as limit:
        phrases = "200 of 200", "user ID 54321", "service leak (200)", "fs.inotify.max_user_instances"
        await_alarm(site, "HOST_INOTIFY_INSTANCES", *phrases)
        assert "HOST_INOTIFY_WATCHES" not in str(alarms(site))
        limit.write_text("100")
        await_alarm(site, "HOST_INOTIFY_WATCHES", "service workers (100)", "fs.inotify.max_user_watches")
    site.cli("down", "workers", "leak")


def test_open_files(site):
    hog(site, "files", "take(900, lambda: os.open('/', 0))")
    with seeming(site, "sys/fs/file-max", 900):
        await_alarm(site, "HOST_OPEN_FILES", "open files", "largest user: service files", "fs.file-max")
    site.cli("down", "files")


def test_process_ids(site):
    groups = pathlib.Path(network_inside(site, site.copies("shop-web")[0]).replace("ns/net", "cgroup")).read_text()
    paths = dict(line.split(":", 2)[1:] for line in groups.splitlines())
    shared = pathlib.Path("/sys/fs/cgroup" + (f"/pids{paths['pids']}" if "pids" in paths else paths[""])).parent
    assert "conclave" in shared.name
    (shared / "pids.max").write_text("100")
    hog(site, "threads", "take(100, thread)")
    await_alarm(site, "HOST_PROCESS_IDS", "of 100 process IDs", "largest user: service threads", "pids.max")
    site.cli("down", "threads")
    await_no_alarm(site, "HOST_PROCESS_IDS")


def test_local_ports(site):
    set_in_namespace(site, "ipv4/ip_local_port_range", "40000 40199")
    setting = "net.ipv4.ip_local_port_range"
    hog(site, "udp", "take(200, udp_port)")
    await_alarm(site, "HOST_LOCAL_PORTS", "of 200 local UDP ports", "largest user: service udp", setting)
    with contextlib.ExitStack() as held:
        with network_of(site.namespace(site.agents[0])):
            held.enter_context(socket.create_server(("127.0.0.1", 5432), backlog=200))
            for _ in range(192):
                held.enter_context(socket.create_connection(("127.0.0.1", 5432)))
        site.cli("down", "udp")
        await_alarm(site, "HOST_LOCAL_PORTS", "192 of 200 local TCP ports", "5432", "host process py", setting)
    await_no_alarm(site, "HOST_")
