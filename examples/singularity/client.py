# SPDX-License-Identifier: Apache-2.0
"""Starts Singularity on a dev cluster, and speaks its REST API."""
import json

import jvm
from claims import check
from cluster import request
from packages import EXAMPLES, PACKAGES


class Singularity:
    def __init__(self, cluster, role: str = "*"):
        self.cluster = cluster
        secret = cluster.add_principal("singularity", f"run {role} as {cluster.user}", "view") if cluster.access else ""
        start = ["bash", EXAMPLES / "singularity" / "start.sh"]
        cluster.spawn("zookeeper", [*start, "zookeeper"], PACKAGES=str(PACKAGES))
        cluster.spawn("singularity", [*start, "scheduler"], PACKAGES=str(PACKAGES), SECRET=secret, ROLE=role)
        cluster.wait("Singularity is up at http://127.0.0.1:7099/singularity",
                     lambda: self._subscriptions() and len(self.ask("agents")) == 3)

    def _subscriptions(self) -> int:
        """How often Singularity has subscribed and then read the leader's state."""
        return (self.cluster.where / "singularity.out").read_text(errors="replace").count("Finished startup after")

    def ask(self, path: str, body: dict = None):
        """Sends a POST if there is a body, and otherwise a GET."""
        status, _, answer = request("127.0.0.1:7099", "GET" if body is None else "POST", f"/singularity/api/{path}",
                                    None if body is None else json.dumps(body), timeout=120)
        if status >= 300:
            raise ValueError(f"Singularity answered {path} with {status}: {answer[:300]}")
        return json.loads(answer or "null")

    def deploy(self, name: str, command: str, memory_mb: int, settings: dict, ports: int = 0, env: dict = None, **more) -> None:
        """`settings` are fields of Singularity's request, and `more` those of its deploy."""
        self.ask("requests", {"id": name, **settings})
        self.ask("deploys", {"deploy": {
            "requestId": name, "id": "v1", "command": command, **more,
            "env": {"JAVA_HOME": jvm.JAVA_HOME, "PACKAGES": str(PACKAGES), **(env or {})},
            "resources": {"cpus": 1, "memoryMb": memory_mb, "numPorts": ports}}})

    def deploy_workers(self, name: str, command: str, memory_mb: int, count: int, **env: str) -> list:
        """Runs a command on `count` different agents, and returns their addresses."""
        self.deploy(name, command, memory_mb, {"requestType": "WORKER", "instances": count, "agentPlacement": "SEPARATE"}, env=env)
        return sorted(task["offers"][0]["hostname"] for task in self.healthy(name, count))

    def healthy(self, name: str, count: int) -> list:
        """Waits until the deploy has succeeded and so many tasks are healthy, and returns them."""
        def look():
            ids = self.ask(f"tasks/ids/request/{name}")["healthy"]
            return len(ids) == count and not self.ask("deploys/pending") and ids
        return [self.ask(f"tasks/task/{one['id']}") for one in self.cluster.wait(f"{name}: {count} healthy", look)]

    def kill_leader(self) -> None:
        """Kills Conclave's leader, and waits until Singularity has found the next one."""
        before, tasks = self._subscriptions(), self._active()
        self.cluster.kill_leader()
        self.cluster.wait("Singularity is connected to the new leader", lambda: self._subscriptions() > before)
        self.cluster.restart_killed()
        check(self._active() == tasks, "Singularity has other tasks than before the failover")

    def _active(self) -> set:
        return {task["taskId"]["id"] for task in self.ask("tasks/active")}
