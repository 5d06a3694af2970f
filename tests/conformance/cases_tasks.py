# SPDX-License-Identifier: Apache-2.0
"""ACCEPT, status updates, KILL and RECONCILE on healthy agents."""
import time

from scheduler_api import scalar, task_info
from shapes import (BY_MASTER, CONTAINER, FOREVER, RECONCILED, UUID, accept, amount, both_offers, can, is_not_offered, launch, reconcile, roles,
                    shown, so_far, until, value)
from table import ABSENT, case, expect, expect_status, says

INVALID = {**BY_MASTER, "state": "TASK_ERROR", "reason": "REASON_TASK_INVALID"}
CPU = scalar("cpus", 0.1)
HEALTHY = {"health_check": {"command": {"value": "true"}, "delay_seconds": 0, "interval_seconds": 0.2}}      # its type is inferred


def all_are_invalid(f, rows: list) -> None:
    """Each row has what the refusal says, and fields of the task. A valid task behind them runs all the same."""
    offer = f.offer()
    tasks = [task_info(offer, f"bad-{i}", more=fields) for i, (_, fields) in enumerate(rows)]
    accept(f, [offer], launch(*tasks, task_info(offer, "good")))
    for task, (why, fields) in zip(tasks, rows):
        expect(f.update(task["task_id"]["value"]), {**INVALID, "message": says(why)}, str(fields))
    f.update("good", "TASK_FINISHED")


@case("0.18", "A5.bytes", "B1.ACCEPT", "B2.staging", "B5.UPDATE", "B6.fields", "B6.container", "B6.lifecycle", "B6.names")
def a_task_runs_ends_and_frees_its_resources(w):
    f = w.framework()
    for command, end in (("true", "TASK_FINISHED"), ("false", "TASK_FAILED")):
        offer = f.offer_of("a1")
        common = {"agent_id": offer["agent_id"], "executor_id": value(command), "source": "SOURCE_EXECUTOR",
                  "uuid": says(r"^[a-z0-9+/]{22}==$"), "timestamp": lambda seconds: abs(seconds - time.time()) < 600}
        accept(f, [offer], launch(task_info(offer, command, command, cpus=8)))
        expect(f.update(command), {**common, "state": "TASK_RUNNING", "container_status": CONTAINER})
        expect(f.update(command), {**common, "state": end, "message": says("exited with status")})
    expect(amount(f.offer_of("a1"), "cpus"), 8)
    expect(shown(w, f), {"completed_tasks": [{"slave_id": offer["agent_id"]["value"]}] * 2})


@case("0.18", "B6.container")
def a_repeated_accept_is_answered_with_the_running_task(w):
    f = w.framework()
    offer = f.offer()
    operation = launch(task_info(offer, "t", "sleep 600"))
    accept(f, [offer], operation)
    f.update("t", "TASK_RUNNING")
    accept(f, [offer], operation)
    expect(f.update("t"), {"state": "TASK_RUNNING", "agent_id": offer["agent_id"], "container_status": CONTAINER})


@case("B1.ACKNOWLEDGE", "B6.retry")
def only_the_right_acknowledgement_releases_the_next_update(w):
    f = w.framework()
    offer = f.offer()
    accept(f, [offer], launch(task_info(offer, "t", "sleep 0.1")))
    running = f.update("t", ack=False)
    until("the task has ended", lambda: shown(w, f)["used_resources"]["cpus"] == 0)
    for wrong, status in (({"uuid": "AAAA"}, 400), ({"uuid": UUID}, 202), ({"agent_id": value("unknown")}, 202)):
        expect_status(f.acknowledge(running | wrong), status, str(wrong))
    expect(so_far(f, "UPDATE"), [])
    f = w.framework(framework_id=f.id)
    expect(f.update("t"), running)
    finished = expect(f.update("t", ack=False), {"state": "TASK_FINISHED"})
    expect(shown(w, f), {"completed_tasks": []})
    expect_status(f.acknowledge(finished), 202, "ACKNOWLEDGE")
    expect(shown(w, f), {"tasks": [], "completed_tasks": [{"id": "t"}]})


@case("B2.offers")
def invalid_offers_lose_every_task(w):
    def loses(framework, offers: list, state: str) -> None:
        accept(framework, offers, launch(task_info(first, "t"), task_info(first, "u")), {"type": "RESERVE", "id": value("o")})
        expect([framework.update("t"), framework.update("u")], [{**BY_MASTER, "state": state, "reason": "REASON_INVALID_OFFERS"}] * 2)
        expect(framework.next("UPDATE_OPERATION_STATUS"), {"status": {"state": "OPERATION_ERROR", "message": says("offers")}})

    for choose in (lambda: [first, first], lambda: [first, second], lambda: [first, {"id": value("unknown")}]):
        with w.framework() as f:
            first, second = both_offers(f)
            with w.framework(**can("PARTITION_AWARE")) as stranger:
                loses(stranger, [first], "TASK_DROPPED")
            loses(f, choose(), "TASK_LOST")
            loses(f, [first], "TASK_LOST")      # the invalid call has discarded it


@case("B2.offers", "B2.order")
def offers_of_one_agent_and_role_are_pooled(w):
    for suppressed, state in ((["b"], "TASK_RUNNING"), (["a"], "TASK_LOST")):
        with w.framework(subscribe={"suppressed_roles": ["b"]}, **roles("a", "b")) as f:
            whole = f.offer_of("a1" if suppressed == ["b"] else "a2")
            accept(f, [whole], launch(task_info(whole, "half", "sleep 300", cpus=4)))
            halves = [f.offer_of(whole["hostname"])]
            f.must("REVIVE")
            f.must("SUPPRESS", {"roles": suppressed})
            f.must("KILL", {"task_id": value("half")})
            accept(f, halves + [f.offer_of(whole["hostname"])], launch(task_info(whole, "all", cpus=8)))
            expect(f.update("all"), {"state": state})


@case("B2.order", "B2.formats", "B2.zero")
def operations_take_from_the_offer_in_order(w):
    f = w.framework(**roles("r"))
    offer = f.offer_of("a1")
    formats = {"resources": [CPU | {"role": "*", "allocation_info": {"role": "r"}}, scalar("gpus", 0)]}
    accept(f, [offer], launch(task_info(offer, "a", "sleep 300", cpus=5)), launch(task_info(offer, "b", cpus=5)),
           launch(task_info(offer, "c", "sleep 300", formats)), refuse=FOREVER)
    expect(f.update("b"), {**INVALID, "message": says("cpus")})
    expect(shown(w, f), {"tasks": [{"id": "a", "role": "r"}, {"id": "c", "role": "r"}]})
    is_not_offered(w, f, "a1")


@case("B2.task", "B4.ids")
def an_invalid_task_fails_alone(w):
    f = w.framework()
    f.run("live")
    http, mesos = {"port": 80}, {"type": "MESOS"}
    all_are_invalid(f, [
        *(("id.*255 bytes", {"task_id": value(text)}) for text in ("", "a/b", "a\\b", "a\x01", "..", "x" * 256)),
        ("duplicate", {"task_id": value("live")}),
        ("agent", {"agent_id": value("another")}),
        ("neither", {"command": None}),
        ("both", {"executor": {"executor_id": value("e")}}),
        ("no resources", {"resources": []}),
        ("negative", {"resources": [scalar("cpus", -1)]}),
        ("cpus", {"resources": [scalar("cpus", 9)]}),
        ("role", {"resources": [CPU | {"allocation_info": {"role": "another"}}]}),
        ("revocable", {"resources": [CPU, CPU | {"revocable": {}}]}),
        ("grace_period", {"kill_policy": {"grace_period": {"nanoseconds": -1}}}),
        ("max_completion_time", {"max_completion_time": {"nanoseconds": -1}}),
        ("health.*type", {"health_check": {}}),
        ("health.*tcp", {"health_check": {"type": "TCP"}}),
        ("path", {"health_check": {"http": http | {"path": "relative"}}}),
        ("scheme", {"health_check": {"http": http | {"scheme": "ftp"}}}),
        ("delay_seconds", {"health_check": {"http": http, "delay_seconds": -1}}),
        ("docker", {"container": {"type": "DOCKER"}}),
        ("docker", {"container": {"type": "DOCKER", "docker": {"image": "i", "parameters": [{"key": "link", "value": "n"}]}}}),
        ("no value", {"command": {"value": "true", "environment": {"variables": [{"name": "A"}]}}}),
        ("volume", {"container": mesos | {"volumes": [{"mode": "RO", "container_path": "c", "host_path": "/tmp", "source": {
            "type": "HOST_PATH", "host_path": {"path": "/tmp"}}}]}}),
        ("limit", {"limits": {"disk": value(1)}}),
        ("limit", {"limits": {"mem": value(1)}}),
        ("share_cgroups", {"container": mesos | {"linux_info": {"share_cgroups": False}}})])


@case("B2.group", "B2.id")
def an_invalid_group_and_a_launch_with_an_id_fail_all_their_tasks(w):
    f = w.framework()
    offer = f.offer()
    group = {"executor": {"type": "DEFAULT", "executor_id": value("e")}, "task_group": {"tasks": [task_info(offer, "a"), task_info(offer, "b", cpus=9)]}}
    accept(f, [offer], {"type": "LAUNCH_GROUP", "launch_group": group}, launch(task_info(offer, "c")) | {"id": value("o")})
    expect([f.update("a"), f.update("b")], [{**INVALID, "reason": "REASON_TASK_GROUP_INVALID", "message": says("'b'.*more cpus")}] * 2)
    expect(f.update("c"), {**INVALID, "message": says("an id")})


@case("B2.id", "B2.reserve", "B5.UPDATE_OPERATION_STATUS", "E.reserved")
def an_operation_that_fails_is_answered_only_if_it_has_an_id(w):
    f = w.framework()
    kinds = "RESERVE UNRESERVE CREATE DESTROY GROW_VOLUME SHRINK_VOLUME CREATE_DISK DESTROY_DISK".split()
    accept(f, [f.offer()], {"type": "RESERVE"}, *({"type": kind, "id": value(kind)} for kind in kinds))
    expect(so_far(f, "UPDATE_OPERATION_STATUS"), [{"status": {
        "operation_id": value(kind), "state": "OPERATION_ERROR", "uuid": ABSENT,
        "message": says(f"^{kind} is not" if kind.endswith("_DISK") else "no resources")}} for kind in kinds])
    all_are_invalid(f, [("reservations", {"resources": [CPU | {"reservations": [{"type": "DYNAMIC", "role": "r"}]}]}),
                        ("reservations", {"resources": [CPU | {"role": "r"}]}),
                        ("'volume'", {"resources": [scalar("disk", 1) | {"disk": {"persistence": {"id": "v"}}}]})])


@case("B1.KILL", "B6.lifecycle")
def a_kill_that_changes_nothing_is_answered_without_the_log(w):
    for capabilities, with_agent, without in ((can(), "TASK_LOST", "TASK_LOST"), (can("PARTITION_AWARE"), "TASK_GONE", "TASK_UNKNOWN")):
        with w.framework(**capabilities) as f:
            agent = {"agent_id": f.run("t")["agent_id"]}
            commit = w.cluster.status()["commit"]
            f.must("KILL", {"task_id": value("t"), "agent_id": value("another")})
            expect([so_far(f, "UPDATE"), w.cluster.status()["commit"]], [[], commit])
            f.must("KILL", {"task_id": value("t"), **agent})
            expect(f.update("t"), {"state": "TASK_KILLED", "uuid": str})
            commit = w.cluster.status()["commit"]
            for task_id in ("t", "never"):
                for more, state in ((agent, with_agent), ({}, without)):
                    f.must("KILL", {"task_id": value(task_id), **more})
                    expect(f.update(task_id), {**RECONCILED, "state": state, **more})
            expect(w.cluster.status(), {"commit": commit})


@case("B1.SHUTDOWN")
def a_shutdown_of_its_executor_kills_a_command_task(w):
    f = w.framework(**can("TASK_KILLING_STATE"))
    named = {key: member for key, member in f.run("t").items() if key in ("executor_id", "agent_id")}
    for agent in w.operator("GET_AGENTS")["agents"]:
        if agent["agent_info"]["id"] != named["agent_id"]:
            f.must("SHUTDOWN", {**named, "agent_id": agent["agent_info"]["id"]})
    expect(reconcile(f, "t"), {"state": "TASK_RUNNING"})
    f.must("SHUTDOWN", named)
    expect([f.update("t"), f.update("t")], [{"state": "TASK_KILLING"}, {"state": "TASK_KILLED"}])


@case("B1.KILL", "B6.killing")
def a_later_kill_can_only_shorten_the_grace_period(w):
    def kill(seconds: int) -> None:
        f.must("KILL", {"task_id": value("t"), "kill_policy": {"grace_period": {"nanoseconds": seconds * 10**9}}})

    f = w.framework(**can("TASK_KILLING_STATE"))
    trapped = {"command": value("until test -e trapped; do sleep 0.02; done"), "delay_seconds": 0, "interval_seconds": 0.2}
    f.run("t", "trap '' TERM; touch trapped; sleep 300", {"health_check": trapped})
    expect(f.update("t"), {"healthy": True})
    kill(40)
    expect(f.update("t"), {"state": "TASK_KILLING"})
    commit = w.cluster.status()["commit"]
    kill(40)
    expect([reconcile(f, "t"), w.cluster.status()], [{**RECONCILED, "state": "TASK_KILLING"}, {"commit": commit}])
    kill(0)
    expect(f.update("t"), {"state": "TASK_KILLED"})


@case("0.18", "B1.RECONCILE", "B3.implicit", "B3.known", "B3.fields", "B6.container")
def reconcile_repeats_the_latest_status(w):
    f = w.framework()
    f.run("ended", "true")
    f.update("ended")
    f.run("t", more=HEALTHY)
    last = expect(f.update("t"), {"healthy": True, "container_status": {**CONTAINER, "executor_pid": int}})
    wanted = {**RECONCILED, "message": ABSENT, "data": ABSENT,
              **{key: last[key] for key in ("task_id", "state", "agent_id", "healthy", "container_status", "executor_id")}}
    expect(reconcile(f, "t"), wanted)
    expect(reconcile(f, "ended"), {**RECONCILED, "state": "TASK_FINISHED"})
    f.must("RECONCILE", {})
    expect(so_far(f, "UPDATE"), [{"status": wanted}])
