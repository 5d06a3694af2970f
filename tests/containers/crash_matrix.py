#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The crash matrix: processes are killed before and after every durable write and every exec (src/agent/common/crash_point.h).

Each scenario first runs undisturbed, which lists its points. Then it runs once for each point and each of these victims:

  agent    which is started again at once
  shim     if there is one at that point
  itself   the process at the point: preparer, fetcher, a tool, the runtime or the command
  exec     the same process, just after its exec
  reboot   all of them; the start marker is lost, and the agent finds another boot id

A case passes if its task has started at most once, was told one end, in order, and has left nothing behind.
crash_stack.py has the scenarios of networks.

No scenario reaches systemd-run, the hadoop client, the compaction of a journal or an update file, or the exit record of a nested
container; look_inside.py kills that one's keeper and agent instead. Writes that every task passes alike are not repeated in each scenario."""
import argparse
import collections
import contextlib
import functools
import hashlib
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import uuid

from rig import ENDS, PATIENCE, WHERE, Tasks, docker, enter, network_inventory, plain, volume
from claims import check, equal, run
from cluster import BINARY, TOP, Cluster, Timeout, request, wait_until
from crash_stack import SCENARIOS, stack_case, stack_cases
from enclosed import groups, remove_group
from executor_api import executor_info
from images import Registry, entry, tar, tool
from inside import call_of

LEDGER = WHERE / "ledger"
SCRIPT = f"echo $MESOS_TASK_ID >>{LEDGER}/starts; until test -e {LEDGER}/gate; do sleep 0.05; done"
# Every task passes these in the same way, so only the scenarios without a preparer crash there.
COMMON = {"launch", "spec", "journal", "journal sync", "shim", "room for exit", "updates", "removal"}
# At these a task's secrets are only in the agent's memory.
BEFORE_SHIM = {"launch", "spec", "journal", "journal sync", "shim"}
# The executor's own container starts as a plain task's does. These are the writes for the task that it gets.
OF_EXECUTORS = {"launch", "journal", "journal sync", "token", "started", "updates"}
# These give a container the two files beside its spec.
BESIDE_SPEC = {"limits": {"mem": {"value": "Infinity"}}, "labels": {"labels": [{"key": "conclave.stop_scope", "value": "all"}]}}
EXECUTOR = pathlib.Path(__file__).with_name("one_task_executor.py")
SECRET = "planted-in-the-matrix"
REFERENCE = {"type": "REFERENCE", "reference": {"name": "key"}}
VARIABLE = {"name": "KEY", "type": "SECRET", "secret": REFERENCE}
ORDER = ("TASK_STARTING", "TASK_RUNNING", *ENDS)


def processes() -> dict:
    """The living processes with their parents."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):
            state, parent = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[:2]
            if state != "Z":
                found[int(pid)] = int(parent)
    return found


def shims() -> list:
    found = []
    for pid in processes():
        with contextlib.suppress(OSError):
            found += [pid] * bool(re.search(r"NSpid:\t\d+\t1\n", pathlib.Path(f"/proc/{pid}/status").read_text()))
    return found


def task_groups() -> list:
    return [pathlib.Path(path) for top in groups() for path, _, _ in os.walk(top) if re.search(r"/\w{8}(-\w{4}){3}-\w{12}$", path)]


def kill(pids) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


class Points(threading.Thread):
    """Lets processes pass their points, and strikes at one."""

    def __init__(self, agent):
        super().__init__(daemon=True)
        self.agent, self.ours, self.lock = agent, set(), threading.RLock()
        self.server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.server.bind(os.environ["CONCLAVE_CRASH_POINTS"])
        self.server.listen()
        self.aim(None, "")

    def aim(self, point, victim: str) -> None:
        with self.lock:
            self.point, self.victim, self.struck, self.counts, self.seen = point, victim, False, collections.Counter(), {}

    def run(self):
        while True:
            with self.server.accept()[0] as peer, self.lock:
                pid = struct.unpack("3i", peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
                mark = (peer.recv(99).decode(), peer.recv(99).decode())
                self.counts[mark] += 1
                point = (*mark, self.counts[mark])
                if not self.point:
                    self.seen[point] = ["agent", "reboot"] + ["shim"] * bool(shims()) + ["itself"] * (pid not in (self.agent.pid, *shims()))
                elif point == self.point:
                    self.struck = self.strike(pid, peer)

    def strike(self, pid: int, peer: socket.socket) -> bool:
        if self.victim in ("agent", "reboot"):
            self.restart(self.victim == "reboot", peer)
            return True
        if self.victim == "exec":
            with contextlib.suppress(OSError):
                before = os.readlink(f"/proc/{pid}/exe")
                peer.close()
                while os.readlink(f"/proc/{pid}/exe") == before:
                    time.sleep(0.0002)
        victims = shims() if self.victim == "shim" else [pid]
        kill(victims)
        return bool(victims)

    def restart(self, reboot: bool, peer: socket.socket = None) -> None:
        self.agent.kill()
        self.agent.reap()
        while reboot and (left := [pid for pid, parent in processes().items() if pid not in self.ours and parent != os.getpid()]):
            kill(left)
            time.sleep(0.01)
        if reboot:
            for boot in self.agent.dir.glob("meta/boot"):       # A new agent may not have written it yet.
                boot.write_text(f"{uuid.uuid4()}\n")
            for marker in self.agent.dir.glob("containers/*/*/started"):
                marker.unlink()
            for group in task_groups():
                remove_group(group)
        if peer:
            peer.close()
        self.agent.start()


class Matrix:
    def __init__(self, cluster: Cluster, points: Points):
        self.cluster, self.agent, self.points = cluster, cluster.agents[0], points
        LEDGER.mkdir()
        (LEDGER / "a.tgz").write_bytes(tar(entry("a", b"whole"), compression="gz"))
        handler = type("Quiet", (http.server.SimpleHTTPRequestHandler,), {"log_message": lambda *_: None})
        threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", 80), functools.partial(handler, directory=LEDGER)).serve_forever, daemon=True).start()
        image = Registry(WHERE / "registry").push("box", config=("stopsignal=SIGINT",))
        ports = [{"host_port": 31000, "container_port": 80}]
        self.scenarios = {
            "plain": (SCRIPT,), "kill": (SCRIPT,), "recovery": (SCRIPT,),
            "fetch": ({"value": f"grep whole a && {SCRIPT}", "uris": [{"value": "http://127.0.0.1/a.tgz", "cache": True}]},),
            "image": (SCRIPT, docker(image, volumes=[volume(LEDGER, str(LEDGER))]), 0, BESIDE_SPEC),
            "network": (SCRIPT, plain(network_infos=[{"name": "bridge", "port_mappings": ports}]), 31000),
            "executor": ("", None, 0, {"command": None, "executor": executor_info("one", f"exec {sys.executable} -S {LEDGER}/executor {LEDGER}")}),
            "secrets": ({"value": f"grep -q {SECRET[:7]} key && test $KEY = $(cat key) && {SCRIPT}", "environment": {"variables": [VARIABLE]}},
                        plain(volumes=[{"container_path": "key", "mode": "RO", "source": {"secret": REFERENCE}}])),
            "nested": (SCRIPT,), "registration": (SCRIPT,), **dict.fromkeys(SCENARIOS)}
        (WHERE / "key").write_text(SECRET)
        cluster.conclave("secret", "set", "key", WHERE / "key", timeout=PATIENCE, status=0)
        shutil.copy(EXECUTOR, LEDGER / "executor")
        points.ours = set(processes()) - {self.agent.pid}
        self.mounts = set(pathlib.Path("/proc/mounts").read_text().splitlines())

    def leftovers(self) -> list:
        """What is there now and was not before the first task. A network namespace lives only by a process or a mount."""
        work = self.agent.dir
        files = [path for pattern in ("containers/*/*", "removing/*", "cache/*/*.tmp", "cache/files/*", "meta/*.tmp") for path in work.glob(pattern)]
        return files or [*(processes().keys() - self.points.ours - {self.agent.pid}), *task_groups(),
                         *(set(pathlib.Path("/proc/mounts").read_text().splitlines()) ^ self.mounts)] or network_inventory()

    def nest(self, running: dict) -> None:
        """Runs a nested container in the task, and waits for its end. A strike may break either call."""
        nested = {"value": "nested", "parent": running["container_status"]["container_id"]}
        for call in call_of("LAUNCH_NESTED_CONTAINER", nested, command={"value": "true"}), call_of("WAIT_NESTED_CONTAINER", nested):
            with contextlib.suppress(ConnectionError, http.client.HTTPException):
                request(f"{self.agent.host}:5051", "POST", "/api/v1", json.dumps(call), timeout=PATIENCE)

    def interfere(self, scenario: str, tasks: Tasks, running: dict) -> None:
        """Ends the task, once the agent has noted the acknowledgement of TASK_RUNNING."""
        wait_until("the acknowledgement", PATIENCE, lambda: self.points.struck or (
            self.points.counts["after", "updates"] >= 2 and (LEDGER / "starts").read_text()))
        if scenario == "nested":
            self.nest(running)
        if scenario == "secrets":
            found = subprocess.run(["grep", "-rlsF", SECRET, self.agent.dir], capture_output=True, text=True, check=False).stdout
            equal(found, "", "files of the agent with the secret")
        if scenario == "kill":
            tasks.framework.must("KILL", {"task_id": running["task_id"]})
        elif scenario == "recovery":
            with self.points.lock:
                for path in self.agent.dir.glob("containers/*/*/tasks/*/updates"):
                    path.write_bytes(path.read_bytes() + b"torn")
                self.points.restart(True)
        else:
            (LEDGER / "gate").touch()

    def follow(self, scenario: str, tasks: Tasks) -> list:
        """Runs the task, and returns the states that it was told. An update that is repeated with its uuid counts once."""
        task, told = tasks.launch(*self.scenarios[scenario]), {}
        while not set(told.values()) & set(ENDS):
            status = tasks.framework.update(task, timeout=PATIENCE)
            if status["state"] == "TASK_RUNNING" and "TASK_RUNNING" not in told.values():
                self.interfere(scenario, tasks, status)
            told[status["uuid"]] = status["state"]
        if scenario == "executor" and status["state"] == "TASK_LOST":      # The executor would wait for its task.
            tasks.framework.must("SHUTDOWN", {"agent_id": status["agent_id"], "executor_id": {"value": "one"}})
        try:
            wait_until("nothing is left", PATIENCE, lambda: not self.leftovers(), 0.05)
        except Timeout:
            equal(self.leftovers(), [], "left behind")
        with self.points.lock:
            self.points.point = "over"
        tasks.framework.must("RECONCILE", {"tasks": [{"task_id": {"value": "last"}}]})
        while (status := tasks.framework.next("UPDATE", PATIENCE)["status"])["task_id"]["value"] == task:
            told[status.get("uuid")] = status["state"]
        return list(told.values())

    def register(self, point, victim: str) -> None:
        """Starts the agent on an empty work directory, and waits for the strike."""
        with self.points.lock:
            self.agent.kill()
            self.agent.reap()
            for path in self.agent.dir.iterdir():
                tool("rm", "-r", path)
            self.points.aim(point, victim)
            self.agent.start()
        wait_until("the strike", PATIENCE, lambda: self.points.struck or not point)

    def case(self, scenario: str, point=None, victim: str = "") -> None:
        if scenario in SCENARIOS:
            stack_case(self, LEDGER, scenario, point, victim)
            return
        (LEDGER / "starts").write_text("")
        (LEDGER / "gate").unlink(missing_ok=True)
        shutil.rmtree(self.agent.dir / "cache/images", ignore_errors=True)
        shutil.rmtree(self.agent.dir / "meta/mounts", ignore_errors=True)     # Only the first use of a path writes its records.
        if scenario == "registration":
            self.register(point, victim)
        tasks = Tasks(self.cluster)
        with tasks.framework:
            tasks.framework.offers = [tasks.framework.offer(PATIENCE)]      # The agent is back.
            if scenario != "registration":
                self.points.aim(point, victim)
            told = self.follow(scenario, tasks)
        starts = len((LEDGER / "starts").read_text().split())
        check(starts <= 1 and (starts == 1 or told[-1] != "TASK_FINISHED"), f"{starts} starts, told {told}")
        check(told == sorted(told, key=ORDER.index) and sum(state in ENDS for state in told) == 1 and told.count("TASK_RUNNING") <= 1, told)
        missed = scenario == "executor" and victim and (told, starts) == (["TASK_LOST"], 0)     # Its LAUNCH died with the agent.
        if victim in ("", "agent") and not missed:      # Otherwise the death of an agent costs no task.
            equal(told[-1], {"kill": "TASK_KILLED", "recovery": "TASK_LOST"}.get(scenario, "TASK_FINISHED"))
        for layer in self.agent.dir.glob("cache/images/l*[0-9a-f]/rootfs"):
            last, text = ("etc/group", "extra:x:77:app\n") if (layer / "bin").exists() else ("name", "box")
            check((layer / last).read_text().endswith(text), "a layer in the store is whole")
        for image in self.agent.dir.glob("cache/images/i*"):
            equal([(image.parent / key).is_dir() for key in (image / "stack").read_text().split()], [True, True], "an image's layers")

    def cases(self, scenario: str) -> list:
        for _ in range(1 + (scenario == "network")):    # The first task makes the bridge's rule.
            self.case(scenario)
        seen = dict(self.points.seen)
        if scenario in SCENARIOS:
            return stack_cases(scenario, seen)
        points = list(seen)
        if scenario in ("kill", "recovery"):
            points = points[points.index(("after", "updates", 2)) + 1:]
        elif scenario == "registration":
            points = points[:points.index(("before", "launch", 1))]
        elif scenario == "nested":
            points = [("before", "command", 2), *(point for point in points if point[1] == "nested exit")]
        elif scenario == "executor":
            points = [point for point in points if point[1] in OF_EXECUTORS]
        elif scenario == "secrets":
            points = [point for point in points if point[1] not in COMMON - BEFORE_SHIM]
        elif scenario != "plain":
            points = [point for point in points if point[1] not in COMMON]
        return [(point, victim) for point in points for victim in seen[point] + ["exec"] * (("after", *point[1:]) not in seen)]

    def struck_case(self, scenario: str, point: tuple, victim: str) -> None:
        for _ in range(5):
            self.case(scenario, point, victim)
            if self.points.struck:
                return
        raise AssertionError("the point was never reached with this victim")


def claims_of(matrix: Matrix, options: argparse.Namespace):
    record = TOP / "build" / f"crash-matrix-{hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:12]}"
    done = [] if options.tenth or not record.exists() else record.read_text().splitlines()
    print(f"{len(done)} cases have passed with this binary before")

    def claim(name: str, *case) -> None:
        matrix.struck_case(*case)
        if not options.tenth:
            with record.open("a") as file:
                print(name, file=file)

    for scenario in options.scenario or matrix.scenarios:
        cases = {f"{scenario}: {victim} {point[0]} {point[1]} #{point[2]}": (scenario, point, victim) for point, victim in matrix.cases(scenario)}
        print(f"{scenario} has {len(cases)} cases", flush=True)
        for name in sorted(cases, key=lambda name: hashlib.sha256(name.encode()).digest())[::10] if options.tenth else cases:
            if name not in done:
                yield name, functools.partial(claim, name, *cases[name])


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev containers crash_matrix", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--tenth", action="store_true", help="run a tenth of the cases, always the same ones")
    parser.add_argument("scenario", nargs="*", help="plain, kill, recovery, fetch, image, network, executor, secrets, nested, registration, stack or unstack (all)")
    options = parser.parse_args()
    enter("-".join(["crash_matrix", *options.scenario]))
    os.environ.update(CONCLAVE_CRASH_POINTS="/run/points", no_proxy="*")
    cluster = Cluster(WHERE / "c", masters=1, agents=1)
    agent = cluster.agents[0]
    agent.arguments += ["--keep", "0", "--fetch-cache-mb", "0"]
    agent.dir.mkdir()
    tool("mount", "-t", "tmpfs", "-o", "mode=755", "work", agent.dir)      # Syncs mean nothing to the death of a process.
    points = Points(agent)
    cluster.start()
    points.start()
    cluster.ready()
    return run(claims_of(Matrix(cluster, points), options), story=True)


if __name__ == "__main__":
    sys.exit(main())
