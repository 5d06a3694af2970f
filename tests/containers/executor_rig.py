# SPDX-License-Identifier: Apache-2.0
"""What the tests of executors and task groups share."""
import json

from rig import ENDS, PATIENCE, Tasks
from claims import check, equal
from cluster import request, wait_until
from executor_api import Executor, executor_info
from framework import Framework

LONG_GRACE = {"kill_policy": {"grace_period": {"nanoseconds": 600 * 10 ** 9}}}


class Ledger(Framework):
    """Keeps all events, so that a test can ask for them in any order."""

    def __init__(self, *arguments, **info):
        self.events, self.acknowledges = [], True
        super().__init__(*arguments, failover_timeout=3600, **info)

    def read(self, timeout: float = PATIENCE) -> dict:
        event = super().read(timeout)
        if event.get("type") == "UPDATE" and self.acknowledges:
            self.acknowledge(event["update"]["status"])
        if event not in self.events:
            self.events.append(event)
        return event

    def statuses(self, task: str) -> list:
        return [one["update"]["status"] for one in self.events if "update" in one and one["update"]["status"]["task_id"]["value"] == task]

    def wait(self, find):
        while not (found := find()):
            self.event("UPDATE", "FAILURE", "MESSAGE", timeout=PATIENCE)
        return found[0]

    def of_executor(self, kind: str, name: str) -> dict:
        return self.wait(lambda: [one[kind] for one in self.events if one.get(kind, {}).get("executor_id") == {"value": name}])


class Executors(Tasks):
    def __init__(self, cluster, framework: Ledger = None):
        super().__init__(cluster, framework or Ledger(cluster.leading().host))

    def until(self, task: str, *states: str) -> dict:
        status = self.framework.wait(lambda: [one for one in self.framework.statuses(task) if one["state"] in (*states, *ENDS)])
        check(not states or status["state"] in states, f"{status}\n{self.file(task, 'stderr')}")
        return status

    def states(self, task: str) -> list:
        self.until(task)
        return [one["state"].removeprefix("TASK_") for one in self.framework.statuses(task)]

    def task_of(self, executor: dict, **scalars) -> dict:
        return self.info("", more={"command": None, "executor": executor}, **scalars)

    def launch_group(self, executor: dict, *infos: dict) -> list:
        offers = self.all_offers()
        tasks = [{**info, "agent_id": offers[0]["agent_id"]} for info in infos]
        self.framework.must("ACCEPT", {"offer_ids": [one["id"] for one in offers], "filters": {"refuse_seconds": 0}, "operations": [
            {"type": "LAUNCH_GROUP", "launch_group": {"executor": executor, "task_group": {"tasks": tasks}}}]})
        return [info["name"] for info in infos]

    def executor(self, name: str) -> Executor:
        wait_until(f"the executor {name} runs", PATIENCE, lambda: self.file(f"executor%2F*%2F{name}", "env"))
        return Executor(self.sandbox(f"executor%2F*%2F{name}"))

    def start(self, name: str, count: int = 1, task: dict = None, **more) -> tuple:
        """Returns a subscribed executor, and its running tasks."""
        tasks = self.launch_all([self.task_of(executor_info(name, **more)) | (task or {}) for _ in range(count)])
        executor = self.executor(name)
        executor.subscribe()
        equal([executor.next("LAUNCH")["task"]["name"] for _ in tasks], tasks)
        for one in tasks:
            executor.report(one, "TASK_RUNNING")
            self.until(one, "TASK_RUNNING")
        return executor, *tasks

    def state(self) -> dict:
        return json.loads(request(self.cluster.leading().host, "GET", "/state", timeout=60)[2])

    def tell(self, kind: str, name: str, **more) -> None:
        self.framework.must(kind, {"agent_id": {"value": self.state()["slaves"][0]["id"]}, "executor_id": {"value": name}, **more})

    def exit_of(self, name: str) -> int:
        return self.framework.of_executor("failure", name)["status"]

    def uses(self, cpus: float) -> None:
        wait_until(f"{cpus} cpus are used", PATIENCE, lambda: self.state()["slaves"][0]["used_resources"]["cpus"] == cpus, 0.1)

    def restart_agent(self, *flags: str, before: tuple = ()) -> None:
        super().restart_agent(*flags, before=before)
        self.framework.offers = self.framework.next("OFFERS", PATIENCE)["offers"]      # The agent is back.
