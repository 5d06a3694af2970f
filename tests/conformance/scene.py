# SPDX-License-Identifier: Apache-2.0
"""What the cases of the operator API and the old addresses look at: a framework with a finished task, a running one, and an offer."""
import time
import types

from claims import equal
from scheduler_api import scalar, task_info
from shapes import FOREVER, accept, launch, roles, until

LABELS = [{"key": "team", "value": "caf\u00e9"}]
DISCOVERY = {"visibility": "CLUSTER", "name": "web", "ports": {"ports": [{"number": 31005, "name": "http"}]}}
PORTS = {"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": 31005, "end": 31006}, {"begin": 31009, "end": 31009}]}}
INFO = {"hostname": "scheduler.example", "webui_url": "http://scheduler.example:8080", "labels": {"labels": LABELS}}
ROLE = "shop/web"


def recent(seconds) -> bool:
    return isinstance(seconds, (int, float)) and -60 < time.time() - seconds < 3600


RECENT = {"nanoseconds": lambda ns: recent(ns / 1e9)}


def scalars(**wanted):
    """A pattern for a list of Resource messages."""
    return lambda found: {one["name"]: one["scalar"]["value"] for one in found if one["name"] in wanted} == wanted


def having(items: list, path: str, wanted) -> list:
    """The elements whose member at a dotted path has this value."""
    def member(item):
        for key in path.split("."):
            item = item[key]
        return item
    return [item for item in items if member(item) == wanted]


def start(f, hostname: str, task_id: str, command: str = "sleep 300", refuse: float = 0, **more) -> dict:
    """Runs a task on this agent, and returns its TASK_RUNNING."""
    offer = f.offer_of(hostname)
    accept(f, [offer], launch(task_info(offer, task_id, command, more)), refuse=refuse)
    return f.update(task_id, "TASK_RUNNING")


def scene(w, command: str = "") -> types.SimpleNamespace:
    """Both tasks are on a1, under the second role of the framework. All of a2 is on offer."""
    f = w.framework("shop", subscribe={"suppressed_roles": ["idle"]}, **roles("idle", ROLE), **INFO)
    first, offer = f.offer_of("a1"), f.offer_of("a2")
    live = {"name": "the web", "labels": {"labels": LABELS}, "discovery": DISCOVERY, "container": {"type": "MESOS"},
            "command": {"value": f"{command}\necho hello; exec sleep 300", "user": "root"},
            "resources": [scalar("cpus", 0.5), scalar("mem", 128), PORTS]}
    accept(f, [first], launch(task_info(first, "done", "echo bye"), task_info(first, "live", more=live)), refuse=FOREVER)
    statuses = {}
    while not {("done", "TASK_FINISHED"), ("live", "TASK_RUNNING")} <= set(statuses):
        status = f.next("UPDATE")["status"]
        f.acknowledge(status)
        statuses[status["task_id"]["value"], status["state"]] = status
    s = types.SimpleNamespace(f=f, offer=offer, agent=w.agent_of(first), agent_id=first["agent_id"]["value"],
                              containers={name: one["container_status"]["container_id"]["value"] for (name, _), one in statuses.items()},
                              sandbox=f"/frameworks/{f.id}/executors/live/runs/latest")
    f.must("SUPPRESS")
    for one in having(having(w.get("/frameworks", w.leader)["frameworks"], "id", f.id)[0]["offers"], "slave_id", s.agent_id):
        # The finished task has freed this. It is read from the stream, or a case would later take the declined offer.
        freed = f.offer_of("a1")
        equal(freed["id"]["value"], one["id"], "the offer of what was freed")
        f.decline(freed)
    until("the agent forgets the finished task", lambda: len(w.get("/state", s.agent)["tasks"]) == 1)
    until("the output", lambda: w.get(f"/files/read?path={s.sandbox}/stdout", s.agent)["offset"])
    return s
