# SPDX-License-Identifier: Apache-2.0
"""A watcher (../drivers.md) over the operator drivers of pymesos, unmodified. Following the leader is the library's own."""
import base64
import functools
import os

from pymesos import MesosOperatorAgentDriver, MesosOperatorMasterDriver, OperatorMaster

say = functools.partial(print, flush=True)


class TappedDriver(MesosOperatorMasterDriver):
    """The library has no callback for SUBSCRIBED."""

    def on_subscribed(self, info):
        super().on_subscribed(info)
        say("subscribed", len(info["get_state"]["get_tasks"]["tasks"]))


class Watcher(OperatorMaster):
    def taskAdded(self, task):
        say("added", task["name"])

    def taskUpdated(self, update):
        say("updated", update["status"]["task_id"]["value"], update["state"])

    def frameworkRemoved(self, info):
        say("removed", info["name"])


def main() -> None:
    master, agent = TappedDriver(os.environ["MASTERS"].split(",")[1], Watcher()), MesosOperatorAgentDriver(os.environ["AGENT"])
    for driver in (master, agent):
        driver.setLoggingLevel(0, 1)
        for answer in (driver.getHealth(), driver.getMetrics(10**9), driver.getLoggingLevel(), driver.getState(), driver.getFrameworks()):
            assert answer[answer["type"].lower()], answer
    say("version", master.getVersion()["get_version"]["version_info"]["version"])
    say("port", *(flag["value"] for flag in master.getFlags()["get_flags"]["flags"] if flag["name"] == "http_port"))
    for one in master.getAgents()["get_agents"]["agents"]:
        say("agent", one["agent_info"]["hostname"])
    for task in master.getTasks()["get_tasks"]["tasks"]:
        say("task", task["task_id"]["value"], task["state"])
    for one in agent.getContainers()["get_containers"]["containers"]:
        say("container", one["executor_id"]["value"])
    say("file", base64.b64decode(agent.readFile(os.environ["FILE"], 100, 0)["read_file"]["data"]).decode())
    master.run()


if __name__ == "__main__":
    main()
