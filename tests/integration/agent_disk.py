#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A host whose disk is full: tasks fill it easily, for they write below the agent's directory. What runs goes on, under whichever leader, with
or without its agent; new tasks wait; with room again everything is as before. Needs root (a tmpfs)."""
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, need_root, run  # noqa: E402
from cli_log import running  # noqa: E402
from cluster import BINARY, TOP, Cluster, Timeout, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from task_processes import task_processes  # noqa: E402

WHERE = TOP / "build" / "agent-disk-run" / os.urandom(3).hex()


class World:
    def __init__(self):
        self.cluster = Cluster(WHERE / "c", masters=3, agents=1)
        self.agent = self.cluster.agents[0]
        self.ledger = WHERE / "ledger"
        self.agent.dir.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=6m", "conclave-test", str(self.agent.dir)], check=True)
        self.cluster.start()
        self.cluster.ready()
        self.framework = Framework(self.cluster.leading().host, "keeper")
        self.framework.run("long", f"echo start $MESOS_TASK_ID >> {shlex.quote(str(self.ledger))}; exec sleep 1000")
        self.waiting = None
        self.before = wait_until("the task has begun", 10, lambda: running(self.ledger))
        self.pids = task_processes(WHERE)

    def fill(self) -> None:
        with open(self.agent.dir / "fill", "wb", buffering=0) as file:
            try:
                while True:
                    file.write(b"x" * 4096)
            except OSError:
                pass
        check(shutil.disk_usage(self.agent.dir).free == 0, "the disk is not full")

    def free(self) -> None:
        (self.agent.dir / "fill").unlink()

    def runs_on(self) -> None:
        check(running(self.ledger) == self.before and task_processes(WHERE).get("long") == self.pids["long"], "the task did not run on")

    def back(self) -> None:
        check(self.agent.alive(), f"the agent ended with {self.agent.process.poll()}")
        wait_until("the agent is back", 10, lambda: int(self.cluster.status(self.cluster.leading()).get("agents_back", 0)) == 1)
        self.runs_on()

    def stop(self) -> None:
        self.cluster.stop()
        try:    # the processes of tasks need a moment to go
            wait_until("unmounted", 5, lambda: subprocess.run(["umount", str(self.agent.dir)], stderr=subprocess.DEVNULL, check=False).returncode == 0)
        except Timeout:
            subprocess.run(["umount", "--lazy", str(self.agent.dir)], check=False)


def a_task_that_ends_without_room_has_finished(w: World) -> None:
    """The shim takes the room for the record of the end before the command begins."""
    end = WHERE / "end"
    w.framework.run("short", f"until [ -e {shlex.quote(str(end))} ]; do sleep 0.02; done")
    w.fill()
    end.touch()
    status = w.framework.next("UPDATE")["status"]
    check(status["state"] == "TASK_FINISHED", f"{status}")
    w.free()


def the_next_leader_is_followed(w: World) -> None:
    w.fill()
    leader = w.cluster.leading()
    leader.kill()
    leader.reap()
    wait_until("another leader", 20, lambda: w.cluster.leader() not in (None, leader))
    w.back()
    leader.start()


def a_new_task_waits_for_room(w: World) -> None:
    """It would fail here, so the agent is not offered; agent_room.py has one beside others."""
    wait_until("the alarm", 10, lambda: "AGENT_DISK_FULL" in [alarm["code"] for alarm in w.cluster.status().get("alarms", [])])
    w.waiting = subprocess.Popen([BINARY, "run", "true"], env={**os.environ, "CONCLAVE_MASTERS": w.cluster.http}, stdin=subprocess.DEVNULL)
    w.back()


def an_agent_starts_without_room(w: World) -> None:
    """Also when it must note another boot of the host."""
    said = len(w.agent.log.read_text())
    w.agent.kill()
    w.agent.reap()
    with open(w.agent.dir / "meta" / "boot", "r+", encoding="ascii") as boot:
        boot.write("00000000")
    w.agent.start()
    wait_until("it took back what runs", 10, lambda: "recovered adopted=1" in w.agent.log.read_text()[said:])
    w.back()
    check("container_directory_damaged" not in w.agent.log.read_text(), "what was refused is left behind, half made")


def with_room_all_is_as_before(w: World) -> None:
    check(w.waiting.poll() is None, f"the task that waits for room ended with {w.waiting.poll()}")
    w.free()
    check(w.waiting.wait(timeout=20) == 0, "the task that waited did not run")
    w.framework = Framework(w.cluster.leading().host, "third")
    w.framework.run("roomy", "exec sleep 1000")
    w.runs_on()


def main() -> int:
    need_root("agent_disk", "a tmpfs")
    WHERE.mkdir(parents=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    world = World()
    try:
        claims = [a_task_that_ends_without_room_has_finished, the_next_leader_is_followed, a_new_task_waits_for_room,
                  an_agent_starts_without_room, with_room_all_is_as_before]
        status = run([(claim.__name__, lambda claim=claim: claim(world)) for claim in claims])
        if status:
            print(world.cluster.tails())
        return status
    finally:
        world.stop()
        shutil.rmtree(WHERE, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
