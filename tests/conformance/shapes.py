# SPDX-License-Identifier: Apache-2.0
"""Calls, patterns and waits that the cases of the scheduler API share."""
import base64
import itertools

from cluster import wait_until
from scheduler_api import SCHEDULER, subscribe_call
from table import ABSENT, expect, says
from world import WAIT_S

UUID = base64.b64encode(bytes(range(16))).decode()
FOREVER = 3600      # seconds
BY_MASTER = {"source": "SOURCE_MASTER", "uuid": ABSENT}
RECONCILED = {**BY_MASTER, "reason": "REASON_RECONCILIATION"}
CONTAINER = {"container_id": {"value": says(".")}, "network_infos": [{"ip_addresses": [{"ip_address": says("^127")}]}]}
QUIET = {"suppressed_roles": ["*"]}     # members of a SUBSCRIBE that wants no offers
_marks = itertools.count()


def value(text) -> dict:
    return {"value": text}


def can(*names: str) -> dict:
    return {"capabilities": [{"type": name} for name in names]}


def roles(*names: str) -> dict:
    return {**can("MULTI_ROLE"), "roles": list(names)}


def launch(*tasks: dict) -> dict:
    return {"type": "LAUNCH", "launch": {"task_infos": list(tasks)}}


def accept(f, offers: list, *operations: dict, refuse: float = 0) -> None:
    f.must("ACCEPT", {"offer_ids": [one["id"] for one in offers], "operations": list(operations), "filters": {"refuse_seconds": refuse}})


def amount(offer: dict, name: str) -> float:
    return sum(one["scalar"]["value"] for one in offer["resources"] if one["name"] == name)


def both_offers(f) -> list:
    return [f.offer_of("a1"), f.offer_of("a2")]


def reconcile(f, task_id: str, agent_id: str = "") -> dict:
    f.must("RECONCILE", {"tasks": [{"task_id": value(task_id)} | ({"agent_id": value(agent_id)} if agent_id else {})]})
    return f.update(task_id, ack=False)


def so_far(f, kind: str) -> list:
    """The bodies of all unread events of this kind. The answer to a RECONCILE marks their end."""
    begin = len(f.seen)
    reconcile(f, f"mark-{next(_marks)}")
    return [event[kind.lower()] for event in f.seen[begin:-1] if event["type"] == kind]


def is_not_offered(w, f, *hostnames: str) -> None:
    """A younger framework gets these free agents, so a round of offers has passed `f` over."""
    with w.framework(**can("GPU_RESOURCES")) as other:
        offers = [other.offer_of(name) for name in hostnames]
    so_far(f, "OFFERS")
    expect([one for one in f.offers if one["agent_id"] in [offer["agent_id"] for offer in offers]], [], "offers")


def refused_subscription(w, why: str, framework_id: str = "", subscribe: dict = None, **info) -> None:
    call = subscribe_call("refused", framework_id, **info)
    call["subscribe"].update(subscribe or {})
    events = itertools.islice(w.events(SCHEDULER, "scheduler", call), 2)
    expect(list(events), [{"type": "ERROR", "error": {"message": says(why)}}], f"the stream of {call}")


def update_framework(f, want: int = 200, members: dict = None, **info) -> str:
    whole = {"id": value(f.id), "name": f.name, "user": "root", **f.info, **info}
    return f.must("UPDATE_FRAMEWORK", {"framework_info": whole, **(members or {})}, want).decode()


def shown(w, f) -> dict:
    """The framework as /frameworks shows it."""
    lists = w.get(f"/frameworks?framework_id={f.id}", w.leader)
    return next(one for one in lists["frameworks"] + lists["completed_frameworks"] if one["id"] == f.id)


def until(what: str, condition):
    return wait_until(what, WAIT_S, condition)
