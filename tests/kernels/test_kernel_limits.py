# SPDX-License-Identifier: Apache-2.0
"""Services really exhaust the limits of a guest's kernel, and the agent still names them."""

import os
import shutil

import pytest
from cluster import TOP
from shortages import await_alarm, await_no_alarm, hog
from uml.site import Site, running

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the guests' network needs root")

NEIGHBORS = """sock = socket.socket(type=socket.SOCK_DGRAM)
sock.setblocking(False)
for n in range(2, 200):
    take(1, lambda: sock.sendto(b"x", (f"10.250.0.{n}", 9)))"""


@pytest.fixture(scope="module")
def site():
    where = TOP / "build/run/kernel_limits"
    shutil.rmtree(where, ignore_errors=True)
    with running(Site(where, masters=1, machines=1)) as made:
        yield made


def limit(site, setting: str, value: object) -> str:
    path = "/proc/sys/" + setting.replace(".", "/")
    return site.machines[0].run(f"cat {path}; echo {value} >{path}").strip()


@pytest.mark.parametrize(("code", "setting", "value", "script"), [
    ("HOST_INOTIFY_WATCHES", "fs.inotify.max_user_watches", 100, "watches(200)"),
    ("HOST_INOTIFY_INSTANCES", "fs.inotify.max_user_instances", 128, "take(200, libc.inotify_init)"),
    ("HOST_OPEN_FILES", "fs.file-max", 800, "os.seteuid(1); take(900, lambda: os.open('/', 0))"),
    ("HOST_TERMINALS", "kernel.pty.max", 1074, "take(50, os.openpty)"),
    ("HOST_PROCESS_IDS", "kernel.pid_max", 600, "take(600, thread)"),
], ids=["watches", "instances", "files", "terminals", "pids"])
def test_the_alarm_names_the_setting_and_the_service(site, code, setting, value, script):
    before = limit(site, setting, value)
    hog(site, "leak", script)
    await_alarm(site, code, setting, "largest user: service leak")
    site.cli("down", "leak")
    await_no_alarm(site, "HOST_")
    limit(site, setting, before)


def test_a_service_that_has_taken_the_memory_can_be_restarted(site):
    hog(site, "leak", "if not os.path.exists('/run/leaked'): kept.append(b'x' * (100 << 20)); os.mkdir('/run/leaked')")
    site.machines[0].run("""until [ -d /run/leaked ]; do sleep 0.1; done; mkdir /run/fill
        mount -t tmpfs -o size=100% ballast /run/fill
        fallocate -l $(awk '/MemTotal/ {t=$2} /MemAvailable/ {print int($2 - t / 40)}' /proc/meminfo)K /run/fill/x""")
    await_alarm(site, "AGENT_MEMORY_SHORT", "largest user: service leak", "conclave restart --no-pull leak")
    site.cli("restart", "leak")
    await_no_alarm(site, "AGENT_MEMORY_SHORT")
    site.machines[0].run("rm /run/fill/x")


def test_the_connection_tracking_table(site):
    """Only loopback traffic is tracked, so that the test can still reach the guest."""
    setting = "net.netfilter.nf_conntrack_max"
    site.machines[0].run("""modprobe -a nf_conntrack iptable_raw iptable_filter xt_CT xt_conntrack
        iptables-legacy -t raw -A PREROUTING ! -i lo -j CT --notrack
        iptables-legacy -t raw -A OUTPUT ! -o lo -j CT --notrack
        iptables-legacy -A OUTPUT -m conntrack --ctstate NEW""")
    before = limit(site, setting, 100)
    hog(site, "flood", "server = socket.create_server(('127.0.0.1', 0), backlog=200)\n"
                       "take(200, lambda: socket.create_connection(server.getsockname(), 2))")
    await_alarm(site, "HOST_CONNTRACK_FULL", "connection tracking table", setting)
    site.until("a dropped packet", lambda: "table full" in site.machines[0].run("dmesg"))
    site.cli("down", "flood")
    limit(site, setting, before)


def test_the_neighbor_table(site):
    site.machines[0].run("ip link add unused type veth peer name unused2; ip link set unused up; "
                         "ip link set unused2 up; ip address add 10.250.0.1/24 dev unused")
    limit(site, "net.ipv4.neigh.default.gc_thresh3", 32)
    hog(site, "scan", NEIGHBORS)
    await_alarm(site, "HOST_NEIGHBORS_FULL", "net.ipv4.neigh.default.gc_thresh3")
