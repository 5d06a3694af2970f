#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The default executor: the tasks of a group share their fate, their network and volumes."""
import os

from executor_rig import Executors
from rig import PATIENCE, WHERE, docker, main, network_inventory, plain
from claims import check, equal
from cluster import wait_until
from executor_api import executor_info
from images import Registry

SHARED = {"mode": "RW", "container_path": "shared", "source": {"type": "SANDBOX_PATH", "sandbox_path": {"type": "PARENT", "path": "data"}}}
BRIDGE = plain(network_infos=[{"name": "bridge"}])


class Groups(Executors):
    def _run(self, name: str, *commands: str) -> list:
        tasks = self.launch_group(executor_info(name, None), *map(self.info, commands))
        for task in tasks:
            equal(self.until(task, "TASK_RUNNING")["executor_id"]["value"], name)
        return tasks

    def a_failure_kills_its_group_only_and_success_kills_nothing(self):
        done, other = self._run("pod", "true", "sleep 600")
        failing, sibling = self._run("pod", "until [ -e go ]; do sleep .1; done; false", "sleep 600")
        self.until(done, "TASK_FINISHED")
        self.restart_agent()
        (self.sandbox(failing) / "go").touch()
        equal([self.states(failing), self.states(sibling)], [["RUNNING", "FAILED"], ["RUNNING", "KILLED"]])
        self.uses(0.6)
        self.kill(other)
        equal(self.exit_of("pod"), 0)
        self.uses(0)

    def a_kill_ends_the_group_and_shutdown_ends_all_groups(self):
        (killed, sibling), (other,) = self._run("two", "sleep 600", "sleep 600"), self._run("two", "sleep 600")
        self.kill(killed)
        self.until(sibling, "TASK_KILLED")
        self.tell("SHUTDOWN", "two")
        self.until(other, "TASK_KILLED")
        self.uses(0)

    def nothing_starts_if_master_or_agent_refuses_one_task(self):
        for bad, end in ((self.info("true", cpus=64), "ERROR"), (self.info({"value": "true", "user": "unknown"}), "KILLED"),
                         (self.info("true", BRIDGE), "ERROR")):
            good, _ = self.launch_group(executor_info(bad["name"], None), self.info("echo started"), bad)
            equal((self.states(good), self.file(good)), ([end], ""))
            self.uses(0)

    def a_command_and_an_image_share_network_and_volume(self):
        before, image = network_inventory(), Registry(WHERE / "registry").push("box")
        for name, container in ("bridge", BRIDGE), ("host", None):      # The first pull must reach the registry on the host's loopback.
            writer = self.info("readlink /proc/self/ns/net > shared/net", plain(volumes=[SHARED]))
            reader = self.info("until [ -s /s/net ]; do sleep .1; done; cat /s/net; readlink /proc/self/ns/net",
                               docker(image, volumes=[SHARED | {"container_path": "/s"}]))
            tasks = self.launch_group(executor_info(name, None, container=container), writer, reader)
            addresses = {self.until(task, "TASK_FINISHED")["container_status"]["network_infos"][0]["ip_addresses"][0]["ip_address"] for task in tasks}
            networks = set(self.file(tasks[1]).split())
            check(len(networks) == len(addresses) == 1, f"{networks} {addresses}")
            equal([os.readlink("/proc/self/ns/net") in networks, self.agent.host in addresses], [not container] * 2)
        wait_until("the network is released", PATIENCE, lambda: network_inventory() == before, 0.2)


if __name__ == "__main__":
    main(Groups)
