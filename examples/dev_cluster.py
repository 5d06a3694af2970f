# SPDX-License-Identifier: Apache-2.0
"""The cluster of one run of an example: `conclave dev`, the framework's own processes, and the count of lost tasks."""
import contextlib
import getpass
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time

import enclosed
import jvm
from claims import check
from cluster import BINARY, wait_until
from mesos_cluster import MesosCluster
from packages import PACKAGES
from world import World

PATIENCE_S = 900    # for each step: a dozen JVMs may start on two busy processors


class DevCluster:
    def __init__(self, name: str, variant: str):
        self.variant, self.access = variant, variant == "access"
        self.where = PACKAGES / "runs" / f"{name}-{variant}"
        self.user = getpass.getuser()
        self.masters = []       # HOST:PORT, the first leader first
        self.ca = str(self.where / "dev" / "tls" / "ca.pem")
        self.leaders_killed = 0
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("CONCLAVE_")}
        self.environment.update(JAVA_HOME=jvm.JAVA_HOME, CONCLAVE_RUN_DIR=str(self.where / "run"))
        self._operator = {}     # the environment that only the CLI gets
        self._processes = {}
        self._harmed_by_kills = 0
        self._began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:6.0f} s  {text}", file=sys.stderr, flush=True)

    def run(self, *arguments: str) -> str:
        done = subprocess.run([BINARY, *arguments], capture_output=True, text=True, check=False,
                              timeout=PATIENCE_S, env={**self.environment, **self._operator})
        check(done.returncode == 0, f"conclave {' '.join(arguments)}: {done.stderr}{done.stdout}")
        return done.stdout

    def conclave(self, *arguments: str):
        return json.loads(self.run(*arguments, "-o", "json") or "{}")

    def _dev(self, *arguments: str) -> dict:
        return self.conclave("dev", *arguments, "--dir", str(self.where / "dev"))

    def start(self, resources: str) -> None:
        shutil.rmtree(self.where, ignore_errors=True)
        self.where.mkdir(parents=True, mode=0o700)
        up = self._dev("up", "--resources", resources, *(["--access"] if self.access else []))
        self.masters = [master["http"] for master in sorted(up["masters"], key=lambda one: one["id"] != up["leader"])]
        self._operator["CONCLAVE_MASTERS"] = ",".join(self.masters)
        if self.access:
            self._operator.update(CONCLAVE_CA=self.ca, CONCLAVE_TOKEN=(self.where / "dev/tls/admin.token").read_text().strip())
        self.say(f"3 masters and 3 agents are up, with access control {'on' if self.access else 'off'}")

    def add_principal(self, name: str, *rights: str) -> str:
        """Returns its secret."""
        return self.run("user", "add", name, *rights).strip()

    def spawn(self, name: str, command: list, **environment: str) -> subprocess.Popen:
        """Starts a process that ends with the cluster. Its output goes to NAME.out and NAME.log."""
        with open(self.where / f"{name}.out", "wb") as out, open(self.where / f"{name}.log", "wb") as log:
            self._processes[name] = subprocess.Popen(command, cwd=self.where, stdin=subprocess.DEVNULL, stdout=out, stderr=log,
                                                     env={**self.environment, **environment}, start_new_session=True)
        return self._processes[name]

    def finish(self, name: str) -> str:
        """Waits for the success of a spawned process, and returns its stdout."""
        self.wait(f"{name} has finished", lambda: self._processes[name].poll() == 0)
        del self._processes[name]
        return (self.where / f"{name}.out").read_text()

    def wait(self, what: str, condition):
        """Returns the first true value of the condition. It gives up early if a process or a task has failed."""
        def look():
            for name, process in self._processes.items():
                check(not process.poll(), f"{name} ended with status {process.returncode}")
            found = condition()
            for task in [] if found else self.tasks():
                check(task["state"] not in ("TASK_FAILED", "TASK_ERROR"), f"task {task['id']} failed: {task.get('message')}")
            return found
        result = wait_until(what, PATIENCE_S, look, pause=2)
        self.say(what)
        return result

    def kill_leader(self) -> None:
        report = self._dev("kill", "leader")
        check(report["was_leader"] and report["term_after"] > report["term_before"], f"no leader was killed: {report}")
        self.leaders_killed += 1
        self._harmed_by_kills += sum(report["tasks"][kind] for kind in ("lost", "doubled", "restarted"))
        self.say(f"killed the leader under {report['tasks']['before']} tasks; master {report['leader_after']} leads")

    def restart_killed(self) -> None:
        self._dev("up")

    def tasks(self) -> list:
        """A crowded machine has elections of its own, and during one there is no list."""
        for _ in range(20):
            with contextlib.suppress(AssertionError):
                return self.conclave("task", "ls", "--all")
            time.sleep(1)
        return self.conclave("task", "ls", "--all")

    def output(self, task: dict) -> str:
        return self.run("task", "logs", task["id"])

    def framework(self) -> dict:
        """The one framework of this cluster."""
        (only,) = self.conclave("framework", "ls", "--all")
        return only

    def count_tasks(self) -> tuple:
        """Returns all tasks and the lost ones. No example kills a task, so each must run or have finished."""
        states = [task["state"] for task in self.tasks()]
        return len(states), max(self._harmed_by_kills, sum(state not in ("TASK_RUNNING", "TASK_FINISHED") for state in states))

    def stop(self) -> None:
        for process in self._processes.values():
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
        dev = self.where / "dev"
        for path in [*dev.glob("*.log"), *dev.rglob("stdout"), *dev.rglob("stderr"), *dev.rglob("syslog")]:
            kept = self.where / "logs" / path.relative_to(dev)
            kept.parent.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError):
                shutil.copy(path, kept)
        if dev.exists():
            self._clean()

    def _clean(self) -> None:
        self._dev("clean")


class OfNodes(DevCluster):
    """The same from single processes, in place of `conclave dev`."""

    _nodes = None

    def _make_nodes(self, resources: str):
        raise NotImplementedError

    def start(self, resources: str) -> None:
        shutil.rmtree(self.where, ignore_errors=True)
        self.where.mkdir(parents=True, mode=0o700)
        self._nodes = self._make_nodes(resources)
        self._nodes.start()
        self._nodes.ready(PATIENCE_S)
        leader = self._nodes.leading()
        self.masters = [f"{one.host}:5050" for one in sorted(self._nodes.masters, key=lambda one: one is not leader)]
        self._operator["CONCLAVE_MASTERS"] = ",".join(self.masters)
        for node in leader, self._nodes.agents[0]:
            self.say(shlex.join(node.arguments))
        self.say("3 masters and 3 agents are up, from such command lines")

    def _launches(self) -> set:
        return {(task["id"], task["launch"]) for task in self.tasks() if task["state"] in ("TASK_RUNNING", "TASK_FINISHED")}

    def kill_leader(self) -> None:
        before, leader = self._launches(), self._nodes.leading()
        leader.kill()
        leader.reap()
        after = wait_until("another leader", PATIENCE_S, lambda: (one := self._nodes.leader()) is not leader and one)
        self.leaders_killed += 1
        self._harmed_by_kills += len(before - self._launches())
        self.say(f"killed the leader under {len(before)} tasks; {after.name} leads")

    def restart_killed(self) -> None:
        for master in self._nodes.masters:
            if not master.alive():
                master.start()
        self._nodes.ready(PATIENCE_S)

    def _clean(self) -> None:
        if self._nodes:
            self._nodes.stop()


class StartedAsMesos(OfNodes):
    """They have the command lines of Mesos."""

    def _make_nodes(self, resources: str):
        return MesosCluster(self.where / "dev", resolvable=True, resources=resources, net="127.0.0")


class OnHosts(OfNodes):
    """Each has a host of its own, which is made of namespaces."""

    def _make_nodes(self, resources: str):
        check(enclosed.INSIDE in os.environ, "hosts in namespaces need root, and do not go with --keep")
        return World(self.where / "dev", agents=3, resources=resources)
