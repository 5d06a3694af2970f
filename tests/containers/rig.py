# SPDX-License-Identifier: Apache-2.0
"""What the tests of containers share: one master and one agent in namespaces of their own, and ways to run a task there."""
import itertools
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run_on  # noqa: E402
from cluster import TOP, Cluster  # noqa: E402
from enclosed import enclose  # noqa: E402
from framework import Framework  # noqa: E402
from images import private_run_directory, tool  # noqa: E402
from scheduler_api import task_info  # noqa: E402

ENDS = ("TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_ERROR", "TASK_LOST")
PATIENCE = 120
WHERE = pathlib.Path("/run/test")       # a short path that every user can reach; the files lie in build/


def docker(image: str, *parameters: str, volumes: tuple = (), **fields) -> dict:
    """A ContainerInfo. Each parameter is KEY=VALUE."""
    pairs = [dict(zip(("key", "value"), one.split("=", 1))) for one in parameters]
    return {"type": "DOCKER", "docker": {"image": image, "parameters": pairs, **fields}, "volumes": volumes}


def plain(**fields) -> dict:
    return {"type": "MESOS", **fields}


def volume(source, target: str, mode: str = "RW") -> dict:
    return {"host_path": str(source), "container_path": target, "mode": mode}


def network_inventory() -> list:
    """Interfaces, addresses and NAT rules that belong to single containers."""
    shared = ("CNI-HOSTPORT", "-P ", "conclave0")
    rules = [line for line in tool("iptables", "-t", "nat", "-S").splitlines() if "CNI-DN" in line or not any(word in line for word in shared)]
    leases = [str(path) for path in pathlib.Path("/run").glob("conclave-bridge/*/[0-9]*")]
    return rules + leases + tool("ip", "-o", "link", "show", "type", "veth").splitlines()


def gpus_of(holders: list) -> float:
    return sum(one["scalar"]["value"] for holder in holders for one in holder["resources"] if one["name"] == "gpus")


class Tasks:
    """The base of a class of claims."""

    numbers = itertools.count()

    def __init__(self, cluster: Cluster, framework: Framework = None):
        self.cluster, self.agent = cluster, cluster.agents[0]
        self.framework = framework or Framework(cluster.leading().host, failover_timeout=3600)

    def info(self, command, container: dict = None, port: int = 0, more: dict = None, **scalars) -> dict:
        """A TaskInfo without its agent. `command` is a line or a CommandInfo."""
        info = task_info({"agent_id": None}, f"t{next(self.numbers)}", command, {"container": container, **(more or {})}, **scalars)
        if isinstance(command, dict):
            info["command"] = command
        if port:
            info["resources"].append({"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": port, "end": port}]}})
        return info

    def all_offers(self) -> list:
        """Collects offers until one has the last port, which no task uses: that offer has all that is left of the agent."""
        offers = []
        while not any(span["end"] == 31999 for offer in offers for one in offer["resources"] for span in one.get("ranges", {}).get("range", [])):
            offers.append(self.framework.offer(PATIENCE))
        offers, self.framework.offers = offers + self.framework.offers, []
        return offers

    def launch_all(self, infos: list) -> list:
        offers = self.all_offers()
        while gpus_of(offers) < gpus_of(infos):     # What an ended task has freed may come in a later offer.
            offers.append(self.framework.offer(PATIENCE))
        equal(self.framework.accept(offers, *({**info, "agent_id": offers[0]["agent_id"]} for info in infos)), 202)
        return [info["name"] for info in infos]

    def launch(self, *arguments, **more) -> str:
        return self.launch_all([self.info(*arguments, **more)])[0]

    def until(self, task: str, *states: str) -> dict:
        """The task's next update in one of the states. Without states it is the task's end."""
        status = self.framework.update(task, *states, *ENDS, timeout=PATIENCE)
        if states and status["state"] not in states:
            raise AssertionError(f"{status['state']}: {status.get('message')}\n{self.file(task, 'stderr')}")
        return status

    def ends(self, tasks: list) -> list:
        found = {}
        while len(found) < len(tasks):
            status = self.framework.next("UPDATE", PATIENCE)["status"]
            self.framework.acknowledge(status)
            if status["state"] in ENDS and status["task_id"]["value"] in tasks:
                found[status["task_id"]["value"]] = status
        return [found[task] for task in tasks]

    def sandbox(self, task: str) -> pathlib.Path:
        return next(self.agent.dir.glob(f"containers/*/*/tasks/{task}/sandbox"), pathlib.Path("/nowhere"))

    def file(self, task: str, name: str = "stdout") -> str:
        path = self.sandbox(task) / name
        return path.read_text() if path.exists() else ""

    def output(self, *arguments, **more) -> str:
        """The words that a task prints. It must succeed."""
        task = self.launch(*arguments, **more)
        self.until(task, "TASK_FINISHED")
        return " ".join(self.file(task).split())

    def fails(self, words: str, *arguments, state: str = "TASK_FAILED", **more) -> dict:
        beside = [self.info("true")] if state == "TASK_ERROR" else []       # An ACCEPT that launches nothing delays the next offer.
        status = self.until(self.launch_all([self.info(*arguments, **more), *beside])[0], state)
        check(words in status["message"], f"{status['message']!r} lacks {words!r}")
        return status

    def kill(self, task: str) -> dict:
        self.framework.must("KILL", {"task_id": {"value": task}})
        return self.until(task, "TASK_KILLED")

    def restart_agent(self, *flags: str, before: tuple = ()) -> None:
        """Kills the agent, and starts it once with further flags and with words before its command line."""
        usual = self.agent.arguments
        self.agent.kill()
        self.agent.reap()
        self.agent.arguments = [*before, *usual, *flags]
        self.agent.start()
        self.agent.arguments = usual
        self.framework.close()      # The offers of before end with the stream.
        self.framework.offers = []
        self.framework.subscribe(self.cluster.leading().host)


def enter(name: str) -> None:
    """Enters the test's namespaces, where WHERE is an empty directory."""
    need_root(name, "containers")
    enclose()
    real = TOP / "build" / f"{name}-run"
    shutil.rmtree(real, ignore_errors=True)
    real.mkdir(parents=True)
    private_run_directory()
    WHERE.mkdir()
    tool("mount", "--bind", real, WHERE)


def main(claims: type, *flags: str, kind: type = Cluster) -> None:
    """Runs the claims, or those whose names hold the first argument, with an agent that has these flags."""
    enter(pathlib.Path(sys.argv[0]).stem)
    chosen = {name: claim for name, claim in vars(claims).items() if name[0] != "_" and "".join(sys.argv[1:2]) in name}
    cluster = kind(WHERE / "c", masters=1, agents=1, resources="cpus:64;mem:32768;disk:8192;ports:[31000-31999]")
    cluster.agents[0].arguments += flags
    sys.exit(run_on(cluster, type("Chosen", (claims,), chosen)))
