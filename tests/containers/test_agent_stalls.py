# SPDX-License-Identifier: Apache-2.0
"""An agent whose disk stalls: first its syncs hang, and then its file system is frozen, with its log file on it."""

import contextlib
import os
import pathlib
import signal
import subprocess
import time

import pytest
from apart import enter, needs_root
from cluster import wait_until
from exclusive_site import EXCLUSIVE, metric, serving
from images import tool
from rig import PATIENCE, WHERE
from slow_sync import SlowDisk
from test_stacks import ComposeTestbed

pytestmark = needs_root
ALARM, DNS = "AGENT_DISK_STALLED", "127.64.0.53"
GRANTS_PER_LEASE = 10


@pytest.fixture(scope="module")
def site():
    enter("agent-stalls")
    os.chdir(WHERE)
    made = ComposeTestbed()
    made.agent, made.spare = made.cluster.agents
    made.cluster.agents.remove(made.spare)
    made.disk = SlowDisk(WHERE / "sync")
    made.agent.arguments = [*made.disk.prefix(), *made.agent.arguments, "--dns-listen", DNS]
    made.agent.dir.mkdir()
    tool("mkfs.ext4", "-q", "disk.img", "1G")
    tool("mount", "-o", "loop", "disk.img", made.agent.dir)
    os.unlink("disk.img")
    made.agent.log = made.agent.dir / "log"
    with made:
        yield made


@contextlib.contextmanager
def hung_syncs(site):
    site.disk.set(-1)
    try:
        yield
    finally:
        site.disk.set(0)


@contextlib.contextmanager
def frozen_disk(site):
    """A separate process thaws the file system when its input closes, so also if this process is killed."""
    assert site.agent.dir.is_mount()
    words = ["sh", "-c", 'trap "" TERM; fsfreeze -f "$0" && echo && { read _; fsfreeze -u "$0"; }', site.agent.dir]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as holder:
        assert holder.stdout.readline()
        yield


def await_alarm(site) -> str:
    return wait_until("the alarm", 30, lambda: ALARM in (said := site.text("status", status=None)) and said, 0.5)


def await_healthy(site) -> None:
    wait_until("a healthy cluster", PATIENCE, lambda: site.cluster.conclave("status").returncode == 0, 0.5)


def await_probes(site, count: int) -> None:
    seen, probe = set(), site.agent.dir / "meta/probe"
    wait_until("disk probes", PATIENCE, lambda: seen.add(probe.read_bytes()) or len(seen) > count, 0.2)


def database_pids() -> list:
    words = ["pgrep", "-xf", f"sleep 9{os.getpid()}"]
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout.split()


@pytest.fixture(scope="module")
def database(site):
    site.write({"db": {**EXCLUSIVE, "sh": f"exec sleep 9{os.getpid()}"}})
    site.up("-p", "shop")
    (pid,) = wait_until("its process", PATIENCE, database_pids)
    return {**serving(site, "shop-db"), "pid": pid}


def resolve(server: str, name: str, *prefix: str) -> str:
    words = [*prefix, "dig", "+short", "+tries=1", "+time=5", f"@{server}", name]
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout.strip()


def test_a_pause_during_a_slow_sync_raises_no_alarm(site):
    site.disk.set(1000)
    await_probes(site, 1)
    site.agent.kill(signal.SIGSTOP)
    time.sleep(6)  # This is the fault: it outlasts the alarm's threshold.
    site.agent.kill(signal.SIGCONT)
    await_probes(site, 1)
    site.disk.set(0)
    assert "agent_disk_stalled" not in site.agent.log.read_text()
    await_healthy(site)


def test_an_idle_agent_names_its_frozen_disk_until_it_is_thawed(site):
    with frozen_disk(site):
        said = await_alarm(site)
        assert "disk loop" in said and str(site.agent.dir) in said and "unfreeze it" in said
        site.text("status", status=2)
    await_healthy(site)


def assert_serves_for_a_whole_lease(site, database) -> None:
    resolv_conf = pathlib.Path(f"/proc/{database['pid']}/root/etc/resolv.conf").read_text().split()
    gateway = resolv_conf[resolv_conf.index("nameserver") + 1]
    granted = metric(site, "conclave_leases_granted_total")

    def renewed():
        assert resolve(DNS, "shop-db.conclave")
        assert resolve(gateway, "db", "nsenter", "-n", "-t", database["pid"])
        return metric(site, "conclave_leases_granted_total") > granted + GRANTS_PER_LEASE + 1

    wait_until("renewals", PATIENCE, renewed, 1)
    assert database["pid"] in database_pids()


def test_a_launch_waits_for_its_sync_while_leases_and_dns_go_on(site, database):
    links = site.agent.log.read_text().count(" welcome ")
    site.write({"late": {"sh": ""}})
    started = set(site.agent.dir.glob("containers/*/*/started"))
    with hung_syncs(site):
        site.text("up", "-d", "-p", "other")
        assert_serves_for_a_whole_lease(site, database)
        await_alarm(site)
        assert set(site.agent.dir.glob("containers/*/*/started")) == started
    serving(site, "other-late")
    assert site.agent.log.read_text().count(" welcome ") == links
    await_healthy(site)


def test_a_frozen_agent_follows_a_new_leader_and_is_replaced_if_it_stays_frozen(site, database):
    master = site.cluster.masters[0]
    with frozen_disk(site):
        master.kill()
        master.reap()
        master.start()
        await_alarm(site)
        assert_serves_for_a_whole_lease(site, database)
        site.cluster.agents.append(site.spare)
        site.spare.start()
        site.text("config", "set", "agent_timeout_ms", "10000")
        assert serving(site, "shop-db", but=database["task"])["address"] == site.spare.host
        assert database["pid"] not in database_pids()
    await_healthy(site)
