# SPDX-License-Identifier: Apache-2.0
"""What an agent reports of a task with the label conclave/batch. A framework sets it, and so sees each update."""

import base64
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import tempfile

import pytest
from cluster import TOP, Cluster, paths_below, wait_until
from framework import Framework
from marks import needs_root
from scheduler_api import task_info

pytestmark = needs_root

WAIT_S = 60
OF_BATCH = {
    "labels": {"labels": [{"key": "conclave/batch", "value": "1"}]},
    "kill_policy": {"grace_period": {"nanoseconds": 600 * 10**9}},
}
ENDS = ("TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_DROPPED", "TASK_LOST", "TASK_GONE", "TASK_ERROR")
WAITS = "touch up; until test -e go; do sleep 0.05; done"


def task_end(status: dict) -> dict:
    """Unpacks conclave.batches.TaskEnd."""
    data, found = iter(base64.b64decode(status["data"])), {}

    def varint() -> int:
        byte = next(data)
        return byte if byte < 128 else byte - 128 + (varint() << 7)

    for tag in data:
        name = ("exit_status", "signal", "run_ms", "peak_bytes", "output")[(tag >> 3) - 1]
        found[name] = bytes(next(data) for _ in range(varint())) if name == "output" else varint()
    return found


class World:
    def __init__(self, cluster: Cluster):
        self.cluster, self.agent = cluster, cluster.agents[0]
        self.framework = Framework(cluster.leading().host, capabilities=[{"type": "PARTITION_AWARE"}])

    def launch(self, **commands: str) -> None:
        offers: list = []
        while not any(one["name"] == "ports" for offer in offers for one in offer["resources"]):
            offers.append(self.framework.offer(WAIT_S))
        tasks = [task_info(offers[0], name, line, OF_BATCH, mem=64) for name, line in commands.items()]
        assert self.framework.accept(offers, *tasks) == 202

    def end(self, name: str) -> dict:
        return self.framework.update(name, *ENDS, timeout=WAIT_S)

    def sandbox(self, name: str) -> pathlib.Path:
        """Waits until the task has come to its WAITS."""
        mark = f"containers/*/*/tasks/{name}/sandbox/up"
        return wait_until(name, WAIT_S, lambda: list(self.agent.dir.glob(mark)))[0].parent

    def kill(self, name: str) -> None:
        self.framework.must("KILL", {"task_id": {"value": name}})


@pytest.fixture
def world(request):
    where = pathlib.Path(tempfile.mkdtemp(prefix="batch-tasks-", dir=TOP / "build"))
    cluster = Cluster(where / "c", masters=1, agents=1)
    cluster.agents[0].arguments += getattr(request, "param", [])
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        yield World(cluster)
    finally:
        print(cluster.tails())
        cluster.stop()
        shutil.rmtree(where, ignore_errors=True)


def test_the_end_has_status_time_memory_and_the_output_of_a_failure(world):
    world.launch(good="dd if=/dev/zero of=/dev/null bs=8M count=1; sleep 0.2")
    end = task_end(world.end("good"))
    assert end.pop("run_ms") >= 200 and end.pop("peak_bytes") >= 8 << 20 and end == {"exit_status": 0}
    numbers = b"".join(b"%d\n" % (i + 1) for i in range(2000))
    world.launch(both="seq 2000; seq 2000 >&2; exit 3")
    end = task_end(world.end("both"))
    assert (end["exit_status"], end["output"]) == (3, numbers[-1024:] * 2)
    world.launch(hit=r"seq 2000; printf '\377' >&2; kill -USR1 $$")
    end = task_end(world.end("hit"))
    assert (end["signal"], end["output"]) == (signal.SIGUSR1, numbers[-2047:] + b"\xff") and "exit_status" not in end
    world.launch(odd="echo x >other; ln -sf other stdout; rm stderr; mkfifo stderr; exit 1")
    assert "output" not in task_end(world.end("odd"))


def test_an_end_while_the_agent_is_down_is_told_alike(world):
    world.launch(t=f"{WAITS}; printf out; echo err >&2; exit 4")
    sandbox = world.sandbox("t")
    world.agent.kill()
    world.agent.reap()
    (sandbox / "go").touch()
    wait_until("its end", WAIT_S, (sandbox.parents[2] / "exit").exists)
    world.agent.start()
    end = task_end(world.end("t"))
    assert (end["exit_status"], end["output"]) == (4, b"out\nerr\n") and end["peak_bytes"]


def test_a_task_that_obeys_a_kill_has_not_succeeded(world):
    world.launch(t=f"trap 'exit 0' TERM; {WAITS}")
    world.sandbox("t")
    world.kill("t")
    status = world.end("t")
    assert (status["state"], task_end(status)["exit_status"]) == ("TASK_KILLED", 0)


def test_a_task_that_ends_before_its_kill_has_succeeded(world):
    def fact(pid: int, name: str) -> str:
        return pathlib.Path(f"/proc/{pid}/status").read_text().split(f"\n{name}:")[1].split()[0]

    world.launch(t=WAITS)
    command = world.framework.update("t", "TASK_RUNNING", timeout=WAIT_S)["container_status"]["executor_pid"]
    shim = int(fact(command, "PPid"))
    os.kill(shim, signal.SIGSTOP)  # It is to find the end and the order at once.
    wait_until("the stop", WAIT_S, lambda: fact(shim, "State") == "T")
    (world.sandbox("t") / "go").touch()
    wait_until("the end", WAIT_S, lambda: fact(command, "State") == "Z")
    world.kill("t")
    wait_until("the order", WAIT_S, lambda: int(fact(shim, "ShdPnd"), 16) >> (signal.SIGTERM - 1) & 1)
    os.kill(shim, signal.SIGCONT)
    assert world.end("t")["state"] == "TASK_FINISHED"


@pytest.mark.parametrize("world", [["--tasks-max=1"]], indirect=True)
def test_a_full_agent_drops_a_task(world):
    world.launch(first=WAITS, second="true")
    assert world.end("second")["state"] == "TASK_DROPPED"


def test_an_agent_that_cannot_make_the_sandbox_drops_the_task(world):
    (world.agent.dir / "containers" / world.framework.id).touch()
    world.launch(t="true")
    assert world.end("t")["state"] == "TASK_DROPPED"


@pytest.mark.parametrize("world", [["--keep=3"]], indirect=True)
def test_successes_do_not_push_out_the_sandbox_of_a_failure(world):
    def kept() -> set[str]:
        return {path.parent.name for path in paths_below(world.agent.dir, "sandbox")}

    for name in "bad", "a", "b", "c", "d":
        world.launch(**{name: f"test {name} != bad"})
        world.end(name)
    wait_until("the removal", WAIT_S, lambda: kept() == {"bad", "c", "d"})


@pytest.mark.parametrize("world", [["--keep=1"]], indirect=True)
def test_a_directory_that_is_used_again_has_nothing_of_the_task_before(world):
    numbers = itertools.count()
    with contextlib.ExitStack() as held:  # An open file keeps its inode number from going to a new one.
        inodes = set()

        def runs_in_an_old_directory():
            name = f"t{next(numbers)}"
            world.launch(**{name: f"ls; ls .tmp; touch left .tmp/left; {WAITS}; test ! -e fail"})
            sandbox = world.sandbox(name)
            inode = os.fstat(held.enter_context(open(sandbox.parents[2] / "launch")).fileno()).st_ino
            if inode in inodes:
                return sandbox
            inodes.add(inode)
            (sandbox / "go").touch()
            assert world.end(name)["state"] == "TASK_FINISHED"
            return None

        sandbox = wait_until("an old directory", WAIT_S, runs_in_an_old_directory, 0.3)
    assert not (sandbox.parents[2] / "exit").exists()
    world.agent.kill()
    world.agent.reap()
    world.agent.start()
    wait_until("the end of the blanks", WAIT_S, lambda: not os.listdir(world.agent.dir / "removing"))
    for name in "fail", "go":
        (sandbox / name).touch()
    end = task_end(world.end(sandbox.parent.name))
    assert (end["exit_status"], end["output"]) == (1, b"stderr\nstdout\n")


@pytest.mark.skipif(os.path.exists("/sys/fs/cgroup/cgroup.controllers"), reason="version 2 reuses no control groups")
@pytest.mark.parametrize("world", [["--resources=cpus:8;mem:1024"]], indirect=True)
def test_a_control_group_that_is_used_again_has_its_limit_and_no_past(world):
    script = """cd /sys/fs/cgroup/memory$(sed -n 's/.*:memory://p' /proc/self/cgroup)
        read peak <memory.max_usage_in_bytes; read limit <memory.limit_in_bytes
        echo $(stat -c %i .) $peak $limit $(sed -n 's/^oom_kill //p' memory.oom_control) ${PWD%/*}
        case $CONCLAVE_INDEX in 1?) size=48M;; 2[0-3]) size=200M;; *) exit 0;; esac
        exec dd if=/dev/zero of=/dev/null bs=$size count=1"""
    world.framework.must("TEARDOWN")
    world.cluster.conclave("batch", "run", "--array=1-200", "--mem=64", "--cpus=1", script, status=1, timeout=300)
    rows = [path.read_text().split() for path in world.agent.dir.glob("containers/*/*/tasks/*/sandbox/stdout")]
    inodes, peaks, limits, kills, bases = map(set, zip(*rows, strict=True))
    assert len(inodes) < len(rows) == 200
    assert max(map(int, peaks)) < 40 << 20 and (limits, kills) == ({str(64 << 20)}, {"0"})
    base = pathlib.Path(*bases)
    wait_until("the end of the spares", WAIT_S, lambda: not any(path.is_dir() for path in base.iterdir()))
