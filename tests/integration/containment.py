#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a task may do to its host: nothing beyond itself. It leaves a thousand children, mounts directories of the host into its sandbox and
loses its shim; processes and directories that stand beside it stay whole, and its end is told when nothing of it runs any more.

All of it happens in namespaces of the test's own, with decoys for victims: an agent that errs here would harm the machine."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, need_root, run  # noqa: E402
from cluster import BINARY, TOP, Cluster, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from task_processes import task_processes  # noqa: E402

INSIDE = "CONCLAVE_TEST_CONTAINMENT"
WHERE = TOP / "build" / "containment-run"
LAST_PID = pathlib.Path("/proc/sys/kernel/ns_last_pid")
DECOY = 106         # what a list that is cut at 4,096 bytes makes of the 683rd pid behind 10,000
SLEEP = "6006.25"   # seconds that nobody else sleeps


def enter() -> None:
    """Runs this program again in a PID and a mount namespace."""
    os.environ[INSIDE] = "1"
    os.execvp("unshare", ["unshare", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child", sys.executable, *sys.argv])


def sleepers() -> list:
    """The processes of the tasks below."""
    found = []
    for entry in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if SLEEP.encode() in entry.read_bytes().split(b"\0"):
                found.append(int(entry.parent.name))
        except OSError:     # it ended meanwhile
            continue
    return found


def parent_of(pid: int) -> int | None:
    try:
        return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[1])
    except OSError:
        return None


class Containment:
    def __init__(self):
        LAST_PID.write_text(str(DECOY - 1))
        self.decoy = subprocess.Popen(["sleep", "3600"])
        self.cluster = Cluster(WHERE / "c", masters=1, agents=1)
        self.agent = self.cluster.agents[0]
        self.agent.arguments += ["--keep", "0"]     # the sandbox of an ended task is removed at once
        self.cluster.start()
        self.cluster.ready()
        self.framework = Framework(self.cluster.leading().host, "keeper")

    def _shim(self, task_id: str) -> int:
        """The pid of the task's shim: its command's parent."""
        command = wait_until(f"{task_id} runs", 10, lambda: task_processes(WHERE).get(task_id))
        return parent_of(command)

    def _launch_sleepers(self, task_id: str) -> int:
        """A task that keeps a process in its own session beside its first one; returns its shim."""
        for pid in sleepers():      # of a claim that failed
            os.kill(pid, signal.SIGKILL)
        wait_until("nobody sleeps", 10, lambda: not sleepers())
        self.framework.run(task_id, f"setsid setsid sleep {SLEEP} & exec sleep {SLEEP}")

        def common_parent() -> int | None:
            """The shim adopts the second process only after the setsid that forked it has exited."""
            parents = [parent_of(pid) for pid in sleepers()]
            return parents[0] if len(parents) == 2 and parents[0] == parents[1] else None

        return wait_until("both are children of the shim", 10, common_parent)

    # ---- the claims ----

    def a_task_that_leaves_a_thousand_children_ends_nobody_elses(self) -> None:
        check(self.decoy.pid == DECOY, f"the decoy is {self.decoy.pid}")
        LAST_PID.write_text("10000")
        self.framework.run("many", f"for i in $(seq 1000); do sleep {SLEEP} & done", mem=1024)
        self.framework.update("many", "TASK_FINISHED")
        check(not sleepers(), f"{len(sleepers())} processes of the task run on")
        check(self.decoy.poll() is None, f"another process of the host was ended by {self.decoy.returncode}")

    def what_a_task_mounts_is_not_emptied_with_its_sandbox(self) -> None:
        host = WHERE / "host"
        host.mkdir()
        (host / "file").write_text("precious")
        self.framework.run("mounts", f"mkdir here && mount --bind {host} here && cat here/file")
        self.framework.update("mounts", "TASK_FINISHED")
        wait_until("the sandbox is removed", 10, lambda: not (host / "file").exists() or not list(self.agent.dir.glob("containers/*/*/tasks/mounts")))
        check((host / "file").exists(), "the host's directory was emptied")

    def dev_clean_does_not_empty_what_is_mounted(self) -> None:
        host, directory = WHERE / "host-2", WHERE / "dev"
        for one in host, directory / "a1" / "here":
            one.mkdir(parents=True)
        (host / "file").write_text("precious")
        (directory / "cluster").write_text(f"conclave-dev 1\ncluster-id {'0' * 32}\n")
        subprocess.run(["mount", "--bind", host, directory / "a1" / "here"], check=True)
        got = self.cluster.conclave("dev", "clean", "--dir", str(directory))
        check((host / "file").exists(), "the host's directory was emptied")
        check(got.returncode == 1 and "contains a mount point" in got.stderr, f"{got}")
        subprocess.run(["umount", directory / "a1" / "here"], check=True)

    def dev_clean_ends_its_tasks_under_any_name_of_its_directory(self) -> None:
        directory = WHERE / "dev-3"
        directory.mkdir()
        (directory / "cluster").write_text(f"conclave-dev 1\ncluster-id {'0' * 32}\n")
        (WHERE / "shim").write_text("read _")
        shim = subprocess.Popen(["conclave", "shim", "--dir", directory / "a1"], executable="/bin/sh", cwd=WHERE, stdin=subprocess.PIPE)
        wait_until("it looks like a shim", 5, lambda: b"shim" in pathlib.Path(f"/proc/{shim.pid}/cmdline").read_bytes())
        got = self.cluster.conclave("dev", "clean", "--dir", f"{WHERE}/../{WHERE.name}/dev-3/")
        check(got.returncode == 0 and not directory.exists(), f"the directory is still there: {got}")
        check(shim.poll() == -signal.SIGUSR1, "a task runs on without its directory")

    def a_server_below_a_shell_gets_its_grace_period(self) -> None:
        self.framework.run("polite", f"""cd {WHERE}; sh -c 'trap "sleep 0.3; touch done; exit" TERM; touch up; while :; do sleep 1; done'; true""")
        wait_until("it is up", 30, (WHERE / "up").exists)
        self.framework.must("KILL", {"task_id": {"value": "polite"}, "kill_policy": {"grace_period": {"nanoseconds": 600 * 10**9}}})
        self.framework.update("polite", "TASK_KILLED", timeout=60)
        check((WHERE / "done").exists(), "it was killed with its shell")

    def a_killed_shim_takes_its_task_with_it(self) -> None:
        os.kill(self._launch_sleepers("orphan"), signal.SIGKILL)
        status = self.framework.update("orphan", "TASK_FAILED")
        check(not sleepers(), f"told as ended, {len(sleepers())} of its processes run on")
        check("shim was killed" in status["message"], status["message"])

    def a_stopped_shim_cannot_keep_its_task_alive(self) -> None:
        os.kill(self._launch_sleepers("stopped"), signal.SIGSTOP)
        check(self.framework.call("KILL", {"task_id": {"value": "stopped"}, "kill_policy": {"grace_period": {"nanoseconds": 0}}}) == 202, "KILL")
        self.framework.update("stopped", "TASK_KILLED")
        check(not sleepers(), f"told as killed, {len(sleepers())} of its processes run on")

    def working_dir_and_stop_signal_outlast_the_agent(self) -> None:
        home = WHERE / "home"
        home.mkdir()
        labels = [{"key": "conclave.working_dir", "value": str(home)}, {"key": "conclave.stop_signal", "value": "SIGUSR1"}]
        health = {"type": "COMMAND", "command": {"value": "touch checked"}, "delay_seconds": 0, "interval_seconds": 1}
        self.framework.run("labels", "trap 'touch stopped; exit' USR1; touch ready; while :; do sleep 1; done",
                           {"labels": {"labels": labels}, "health_check": health})
        wait_until("command and check run in the directory", 30, lambda: (home / "ready").exists() and (home / "checked").exists())
        self.agent.kill()
        self.agent.reap()
        self.agent.start()
        self.framework.must("KILL", {"task_id": {"value": "labels"}, "kill_policy": {"grace_period": {"nanoseconds": 30 * 10**9}}})
        self.framework.update("labels", "TASK_KILLED", timeout=60)
        self.framework.must("TEARDOWN")     # the offers that it has kept were rescinded
        self.framework.close()
        self.framework = Framework(self.cluster.leading().host, "keeper")
        check((home / "stopped").exists(), "it did not get its stop signal")

    def _spec(self, task_id: str) -> bytes:
        return (next(self.agent.dir.glob(f"containers/*/*/tasks/{task_id}")).parent.parent / "spec").read_bytes()

    def a_kill_for_memory_is_told_though_the_shim_was_killed(self) -> None:
        """The count is in the control group, which therefore outlives the shim."""
        limited = {"memory", "unified"} & set(self._state()["isolation"]["controllers"])
        self.framework.run("greedy", "until [ -e go ]; do sleep .05; done; (head -c 300M /dev/zero | tail -c 290M > /dev/null); touch over; exec sleep 1000")
        os.kill(self._shim("greedy"), signal.SIGSTOP)       # or it would end the task by itself
        (next(self.agent.dir.glob("containers/*/*/tasks/greedy/sandbox")) / "go").touch()
        wait_until("its child is gone", 20, lambda: list(self.agent.dir.glob("containers/*/*/tasks/greedy/sandbox/over")))
        spec = self._spec("greedy")
        groups = [pathlib.Path(os.fsdecode(one)) for one in re.findall(rb"\0cgroup=\w*:([^\0]+)", spec)]
        check(bool(groups) == bool(limited) and all(one.exists() for one in groups), f"{groups}")
        os.kill(self._shim("greedy"), signal.SIGKILL)
        status = self.framework.update("greedy", "TASK_FAILED")
        expected = "REASON_CONTAINER_LIMITATION_MEMORY" if limited else "REASON_EXECUTOR_TERMINATED"
        check(status["reason"] == expected, f"{status}")
        wait_until("the control groups are removed", 5, lambda: not any(one.exists() for one in groups))

    def a_task_that_asks_for_no_memory_has_a_limit(self) -> None:
        if not {"memory", "unified"} & set(self._state()["isolation"]["controllers"]):
            return
        self.framework.run("modest", "head -c 100M /dev/zero | tail -c 90M > /dev/null || exit 7", mem=0)
        status = self.framework.update("modest", "TASK_FAILED")
        check(status["reason"] == "REASON_CONTAINER_LIMITATION_MEMORY", f"{status}")
        check(" MB); ask for more" in status["message"] and "(0 MB" not in status["message"], f"the limit is not named: {status}")

    def tasks_leave_processes_to_the_host(self) -> None:
        if not {"pids", "unified"} & set(self._state()["isolation"]["controllers"]):
            return
        self.framework.run("counted", "exec sleep 1000")
        spec = self._spec("counted")
        group = pathlib.Path(os.fsdecode(re.search(rb"\0cgroup=(?:pids)?:([^\0]+)", spec)[1]))
        one, together = (int((directory / "pids.max").read_text()) for directory in (group, group.parent))
        host = int(pathlib.Path("/proc/sys/kernel/pid_max").read_text())
        check(one <= host / 4 and together <= host * 3 / 4, f"{one} for one, {together} for all, of {host}")

    def dev_clean_removes_control_groups_of_killed_agents(self) -> None:
        directory = WHERE / "dev-4"
        directory.mkdir()
        (directory / "cluster").write_text(f"conclave-dev 1\ncluster-id {'0' * 32}\n")
        with subprocess.Popen([BINARY, "agent", "--masters", "127.0.0.1:1", "--listen", "127.0.0.1:0", "--work-dir", directory / "a1"],
                              stderr=subprocess.DEVNULL) as agent:
            wait_until("the agent has its groups", 10, (directory / "a1" / "meta" / "groups").exists)
            agent.kill()
        groups = self._groups(directory / "a1")
        for one in groups:
            (one / "task").mkdir()      # of a shim that was killed
        self.cluster.conclave("dev", "clean", "--dir", str(directory))
        check(not directory.exists() and not any(one.exists() for one in groups), f"{groups}")

    def two_tasks_do_not_meet_in_tmp(self) -> None:
        tmp = "/tmp" if not str(WHERE).startswith("/tmp/") else "/var/tmp"
        for name in "one", "two":
            self.framework.run(name, f"mkdir {tmp}/same-$$ && touch made; exec sleep 1000")
        for name in "one", "two":
            wait_until(f"{name} has its own", 10, lambda name=name: list(self.agent.dir.glob(f"containers/*/*/tasks/{name}/sandbox/made")))

    def what_keeps_tasks_together_is_told_for_each_agent(self) -> None:
        told = json.loads(self.cluster.conclave("agent", "ls", "-o", "jsonl").stdout)["containment"]
        check(told == self._state()["isolation"]["containment"] and told in ("full", "no own /proc"), told)

    def control_groups_go_with_the_last_task_of_a_killed_agent(self) -> None:
        """Last of all, because offers of before are worth nothing afterwards."""
        groups = self._groups(self.agent.dir)
        self.framework.run("last", "until [ -e end ]; do sleep 0.02; done")
        check(all(one.exists() for one in groups), f"{groups}")
        self.agent.kill()
        self.agent.reap()
        for task_id in task_processes(WHERE):       # what other claims left
            if task_id != "last":
                os.kill(self._shim(task_id), signal.SIGUSR1)
        next(self.agent.dir.glob("containers/*/*/tasks/last/sandbox")).joinpath("end").touch()
        wait_until("the control groups are removed", 10, lambda: not any(one.exists() for one in groups))
        self.agent.start()
        self.framework.update("last", "TASK_FINISHED")

    # ---- what they share ----

    def _groups(self, work: pathlib.Path) -> list:
        """The control groups that this agent's tasks stand in; none where the host has none."""
        groups = [pathlib.Path(line) for line in (work / "meta" / "groups").read_text(encoding="utf-8").splitlines()]
        check(bool(groups) == bool(self._state()["isolation"]["controllers"]), f"{groups}")
        return groups

    def _state(self) -> dict:
        with urllib.request.urlopen(f"http://{self.agent.host}:5051/state", timeout=5) as answer:
            return json.load(answer)


def main() -> int:
    need_root("containment", "namespaces and mounts")
    if INSIDE not in os.environ:
        enter()
    shutil.rmtree(WHERE, ignore_errors=True)
    WHERE.mkdir(parents=True)
    test = Containment()
    try:
        code = run([(name, getattr(test, name)) for name in vars(Containment) if name[0] != "_"])
        if code:
            print(test.cluster.tails())
    finally:
        test.cluster.stop()
    if code == 0:
        shutil.rmtree(WHERE, ignore_errors=True)
    return code


if __name__ == "__main__":
    sys.exit(main())
