# SPDX-License-Identifier: Apache-2.0
"""A load that asks nothing of its caller: short tasks one after another through whatever leader there is, each followed to
its end. finish() says what became of them."""
import http.client
import threading
import time

from claims import check
from scheduler_api import Session, task_info

ENDS = ("TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_LOST", "TASK_ERROR", "TASK_DROPPED", "TASK_GONE")


class ShortTasks(threading.Thread):
    """Subscribes with a long failover timeout and comes back to every new leader. `accepted` are the tasks whose ACCEPT was
    answered 202, `ended` the terminal states that were told, by task. A refusal (its offers went with their leader) is told once,
    without an acknowledgement, and may be lost with the stream: then a reconciliation says LOST, and no agent has ever seen the task."""

    def __init__(self, cluster, name: str = "short", batch: int = 10):
        super().__init__(daemon=True)
        self.cluster, self.name, self.batch = cluster, name, batch
        self.session, self.number, self.connections = Session(name), 0, 0
        self.accepted, self.ended = set(), {}
        self.closing, self.stopped = threading.Event(), threading.Event()
        self.problem = None

    def _subscribe(self) -> None:
        leader = self.cluster.likely_leader()
        if not leader:
            raise OSError("no leader")
        self.session.subscribe(leader.host, timeout=5)
        self.connections += 1

    def _launch(self, offer: dict) -> None:
        tasks, left = [], {r["name"]: r["scalar"]["value"] for r in offer["resources"] if r["type"] == "SCALAR"}
        for _ in range(min(self.batch, int(left.get("cpus", 0) * 10 + 0.5), int(left.get("mem", 0) / 32))):
            self.number += 1
            tasks.append(task_info(offer, f"{self.name}-{self.number}"))
        if not tasks:
            self.session.decline(offer)
        elif self.session.accept(offer, *tasks) == 202:
            self.accepted.update(task["task_id"]["value"] for task in tasks)

    def _event(self, event: dict) -> None:
        if event["type"] == "OFFERS":
            for offer in event["offers"]["offers"]:
                if self.closing.is_set():
                    self.session.decline(offer, refuse=600)
                else:
                    self._launch(offer)
        elif event["type"] == "UPDATE":
            status = event["update"]["status"]
            if status["state"] in ENDS:
                self.ended.setdefault(status["task_id"]["value"], []).append(status["state"])
            self.session.acknowledge(status)

    def run(self) -> None:
        while not self.stopped.is_set():
            try:
                self._subscribe()
                while not self.stopped.is_set():
                    event = self.session.read()
                    if not event:
                        break
                    self._event(event)
            except (OSError, EOFError, http.client.HTTPException, ValueError) as problem:
                self.problem = problem      # of the last leader: the next one takes it up
                time.sleep(0.05)
            finally:
                self.session.close()

    def open_tasks(self) -> set:
        return self.accepted - set(self.ended)

    def finish(self, seconds: float = 30, rescinds: bool = False) -> None:
        """Launches no more and waits for the end of what runs; then every accepted task must have finished.
        `rescinds`: services take offers back all the time, so any number of launches may come too late and be refused."""
        self.closing.set()
        end = time.monotonic() + seconds
        while self.open_tasks() and time.monotonic() < end:
            time.sleep(1)
            tasks = [{"task_id": {"value": task}} for task in sorted(self.open_tasks())]
            try:
                if tasks:
                    self.session.call("RECONCILE", {"tasks": tasks})
            except (OSError, http.client.HTTPException) as problem:
                self.problem = problem
        self.stopped.set()
        check(not self.open_tasks(), f"{len(self.open_tasks())} of {len(self.accepted)} accepted tasks never ended ({self.problem})")
        seen = {directory.name for agent in self.cluster.agents for directory in agent.dir.glob("containers/*/*/tasks/*")}
        refused = {task for task in self.accepted if set(self.ended[task]) == {"TASK_LOST"} and task not in seen}
        check(rescinds or len(refused) * 10 <= len(self.accepted), f"{len(refused)} of {len(self.accepted)} were refused")
        wrong = {task: states for task, states in self.ended.items()
                 if task in self.accepted - refused and set(states) != {"TASK_FINISHED"}}
        check(not wrong, f"accepted tasks ended as {wrong}")
