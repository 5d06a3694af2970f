# SPDX-License-Identifier: Apache-2.0
"""Calls that a framework sends on one connection without waiting: they share commits, and keep their meaning."""

import json

import pytest
from cluster import connect
from rig import ScaleTestbed, Setup
from scheduler_api import SCHEDULER, WAIT_S, Session, task_info

AGENTS = 40


@pytest.fixture
def rig(tmp_path):
    with ScaleTestbed(Setup(masters=1, where=tmp_path)) as one:
        one.add_agents(AGENTS)
        yield one


def events(session: Session, kind: str):
    while True:
        event = session.read()
        if event["type"] == kind:
            yield event[kind.lower()]


def all_offers(session: Session) -> list:
    offers = []
    while len(offers) < AGENTS:
        offers += next(events(session, "OFFERS"))["offers"]
    return offers


def pipeline(session: Session, calls: list) -> list:
    """Sends (kind, body) after (kind, body) in one write, and returns the statuses."""
    requests = b""
    for index, (kind, body) in enumerate(calls):
        text = json.dumps({"type": kind, "framework_id": {"value": session.id}, kind.lower(): body})
        fields = {"Host": session.host, "Content-Type": "application/json", "Mesos-Stream-Id": session.stream_id}
        fields |= {"Content-Length": len(text), "Connection": "close" if index == len(calls) - 1 else "keep-alive"}
        head = "".join(f"{key}: {value}\r\n" for key, value in fields.items())
        requests += f"POST {SCHEDULER} HTTP/1.1\r\n{head}\r\n{text}".encode()
    with connect(session.host, WAIT_S) as sock, sock.makefile("rb") as answers:
        sock.sendall(requests)
        return [int(one[:3]) for one in answers.read().split(b"HTTP/1.1 ")[1:]]


def accept(offer: dict, task: str) -> tuple:
    launch = {"type": "LAUNCH", "launch": {"task_infos": [task_info(offer, task, "serve")]}}
    return "ACCEPT", {"offer_ids": [offer["id"]], "operations": [launch], "filters": {"refuse_seconds": 3600}}


def test_accepts_and_acknowledgements_share_commits(rig):
    session = Session("eager")
    session.subscribe(rig.leading().host)
    offers = all_offers(session)
    calls = [accept(offer, f"t{index}") for index, offer in enumerate(offers)]
    assert pipeline(session, [*calls[:20], ("ACCEPT", None), *calls[20:]]) == [202] * 20 + [400] + [202] * 20
    updates = [next(events(session, "UPDATE"))["status"] for _ in offers]
    before = int(rig.get("status")["commit"])
    acks = [("ACKNOWLEDGE", {key: one[key] for key in ("agent_id", "task_id", "uuid")}) for one in updates]
    assert pipeline(session, acks) == [202] * AGENTS
    assert int(rig.get("status")["commit"]) - before < AGENTS
    rig.until("the agents have all acknowledgements", lambda: rig.count()["unacknowledged"] == 0, WAIT_S)


def test_later_calls_see_what_an_accept_has_done(rig):
    session = Session("careful")
    session.subscribe(rig.leading().host)
    first, second, *_ = all_offers(session)
    reconcile = ("RECONCILE", {"tasks": [{"task_id": {"value": "a"}}]})
    assert pipeline(session, [accept(first, "a"), reconcile]) == [202, 202]
    for update in events(session, "UPDATE"):
        assert update["status"]["state"] in ("TASK_STAGING", "TASK_RUNNING")
        if update["status"].get("reason") == "REASON_RECONCILIATION":
            break
    assert pipeline(session, [accept(second, "b"), ("REVIVE", {})]) == [202, 202]
    offered = (offer["agent_id"] for event in events(session, "OFFERS") for offer in event["offers"])
    assert second["agent_id"] in offered  # the REVIVE has dropped the ACCEPT's filter
