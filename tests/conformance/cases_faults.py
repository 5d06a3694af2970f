# SPDX-License-Identifier: Apache-2.0
"""What frameworks hear when containers, agents and leaders fail."""
import os
import pathlib
import signal
import time

from scheduler_api import SCHEDULER, task_info
from shapes import BY_MASTER, CONTAINER, FOREVER, RECONCILED, accept, can, launch, reconcile, so_far, until, value
from table import ABSENT, case, expect, says

RECENT = {"nanoseconds": lambda found: abs(found / 1e9 - time.time()) < 600}


def run_on(f, agent, task_id: str = "t") -> dict:
    offer = f.offer_of(agent.name)
    accept(f, [offer], launch(task_info(offer, task_id, "sleep 300")), refuse=FOREVER)
    return f.update(task_id, "TASK_RUNNING")


def stop(node) -> None:
    node.kill()
    node.reap()


def two_frameworks_on(w, agent) -> tuple:
    """One with PARTITION_AWARE and one without. Each has a task "t" there."""
    aware = w.framework(**can("PARTITION_AWARE"))
    run_on(aware, agent)
    plain = w.framework()
    run_on(plain, agent)
    return aware, plain


def unknown_task_is(frameworks: tuple, agent_id: str, wanted: dict) -> None:
    expect([reconcile(f, "unknown", agent_id) for f in frameworks], [RECONCILED | wanted, RECONCILED | {"state": "TASK_LOST"}])


def agent_is_lost(frameworks: tuple, agent, reason: str, wanted: dict) -> None:
    for f, fields in zip(frameworks, (wanted, {"state": "TASK_LOST"})):
        expect(f.update("t"), {**BY_MASTER, "reason": reason, **fields})
        expect(so_far(f, "FAILURE"), [{"agent_id": value(agent.id), "executor_id": ABSENT}])
    unknown_task_is(frameworks, agent.id, wanted)


@case("0.17", "0.18", "B3.unreachable", "B5.FAILURE", "B6.unreachable")
def an_agent_is_unreachable_and_returns(w):
    agent = w.new_agent()
    frameworks = two_frameworks_on(w, agent)
    w.configure(agent_timeout_ms=1000)
    stop(agent)
    agent_is_lost(frameworks, agent, "REASON_AGENT_REMOVED", {"state": "TASK_UNREACHABLE", "unreachable_time": RECENT})
    agent.start()
    expect(frameworks[0].update("t"), {"state": "TASK_RUNNING", "reason": "REASON_AGENT_REREGISTERED", "container_status": CONTAINER})


@case("B3.registered", "B3.gone", "B3.unknown", "B5.FAILURE", "B6.unreachable")
def an_agent_is_marked_gone(w):
    agent = w.new_agent()
    frameworks = two_frameworks_on(w, agent)
    for agent_id, state in ((agent.id, "TASK_GONE"), ("no-such-agent", "TASK_UNKNOWN"), ("", "TASK_UNKNOWN")):
        unknown_task_is(frameworks, agent_id, {"state": state, "agent_id": value(agent_id) if agent_id else ABSENT})
    w.command("agent_gone", agent_id=agent.id)
    agent_is_lost(frameworks, agent, "REASON_AGENT_REMOVED_BY_OPERATOR", {"state": "TASK_GONE_BY_OPERATOR"})


@case("B1.KILL", "B2.staging", "B5.RESCIND", "B6.restart")
def orders_wait_for_an_agent_that_restarts(w):
    agent, f = w.new_agent(), w.framework()
    run_on(f, agent, "running")
    f.must("REVIVE")
    offer = f.offer_of(agent.name)
    agent.kill(signal.SIGSTOP)
    accept(f, [offer], launch(*(task_info(offer, name, "sleep 300") for name in ("missed", "unwanted"))))
    expect(reconcile(f, "missed"), {"state": "TASK_STAGING"})
    rest = f.offer_of(agent.name)
    stop(agent)
    expect(f.next("RESCIND"), {"offer_id": rest["id"]})
    accept(f, [rest], launch(task_info(rest, "late")))
    expect(f.update("late"), {**BY_MASTER, "state": "TASK_LOST"})
    for name in ("running", "unwanted"):
        f.must("KILL", {"task_id": value(name)})
    agent.start()
    expect({status["task_id"]["value"]: status for status in (f.next("UPDATE")["status"] for _ in range(3))}, {
        "missed": {"state": "TASK_RUNNING"}, "running": {"state": "TASK_KILLED"},
        "unwanted": {"state": "TASK_KILLED", "reason": "REASON_TASK_KILLED_DURING_LAUNCH"}})


@case("B6.restart", "B6.killing")
def a_drain_kills_with_its_reason(w):
    agent, f = w.new_agent(), w.framework(**can("TASK_KILLING_STATE"))
    run_on(f, agent)
    w.command("agent_drain", agent_id=agent.id, within_ms=1)
    for state in ("TASK_KILLING", "TASK_KILLED"):
        expect(f.update("t"), {"state": state, "reason": "REASON_AGENT_DRAINING"})


@case("B6.executor")
def a_broken_container_fails_its_task(w):
    f = w.framework()
    process = pathlib.Path("/proc", str(f.run("t")["container_status"]["executor_pid"]))
    if b"shim" not in (process / "cmdline").read_bytes():
        process = process.with_name((process / "stat").read_text().rsplit(")", 1)[1].split()[1])
    expect((process / "cmdline").read_text(), lambda line: "shim" in line and str(w.where) in line)
    os.kill(int(process.name), signal.SIGKILL)
    expect(f.update("t"), {"state": "TASK_FAILED", "reason": "REASON_EXECUTOR_TERMINATED", "source": "SOURCE_AGENT"})
    offer = f.offer()
    accept(f, [offer], launch(task_info(offer, "u", more={"command": {"value": "true", "uris": [value("/no/such/file")]}})))
    expect(f.update("u", "TASK_FAILED"), {"reason": "REASON_CONTAINER_LAUNCH_FAILED", "message": says("/no/such/file")})


@case("A2.1b", "A2.2", "A7.failover", "B3.recovering")
def a_framework_goes_on_after_an_election(w):
    agent, f, old = w.new_agent(), w.framework(failover_timeout=0), w.cluster.leading()
    run_on(f, agent)
    stop(agent)
    stop(old)

    def leads(node) -> bool:
        """An answer from an older state would be 400, "Framework cannot be found"."""
        answer = w.post(SCHEDULER, "scheduler", {"type": "REVIVE", "framework_id": value(f.id)}, None, host=node.host)
        return expect(answer.status, lambda status: status in (307, 503, 403)) == 403

    try:
        until("a new leader answers", lambda: any(leads(node) for node in w.cluster.masters if node is not old))
    finally:
        old.start()
        w.use(w.cluster)
    again = w.framework(framework_id=f.id)
    expect(again.subscribed, {"master_info": {"hostname": w.leader, "id": lambda found: found != f.subscribed["master_info"]["id"]}})
    expect([reconcile(again, name, agent.id) for name in ("t", "unknown")], [{"state": "TASK_RUNNING"}, {"state": "TASK_LOST"}])
