# SPDX-License-Identifier: Apache-2.0
"""Hosts that shut down, reboot, or boot with an old clock, played by processes on loopback. The test runs what an init
would: `conclave stop-tasks`. service_restart.py has a real systemd, and tests/hosts/power.py a real kernel."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import uuid

import pytest
import releases
from cluster import Node, request
from executor_api import Executor, executor_info
from faketime import clock_fake, clock_set
from framework import Framework
from marks import needs_root
from run_cli import BINARY, run_cli
from scheduler_api import task_info
from testbed import Testbed

WAIT_S = 60
CAUSE = "its host was shut down"


class ShutdownTestbed(Testbed):
    """One master and agent a1, whose host shuts down. Agent a2 runs only where a test starts it."""

    def __init__(self, where: pathlib.Path, **options):
        super().__init__(where / "c", users=False, **options)
        self.master, self.agent = self.masters[0], self.agents[0]

    def add_agent(self) -> None:
        other = self.cluster.agent(2)
        self.cluster.agents.append(other)
        other.start()
        self.cluster.ready(WAIT_S)

    def server(self, name: str, number: str = "TERM") -> str:
        """A command that notes its stop signal, and exits with 0 once the test has let it."""
        mark = self.where / name
        return (
            f"trap 'echo {number} >>{mark}.got; until [ -e {mark}.go ]; do sleep 0.05; done; exit 0' {number}; "
            f"echo >>{mark}.up; while :; do sleep 0.05; done"
        )

    def serve(self, name: str, *flags: str, number: str = "TERM") -> None:
        stop = "--set", f"stop_signal=SIG{number}", "--set", "stop_grace_period=10m"
        self.must("run", "--name", name, "--wait", "1m", *stop, *flags, self.server(name, number))
        self.wait_for_file(f"{name}.up")

    def wait_for_file(self, name: str) -> str:
        return self.until(name, (self.where / name).read_text)

    def let_end(self, *names: str) -> None:
        for name in names:
            (self.where / f"{name}.go").touch()

    def begin_stop(self, *flags: str) -> subprocess.Popen:
        return subprocess.Popen([BINARY, "stop-tasks", "--work-dir", self.agent.dir, *flags])

    def end(self, node: Node) -> None:
        node.kill(signal.SIGTERM)
        assert node.reap(WAIT_S) == 0

    def slots(self, name: str) -> list:
        return self.get(f"services/{name}")["copies"]

    def serving(self, name: str) -> list:
        return [copy["host"] for copy in self.slots(name) if copy["ready"]]

    def last_end(self, name: str) -> dict:
        return self.until(f"the end of {name}", lambda: self.slots(name)[0].get("ends"))[0]


@pytest.fixture
def make_world():
    """Tasks have a /tmp of their own, so their marks lie elsewhere."""
    where = pathlib.Path(tempfile.mkdtemp(prefix="shutdown-run-", dir=pathlib.Path(BINARY).parent))
    made = []

    def make(**how) -> ShutdownTestbed:
        made.append(ShutdownTestbed(where, **how))
        return made[0]

    yield make
    for world in made:
        print(world.cluster.tails(25))
        world.stop()
    shutil.rmtree(where)


@pytest.fixture
def w(make_world) -> ShutdownTestbed:
    world = make_world()
    world.start()
    return world


def with_boot_id(w: ShutdownTestbed, arguments: list) -> list:
    """The same process on a host that has been booted since."""
    file = w.where / f"boot-{uuid.uuid4()}"
    file.write_text(f"{uuid.uuid4()}\n")
    mount = f'mount --bind {file} /proc/sys/kernel/random/boot_id; exec "$@"'
    return ["unshare", "--mount", "sh", "-ec", mount, "sh", *arguments]


@needs_root
def test_copies_leave_discovery_start_elsewhere_and_end_by_their_own_signal(w):
    w.serve("web", "--restart", "on-failure", number="INT")
    w.serve("patient", "--port", "http", "--drain", "10m")
    w.serve("db", "--volume", "data:/mnt")
    w.must("job", "run", "--name", "work", w.server("work"))
    w.wait_for_file("work.up")
    w.add_agent()
    stop = w.begin_stop("--shutdown")
    assert w.wait_for_file("web.got") == "INT\n"
    for name in "web", "patient":
        w.until(f"{name} serves elsewhere", lambda name=name: w.serving(name) == ["a2"])
    assert w.serving("db") == [] and not (w.where / "patient.got").exists() and stop.poll() is None
    status = w.cluster.conclave("status").stdout
    assert "AGENT_HOST_SHUTS_DOWN" in status and "restart the agent" in status
    assert "host is shutting down" in w.must("why", "db")
    w.until("the mark", lambda: "shutting down" in w.must("agent", "ls"))

    w.let_end("web", "db", "work", "patient")
    w.must("task", "kill", "patient.1.1", "--grace", "1s")
    assert stop.wait(WAIT_S) == 0
    w.end(w.agent)
    for name in "web", "db", "work":
        end = w.last_end(name)
        assert (end["state"], end["message"]) == ("TASK_GONE", f"Command exited with status 0: {CAUSE}")
    assert w.slots("web")[0]["failures"] == 0 and w.slots("work")[0]["run"]["result"] == "lost"
    assert "it is shut down" in w.cluster.conclave("why", "db").stdout
    assert "1 shut down" in w.cluster.conclave("status").stdout
    assert b"\nconclave_agents_shut_down 1\n" in request(w.master.host, "GET", "/metrics")[2]
    assert "Host a1 is shutting down" in w.must("events")

    w.agent.start()
    w.until("the copy is with its volume again", lambda: w.serving("db") == ["a1"])
    w.until("the mark is gone", lambda: not any(agent.get("shutdown") for agent in w.get("agents")["agents"]))


@pytest.mark.parametrize("absent", ["master", "agent"])
def test_ends_are_reported_after_the_boot_if_nobody_could_before(w, absent):
    w.serve("web", "--restart", "on-failure", "--port", "http", "--drain", "10m", number="INT")
    deaf = f"trap '' TERM; {w.server('deaf', 'HUP')}"
    w.must("run", "--name", "deaf", "--wait", "1m", "--set", "stop_grace_period=1s", deaf)
    w.wait_for_file("deaf.up")
    w.end(getattr(w, absent))
    w.until("the link is lost", lambda: absent == "agent" or "leader_gone" in w.agent.log.read_text())
    w.let_end("web")
    run_cli("stop-tasks", "--work-dir", w.agent.dir, "--shutdown")
    assert w.wait_for_file("web.got") == "INT\n"
    w.end(w.agent)
    (w.agent.dir / "meta/boot").write_text(f"{uuid.uuid4()}\n")
    for node in w.master, w.agent:
        if not node.alive():
            node.start()
    w.cluster.ready(WAIT_S)
    assert w.last_end("web")["message"] == f"Command exited with status 0: {CAUSE}"
    assert w.last_end("deaf")["message"] == f"Command terminated with signal Killed: {CAUSE}"
    w.until("it serves again", lambda: w.serving("web") == ["a1"])


def test_masters_of_the_second_release_take_a_copy_out_of_discovery_and_replace_it(make_world):
    w = make_world()
    w.master.arguments[0] = releases.program("e321a4b")
    w.start()
    w.serve("web", "--restart", "on-failure")
    w.add_agent()
    stop = w.begin_stop("--shutdown")
    w.until("it leaves discovery", lambda: w.serving("web") == [])
    assert "AGENT_HOST_SHUTS_DOWN" in w.cluster.conclave("status").stdout
    w.let_end("web")
    assert stop.wait(WAIT_S) == 0
    w.until("it serves elsewhere", lambda: w.serving("web") == ["a2"])
    assert w.last_end("web")["message"].endswith(CAUSE)


@pytest.mark.parametrize(("capabilities", "state"), [([], "TASK_LOST"), ([{"type": "PARTITION_AWARE"}], "TASK_GONE")])
def test_a_framework_hears_a_state_that_it_knows_and_gets_the_host_back_after_a_stop(w, capabilities, state):
    with Framework(w.master.host, capabilities=capabilities) as f:
        f.run("plain", w.server("plain"))
        w.wait_for_file("plain.up")
        w.let_end("plain")
        run_cli("stop-tasks", "--work-dir", w.agent.dir)
        status = f.update("plain", timeout=WAIT_S)
        assert (status["state"], status["reason"]) == (state, "REASON_AGENT_DRAINING")
        assert status["message"].endswith("all tasks on its host were stopped")
    w.must("run", "true")


def test_a_custom_executor_gets_shutdown_and_its_task_is_lost(w):
    with Framework(w.master.host) as f:
        offer = f.offer(WAIT_S)
        info = executor_info("x", shutdown_grace_period={"nanoseconds": 600 * 10**9})
        task = {key: value for key, value in task_info(offer, "t", more={"executor": info}).items() if key != "command"}
        assert f.accept(offer, task) == 202
        executor = Executor(w.until("its sandbox", lambda: list(w.agent.dir.glob("containers/**/env")))[0].parent)
        executor.subscribe()
        executor.next("LAUNCH")
        executor.report("t", "TASK_RUNNING")
        stop = w.begin_stop("--shutdown")
        executor.next("SHUTDOWN")
        executor.run("exit 0")
        status = f.update("t", "TASK_LOST", "TASK_FAILED", "TASK_KILLED", "TASK_FINISHED", timeout=WAIT_S)
        assert status["state"] == "TASK_LOST" and status["message"].endswith(CAUSE)
        assert stop.wait(WAIT_S) == 0


def test_an_init_that_only_signals_all_processes_finishes_no_copy(w):
    w.serve("web", "--restart", "on-failure")
    w.let_end("web")
    w.end(w.agent)
    found = subprocess.run(["pgrep", "-f", f"shim --dir {w.agent.dir}/"], capture_output=True, text=True, check=True)
    shims = [int(pid) for pid in found.stdout.split()]
    assert len(shims) == 1
    os.kill(shims[0], signal.SIGTERM)
    w.agent.start()
    assert w.last_end("web")["state"] == "TASK_GONE"
    w.until("it serves again", lambda: w.serving("web") == ["a1"])


def test_a_host_that_shuts_down_is_not_spare_for_an_autoscaler(w):
    assert [agent["hostname"] for agent in w.get("demand")["empty"]] == ["a1"]
    assert "tasks_stopped" in run_cli("stop-tasks", "--work-dir", w.agent.dir, "--shutdown", timeout=WAIT_S).stderr
    w.until("it is not empty", lambda: w.get("demand")["empty"] == [])


def test_the_stop_of_another_directory_s_scope_ends_nothing(w):
    w.serve("web")
    assert "tasks_left_alone" in run_cli("stop-tasks", "--work-dir", w.agent.dir, "--id", "another").stderr
    run_cli("stop-tasks", "--work-dir", w.where / "missing", "--id", "another")
    assert "missing" in run_cli("stop-tasks", "--work-dir", w.where / "missing", status=1).stderr
    assert w.serving("web") == ["a1"] and not (w.where / "web.got").exists()


@needs_root
@pytest.mark.parametrize("cloned", [False, True])
def test_a_new_leader_takes_a_rebooted_host_at_once_and_lets_a_clone_wait(w, cloned):
    """The clone has the same settings and another address."""
    for node in w.agent, w.master:
        node.kill()
        node.reap()
    words = w.agent.arguments
    if cloned:
        words[words.index("--listen") + 1] = w.agent.host.rsplit(".", 1)[0] + ".99"
    w.agent.arguments = with_boot_id(w, words)
    before = w.agent.log.stat().st_size
    w.agent.start()
    w.until("the agent runs", lambda: "agent_started" in w.agent.log.read_text()[before:])
    w.master.start()
    answer = w.until("an answer", lambda: re.search(r" (welcome|refused) .*", w.agent.log.read_text()[before:]))
    if cloned and answer[1] == "welcome":  # a crowded machine has let the ten seconds pass
        assert int(re.findall(r" agent_here .* ms=(\d+)", w.master.log.read_text())[-1]) >= 10000
    elif cloned:
        assert "booted with a different address" in answer[0]
    else:
        assert answer[1] == "welcome" and "Host a1 was rebooted" in w.must("events")


def test_master_and_agent_wait_for_an_old_clock_and_say_so(make_world):
    w = make_world(tls=True)
    for node in w.master, w.agent:
        clock_fake(node, -365 * 86400)
    w.cluster.start()
    for node in w.master, w.agent:
        w.until("it says so", lambda node=node: "waiting for this host's clock" in node.log.read_text())
        node.kill(signal.SIGHUP)
        clock_set(node, 0)
    w.until("both work", lambda: " welcome " in w.agent.log.read_text())
