# SPDX-License-Identifier: Apache-2.0
"""Runs drills on three installed hosts with a stack under x-failover, a floating address and a Mesos framework, and
compares each report with what outside clients have measured. A later run with the same binary skips passed cases."""

import argparse
import contextlib
import dataclasses
import functools
import hashlib
import http.client
import itertools
import json
import pathlib
import re
import shutil
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import claims
import floating_ip
from changing_host import stack_host_root
from cluster import BINARY, TOP, Endpoint
from drill_site import (
    ATTEMPT_S,
    WEB,
    DrillSite,
    Report,
    Watcher,
    answers_arp,
    check_of,
    seconds,
    serves,
    task_processes,
)
from images import tool
from scheduler_api import Session, task_info
from systemd_host import BRIDGE
from testbed import ANY, installed, isolate, until
from testbed.installed import NET, InstalledMachine
from testbed.machine import Machine

ROUNDS = 5
CUT_S = 20
AGREEMENT_S = 2
PUNCTUALITY_S = 1  # of the start and the end of a cut
ADDRESS = f"{NET}.100"
URL = f"http://{ADDRESS}/"
FLAGS = "--yes", "--json", "--probe", URL, "--recovery-timeout", "2m"
DEFAULT_TIMERS = "--heartbeat-ms", "50", "--election-ms", "300"
SLEEPER = "sleep 86400"


class Sleepers(Session):
    """A framework that launches one task on each host, never relaunches it, and follows the leader."""

    def __init__(self, masters: list[Endpoint]):
        super().__init__("sleepers", checkpoint=True)
        self.states: set[str] = set()
        self._hosts: set[str] = set()
        self.offers = 0
        threading.Thread(target=self._run, args=(masters,), daemon=True).start()

    def _run(self, masters: list[Endpoint]) -> None:
        for master in itertools.cycle(masters):
            with contextlib.suppress(OSError, EOFError, http.client.HTTPException):
                self.subscribe(master, timeout=1)
                while event := self.read(timeout=4):  # A leader repeats its offers sooner.
                    self._handle(event)
            self.close()
            time.sleep(0.1)

    def _handle(self, event: dict) -> None:
        if event["type"] == "SUBSCRIBED":
            self.call("RECONCILE", {"tasks": []})
        if event["type"] == "UPDATE":
            self.states.add(event["update"]["status"]["state"])
            self.acknowledge(event["update"]["status"])
        for offer in event.get("offers", {}).get("offers", []):
            self.offers += 1
            if offer["hostname"] in self._hosts:
                self.decline(offer, refuse=2)
            elif self.accept(offer, task_info(offer, offer["hostname"], f"exec {SLEEPER}")) == 202:
                self._hosts.add(offer["hostname"])


def refuses_connection(address: str) -> bool:
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection((address, 9), ATTEMPT_S):
        return False
    return True


def check_cut(watcher: Watcher, report: Report) -> None:
    """The watcher has seen exactly one gap, at the reported time and of the requested duration."""
    gaps = [[moment - seconds(report, "fault_wall_ms") for moment in gap] for gap in watcher.gaps()]
    assert len(gaps) == 1, gaps
    [(start, end)] = gaps
    print(f"  no response from {start:.2f} s to {end:.2f} s")
    assert abs(start) <= PUNCTUALITY_S and abs(end - seconds(report, "duration_ms")) <= PUNCTUALITY_S


class Campaign(DrillSite):
    def start(self) -> None:
        super().start()
        self.deploy()
        self.up("floating-ip", floating_ip.compose_file(floating_ip.add_image(self.image)), FLOATING_IP=ADDRESS)
        self.framework = Sleepers(self.endpoints())

    def _holders(self) -> list[Machine]:
        return [host for host in self.hosts.machines if host.run(f"ip address show to {ADDRESS}")]

    def _target(self, leads: bool) -> Machine:
        """Returns the host that has the shop's only copy and the floating address."""
        host = self.web_host()
        self.move_leader(host if leads else self.other_host(host))
        until("the shop's host has the address", lambda: self._holders() == [host], pause=0.5)
        until("a framework task on each host", lambda: len(task_processes(SLEEPER)) == len(self.machines))
        self.settle()
        return host

    def _run(self, *words: object, status: int = 0) -> Report:
        return json.loads(self.must("drill", *words, *FLAGS, status=status))

    @contextlib.contextmanager
    def _observed(self, *cut_hosts: Machine) -> Iterator[Report]:
        """The block runs one drill, and stores its report in the yielded dictionary."""
        report: Report = {}
        sleepers, copies = task_processes(SLEEPER), set(task_processes("httpd").values())
        visitors = {WEB: Watcher(serves, *(host.host for host in self.machines)), URL: Watcher(serves, ADDRESS)}
        links = {host: Watcher(answers_arp, host.address) for host in self.hosts.machines}
        with contextlib.ExitStack() as stack:
            for watcher in *visitors.values(), *links.values():
                stack.enter_context(watcher)
            yield report
        running = set(task_processes("httpd").values())
        self.check_record(report)
        for name, visitor in visitors.items():
            check, outside = check_of(report, name), visitor.outage()
            predicted, reported = seconds(check, "predicted_ms"), seconds(check, "measured_ms")
            print(f"  {name}: predicted {predicted:.1f} s, reported {reported:.1f} s, outside {outside:.1f} s")
            assert check["method"] == "http" and abs(reported - outside) <= AGREEMENT_S, (check, visitor.gaps())
            assert (outside > 0) == bool(cut_hosts)
        for host, link in links.items():
            if host in cut_hosts:
                check_cut(link, report)
            else:
                assert link.gaps() == [], host.name
        assert running == {copy["task"] for copy in self.copies(WEB)} and len(running) == 1, running
        assert len(copies - running) == int(report["tasks"]["replaced"]) == bool(cut_hosts), report["tasks"]
        offers = self.framework.offers
        until("the framework gets offers", lambda: self.framework.offers > offers)
        assert task_processes(SLEEPER) == sleepers
        assert self.framework.states - {"TASK_STAGING", "TASK_STARTING"} == {"TASK_RUNNING"}, self.framework.states

    def _await_cut(self, host: Machine) -> None:
        def is_cut() -> bool:
            with contextlib.suppress(TimeoutError):
                return not answers_arp(host.address)
            return True

        until(f"{host.name} is cut off", lambda: is_cut() and is_cut())

    def _follow(self, status: int | None = 0) -> Report:
        return self.json("drill", "show", "--follow", status=status)

    def kill_leader(self, leads: bool) -> None:
        self._target(leads)
        leader = self.leader_host()
        expected = [self.restarts(host) + (host is leader) for host in self.hosts.masters]
        with self._observed() as report:
            report |= self._run("leader")
        assert [self.restarts(host) for host in self.hosts.masters] == expected
        print(f"  {report['election']}")
        assert "first_offer_ms" in report["election"]

    def cut(self, kind: str, leads: bool) -> None:
        host = self._target(leads)
        with self._observed(host) as report:
            report |= self._run(kind, self.zone_of(host) if kind == "zone" else host.name, f"--duration={CUT_S}s")
        assert report["machines"] == [host.name] and ("election" in report) == leads, report

    def slow_failover(self) -> None:
        self.deploy(startup_s=20)
        host = self._target(leads=False)
        with self._observed(host) as report:
            report |= self._run("machine", host.name, "--duration=35s", status=2)
        print(f"  {report['summary']}")
        assert check_of(report, WEB)["worse"] and f"problem: {WEB} was down" in self.must("drill", "show", status=2)
        self.deploy()

    def traffic(self) -> None:
        """Static neighbor entries keep the packets coming, so that blocking only ARP would not pass."""
        host, ipv6 = self._target(leads=False), "fd00::1"
        hardware = host.run("cat /sys/class/net/eth0/address")
        chain = "type filter hook prerouting priority -500; iif eth0 counter"
        host.run(f"ip address add {ipv6}/64 dev eth0 nodad; nft 'table inet watch {{ chain seen {{ {chain}; }}; }}'")
        tool("ip", "address", "add", "fd00::fe/64", "dev", BRIDGE, "nodad")
        for address in host.address, ipv6:
            tool("ip", "neighbor", "replace", address, "lladdr", hardware, "dev", BRIDGE)
        counters = "nft list table inet watch; cat /sys/class/net/eth0/statistics/tx_packets"
        with (
            self._observed(host) as report,
            Watcher(refuses_connection, host.address) as over_ipv4,
            Watcher(refuses_connection, ipv6) as over_ipv6,
            Watcher(serves, host.address) as forwarded,
        ):
            self._run("machine", host.name, f"--duration={CUT_S}s", "--detach")
            self._await_cut(host)
            before = host.run(counters)
            assert host.run(f"curl -sS http://{host.address}/") == "shop", "local traffic continues"
            until("the address has moved", lambda: serves(ADDRESS))
            assert host.run(counters) == before, "a packet has entered or left the host"
            report |= self._follow()
        check_cut(over_ipv4, report)
        check_cut(over_ipv6, report)
        assert forwarded.outage() >= CUT_S - PUNCTUALITY_S, forwarded.gaps()

    def client_on_target(self) -> None:
        host = self._target(leads=True)
        with self._observed(host) as report:
            line = f"conclave drill machine {host.name} --duration={CUT_S}s {' '.join(FLAGS)} 2>/dev/null"
            report |= json.loads(host.run(line))

    def interrupt(self, victims: tuple[str, ...]) -> None:
        """Also kills the client. The target's processes stay down until the kernel has ended the cut.

        Killing the leader costs the quorum until systemd restarts it, so the drill may rightly fail."""
        host = self._target(leads=False)
        leader = self.leader_host()
        stopped = [process for process in host.processes if process in victims]
        with self._observed(host) as report:
            with self.spawn("drill", "machine", host.name, "--duration=30s", *FLAGS) as client:
                self._await_cut(host)
                assert client.poll() is None
                client.kill()
            if "leader" in victims:
                leader.kill("master")
            if "restarting agent" in victims:
                host.kill("agent")
            for process in stopped:
                host.stop(process)
            until("the cut ends", lambda: answers_arp(host.address))
            for process in stopped:
                host.start(process)
            report |= self._follow(ANY if "leader" in victims else 0)
        assert seconds(report, "unobserved_ms") < 1, report

    def large_zone(self) -> None:
        """A fourth host joins the zone of the shop's host. It stays, so this is the last case."""
        zone, layout = self.zone_of(self.web_host()), self.hosts.layout
        added = InstalledMachine(dataclasses.replace(layout, agents=4), stack_host_root(), 4, zone)
        self.hosts.machines.append(added)
        added.power_on()
        added.run("systemd-sysusers conclave.conf; systemd-tmpfiles --create conclave.conf")
        token = re.findall(r"cvj_\w+", self.must("join-token", "create", "--agent"))[0]
        added.run(f"conclave join {self.machines[0].host} {token}")
        host = self._target(leads=True)
        with self._observed(host, added) as report:
            report |= self._run("zone", zone, "--duration=30s")
        assert report["machines"] == [host.name, added.name]


def cases() -> dict[str, Callable[[Campaign], None]]:
    """In odd rounds, the shop's host also runs the leader."""
    found: dict[str, Callable[[Campaign], None]] = {}
    for number in range(1, ROUNDS + 1):
        found[f"leader-{number}"] = functools.partial(Campaign.kill_leader, leads=number % 2 == 1)
        for kind in "machine", "zone":
            found[f"{kind}-{number}"] = functools.partial(Campaign.cut, kind=kind, leads=number % 2 == 1)
    kills = {"client": (), "leader": ("leader",), "agent": ("restarting agent",), "all": ("leader", "agent", "master")}
    for name, victims in kills.items():
        found[f"kill-{name}"] = functools.partial(Campaign.interrupt, victims=victims)
    for case in Campaign.client_on_target, Campaign.slow_failover, Campaign.traffic, Campaign.large_zone:
        found[case.__name__.replace("_", "-")] = case
    return found


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev containers drills", description=__doc__)
    parser.add_argument("--match", default="", metavar="REGEX", help=f"select from the cases {', '.join(cases())}")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier progress")
    options = parser.parse_args()
    selected = {name: case for name, case in cases().items() if re.search(options.match, name)}
    if not selected:
        parser.error(f"no case matches '{options.match}'")
    claims.need_root("drills", "hosts of its own")
    installed.prepare()
    records = TOP / "build/campaigns" / f"drills-{hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:16]}"
    if options.fresh:
        shutil.rmtree(records, ignore_errors=True)
    records.mkdir(parents=True, exist_ok=True)
    due = [name for name in selected if not (records / name).exists()]
    print(f"{len(selected) - len(due)} of {len(selected)} cases have already passed", flush=True)
    if not due:
        return 0
    with Campaign(isolate(f"drills-{due[0]}"), master_flags=DEFAULT_TIMERS) as site:

        def run(name: str) -> None:
            selected[name](site)
            (records / name).write_text(site.must("drill", "show", status=ANY))

        return claims.run([(name, functools.partial(run, name)) for name in due], story=True, evidence=site.evidence)


if __name__ == "__main__":
    sys.exit(main())
