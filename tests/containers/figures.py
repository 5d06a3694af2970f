#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the start of an image's tasks beside bare crun, and what hostile tasks cost a neighbour. It needs a quiet machine."""
import functools
import json
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tarfile
import time

from rig import PATIENCE, WHERE, Tasks, docker, main
from claims import equal
from cluster import request, wait_until
from executor_api import executor_info
from images import Registry, entry, tool
from scheduler_api import scalar

TASKS, ROUNDS, REQUESTS = 200, 8, 300
HOSTILE = {      # a script, and parameters of its container
    "fork bomb": ("b() { while :; do (b &) 2>/dev/null; done; }; b & exec sleep 600",),
    "forks at the limit": ("while :; do sh -c 'while :; do sleep 600 & done'; kill -9 -1; done", "pids-limit=50"),
    "memory hog": ("sleep 0.1; while :; do dd if=/dev/zero of=/dev/null bs=99M count=1; done",),
    "disk filler": ("while :; do head -c 200000000 /dev/zero >/big; done",),
    "endless stdout": ("yes",),
    "daemon that ignores SIGTERM": ("trap '' TERM; (setsid sh -c 'while :; do :; done' &); sleep 600",),
    "swapped links": ("cd $MESOS_SANDBOX; while :; do ln -sfn /etc a; mv -T a stdout; done",),
    "mounts": ("while :; do mount -t tmpfs t /tmp; umount /tmp; done", "cap-add=SYS_ADMIN"),
}


class Figures(Tasks):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.registry = Registry(WHERE / "registry")
        self.image = self.registry.push("box")

    def _launch_seconds(self) -> float:
        return float(re.search(rb"launch_duration_seconds_sum (\S+)", request(f"{self.agent.host}:5051", "GET", "/metrics")[2])[1])

    def start_of_many_tasks_pulls_once(self):
        ends = self.ends(self.launch_all([self.info("true", docker(self.image)) for _ in range(TASKS)]))
        equal(({end["state"] for end in ends}, self.registry.pulls("box")), ({"TASK_FINISHED"}, 1))

    def start_beside_bare_crun(self):
        """Both run in turns. `crun run --detach` returns at the exec, and has umoci's default configuration, without seccomp."""
        bundle, ours, bare = WHERE / "bundle", [], []
        tool("umoci", "unpack", "--image", f"{self.registry.layout}:box", bundle)
        config = json.loads((bundle / "config.json").read_text())
        config["process"].update(terminal=False, args=["true"])
        config["linux"]["namespaces"] = [one for one in config["linux"]["namespaces"] if one["type"] != "network"]
        (bundle / "config.json").write_text(json.dumps(config))
        subprocess.run(["umount", "-l", "/sys/fs/cgroup/unified"], check=False)     # crun refuses a hybrid hierarchy.
        for _ in range(TASKS):
            before = self._launch_seconds()
            self.output("true", docker(self.image))
            ours.append(self._launch_seconds() - before)
            begun = time.monotonic()
            subprocess.run(["crun", "run", "--detach", "--bundle", bundle, "conclave-bare"], check=True)
            bare.append(time.monotonic() - begun)
            tool("crun", "delete", "--force", "conclave-bare")
        ours, bare = statistics.median(ours), statistics.median(bare)
        print(f"p50 order to exec {ours * 1000:.1f} ms, bare crun {bare * 1000:.1f} ms, ratio {ours / bare:.2f}")

    @staticmethod
    def _load() -> list:
        took = []
        for _ in range(REQUESTS):
            time.sleep(0.002)
            begun = time.monotonic()
            request("127.0.0.1:31000", "GET", "/name", timeout=PATIENCE)
            took.append(time.monotonic() - begun)
        return took

    def _hostile_tasks(self) -> dict:
        """Functions that make each kind of TaskInfo. Every launch of the hostile image pulls a new one."""
        shutil.copy(pathlib.Path(__file__).with_name("one_task_executor.py"), WHERE / "executor")
        at_once = {"kill_policy": {"grace_period": {"nanoseconds": 0}}}
        kinds = {name: functools.partial(self.info, script, docker(self.image, *parameters), more=at_once, disk=256)
                 for name, (script, *parameters) in HOSTILE.items()}
        evil = [self.registry.push(f"evil{n}", entry("../../up"), entry("zero", type=tarfile.CHRTYPE, devmajor=1, devminor=5)) for n in range(ROUNDS)]
        kinds["image with ../ and a device"] = lambda: self.info("while :; do cat /zero; done", docker(evil.pop()), more=at_once)
        kinds["executor that floods the API"] = lambda: self.info("", more={"command": None, "executor": executor_info(
            f"flood{next(self.numbers)}", f"exec {sys.executable} -S {WHERE}/executor --flood", shutdown_grace_period={"nanoseconds": 0},
            resources=[scalar("cpus", 0.01), scalar("mem", 32)])})
        return kinds

    def _beside(self, info: dict) -> tuple:
        """The times of requests beside this task, and what it was told at its end."""
        task, = self.launch_all([info])
        running = self.until(task, "TASK_RUNNING")
        took = self._load()
        if info.get("executor"):
            self.framework.must("SHUTDOWN", {key: running[key] for key in ("agent_id", "executor_id")})
        else:
            self.framework.must("KILL", {"task_id": {"value": task}})
        end = self.until(task)
        return took, f"{end['state']}, {end['message']}"

    def neighbour_of_hostile_tasks(self):
        """A web server with 1 cpu is asked in turns alone, and beside a hostile task with 0.1."""
        self.launch("httpd -f -p 31000", docker(self.image), cpus=1)
        wait_until("the neighbour", PATIENCE, self._load)
        slow = []
        for name, make in self._hostile_tasks().items():
            alone, beside = [], []
            for _ in range(ROUNDS):
                alone += self._load()
                took, told = self._beside(make())
                beside += took
            alone, beside = (statistics.quantiles(took, n=100)[98] for took in (alone, beside))
            print(f"{name}: p99 {beside * 1000:.2f} ms, alone {alone * 1000:.2f} ms, ratio {beside / alone:.2f}; {told}", flush=True)
            slow += [name] * (beside > 2 * alone)
        equal(slow, [], "more than twice as slow")


if __name__ == "__main__":
    main(Figures, "--keep", "5")
