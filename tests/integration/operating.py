#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The first day of an operator who has docs/OPERATING.md and nothing else. Hosts with a real systemd get a cluster with TLS; masters are
added, replaced, repaired, upgraded, lost by majority and all together, and brought back. Every command of the document is typed as it
stands (operating_manual.py), and no other; what the test does itself is to break things, and to look. Needs root."""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run  # noqa: E402
from cluster import BINARY, TOP, request, wait_until  # noqa: E402
from enclosed import enclose  # noqa: E402
from framework import Framework  # noqa: E402
from operating_manual import Manual, Operator  # noqa: E402
from promtool import promtool  # noqa: E402
from scheduler_api import NotSubscribed  # noqa: E402
from systemd_host import SystemdHost, bridge, debian_root  # noqa: E402
from task_processes import task_processes  # noqa: E402

WHERE = TOP / "build" / "operating-run"
NEXT = os.environ.get("CONCLAVE_NEXT_BIN")      # the program of the next version
ONE, TWO, THREE, FOUR = (f"10.0.0.{number}" for number in (1, 2, 3, 4))
MASTER, AGENT = "/var/lib/conclave", "/var/lib/conclave-agent"
# Hosts are known by nothing, and one connection to each does for all commands.
SSH = """Host *
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
LogLevel ERROR
ControlMaster auto
ControlPersist yes
ControlPath ~/.ssh/%h
"""


class Day:
    """The claims, in the order of the document."""

    def __init__(self, root: str):
        self._hosts = {address: SystemdHost(WHERE, root, f"host{address[-1]}", address=address) for address in (ONE, TWO, THREE, FOUR)}
        self._machine = SystemdHost(WHERE, root, "machine", address="10.0.0.9")
        self._manual = Manual(TOP / "docs/OPERATING.md")
        self._operator = Operator(self._manual, self._machine, self._hosts, WHERE / "screen")
        self._operator.screen.touch()
        self._follow, self._tasks = self._operator.follow, {}

    def told(self) -> str:
        """For a report of a failure: what the operator has seen, and what the services have said since."""
        logs = [f"--- {host.name}\n{self._log(host.address, 'conclave*')}" for host in self._hosts.values() if host.process.poll() is None]
        return "\n".join([self._operator.screen.read_text(encoding="utf-8", errors="replace")[-6000:], *logs])

    # ---- what the test does besides ----

    def _boot(self, *hosts: SystemdHost) -> None:
        """New machines, which let the operator in by ssh."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(SystemdHost.start, hosts))
        home = self._machine.path("/root/.ssh")
        if not (home / "config").exists():
            self._machine.do("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519")
            (home / "config").write_text(SSH, encoding="ascii")
        for host in hosts:
            host.path("/root/.ssh").mkdir(mode=0o700, exist_ok=True)
            shutil.copy(home / "id_ed25519.pub", host.path("/root/.ssh/authorized_keys"))
            (home / host.address).unlink(missing_ok=True)       # the connection to a lost host

    def _status(self) -> dict:
        """As the leader tells it."""
        for address in self._operator.masters:
            status = json.loads(request(address, "GET", "/conclave/v1/status", timeout=2)[2])
            if status.get("leader", {}).get("id") == status["node"]:
                return status
        raise ValueError("no leader")

    def _subscribed(self, name: str) -> Framework:
        def subscribed():
            for address in self._operator.masters:
                try:
                    return Framework(address, name, failover_timeout=100000)
                except NotSubscribed:
                    continue
            return None
        return wait_until("a framework is subscribed", 20, subscribed)

    def _run(self, framework: Framework, tasks: dict, command: str = "echo served >&2; exec sleep 4711") -> None:
        """Launches tasks on these hosts: address to task id."""
        offers = {}
        while not tasks.keys() <= offers.keys():
            offer = framework.offer()
            offers[offer["url"]["address"]["ip"]] = offer
        for address, task_id in tasks.items():
            framework.offers = [offers[address]]
            framework.run(task_id, command)

    def _promote(self, address: str) -> None:
        """When the operator sees that it is not behind any more."""
        def ready() -> bool:
            member = next(one for one in self._status()["members"] if one["id"] == int(self._operator.masters[address]))
            return member.get("connected") and member.get("lag_entries", 1000) < 10
        wait_until(f"the master of {address} has caught up", 20, ready)
        self._follow("Add a master", 4)

    def _damage(self, address: str) -> None:
        """A bit turns in the middle of the master's log."""
        segment = sorted(self._hosts[address].path(MASTER).glob("log-*"))[0]
        with open(segment, "r+b") as file:
            at = len(file.read().rstrip(b"\0")) // 2
            file.seek(at)
            byte = file.read(1)[0]
            file.seek(at)
            file.write(bytes([byte ^ 4]))

    def _log(self, address: str, unit: str) -> str:
        return self._hosts[address].run("journalctl", f"--unit={unit}", "--no-pager", "--output=cat", "--lines=60").stdout

    def _restore(self) -> None:
        """All masters are lost, and the agents and their tasks are not."""
        for address in self._operator.masters:
            self._lost_disk(address)
        self._operator.masters = {ONE: "1", TWO: "2", THREE: "3"}
        printed = self._follow("Restore a cluster from a back-up")
        commands = [line.strip() for line in printed.splitlines() if line.startswith("  conclave snapshot restore")]
        for address, command in zip((TWO, THREE), commands, strict=True):
            self._operator.type(address, command)
        self._follow("Begin a cluster", 3)
        self._well(agents=3)

    def _unreachable(self, agents: int) -> None:
        """Waits until so many lost agents are unreachable, which would take more than a minute. ONE has the only master and agent left."""
        wait_until("the agent that is left is back", 20, lambda: self._status().get("agents_back") == 1)
        for timeout in 1000, 75000:
            body = json.dumps({"agent_timeout_ms": timeout})
            wait_until("the time is set", 20, lambda body=body: request(ONE, "PUT", "/conclave/v1/config", body)[0] == 200)
            wait_until(f"{agents} agents are unreachable", 15, lambda: self._status()["agents"].get("unreachable") == agents)

    def _lost_disk(self, address: str) -> None:
        """The master of this host is dead, and its directory is empty. It is stopped too, or systemd would start it again at any later step."""
        host = self._hosts[address]
        host.do("systemctl", "kill", "--signal=KILL", "conclave-master")
        host.do("systemctl", "stop", "conclave-master")
        host.do("rm", "-rf", MASTER)

    def _well(self, agents: int) -> None:
        """The masters that the operator knows are the members, all agents are connected, and no task has noticed anything."""
        def well() -> bool:
            status = self._status()
            return {one["id"] for one in status["members"]} == {int(number) for number in self._operator.masters.values()} \
                and all(one["role"] == "voter" for one in status["members"]) and status.get("agents_back") == agents
        wait_until(f"{len(self._operator.masters)} masters and {agents} agents", 30, well)
        equal(task_processes(AGENT), self._tasks, "the tasks' processes")

    def _add(self, address: str) -> None:
        """From its second step on, because the first differs."""
        self._follow("Add a master", 1, 4, HOST=address)
        number = self._operator.words["ID"]
        self._operator.masters[address] = number

    # ---- the document ----

    def begin_a_cluster(self) -> None:
        bridge(ONE)
        self._boot(self._machine, *self._hosts.values())
        self._machine.path("/root/build").mkdir()
        shutil.copy(BINARY, self._machine.path("/root/build/conclave"))
        self._operator.masters = {ONE: "1", TWO: "2", THREE: "3"}
        self._follow("Begin a cluster", 0, 2)
        self._operator.follow_at_once("Prepare a host", *self._hosts)
        check("hello from host" in self._follow("Begin a cluster", 2), "the first task has said nothing")
        self._well(agents=4)
        check("no_tls" not in self._log(ONE, "conclave*"), "links are plain")
        self._follow("Operating")

    def watch_it(self) -> None:
        """Prometheus takes its files, and finds everybody that they name."""
        for name in "/root/docs", "/etc/prometheus":
            self._machine.path(name).mkdir(parents=True)
        shutil.copy(TOP / "docs/alerts.yml", self._machine.path("/root/docs"))
        self._follow("Watch it")
        file = self._machine.path("/etc/prometheus/prometheus.yml")
        check("rules found" in promtool("its configuration", "config", str(file)), "it has no alerts")
        targets = re.findall(r'"([\d.]+:\d+)"', file.read_text(encoding="utf-8"))
        equal([request(target, "GET", "/metrics")[0] for target in targets], [200] * 6, f"/metrics of {targets}")

    def end_the_tasks_of_a_host(self) -> None:
        with self._subscribed("short") as framework:
            self._run(framework, {THREE: "short"})
            self._follow("See, end and bound the tasks of a host", HOST=THREE)
            framework.update("short", "TASK_FAILED")
            self._run(framework, {THREE: "bounded"})
            told = self._hosts[THREE].do("systemctl", "show", "--property=MemoryMax", "conclave-tasks-*.scope")
            check(re.search(r"=\d+$", told), f"the tasks are not bounded: {told}")

    def end_the_tasks_of_a_framework_that_has_gone(self) -> None:
        framework = self._subscribed("gone")
        self._run(framework, {ONE: "orphan-1", TWO: "orphan-2"})
        framework.close()
        self._follow("End a task or a framework", 0, 1, TASK="orphan-1")
        wait_until("one task has ended", 15, lambda: task_processes(AGENT).keys() == {"orphan-2"})
        self._follow("End a task or a framework", 1, FRAMEWORK=framework.id)
        wait_until("all have ended", 15, lambda: not task_processes(AGENT))

    def run_tasks_that_stay(self) -> None:
        """One on each host, of a framework that may be away for long."""
        framework = self._subscribed("web")
        self._run(framework, {ONE: "web-7", TWO: "web-5", THREE: "web-6", FOUR: "web-8"})
        framework.close()
        self._tasks = task_processes(AGENT)
        equal(len(self._tasks), 4, "tasks")

    def configure_and_look_into_the_log(self) -> None:
        self._follow("Protect the HTTP ports")
        self._follow("Change the configuration")
        changed = json.loads(request(ONE, "GET", "/conclave/v1/config")[2])["changed"]
        self._follow("Look into the log and the state", **{"4711.2": changed, "4711": changed.split(".")[0], "4800": self._status()["applied"]})

    def add_a_master_have_it_lead_and_remove_it(self) -> None:
        printed = self._follow("Add a master", 0, 1, HOST=FOUR)
        self._add(FOUR)
        text = self._hosts[FOUR].path("/etc/conclave/master.env").read_text(encoding="ascii").partition("FLAGS=")[2]
        flags = " ".join(text.replace("\\\n", " ").split())
        check(flags in printed.replace(":5060", "").replace("DIR", MASTER), f"it tells other flags than {flags}")
        self._promote(FOUR)
        self._follow("Have another master lead, or take its vote")
        self._well(agents=4)
        del self._operator.masters[FOUR]
        self._follow("Remove a master")
        self._well(agents=4)

    def replace_a_lost_host(self) -> None:
        self._hosts[TWO].power_cut()
        del self._tasks["web-5"], self._operator.masters[TWO]
        self._follow("Replace a master", HOST=FOUR)
        self._add(FOUR)
        self._operator.finish()
        self._follow("Drain a host, or give it up", 2, 3, HOST=TWO)
        self._operator.type("", f"export CONCLAVE_MASTERS={','.join(self._operator.masters)}")
        self._well(agents=3)

    def replace_a_lost_disk(self) -> None:
        self._lost_disk(THREE)
        self._follow("Remove a master", HOST=THREE, ID=self._operator.masters.pop(THREE))
        self._follow("Add a master", 0, 1)
        self._add(THREE)
        self._promote(THREE)
        self._well(agents=3)

    def restart_and_reinstall(self) -> None:
        self._follow("Restart a master", HOST=THREE)
        self._damage(ONE)
        self._follow("Reinstall a master", 0, 1, HOST=ONE)
        self._well(agents=3)
        self._follow("Reinstall a master", 1)

    def upgrade(self) -> None:
        shutil.copy(NEXT, self._machine.path("/root/build/conclave"))
        leader = wait_until("a leader", 20, self._status)["leader"]["id"]
        self._operator.masters = dict(sorted(self._operator.masters.items(), key=lambda one: one[1] == str(leader)))
        self._follow("Upgrade")
        equal(self._status()["level"], 2, "the level")
        self._well(agents=3)

    def renew_certificates(self) -> None:
        self._follow("Renew certificates")
        for address in self._operator.masters:
            for unit in "conclave-master", "conclave-agent":
                wait_until(f"{unit} of {address} has new ones", 15, lambda unit=unit, address=address: "tls_reloaded" in self._log(address, unit))
        self._well(agents=3)

    def back_up(self) -> None:
        self._follow("Back up a cluster")

    def lose_two_and_recover(self) -> None:
        lost = THREE, FOUR
        for address in lost:
            self._hosts[address].power_cut()
            del self._operator.masters[address]
        del self._tasks["web-6"], self._tasks["web-8"]
        self._follow("When a majority is lost", HOST=ONE)
        self._unreachable(2)
        self._follow("Drain a host, or give it up", 3, HOST=THREE)
        self._follow("Drain a host, or give it up", 2, 3, HOST=FOUR)
        self._boot(self._hosts[TWO], self._hosts[THREE])
        self._operator.follow_at_once("Prepare a host", TWO, THREE)
        for address in TWO, THREE:
            self._follow("Add a master", 0, 1, HOST=address)
            self._add(address)
            self._promote(address)
        self._well(agents=3)

    def drain_a_host(self) -> None:
        """It has been set up anew, so the cluster knows two agents of that address."""
        with self._subscribed("last") as framework:
            self._run(framework, {TWO: "last"}, "exec sleep 1")
            self._follow("Drain a host, or give it up", 0, 1, HOST=TWO)
            framework.update("last", "TASK_FINISHED")
            framework.offers = []
            self._follow("Drain a host, or give it up", 1, 2)
            self._run(framework, {TWO: "next"})

    def restore_the_back_up_which_is_older(self) -> None:
        self._restore()

    def restore_it_once_more(self) -> None:
        self._restore()

    def save_the_last_copy(self) -> None:
        for address in TWO, THREE:
            self._lost_disk(address)
        self._damage(ONE)
        self._follow("Reinstall a master", 0, 1, HOST=ONE)
        wait_until("the damaged data is set aside", 20, lambda: any(self._hosts[ONE].path(MASTER).glob("aside-1-*")))
        self._follow("The last copy is damaged")
        self._restore()

    def everything_was_typed(self) -> None:
        equal(self._manual.never_typed(), [], "blocks that nobody has typed")
        position = f"{self._status()['applied']}.0"
        for command in self._manual.in_sentences_only():
            self._operator.type(ONE, command, **{"DIR": MASTER, "INDEX.N": position})


def main() -> int:
    need_root("operating", "hosts of its own")
    root = debian_root()
    enclose()
    shutil.rmtree(WHERE, ignore_errors=True)
    WHERE.mkdir(parents=True)
    day = Day(root)
    status = run([(name, getattr(day, name)) for name in vars(Day) if name[0] != "_" and name != "told"], story=True)
    if status:
        print(day.told())
    return status


if __name__ == "__main__":
    sys.exit(main())
