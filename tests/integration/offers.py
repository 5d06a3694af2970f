#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Offers under frameworks that do not answer, whose tasks are refused, or that answer in any order: three masters, one agent."""
import json
import os
import pathlib
import random
import shutil
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run  # noqa: E402
from cluster import TOP, Cluster, request, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402

WHERE = TOP / "build" / "offers-run" / os.urandom(3).hex()


class World:
    def __init__(self):
        self.cluster = Cluster(WHERE, agents=1, resources="cpus:8;mem:8192;disk:8192;ports:[31000-31999];licences:3;racks:{a,b}")
        self.cluster.start()
        self.cluster.ready()
        self.host = self.cluster.leader().host

    def configure(self, **keys) -> None:
        status, _, text = request(self.host, "PUT", "/conclave/v1/config", json.dumps(keys))
        check(status == 200, f"the configuration {keys} was answered {status} {text}")

    def free(self) -> None:
        """Until nothing is used or offered."""
        def idle():
            agent = json.loads(request(self.host, "GET", "/slaves")[2])["slaves"][0]
            return not agent["used_resources"]["cpus"] and not agent["offered_resources"]["cpus"]
        wait_until("the agent is idle", 10, idle)


def unanswered(w: World) -> None:
    """The machine goes to the next framework, and the one that did not answer is told."""
    w.configure(offer_timeout_ms=1000)
    silent, patient = Framework(w.host, "silent"), None
    try:
        held = silent.next("OFFERS")["offers"][0]
        patient = Framework(w.host, "patient")
        offer = patient.next("OFFERS")["offers"][0]
        check(offer["agent_id"] == held["agent_id"], f"another agent: {offer}")
        check(silent.next("RESCIND")["offer_id"] == held["id"], "the offer that was taken back is another")
        patient.accept(offer, task_info(offer, "after-the-silent"))
        check(patient.next("UPDATE")["status"]["state"] != "TASK_LOST", "the offer is not worth anything")
    finally:
        for framework in (silent, patient):
            if framework:
                framework.call("TEARDOWN")
        w.configure(offer_timeout_ms=30000)


def refused(w: World) -> None:
    """A framework that launches what is refused, at every offer, as fast as it can."""
    hasty, begun = Framework(w.host, "hasty"), time.monotonic()
    for number in range(3):
        offer = hasty.next("OFFERS")["offers"][0]
        waited = time.monotonic() - begun
        hasty.accept(offer, task_info(offer, f"impossible-{number}", cpus=1000))
        check(hasty.next("UPDATE")["status"]["state"] == "TASK_ERROR", "an impossible task was not refused")
    check(waited > 2.9, f"what failed twice was offered again after {waited:.2f} s, not 1 and 2")
    other = Framework(w.host, "other")
    offer = other.next("OFFERS")["offers"][0]       # what is kept from the one is offered to the other
    other.accept(offer, task_info(offer, "possible"))
    check(other.next("UPDATE")["status"]["state"] in ("TASK_RUNNING", "TASK_FINISHED"), "a possible task did not run")
    for framework in (hasty, other):
        framework.call("TEARDOWN")


def any_name(w: World) -> None:
    """Licences and racks, which no master and no agent has heard of, from the agent's flag to a task and back."""
    def amounts(resources: list) -> dict:
        return {one["name"]: one["set"]["item"] if "set" in one else one.get("scalar", {}).get("value") for one in resources}

    def licensed(offer: dict, name: str, licences: float, rack: str) -> dict:
        task = task_info(offer, name, "sleep 60", licences=licences)
        task["resources"].append({"name": "racks", "type": "SET", "set": {"item": [rack]}})
        return task
    with Framework(w.host, "licensed") as framework:
        offer = framework.offer()
        offered = amounts(offer["resources"])
        check((offered["licences"], offered["racks"]) == (3, ["a", "b"]), f"offered: {offered}")
        framework.accept(offer, licensed(offer, "first", 2, "b"))
        check(framework.next("UPDATE")["status"]["state"] in ("TASK_STARTING", "TASK_RUNNING"), "it does not run")
        offer = framework.offer()
        left = amounts(offer["resources"])
        check((left["licences"], left["racks"]) == (1, ["a"]), f"left: {left}")
        agent = json.loads(request(w.host, "GET", "/slaves")[2])["slaves"][0]
        used = agent["used_resources"]
        check((agent["resources"]["racks"], used["licences"], used["racks"]) == ("{a, b}", 2, "{b}"), f"held: {agent}")
        own = json.loads(request(f"{w.cluster.agents[0].host}:5051", "GET", "/state")[2])["resources"]
        check((own["licences"], own["racks"]) == (3, "{a, b}"), f"the agent says {own}")
        rows = w.cluster.conclave("agent", "ls").stdout
        check("licences:2" in rows and "racks:{b}" in rows, f"conclave agent ls says {rows}")
        framework.accept(offer, licensed(offer, "second", 1, "b"))
        state = framework.next("UPDATE")["status"]["state"]
        check(state == "TASK_ERROR", f"a rack was given twice: {state}")


class Odd(Framework):
    """It keeps every offer that it ever saw, and answers any of them at any time."""

    def __init__(self, host: str, name: str, seen: list):
        super().__init__(host, name)
        self.seen = seen
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self) -> None:
        try:
            while True:
                self.seen += self.next("OFFERS", timeout=60)["offers"]
        except (AssertionError, EOFError, OSError, ValueError):     # its stream has ended
            pass


def any_order(w: World) -> None:
    """Expired, foreign, repeated and mixed offers in calls of any order: nothing is committed twice, and nothing is lost."""
    rng, seen = random.Random(8), []
    odd = [Odd(w.host, f"odd-{number}", seen) for number in range(3)]
    wait_until("a first offer", 10, lambda: seen)
    for number in range(200):
        if number % 20 == 0:        # what failed comes back to the same framework later, to a new one at once
            odd.pop(0).call("TEARDOWN")
            odd.append(Odd(w.host, f"odd-{number}", seen))
        framework = rng.choice(odd)
        offers = [rng.choice(seen[-rng.choice((1, 3, 1000)):]) for _ in range(rng.choice((1, 1, 1, 2, 5)))]
        kind = rng.choice(("ACCEPT", "ACCEPT", "ACCEPT", "DECLINE", "SUPPRESS", "REVIVE", "REVIVE", "KILL"))
        if kind == "ACCEPT":
            cpus, count = rng.choice((0, 0.1, 0.1, 3, 8, 1e9)), rng.choice((0, 1, 1, 2, 30))
            tasks = [task_info(offers[0], f"odd-{number}-{i}", cpus=cpus) for i in range(count)]
            status = framework.accept(offers, *tasks, refuse=rng.choice((0, 0, 1)))
        elif kind == "DECLINE":
            status = framework.decline(*offers, refuse=rng.choice((0, 1, 1e12)))
        elif kind == "KILL":
            status = framework.call(kind, {"task_id": {"value": f"odd-{rng.randrange(number + 1)}-0"}})
        else:
            status = framework.call(kind)
        check(status == 202, f"{kind} was answered {status}")
        agent = json.loads(request(w.host, "GET", "/slaves")[2])["slaves"][0]
        taken = agent["used_resources"]["cpus"] + agent["offered_resources"]["cpus"]
        check(taken <= agent["resources"]["cpus"] + 1e-6, f"{taken} cpus are used or offered after call {number}")
    for framework in odd:
        framework.call("TEARDOWN")
    w.free()
    honest = Framework(w.host, "honest")
    amounts = {one["name"]: one.get("scalar", {}).get("value") for one in honest.next("OFFERS")["offers"][0]["resources"]}
    check(amounts["cpus"] == 8, f"not all of the agent is offered: {amounts}")
    honest.call("TEARDOWN")


def main() -> int:
    WHERE.parent.mkdir(parents=True, exist_ok=True)
    world = World()
    claims = [("an offer that nobody answers goes to the next framework", unanswered),
              ("what launched nothing is offered to the same framework ever later, and to others at once", refused),
              ("what an agent declares by any name is offered, taken, held and shown", any_name),
              ("calls of any order commit nothing twice and lose nothing", any_order)]

    def claim(function):
        def one():
            world.free()
            function(world)
        return one
    try:
        failed = run([(name, claim(function)) for name, function in claims])
        if failed:
            print(world.cluster.tails())
        return failed
    finally:
        world.cluster.stop()
        shutil.rmtree(WHERE, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
