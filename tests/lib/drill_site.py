# SPDX-License-Identifier: Apache-2.0
"""Three systemd hosts in three zones for drills, and outside observers that do not depend on a drill's report."""

import contextlib
import functools
import itertools
import pathlib
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, Self

from cluster import request
from systemd_host import BRIDGE
from testbed import ANY, Testbed, until
from testbed.installed import Installed
from testbed.machine import Machine

ZONES = "rack1", "rack2", "rack3"
WEB = "shop-web"
SHOP = """
x-failover: true
services:
  web:
    image: IMAGE
    command: [sh, -c, "sleep DELAY; echo shop >/tmp/index.html; exec httpd -f -p 0.0.0.0:8000 -h /tmp"]
    ports: ["80:8000"]
    restart: always
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 0s}}
"""
OUTAGE_MIN_S = 1.5  # Shorter gaps are not outages, according to docs/reference/DRILL-RULES.md.
ATTEMPT_S = 0.4
ETHERTYPE_ARP = 0x0806
Report = dict[str, Any]


def serves(address: str) -> bool:
    return request(f"{address}:80", "GET", "/", timeout=ATTEMPT_S)[2] == b"shop\n"


def answers_arp(address: str) -> bool:
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((BRIDGE, ETHERTYPE_ARP))
        link.settimeout(ATTEMPT_S)
        sender, wanted = link.getsockname()[4] + socket.inet_aton(Installed.own_address), socket.inet_aton(address)
        question = bytes.fromhex("0001 0800 06 04 0001") + sender + bytes(6) + wanted
        link.sendto(question, (BRIDGE, ETHERTYPE_ARP, 0, 0, b"\xff" * 6))
        end = time.monotonic() + ATTEMPT_S
        while time.monotonic() < end:
            if link.recv(64)[14:18] == wanted:
                return True
    return False


class Watcher:
    """Repeats a probe at each address, and records the times of the successes. It starts and ends with a success."""

    def __init__(self, probe: Callable[[str], bool], *addresses: str):
        self._probe, self._addresses, self._stop = probe, addresses, threading.Event()
        self._successes: list[float] = []

    def _run(self, address: str) -> None:
        while not self._stop.wait(0.1 * len(self._addresses)):
            with contextlib.suppress(OSError):
                if self._probe(address):
                    self._successes.append(time.time())

    def _await_success(self) -> None:
        count = len(self._successes)
        until(f"a response from {self._addresses}", lambda: len(self._successes) > count)

    def __enter__(self) -> Self:
        for address in self._addresses:
            threading.Thread(target=self._run, args=(address,), daemon=True).start()
        self._await_success()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        try:
            if not failure:
                self._await_success()
        finally:
            self._stop.set()

    def gaps(self) -> list[tuple[float, float]]:
        return [(a, b) for a, b in itertools.pairwise(sorted(self._successes)) if b - a > OUTAGE_MIN_S]

    def outage(self) -> float:
        return sum(end - start for start, end in self.gaps())


def task_processes(program: str) -> dict[int, str]:
    """The task ID of each process of this program. The test's PID namespace contains those of all hosts."""
    found = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cmdline").read_bytes().replace(b"\0", b" ").startswith(program.encode()):
                task = (process / "environ").read_text().partition("MESOS_TASK_ID=")[2].partition("\0")[0]
                if task:
                    found[int(process.name)] = task
    return found


def check_of(report: Report, name: str) -> Report:
    [check] = [check for check in report["checks"] if check["name"] == name]
    return check


def seconds(message: Report, field: str) -> float:
    return int(message[field]) / 1000


class DrillSite(Testbed):
    """Call testbed.installed.prepare() first. Host hN is in the zone rackN, and runs master N."""

    hosts: Installed

    def __init__(self, where: pathlib.Path, **options: Any):
        hosts = functools.partial(Installed, zones=ZONES)
        super().__init__(where, 3, 3, tls=True, images=True, hosts=hosts, **options)

    def deploy(self, startup_s: int = 0) -> None:
        self.up("shop", SHOP.replace("DELAY", str(startup_s)))
        until("the shop responds", lambda: all(serves(host.address) for host in self.hosts.machines))

    def settle(self) -> None:
        """Waits until the cluster is healthy, and the shop would survive the loss of its host."""
        for words in ("status",), ("drill", "machine", self.web_host().name, "--plan"):
            try:
                until("the cluster settles", lambda words=words: not self.cli(*words, status=ANY).returncode, pause=0.5)
            except Exception:
                print(self.text(*words, status=ANY))
                raise

    def evidence(self) -> str:
        commands = ("drill", "show"), ("status",), ("incidents",), ("events",)
        return "\n".join(self.text(*words, status=ANY)[-4000:] for words in commands)

    def web_host(self) -> Machine:
        return self.hosts.machine(until("a ready copy", lambda: self.copies(WEB))[0]["host"])

    def leader_host(self) -> Machine:
        address = self.leader().partition(":")[0]
        return next(host for host in self.hosts.masters if host.address == address)

    def other_host(self, host: Machine) -> Machine:
        return next(other for other in self.hosts.masters if other is not host)

    def zone_of(self, host: Machine) -> str:
        return ZONES[self.hosts.machines.index(host)]

    def move_leader(self, host: Machine) -> None:
        def leads() -> bool:
            if self.leader_host() is not host:
                self.cli("members", "transfer", self.hosts.masters.index(host) + 1, status=ANY)
            return self.leader_host() is host

        until(f"{host.name} leads", leads, pause=0.5)

    def restarts(self, host: Machine) -> int:
        """How often systemd has restarted the host's master."""
        return int(host.run("systemctl show --value --property=NRestarts conclave-master"))

    def check_record(self, report: Report) -> None:
        """The report is complete and stored, the drill is in the incident history, and it has left nothing behind."""
        assert report["phase"] == "finished" and report["result"] in ("passed", "failed"), report
        assert {"fault_wall_ms", "finished_wall_ms", "returned_ms", "recovered_ms", "timeline"} <= report.keys(), report
        assert all("measured_ms" in check for check in report["checks"]), report
        assert [int(report["tasks"][count]) for count in ("lost", "doubled", "restarted")] == [0, 0, 0], report
        if "election" in report:
            assert {"leader", "elected_ms", "first_write_ms", "agents_ms"} <= report["election"].keys(), report
        assert self.json("drill", "show", report["number"], status=ANY) == report
        incidents = self.json("incidents", status=ANY)
        assert [one.get("drill") for one in incidents].count(str(report["number"])) == 1, incidents
        for host in self.hosts.machines:
            until("the table is removed", lambda host=host: "conclave_drill" not in host.run("nft list tables"))
            assert host.crashes() == []
