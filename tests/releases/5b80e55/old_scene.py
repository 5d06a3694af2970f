# SPDX-License-Identifier: Apache-2.0
"""A cluster of the real 5b80e55 with every kind of record that it can have, brought to a stop as for a conversion."""
import json
import os
import pathlib
import signal
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parents[1] / "lib"))
from certificates import Certificates  # noqa: E402
from claims import check, equal  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import scalar, task_info  # noqa: E402

KEPT = HERE / "files.tar.xz"
SLEEP = "exec sleep 100000"
ODD_ID = "naïve task%"
FILES = "echo out; mkdir -m 700 dir; echo data >dir/file; ln dir/file hard; ln -s /nowhere link; truncate -s 1M hole"


def call(program: str, *words, cwd=None) -> subprocess.CompletedProcess:
    return subprocess.run([program, *map(str, words)], cwd=cwd, capture_output=True, text=True, timeout=300, check=False,
                          stdin=subprocess.DEVNULL)


def must(program: str, *words, cwd=None) -> str:
    done = call(program, *words, cwd=cwd)
    check(done.returncode == 0, f"{done}")
    return done.stdout


def ask(program: str, *words, cwd=None):
    return json.loads(must(program, *words, "-o", "json", cwd=cwd))


def cluster_make(old: str, where: pathlib.Path, masters: int, tls: bool = False, flags: tuple = (), net: str = "") -> Cluster:
    cluster = Cluster(where, masters=masters, agents=3, master_flags=flags, net=net,
                      resources="cpus:64;mem:65536;disk:8192;ports:[31000-31499,31600-31999]")
    certificates = Certificates(old, where / "old-tls", cluster.cluster_id) if tls else None
    for number, node in enumerate(cluster.masters + cluster.agents, 1):
        node.arguments = [old, *(word for word in node.arguments[1:] if word != "--open")]
        if tls:
            node.arguments += certificates.master(number) if node in cluster.masters else certificates.agent()
    for agent in cluster.agents:
        agent.arguments += ["--attributes", "rack:r1"]
    return cluster


def holds(offer: dict, tasks: int) -> bool:
    amounts = {resource["name"]: resource["scalar"]["value"] for resource in offer["resources"] if "scalar" in resource}
    return amounts.get("cpus", 0) >= tasks / 4 and amounts.get("mem", 0) >= tasks * 64


class Placing(Framework):
    """A framework that chooses the agent."""

    def launch(self, host: str, *tasks: tuple) -> None:
        """Each task is (id, command) or (id, command, further fields)."""
        self.must("REVIVE")
        while (offer := self.offer(60))["hostname"] != host or not holds(offer, len(tasks)):
            self.decline(offer, refuse=0 if offer["hostname"] == host else 3600)     # what one task has left joins the rest again
        infos = [task_info(offer, *task) for task in tasks]
        for resource in (resource for info in infos for resource in info["resources"] if "roles" in self.info):
            resource["allocation_info"] = offer["allocation_info"]
        equal(self.accept(offer, *infos, refuse=3600), 202, "ACCEPT")

    def reach(self, state: str, *ids: str) -> None:
        waiting = set(ids)
        while waiting:
            status = self.next("UPDATE", 120)["status"]
            self.acknowledge(status)
            if status["state"] == state:
                waiting.discard(status["task_id"]["value"])


def batch_fill(host: str, live: int, ended: int, bulky: int) -> str:
    labels = {"labels": [{"key": "team", "value": "data"}]}
    batch = Placing(host, "batch", failover_timeout=86400, checkpoint=True, labels=labels, principal="ada", roles=["eng/batch", "ops"],
                    capabilities=[{"type": "MULTI_ROLE"}, {"type": "PARTITION_AWARE"}])
    ports = {"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": 31000, "end": 31002}, {"begin": 31999, "end": 31999}]}}
    batch.launch("a1", ("stays", f"{FILES}; {SLEEP}", {"labels": labels, "resources": [scalar("cpus", 0.25), scalar("mem", 48),
                                                                                       scalar("disk", 7), ports]}),
                 ("polite", "trap 'exit 0' TERM; sleep 100000 & wait"), ("stubborn", f"trap '' TERM; {SLEEP}"),
                 ("dying", f"trap '' TERM; touch armed; {SLEEP}"), ("killed", SLEEP), ("unseen", "until [ -e go ]; do sleep 0.1; done; exit 7"))
    batch.reach("TASK_RUNNING", "stays", "polite", "stubborn", "dying", "killed", "unseen")
    batch.must("KILL", {"task_id": {"value": "killed"}})
    batch.reach("TASK_KILLED", "killed")
    for task, command, end in (ODD_ID, FILES, "TASK_FINISHED"), ("again", "exit 3", "TASK_FAILED"), ("again", "true", "TASK_FINISHED"):
        batch.launch("a1", (task, command))
        batch.reach(end, task)
    batch.launch("a1", ("refused", "true", {"kill_policy": {"grace_period": {"nanoseconds": -1}}}))
    batch.reach("TASK_ERROR", "refused")
    batch.launch("a3", ("away", SLEEP))
    batch.reach("TASK_RUNNING", "away")
    for kind, count, command, state in ("ended", ended, "echo $$", "TASK_FINISHED"), ("live", live, SLEEP, "TASK_RUNNING"):
        for first in range(0, count, 50):
            ids = [f"{kind}-{i}" for i in range(first, min(count, first + 50))]
            batch.launch(f"a{1 + first // 50 % 2}", *((one, command) for one in ids))
            batch.reach(state, *ids)
    for first in range(0, bulky, 10):       # each takes 30 kB of the history
        ids = [f"bulky-{i}" for i in range(first, first + 10)]
        batch.launch(f"a{1 + first // 10 % 2}", *((one, "true", {"labels": {"labels": [{"key": one, "value": "v" * 30000}]}}) for one in ids))
        batch.reach("TASK_FINISHED", *ids)
    batch.must("KILL", {"task_id": {"value": "dying"}, "kill_policy": {"grace_period": {"nanoseconds": 86400 * 10**9}}})
    batch.launch("a2", ("unacknowledged", "true"))
    batch.update("unacknowledged", "TASK_RUNNING")
    batch.update("unacknowledged", "TASK_FINISHED", ack=False)
    batch.must("SUPPRESS", {"roles": ["ops"]})
    batch.close()
    return batch.id


def sandbox(work: pathlib.Path, task: str) -> pathlib.Path:
    return next(work.glob(f"tasks/*/{task}/*/sandbox"))


def fill_and_stop(old: str, cluster: Cluster, live: int = 0, ended: int = 0, bulky: int = 0, meanwhile=None) -> None:
    """Afterwards `where` has a back-up and an export. Agents and masters are stopped, and the tasks run on."""
    cluster.start()
    cluster.ready(60)
    host, (a1, a2, a3) = cluster.leading().host, cluster.agents
    operator = ("--master", cluster.http)
    must(old, "config", "set", "history_tasks", "5000", *operator)
    with Placing(host, "removed", role="gone/long") as removed:
        removed.launch("a1", ("first", "echo first"))
        removed.reach("TASK_FINISHED", "first")
    batch_fill(host, live, ended, bulky)
    plain = Placing(host, "plain", failover_timeout=86400)
    plain.launch("a3", ("lost", SLEEP))
    plain.reach("TASK_RUNNING", "lost")
    a3.kill()
    must(old, "config", "set", "agent_timeout_ms", "5000", *operator)
    plain.reach("TASK_LOST", "lost")
    must(old, "config", "set", "agent_timeout_ms", "600000", *operator)
    if meanwhile:
        meanwhile()
    a2.kill(signal.SIGSTOP)
    plain.launch("a2", ("staged", "echo staged"))
    wait_until("the launch is in the log", 30, lambda: call(old, "state", "show", "task", "staged", *operator).returncode == 0, pause=0.1)
    for agent in cluster.agents:
        agent.kill()
        agent.reap()
    (sandbox(a1.dir, "unseen") / "go").touch()
    wait_until("the end that no agent sees", 30, (sandbox(a1.dir, "unseen").parent / "exit").exists)
    must(old, "snapshot", "save", cluster.where / "backup", *operator)
    must(old, "log", "export", cluster.where / "export", *operator)
    os.symlink(cluster.leading().name, cluster.where / "leader")
    for master in cluster.masters:
        master.kill()
    for master in cluster.masters:
        master.reap()
    plain.close()


# What today's program must print as the old one did, for an export and for a directory.
READINGS = [f"log {line} {source}" for source in ("--export export", "--data-dir leader")
            for line in ("ls --limit 1000000", "grep task", "grep cpus", "ls --task polite", "ls --type agent_register,task_kill", "ls --agent #1 --limit 1000000",
                         "ls --framework #2 --limit 1000000", "show 1", "show 3")]


def told_by(old: str, where: pathlib.Path, readings: list = READINGS) -> dict:
    saved = ask(old, "snapshot", "inspect", "backup", cwd=where)
    return {"backup": ask(old, "state", "show", "--data-dir", "leader", "--index", saved["index"], cwd=where),
            "directory": ask(old, "state", "show", "--data-dir", "leader", cwd=where), "cluster_id": saved["cluster_id"],
            "readings": {line: must(old, *line.split(), "-o", "jsonl", cwd=where) for line in readings}}
