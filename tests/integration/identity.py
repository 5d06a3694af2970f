#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Agents that come back with less, with another work directory, twice, or not at all: real masters, agents and tasks.

Usage: CONCLAVE_BIN=build/conclave python3 tests/integration/identity.py [CLAIM...]"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, need_root, run  # noqa: E402
from cluster import TOP, Cluster, Node, request, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402
from task_processes import task_processes  # noqa: E402

WHERE = TOP / "build" / "identity-run" / os.urandom(3).hex()
LEAST = "cpus:1;mem:512;disk:100;ports:[31000-31009]"


class World:
    """One master, so that elections cost no time, and its agents; a framework with tasks that note who they are."""

    def __init__(self, name: str, resources: str = "cpus:4;mem:512;disk:100;ports:[31000-31009]"):
        self.cluster = Cluster(WHERE / name, masters=1, agents=1, resources=resources, master_flags=("--agent-timeout-ms", "1500"))
        self.cluster.start()
        self.cluster.ready()
        self.master, self.agent = self.cluster.masters[0], self.cluster.agents[0]
        self.framework = Framework(self.master.host, name)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            print(self.cluster.tails(30))
        self.cluster.stop()

    def get(self, what: str) -> dict:
        return json.loads(request(self.master.host, "GET", f"/conclave/v1/{what}")[2])

    def agents(self) -> list:
        return self.get("agents").get("agents", [])

    def tasks(self) -> dict:
        return {task["id"]: task for task in self.get("tasks").get("tasks", [])}

    def alarms(self) -> dict:
        return {alarm["code"]: alarm["text"] for alarm in self.get("status").get("alarms", [])}

    def launch(self, **cpus) -> None:
        """Starts a task for each name, with so many cpus, that writes a mark into its ledger and stays."""
        offer = self.framework.next("OFFERS")["offers"][0]
        infos = [task_info(offer, task, f"echo x >> {self.cluster.where / task}.starts; exec sleep 1000", cpus=amount)
                 for task, amount in cpus.items()]
        check(self.framework.accept(offer, *infos) == 202, "ACCEPT")
        for _ in infos:
            update = self.framework.next("UPDATE")["status"]
            check(update["state"] == "TASK_RUNNING", f"{update}")
            self.framework.acknowledge(update)

    def pid(self, task_id: str) -> int:
        """The task's process on this host; 0: it does not run."""
        return task_processes(self.cluster.where).get(task_id, 0)

    def starts(self, task_id: str) -> int:
        return (self.cluster.where / f"{task_id}.starts").read_text().count("x")


def with_resources(arguments: list, resources: str) -> list:
    at = arguments.index("--resources") + 1
    return [*arguments[:at], resources, *arguments[at + 1:]]


def an_agent_restarted_with_less_keeps_its_tasks() -> None:
    with World("less") as w:
        w.launch(one=1.5, two=1.5)
        pids = [w.pid("one"), w.pid("two")]
        w.agent.kill()
        w.agent.reap()
        w.agent.arguments = with_resources(w.agent.arguments, LEAST)
        w.agent.start()
        row = wait_until("the agent is back with less", 10, lambda: next((a for a in w.agents() if a.get("connected") and a["resources"].startswith("cpus:1;")), None))
        check(row.get("overcommitted") and row["used"].startswith("cpus:3;"), f"not shown as overcommitted: {row}")
        check("OVERCOMMITTED" in w.alarms(), f"no alarm: {w.alarms()}")
        check("OVERCOMMITTED" in w.cluster.conclave("agent", "ls").stdout, "agent ls does not say so")
        check([w.pid("one"), w.pid("two")] == pids, "a task was restarted or ended")
        check({task["state"] for task in w.tasks().values()} == {"TASK_RUNNING"}, f"{w.tasks()}")
        for task in ("one", "two"):
            w.framework.call("KILL", {"task_id": {"value": task}})
        wait_until("nothing is overcommitted once they have ended", 10, lambda: "OVERCOMMITTED" not in w.alarms())


def an_agent_that_stays_away_is_forgotten_and_comes_back_as_another() -> None:
    with World("forgotten") as w:
        w.launch(left=1)
        check(w.cluster.conclave("config", "set", "agent_forget_ms", "1000").returncode == 0, "agent_forget_ms cannot be set")
        before = w.agents()[0]["id"]
        w.agent.kill()
        w.agent.reap()
        wait_until("the agent is forgotten", 15, lambda: not w.agents())
        check(w.tasks()["left"]["state"] == "TASK_LOST" and w.tasks()["left"]["completed"], f"{w.tasks()}")
        check(w.pid("left"), "a task that nobody could end has ended")
        w.agent.start()
        now = wait_until("it registers anew", 10, w.agents)[0]
        check(now["id"] != before, f"it is {before} again")
        wait_until("the task that nobody knows is ended", 10, lambda: not w.pid("left"))
        check(w.starts("left") == 1, "the task was started again")


def a_lost_work_directory_does_not_overcommit_the_host() -> None:
    with World("lost") as w:
        w.launch(stray=3)
        pid = wait_until("its process", 30, lambda: w.pid("stray"))      # during an exec it shows no environment
        w.agent.kill()
        w.agent.reap()
        shutil.rmtree(w.agent.dir)
        w.agent.start()
        row = wait_until("a new agent", 10, lambda: next((a for a in w.agents() if a.get("connected")), None))
        check(row["id"].endswith("-S2") and {"cpus:1", "mem:480"} <= set(row["resources"].split(";")), f"it offers what the stray task takes: {row}")
        check(w.pid("stray") == pid, "the task was ended")
        check("strays tasks=1" in w.agent.log.read_text(), "the agent does not say what runs")
        os.kill(int(re.search(r"strays tasks=1 .* pid=(\d+) .*kill -9", w.agent.log.read_text())[1]), signal.SIGKILL)
        wait_until("the advice has ended the task", 30, lambda: not w.pid("stray"))
        wait_until("everything is offered once it has ended", 15,
                   lambda: any(a.get("connected") and {"cpus:4", "mem:512"} <= set(a["resources"].split(";")) for a in w.agents()))


def twin(w: World, *prefix) -> Node:
    """An agent on a copy of the work directory, with an address of its own."""
    host = w.agent.host.rsplit(".", 1)[0] + ".99"
    subprocess.run(["cp", "-a", w.agent.dir, w.cluster.where / "copy"], check=True)       # copytree cannot copy sockets.
    words = [word.replace(w.agent.host, host).replace(str(w.agent.dir), str(w.cluster.where / "copy")) for word in w.agent.arguments]
    node = Node("copy", host, w.cluster.where, [*prefix, *words])
    w.cluster.agents.append(node)
    return node


def a_copied_directory_whose_tasks_run_here_is_not_started() -> None:
    with World("copied") as w:
        w.launch(task=1)
        pid = wait_until("its process", 30, lambda: w.pid("task"))      # during an exec it shows no environment
        copy = twin(w)
        copy.start()
        check(copy.reap() == 4, "it runs, or ended otherwise")
        check(f"is running in {w.agent.dir}/containers/" in copy.log.read_text(), copy.log.read_text())
        check(w.pid("task") == pid and w.tasks()["task"]["state"] == "TASK_RUNNING", "the task was ended")


# Another machine: it sees neither the processes nor the control groups of this one.
ELSEWHERE = ("unshare", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child", "sh", "-c")


def of_two_agents_on_one_directory_the_first_stays() -> None:
    """A machine cloned with its machine id: they took turns, and each had the other's tasks told as failed."""
    with World("cloned") as w:
        w.launch(task=1)
        pid = wait_until("its process", 30, lambda: w.pid("task"))      # during an exec it shows no environment
        copy = twin(w, *ELSEWHERE, 'mount -t tmpfs none /sys/fs/cgroup; exec "$@"', "elsewhere")
        copy.start()
        text = wait_until("the alarm", 15, lambda: w.alarms().get("TWO_AGENTS"))
        check(w.agent.host in text and copy.host in text, f"it does not name both: {text}")
        log = w.cluster.masters[0].log.read_text()
        check(log.count(" agent_here ") == 1 and " agent_away " not in log, "the first one lost its place")
        check(w.pid("task") == pid and w.tasks()["task"]["state"] == "TASK_RUNNING", "the task was ended")
        w.agent.kill(signal.SIGSTOP)    # one that does not answer gives its place up, and does not get it back
        wait_until("the other one is taken", 20, lambda: any(copy.host in a["http"] for a in w.agents()))
        w.agent.kill(signal.SIGCONT)
        wait_until("the first one is refused", 15, lambda: "another agent uses the same work directory: stop one of them" in w.agent.log.read_text())
        copy.kill()


def a_directory_of_another_machine_is_taken_over_only_when_told() -> None:
    with World("machine") as w:
        w.agent.kill(signal.SIGTERM)
        w.agent.reap()
        machine = w.cluster.where / "machine-id"
        machine.write_text("0123456789abcdef0123456789abcdef\n")
        words = [*ELSEWHERE, f'mount --bind {machine} /etc/machine-id; exec "$@"', "elsewhere", *w.agent.arguments]
        before = w.agents()[0]["id"]
        w.agent.arguments = words
        w.agent.start()
        check(w.agent.reap() == 4, "it was started on the directory of another machine")
        check("--adopt" in w.agent.log.read_text(), "the way out is not named")
        w.agent.arguments = [*words, "--adopt"]
        w.agent.start()
        wait_until("it is back", 10, lambda: any(a.get("connected") and a["id"] == before for a in w.agents()))
        w.agent.kill()


CLAIMS = [an_agent_restarted_with_less_keeps_its_tasks, an_agent_that_stays_away_is_forgotten_and_comes_back_as_another,
          a_lost_work_directory_does_not_overcommit_the_host, a_copied_directory_whose_tasks_run_here_is_not_started,
          of_two_agents_on_one_directory_the_first_stays, a_directory_of_another_machine_is_taken_over_only_when_told]

if __name__ == "__main__":
    need_root("identity", "namespaces")
    shutil.rmtree(WHERE, ignore_errors=True)
    chosen = [claim for claim in CLAIMS if not sys.argv[1:] or claim.__name__ in sys.argv[1:]]
    failures = run([(claim.__name__.replace("_", " "), claim) for claim in chosen])
    if not failures:
        shutil.rmtree(WHERE, ignore_errors=True)
    sys.exit(failures)
