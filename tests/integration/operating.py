#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The first day of an operator who has the operator's pages and the package. Hosts with a real systemd get a cluster with TLS; masters are
added, replaced, repaired, upgraded, lost by majority and all together, and brought back. Every command of the pages is typed as it
stands (operating_manual.py), and no other; what the test does itself is to break things, and to check. Needs root."""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import ssl
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "releases" / "5b80e55"))
from claims import check, equal, need_root, run  # noqa: E402
from cluster import TOP, Endpoint, request, wait_until  # noqa: E402
from enclosed import cpu_weight_set, enclose  # noqa: E402
from framework import Framework  # noqa: E402
from kept_files import unpack  # noqa: E402
from operating_manual import Manual, Operator  # noqa: E402
from promtool import promtool  # noqa: E402
from scheduler_api import NotSubscribed  # noqa: E402
from systemd_host import SystemdHost, bridge, debian_root, package  # noqa: E402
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
MESOS = {
    "/etc/mesos/zk": f"zk://{THREE}:2181/mesos\n",
    "/etc/mesos/passwd": "chronos a-secret-of-more-than-20-characters\n",
    "/etc/mesos-master/quorum": "1\n",
    "/etc/mesos-master/credentials": "file:///etc/mesos/passwd\n",
    "/etc/mesos-slave/attributes": "rack:r7\n",
    "/etc/systemd/system/mesos-slave.service": "[Service]\nExecStart=/bin/sleep 600\n[Install]\nWantedBy=multi-user.target\n",
}


class Day:
    """The claims, in the order of the document."""

    def __init__(self, root: str):
        self._hosts = {address: SystemdHost(WHERE, root, f"host{address[-1]}", address=address) for address in (ONE, TWO, THREE, FOUR)}
        self._machine = SystemdHost(WHERE, root, "machine", address="10.0.0.9")
        self._manual = Manual()
        self._operator = Operator(self._manual, self._machine, self._hosts, WHERE / "screen")
        self._operator.screen.touch()
        self._follow, self._tasks, self._secret = self._operator.follow, {}, ""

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

    def _at(self, address: str, secret: str = "") -> Endpoint:
        """By HTTPS with the operator's CA, as the test's own user. The address is checked against the certificate."""
        return Endpoint(address, ssl.create_default_context(cafile=self._machine.path("/root/ca.pem")), f"Bearer {secret or self._secret}")

    @staticmethod
    def _processes() -> dict:
        """Of the frameworks' tasks. The copies of the service move when a host is lost."""
        return {task: pid for task, pid in task_processes(AGENT).items() if not task.startswith("site.")}

    def _copies(self) -> list:
        """The addresses of the service, once all copies answer."""
        def answering():
            found = re.findall(r" running .* (10[\d.]+:\d+)", self._hosts[ONE].run("conclave", "ps", "site").stdout)
            return len(found) == 3 and all(request(copy, "GET", "/")[0] == 200 for copy in found) and found
        return wait_until("three copies answer", 60, answering, 0.2)

    def _under_load(self, title: str) -> None:
        """Follows a section while the service is asked and tasks are launched. No request may fail, and no accepted task may be lost."""
        copies, done, accepted, before = self._copies(), threading.Event(), [], task_processes(AGENT)
        name = title.split()[0].lower()

        def load() -> int:
            for turn in range(10 ** 6):
                equal([request(copy, "GET", "/", timeout=30)[0] for copy in copies], [200] * 3, "the copies' answers")
                host = self._hosts[list(self._operator.masters)[turn % 3]]
                if host.run("conclave", "run", "-d", "--cpus", "0.01", f"echo {turn} >>/srv/{name}", timeout=120).returncode == 0:
                    accepted.append(str(turn))
                if done.wait(0.2):
                    break
            return 3 * (turn + 1)

        def ran() -> list:
            return [line for host in self._operator.masters for line in self._hosts[host].run("cat", f"/srv/{name}").stdout.split()]

        with concurrent.futures.ThreadPoolExecutor() as pool:
            requests = pool.submit(load)
            try:
                self._follow(title)
            finally:
                done.set()
        check(requests.result() and accepted, "there was no load")
        wait_until("every accepted task has run", 60, lambda: set(accepted) <= set(ran()), 0.2)
        wait_until("the same processes run as before", 30, lambda: task_processes(AGENT) == before)
        equal(len(ran()), len(set(ran())), "runs, and tasks that ran")
        print(f"{title}: {requests.result()} requests answered, {len(accepted)} tasks accepted and run once")

    def _keys(self) -> set:
        return {key for address in self._operator.masters for file in self._hosts[address].path("/var/lib/conclave-tls").glob("*/*.[pk]e[my]")
                for key in re.findall(r"BEGIN PRIVATE KEY-+\n.*\n(.*)", file.read_text(encoding="ascii"))}

    def _status(self) -> dict:
        """As the leader tells it."""
        for address in self._operator.masters:
            status = json.loads(request(self._at(address), "GET", "/conclave/v1/status", timeout=2)[2])
            if status.get("leader", {}).get("id") == status["node"]:
                return status
        raise ValueError("no leader")

    def _subscribed(self, name: str) -> Framework:
        def subscribed():
            for address in self._operator.masters:
                try:
                    return Framework(self._at(address), name, failover_timeout=100000)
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
        self._hosts[ONE].do("rm", "-r", "/var/lib/conclave-tls/master")
        self._follow("Restore a cluster from a backup")
        self._well(agents=3)

    def _unreachable(self, agents: int) -> None:
        """Waits until so many lost agents are unreachable, which would take more than a minute. ONE has the only master and agent left."""
        wait_until("the agent that is left is back", 20, lambda: self._status().get("agents_back") == 1)
        wait_until("the brake is released", 20, lambda: re.search(r"\d+ silent agents", self._follow("The brake")), 0.2)
        for timeout in 1000, 75000:
            body = json.dumps({"agent_timeout_ms": timeout})
            wait_until("the time is set", 20, lambda body=body: request(self._at(ONE), "PUT", "/conclave/v1/config", body)[0] == 200)
            wait_until(f"{agents} agents are unreachable", 15, lambda: self._status()["agents"].get("unreachable") == agents)
        equal(self._follow("Machine and network failures").count("unreachable"), agents, "unreachable agents in the list")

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
        equal(self._processes(), self._tasks, "the tasks' processes")

    # ---- the document ----

    def begin_a_cluster(self) -> None:
        bridge(ONE)
        self._boot(self._machine, *self._hosts.values())
        self._machine.path("/root/build").mkdir()
        shutil.copy(package(WHERE / "conclave.deb"), self._machine.path("/root/build"))
        self._operator.masters = dict.fromkeys((ONE, TWO, THREE))
        self._follow("Create a cluster")
        self._copies()
        check("hello from host" in self._follow("Connect from your machine"), "the first task has said nothing")
        self._secret = self._hosts[ONE].do("conclave", "user", "add", "test", "admin").strip()
        self._well(agents=3)
        self._follow("Check cluster health")
        self._follow("Troubleshooting")

    def add_an_agent_and_change_its_settings(self) -> None:
        self._follow("Add an agent", HOST=FOUR)
        equal(list(self._hosts[FOUR].path("/var/lib/conclave-tls").rglob("ca.key")), [], "the CA's key on an agent")
        self._follow("Change host settings")
        wait_until("the attribute is known", 20, lambda: b'"r1"' in request(self._at(self._status()["leader"]["http"]), "GET", "/slaves")[2])
        equal(request(self._at(f"{FOUR}:5051"), "GET", "/health")[0], 200, "the agent by HTTPS")
        self._well(agents=4)

    def maintain_a_host(self) -> None:
        """Its copy leaves before it goes down."""
        host = next(address for address in (THREE, TWO, ONE) if any(copy.startswith(f"{address}:") for copy in self._copies()))
        self._follow("Maintenance", HOST=host)
        equal([copy for copy in self._copies() if copy.startswith(f"{host}:")], [], "copies on that host")
        self._well(agents=4)

    def watch_it(self) -> None:
        """Prometheus takes its files, and finds everybody that they name."""
        self._machine.do("sh", "-c", "mkdir /etc/prometheus && useradd prometheus")     # as its package does
        self._follow("Set up Prometheus")
        file = self._machine.path("/etc/prometheus/prometheus.yml")
        check("rules found" in promtool("its configuration", "config", str(file)), "it has no alerts")
        targets, secret = set(re.findall(r'"([\d.]+:\d+)"', file.read_text(encoding="utf-8"))), file.with_name("secret").read_text().strip()
        equal([request(self._at(target, secret), "GET", "/metrics")[0] for target in targets], [200] * 6, f"/metrics of {targets}")

    def end_the_tasks_of_a_host(self) -> None:
        with self._subscribed("short") as framework:
            self._run(framework, {THREE: "short"})
            self._follow("Manage tasks with systemd", HOST=THREE)
            framework.update("short", "TASK_LOST")
            self._run(framework, {THREE: "bounded"})
            told = self._hosts[THREE].do("systemctl", "show", "--property=MemoryMax", "conclave-tasks-*.scope")
            check(re.search(r"=\d+$", told), f"the tasks are not bounded: {told}")

    def end_the_tasks_of_a_framework_that_has_gone(self) -> None:
        framework = self._subscribed("gone")
        self._run(framework, {ONE: "orphan-1", TWO: "orphan-2"})
        framework.close()
        self._follow("Kill a task or remove a framework", 0, 1, TASK="orphan-1")
        wait_until("one task has ended", 15, lambda: self._processes().keys() == {"orphan-2"})
        self._follow("Kill a task or remove a framework", 1, FRAMEWORK=framework.id)
        wait_until("all have ended", 15, lambda: not self._processes())

    def run_tasks_that_stay(self) -> None:
        """One on each host, of a framework that may be away for long."""
        framework = self._subscribed("web")
        self._run(framework, {ONE: "web-7", TWO: "web-5", THREE: "web-6", FOUR: "web-8"})
        framework.close()
        self._tasks = self._processes()
        equal(len(self._tasks), 4, "tasks")

    def configure_and_look_into_the_log(self) -> None:
        self._follow("Configure a DNS name")
        self._follow("Change the configuration")
        changed = json.loads(request(self._at(ONE), "GET", "/conclave/v1/config")[2])["changed"]
        self._follow("Read the log and the state", **{"4711.2": changed, "4711": changed.split(".")[0], "4800": self._status()["applied"]})

    def have_another_master_lead(self) -> None:
        follower = next(number for number in self._operator.masters.values() if int(number) != self._status()["node"])
        self._follow("Transfer leadership or change voters", ID=follower)
        self._well(agents=4)

    def replace_a_lost_host(self) -> None:
        self._hosts[TWO].power_cut()
        del self._tasks["web-5"]
        self._follow("Add a master", HOST=FOUR)
        self._follow("Remove a master", 0, 1, ID=self._operator.masters.pop(TWO))
        self._follow("Drain or remove a host", 3, 4, HOST=TWO)
        self._well(agents=3)

    def replace_a_lost_disk(self) -> None:
        self._lost_disk(THREE)
        self._follow("Remove a master", HOST=THREE, ID=self._operator.masters.pop(THREE))
        self._hosts[THREE].do("conclave", "config", "check")
        self._follow("Add a master")
        self._well(agents=3)

    def restart_and_reinstall(self) -> None:
        self._follow("Restart a master", HOST=THREE)
        self._damage(ONE)
        self._follow("Reinstall a master", 0, 1, HOST=ONE)
        self._well(agents=3)
        self._follow("Reinstall a master", 1)

    def upgrade(self) -> None:
        shutil.copy(package(WHERE / "conclave.deb", NEXT, "1:0"), self._machine.path("/root/build"))
        leader = wait_until("a leader", 20, self._status)["leader"]["id"]
        self._operator.masters = dict(sorted(self._operator.masters.items(), key=lambda one: one[1] == str(leader)))
        level = self._operator.words["LEVEL"] = self._status()["level"] + 1
        self._under_load("Upgrade by hand")
        equal(self._status()["level"], level, "the level")
        self._well(agents=3)

    def rotate_keys_and_secrets(self) -> None:
        keys, secret = self._keys(), self._machine.path("/etc/prometheus/secret").read_text().strip()
        equal(len(keys), 7, "keys of three masters, three agents and the CA")
        self._follow("Rotate certificates and API tokens")
        wait_until("only the CA has its old key", 30, lambda: len(self._keys() & keys) == 1)
        equal(request(self._at(ONE, secret), "GET", "/metrics")[0], 401, "the old secret")
        self._well(agents=3)

    def replace_the_ca(self) -> None:
        keys, old = self._keys(), self._machine.path("/root/ca.pem").read_text()
        self._under_load("Change the CA manually")
        equal(self._keys() & keys, set(), "keys of before")
        self._well(agents=3)
        wait_until("no agent trusts the old CA", 30,
                   lambda: all(old not in self._hosts[host].do("cat", "/etc/conclave/ca.pem") for host in self._operator.masters))

    def back_up(self) -> None:
        self._follow("Back up a cluster")

    def lose_two_and_recover(self) -> None:
        lost = THREE, FOUR
        for address in lost:
            self._hosts[address].power_cut()
            del self._operator.masters[address]
        del self._tasks["web-6"], self._tasks["web-8"]
        self._follow("Recover from a loss of quorum", HOST=ONE)
        self._unreachable(2)
        self._follow("Drain or remove a host", 4, HOST=THREE)
        self._follow("Drain or remove a host", 2, 3, HOST=FOUR)
        self._boot(self._hosts[TWO], self._hosts[THREE])
        for address in TWO, THREE:
            self._follow("Add a master", HOST=address)
        self._well(agents=3)

    def drain_a_host(self) -> None:
        """It has been set up anew, so the cluster knows two agents of that address."""
        with self._subscribed("last") as framework:
            self._run(framework, {TWO: "last"}, "exec sleep 1")
            self._follow("Drain or remove a host", 0, 1, HOST=TWO)
            framework.update("last", "TASK_FINISHED")
            framework.offers = []
            self._follow("Drain or remove a host", 1, 2)
            self._run(framework, {TWO: "next"})

    def restore_the_back_up_which_is_older(self) -> None:
        self._restore()

    def restore_it_once_more(self) -> None:
        self._restore()

    def undo_a_mistake(self) -> None:
        self._copies()
        moment = str(self._status()["applied"])
        self._operator.type(ONE, "conclave scale site=1")
        self._follow("Recover a service definition", MOMENT=moment)
        self._copies()
        self._operator.type(ONE, "conclave scale site=2")
        self._follow("Recover to a point in time", HOST=TWO)
        self._follow("Restore a cluster from a backup")
        self._well(agents=3)
        self._copies()

    def save_the_last_copy(self) -> None:
        for address in TWO, THREE:
            self._lost_disk(address)
        self._damage(ONE)
        self._hosts[ONE].do("systemctl", "restart", "conclave-master")
        wait_until("the damaged data is set aside", 20, lambda: any(self._hosts[ONE].path(MASTER).glob("aside-1-*")))
        self._follow("Salvage a corrupted data directory", HOST=ONE)
        self._restore()

    def type_the_commands_in_sentences(self) -> None:
        position = f"{self._status()['applied']}.0"
        process = self._operator.type(ONE, "sleep 600 & echo $!").strip()
        for command in self._manual.in_sentences_only(self._operator.type(ONE, "conclave --help")):
            self._operator.type(ONE, command, **{"DIR": MASTER, "INDEX.N": position, "P": process, "NAME": "site"})
        del self._operator.words["P"], self._operator.words["NAME"]

    def no_secret_is_in_a_journal_the_data_or_a_back_up(self) -> None:
        secrets = {*self._keys(), self._secret, *re.findall(r"cv[jt]_\w{32,}", self._operator.screen.read_text(errors="replace"))}
        for address in self._operator.masters:
            self._hosts[address].path("/root/secrets").write_text("\n".join(secrets))
            found = self._hosts[address].run("bash", "-c", f"grep -rlFf /root/secrets /root/secrets <(journalctl --output=export) /var/log /etc "
                                             f"{MASTER} {AGENT} /root/backup /proc/[0-9]*/cmdline", timeout=120)
            equal(found.stdout, "/root/secrets\n", f"files of {address} with one of {len(secrets)} secrets")

    def prepare_for_the_vms_of_a_cloud(self) -> None:
        """`./dev hosts cloud` gives such user data to a VM."""
        self._follow("Run agents on cloud VMs")
        digest = self._hosts[ONE].do("sha256sum", "/root/conclave.deb").split()[0]
        data = self._hosts[ONE].path("/root/user-data.yaml").read_text(encoding="utf-8")
        check(data.startswith("#cloud-config") and digest in data, "the user data lacks its first line or the package's hash")
        self._operator.type(ONE, "conclave run -d --name huge --cpus 1000 'sleep 600'")
        wait_until("the copy is in demand", 20, lambda: "huge" in self._follow("Integrate with an autoscaler"), 0.2)

    def lock_a_host_out(self) -> None:
        self._follow("Lock a host out", HOST=TWO)
        wait_until("its agent has ended", 30, lambda: self._hosts[TWO].run("systemctl", "is-failed", "conclave-agent").returncode == 0)

    def let_somebody_in_and_take_it_away(self) -> None:
        self._follow("Add a user")
        self._follow("Switch between clusters")
        self._hosts[ONE].do("sh", "-c", "mkdir /etc/mesos && echo 'spark a-secret-of-more-than-20-characters' >/etc/mesos/credentials")
        self._follow("Change or remove a user")
        users = self._hosts[ONE].do("conclave", "user", "ls")
        check("spark" in users and "bob" not in users, users)
        self._follow("Audit log")
        check("bob" in self._operator.type(ONE, "conclave task history cart.1.1; conclave audit"), "nothing names bob")

    def remove_everything(self) -> None:
        for address in self._operator.masters:
            host = self._hosts[address]
            self._follow("Remove Conclave from a host", 0, 1, HOST=address)
            check(host.path(MASTER + "/identity").exists(), "the purge has deleted the data")
            self._follow("Remove Conclave from a host", 1)
            equal(host.do("find", "/etc", "/usr", "/var/lib", "-iname", "*conclave*"), "", "what is left")
        equal(task_processes(AGENT), {}, "tasks")

    def begin_in_the_other_ways(self) -> None:
        self._follow("Run without TLS or authentication", HOST=ONE)
        self._follow("Run without the package", HOST=TWO)
        self._follow("Use your own CA")
        for address, status in (ONE, 200), (TWO, 403):
            equal(self._hosts[address].do("conclave", "run", "echo it runs"), "it runs\n")
            equal(request(address, "GET", "/state")[0], status, f"a stranger at {address}")

    def move_from_mesos(self) -> None:
        """THREE was a master of Mesos and FOUR an agent. They have the files of its package, and a unit that only sleeps."""
        self._boot(self._hosts[FOUR])
        for address in THREE, FOUR:
            host = self._hosts[address]
            shutil.copy(WHERE / "conclave.deb", host.path("/root"))
            for name, text in MESOS.items():
                host.path(name).parent.mkdir(exist_ok=True)
                host.path(name).write_text(text, encoding="ascii")
            self._operator.type(address, "apt-get install -y ./conclave.deb")
        self._hosts[FOUR].do("systemctl", "enable", "--now", "mesos-slave")
        self._follow("Migration procedure", 0, 3, HOST=THREE)
        self._follow("Migration procedure", 3, HOST=FOUR, MASTER=THREE)
        self._follow("Create a user for a framework", HOST=THREE)
        users = self._hosts[THREE].do("conclave", "user", "ls")
        check("chronos" in users and "spark" in users, users)
        equal(self._hosts[THREE].do("conclave", "run", "hostname"), "host4\n")
        check("r7" in self._hosts[THREE].do("conclave", "agent", "ls", "-o", "json"), "the agent lacks its attribute from Mesos")
        self._follow("Keep your unit files")

    def convert_the_first_release(self) -> None:
        """A script stands for the old program, and gives the backup that the real one wrote. `./dev campaign convert` runs the real one."""
        host = self._hosts[ONE]
        shutil.copytree(unpack(WHERE / "old"), host.path("/root/old"), symlinks=True)
        host.path("/usr/local/bin/conclave-old").write_text('#!/bin/sh\n[ "$1 $2" = "snapshot save" ] && cp /root/old/backup "$3"\n')
        host.path("/usr/local/bin/conclave-old").chmod(0o755)
        self._follow("Upgrade from the first release", HOST=ONE, **{"NEW-DATA-DIR": "new-data", "WORK-DIR": "old/a1", "NEW-WORK-DIR": "new-work"})
        host.do("conclave", "log", "verify", "--data-dir", "/root/new-data")
        check(any(host.path("/root/new-work").rglob("stdout")), "the new work directory has no sandbox")

    def everything_was_typed(self) -> None:
        equal(self._manual.never_typed(), [], "blocks that nobody has typed")


def main() -> int:
    need_root("operating", "hosts of its own")
    root = debian_root()
    enclose()
    cpu_weight_set()
    shutil.rmtree(WHERE, ignore_errors=True)
    WHERE.mkdir(parents=True)
    day = Day(root)
    return run([(name, getattr(day, name)) for name in vars(Day) if name[0] != "_" and name != "told"], story=True, evidence=day.told)


if __name__ == "__main__":
    sys.exit(main())
