# SPDX-License-Identifier: Apache-2.0
"""Executors on the libraries of others, through two kills of the leader and one of the agent; and mesos-go's msh.

The executor of mesos-go is its own example. No release of pymesos includes its example, so the test takes pymesos.subprocess.executor and
a small one of ours whose tasks end at once. msh exits when its leader dies, so a successor takes its framework over, and must hear of one
end of its task."""
import fcntl
import functools
import getpass
import json
import pathlib
import pickle
import socket
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))
from claims import equal  # noqa: E402
from cluster import BINARY, HTTP, Cluster, request, wait_until  # noqa: E402
from executor_api import encoded, executor_info  # noqa: E402
from executor_rig import Executors, Ledger  # noqa: E402
from inside import Terminal  # noqa: E402
from operator_tools import HERE, INSTALLED, PYTHON, WAIT_S, ToolRound  # noqa: E402

BATCH = 20


def restart(node) -> None:
    node.kill()
    node.reap()
    node.start()


def kill_leader(rig: Executors) -> None:
    restart(rig.cluster.leading())
    rig.cluster.ready(WAIT_S)
    rig.framework.offers = []
    rig.framework.subscribe(rig.cluster.leading().host)


def kill_agent(rig: Executors) -> None:
    """These executors do not repeat an update that fails. So the agent dies when it has all updates, and none is acknowledged."""
    rig.uses(0.5)
    rig.restart_agent()


def executor_check(command: str, cluster: Cluster) -> dict:
    rig, tasks = Executors(cluster, Ledger(cluster.leading().host, user=getpass.getuser())), []
    info = executor_info("theirs", f"echo started; exec {command}")
    for fault in kill_leader, kill_agent, kill_leader:
        tasks += rig.launch_all([rig.task_of(info) for _ in range(BATCH)])
        fault(rig)
        equal([rig.states(task) for task in tasks], [["RUNNING", "FINISHED"]] * len(tasks), rig.file("executor*", "stderr"))
    rig.tell("SHUTDOWN", "theirs")
    equal(rig.exit_of("theirs"), 0, "the executor's exit")
    lines = [line for path in rig.agent.dir.glob("containers/*/*/tasks/*/sandbox/stdout") for line in path.read_text().splitlines()]
    equal((lines.count("started"), len(lines)), (1, len(set(lines))), "starts of the executor, and lines of its ledger")
    rig.uses(0)
    return {"kills": 2, "tasks": len(tasks), "finished": len(tasks)}


def pymesos_subprocess_check(cluster: Cluster) -> dict:
    """pymesos' own executor runs a process for each task. All of them wait at a gate until the faults are over."""
    rig, tasks = Executors(cluster, Ledger(cluster.leading().host, user=getpass.getuser())), []
    info = executor_info("theirs", f"echo started; exec {PYTHON} -m pymesos.subprocess.executor", shutdown_grace_period={"nanoseconds": 0})
    ledger = cluster.where / "ledger"
    ledger.touch()
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as streams, open(cluster.where / "gate", "w", encoding="ascii") as gate:
        def task_of(number: int) -> dict:
            order = {"a": [["sh", "-c", f"echo {number} >>{ledger}; exec flock -s {gate.name} true"]], "kw": {},
                     "hostname": "127.0.0.1", "handlers": [streams.getsockname()[1]] * 3}
            return rig.task_of(info, cpus=0.01) | {"name": str(number), "task_id": {"value": str(number)}, "data": encoded(pickle.dumps(order))}
        fcntl.flock(gate, fcntl.LOCK_EX)
        for fault in kill_leader, Executors.restart_agent, kill_leader:
            tasks += rig.launch_all([task_of(len(tasks) + n) for n in range(BATCH)])
            for task in tasks:
                rig.until(task, "TASK_RUNNING")
            wait_until("the processes run", WAIT_S, lambda: len(ledger.read_text().split()) >= len(tasks))
            fault(rig)
    equal([rig.states(task) for task in tasks], [["RUNNING", "FINISHED"]] * len(tasks), rig.file("executor*", "stderr")[-2000:])
    equal((sorted(ledger.read_text().split()), rig.file("executor*")), (sorted(tasks), "started\n"), "starts of the tasks and the executor")
    rig.tell("SHUTDOWN", "theirs")
    rig.uses(0)
    return {"kills": 2, "tasks": len(tasks), "finished": len(tasks)}


def msh_failover_check(flags: tuple, cluster: Cluster) -> dict:
    """msh never subscribes again, so it exits with the first leader. A successor with its framework's id hears of its task."""
    leader, user = cluster.leading(), getpass.getuser()
    ledgers = functools.partial(cluster.agents[0].dir.glob, "containers/*/*/tasks/*/sandbox/ledger")
    msh = subprocess.Popen([INSTALLED / "bin" / "msh", "-silent", "-master", f"{leader.host}:{HTTP}", "-user", user, *flags,
                            "sh", "-c", "echo started >> ledger; until [ -e go ]; do sleep .1; done; echo ended >> ledger"])
    try:
        ledger = wait_until("msh's task runs", WAIT_S, lambda: next(ledgers(), None))
        leader.kill()
        leader.reap()
        leader.start()
        equal(msh.wait(WAIT_S), 1, "msh's exit")
    finally:
        msh.kill()
    cluster.ready(WAIT_S)
    rig = Executors(cluster, Ledger(cluster.leading().host, "msh", ledger.parents[4].name, user=user))
    task = rig.state()["frameworks"][0]["tasks"][0]["id"]
    rig.restart_agent()
    kill_leader(rig)
    ledger.with_name("go").touch()
    equal(([state for state in rig.states(task) if state != "RUNNING"], [path.read_text() for path in ledgers()]), (["FINISHED"], ["started\nended\n"]))
    rig.uses(0)
    return {"kills": 2, "tasks": 1, "finished": 1}


def msh_check(cluster: Cluster) -> dict:
    """msh exits when its stream ends, so only the agent is killed."""
    agent = cluster.agents[0]
    for name, flags in ("plain", []), ("pod", ["-pod"]):
        msh = subprocess.Popen([INSTALLED / "bin" / "msh", "-silent", "-master", f"{cluster.leading().host}:{HTTP}", "-user", getpass.getuser(),
                                *flags, "sh", "-c", f"echo started >> {name}; until [ -e go ]; do sleep .1; done"])
        ledgers = functools.partial(agent.dir.glob, f"containers/*/*/tasks/*/sandbox/{name}")
        try:
            ledger = wait_until(f"msh's {name} task runs", WAIT_S, lambda ledgers=ledgers: next(ledgers(), None))
            restart(agent)
            ledger.with_name("go").touch()
            equal((msh.wait(WAIT_S), [path.read_text() for path in ledgers()]), (0, ["started\n"]), name)
        finally:
            msh.kill()
    return {"tasks": 2, "finished": 2}


def msh_interactive_check(cluster: Cluster) -> dict:
    """Each fault meets a live session. msh neither subscribes nor attaches a second time.

    So it exits with its leader, and loses its terminal with the agent. Its shell must survive both, and `task attach` goes on with it."""
    agent, faults = cluster.agents[0], ("leader", "agent", "leader", "none")

    def tasks() -> list:
        return json.loads(request(cluster.leading().host, "GET", "/tasks?order=asc", timeout=WAIT_S)[2])["tasks"]

    for number, fault in enumerate(faults):
        msh = terminal = Terminal([INSTALLED / "bin" / "msh", "-silent", "-master", f"{cluster.leading().host}:{HTTP}", "-user", getpass.getuser(),
                                   "-interactive", "-tty", "sh", "-c", "echo started >> ledger; PS1=ready: exec sh"])
        try:
            msh.type("", "ready:")
            msh.type("echo typed >> ledger; kept=7; until stty size | grep 100; do sleep .1; done\r", "30 100")
            if fault != "none":
                task, leader = tasks()[number], cluster.leading()
                named = ["--framework", task["framework_id"], task["id"]]
                follower = next(node for node in cluster.masters if node is not leader)
                beside = Terminal([BINARY, "task", "exec", "--master", follower.host, *named])
                beside.type("cat ledger\r", "typed")
                restart(agent if fault == "agent" else leader)
                cluster.ready(WAIT_S)
                if fault == "leader":
                    equal(msh.process.wait(WAIT_S), 1, "msh without its leader")
                wait_until("the agent is back", WAIT_S, lambda: request(f"{agent.host}:5051", "GET", "/ready")[0] == 200)
                beside.type("exit 5\r")
                equal(beside.end(), 5 if fault == "leader" else 1, "a session through a follower ends only with the agent")
                terminal = Terminal([BINARY, "task", "attach", "--master", cluster.http, *named])
            terminal.type("echo is$kept\r", "is7")
            terminal.type("exit\r")
            equal((msh.process.wait(WAIT_S), terminal.process.wait(WAIT_S)), (int(fault == "leader"), 0), f"exits after the fault {fault}")
        finally:
            msh.process.kill()
    wait_until("all tasks have finished", WAIT_S, lambda: [task["state"] for task in tasks()] == ["TASK_FINISHED"] * len(faults), 0.2)
    equal([path.read_text() for path in agent.dir.glob("containers/*/*/tasks/*/sandbox/ledger")], ["started\ntyped\n"] * len(faults), "ledgers")
    return {"kills": 2, "tasks": len(faults), "finished": len(faults)}


EXECUTORS = {
    "mesos-go-executor": ("0.0.11", functools.partial(executor_check, INSTALLED / "bin" / "example-executor")),
    "pymesos-executor": ("0.3.15", functools.partial(executor_check, f"{PYTHON} {HERE / 'pymesos' / 'executor.py'}")),
    "pymesos-subprocess": ("0.3.15", pymesos_subprocess_check),
    "msh-failover": ("0.0.11", functools.partial(msh_failover_check, ())),
    "msh-pod-failover": ("0.0.11", functools.partial(msh_failover_check, ("-pod",))),
    "msh": ("0.0.11", msh_check),
    "msh-interactive": ("0.0.11", msh_interactive_check),
}


class ExecutorRound(ToolRound):
    def run(self) -> dict:
        self.cluster.agents[0].arguments.append("--shared-tmp")      # The programs may lie there.
        self.cluster.agents[0].arguments += ["--hostname", self.cluster.agents[0].host]     # msh connects to it.
        self.cluster.start()
        self.cluster.ready()
        return EXECUTORS[self.name][1](self.cluster)
