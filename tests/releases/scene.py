# SPDX-License-Identifier: Apache-2.0
"""A cluster with some of everything, as a release can make it: services, jobs, a volume, users, a framework and its tasks."""
import json
import pathlib
import shutil
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import wait_until  # noqa: E402
from enclosed import enclose  # noqa: E402
from framework import Framework  # noqa: E402
from images import private_run_directory  # noqa: E402
from scene_level_2 import level_2_fill  # noqa: E402
from scene_level_3 import LONG_LEASE, level_3_fill  # noqa: E402
from scene_level_4 import level_4_fill  # noqa: E402
from scene_level_5 import level_5_fill  # noqa: E402
from secured import SecuredCluster  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
SLEEP = "exec sleep 100000"


def enclose_with_bridges() -> None:
    """As enclose(), for a cluster whose agents make networks for images."""
    enclose()
    private_run_directory()


def ask(cluster: SecuredCluster, *arguments: str):
    return json.loads(cluster.must(*arguments, "-o", "json"))


def tasks(cluster: SecuredCluster, state: str = "TASK_RUNNING") -> list:
    return [task for task in ask(cluster, "task", "ls", "--all", "--limit", "100000") if task["state"] == state]


def services_start(cluster: SecuredCluster, while_healthy=None) -> None:
    cluster.must("run", "--name", "web", "--wait", "60s", "--count", "2", "-p", "http", "-e", "COLOUR=red", "--label", "tier=front",
                 "--health-cmd", "true", "--health-interval", "200ms", "--drain", "0s", "--set", "deploy.update_config.monitor=0s",
                 f"env; {SLEEP}")
    cluster.must("update", "web", "--wait", "60s", "-e", "COLOUR=blue")
    cluster.must("run", "--name", "db", "--wait", "60s", "-v", "data:/mnt", f"echo row >>/mnt/rows; cat /mnt/rows; {SLEEP}")
    if while_healthy:
        while_healthy(cluster)
    cluster.must("run", "--name", "huge", "-d", "--cpus", "1000", SLEEP)
    cluster.must("job", "run", "--name", "nightly", "--cron", "0 3 29 2 *", "--zone", "UTC", "env")
    cluster.must("job", "run", "nightly")
    wait_until("the job's run", 60, lambda: tasks(cluster, "TASK_FINISHED"), pause=0.1)


def framework_start(cluster: SecuredCluster) -> Framework:
    """A framework with a task that runs, one that has finished and one that has failed. It stays connected, and holds no offer."""
    labels = {"labels": [{"key": "team", "value": "data"}]}
    framework = Framework(cluster.leading().host, "batch", checkpoint=True, labels=labels, webui_url="http://batch.example")
    ports = {"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": 31999, "end": 31999}]}}
    amounts = [{"name": name, "type": "SCALAR", "scalar": {"value": value}} for name, value in (("cpus", 0.1), ("mem", 32))]
    framework.run("stays", f"env; {SLEEP}", {"labels": labels, "resources": [*amounts, ports]})
    for task, command, end in ("ends", "sleep 0.2", "TASK_FINISHED"), ("fails", "sleep 0.2; exit 3", "TASK_FAILED"):
        framework.run(task, command)
        framework.update(task, end)

    def decline() -> None:
        try:
            while True:
                framework.decline(framework.offer(timeout=3600), refuse=3600)
        except (OSError, EOFError, ValueError, AssertionError):     # the cluster has ended
            return
    threading.Thread(target=decline, daemon=True).start()
    return framework


def fill(cluster: SecuredCluster, lease: str = LONG_LEASE, while_healthy=None) -> Framework:
    """Calls `while_healthy` with the cluster before it deploys a service that fits on no machine."""
    cluster.must("user", "add", "ada", "view", "run * as nobody", "--expires", "3650d")
    cluster.must("join-token", "create", "--agent")
    cluster.must("config", "set", "history_tasks", "5000")
    services_start(cluster, while_healthy)
    if cluster.status()["level"] >= 2:
        level_2_fill(cluster)
    if cluster.status()["level"] >= 3:
        level_3_fill(cluster, lease)
    if cluster.status()["level"] >= 4:
        level_4_fill(cluster)
    if cluster.status()["level"] >= 5:
        level_5_fill(cluster)
    return framework_start(cluster)


def finish(cluster: SecuredCluster, status: int) -> int:
    """Ends a cluster, whose directory stays if the test has failed."""
    if status:
        print(cluster.tails())
    cluster.stop()
    if status == 0:
        shutil.rmtree(cluster.where)
    return status
