# SPDX-License-Identifier: Apache-2.0
"""The life of a framework: subscribing, changing, leaving, and what it is offered."""
import time
import uuid

from scheduler_api import SCHEDULER, subscribe_call, task_info
from shapes import (FOREVER, QUIET, UUID, accept, amount, both_offers, can, is_not_offered, launch, refused_subscription, roles,
                    shown, so_far, until, update_framework, value)
from table import ABSENT, case, expect, expect_status, says


def constraint(selected: str, predicate: str, text: str = "") -> dict:
    operand = {"regex": text} if "matches" in predicate else value(text) if "equals" in predicate else {}
    return {"selector": {"pseudoattribute_type" if selected.isupper() else "attribute_name": selected}, "predicate": {predicate: operand}}


def constrained(*groups: list, role: str = "*") -> dict:
    return {"offer_constraints": {"role_constraints": {role: {"groups": [{"attribute_constraints": group} for group in groups]}}}}


def at_least(*choices: dict) -> dict:
    quantities = [{"quantities": {name: value(least) for name, least in one.items()}} for one in choices]
    return {"offer_filters": {"*": {"min_allocatable_resources": {"quantities": quantities}}}}


WRONG_SETTINGS = [      # what the refusal says, members of the call, members of the FrameworkInfo
    ("MULTI_ROLE", {}, {"role": "a", **roles("a")}),
    ("MULTI_ROLE", {}, {"roles": ["a"]}),
    ("twice", {}, roles("a", "a")),
    ("failover_timeout", {}, {"failover_timeout": 1e10}),
    ("failover_timeout", {}, {"failover_timeout": "Infinity"}),
    ("suppressed", {"suppressed_roles": ["b"]}, {}),
    ("offer_filters", {}, at_least({})),
    ("offer_filters", {}, at_least({"cpus": -1})),
    ("role 'b'", constrained([constraint("rack", "exists")], role="b"), {}),
    ("empty", constrained(), {}),
    ("empty", constrained([]), {}),
    ("selector", constrained([constraint("UNKNOWN", "exists")]), {}),
    ("predicate", constrained([{"selector": {"attribute_name": "a"}, "predicate": {}}]), {}),
    ("regex", constrained([constraint("rack", "text_matches", "(")]), {}),
    ("too complex", constrained([constraint("rack", "text_matches", "((a{1,100}){1,100}){1,100}")]), {})]


@case("A2.error", "A7.first", "B1.SUBSCRIBE", "B5.ERROR")
def a_wrong_subscription_gets_an_error_event(w):
    for why, members, info in WRONG_SETTINGS:
        refused_subscription(w, why, subscribe=members, **info)
    expect(w.stream(SCHEDULER, "scheduler", subscribe_call("n", role="/")).headers, {"mesos-stream-id": str})


@case("B4.ids", "B4.roles", "B1.SUBSCRIBE")
def ids_and_roles_have_a_syntax(w):
    for framework_id in ("a/b", "a\\b", "a\x01", ".", "..", "x" * 256):
        refused_subscription(w, "id", framework_id)
    for role in ("/a", "a/", "a//b", ".", "a/..", "a/*", "-a", "a/-b", "a b", "a\tb", "a\bb", "a\\b"):
        refused_subscription(w, "role", role=role)
    longest = str(uuid.uuid4()).ljust(255, ".")
    expect(w.framework(framework_id=longest, **roles("a/b-c/d.e")).offer(), {
        "framework_id": value(longest), "id": value(says(r"-O\d+$")), "agent_id": value(says(r"-S\d+$"))})


@case("A7.new", "A7.removed")
def a_framework_gets_an_id_or_brings_one(w):
    first, second = w.framework(), w.framework(id=value(""))
    expect(second.id, f"{first.id[:-4]}{int(first.id[-4:]) + 1:04}")
    brought = f"{uuid.uuid4()}-0007"
    expect(w.framework(framework_id=brought).id, brought)
    mixed = subscribe_call("n", first.id) | {"framework_id": value(second.id)}
    expect(w.post(SCHEDULER, "scheduler", mixed, 400).text, says("differs"))


@case("A7.takeover", "A7.id", "A7.info", "B5.ERROR")
def a_second_subscription_takes_over(w):
    old = w.framework(principal="p", checkpoint=True)
    both_offers(old)
    refused_subscription(w, "principal", old.id, principal="q")
    taken = {"hostname": "h", "webui_url": "http://h", "failover_timeout": 99}
    new = w.framework("renamed", old.id, principal="p", user="nobody", labels={"labels": [{"key": "k"}]}, **taken, **roles("r"))
    expect([event for event in iter(old.read, {}) if event["type"] != "HEARTBEAT"], [{"error": {"message": "Framework failed over"}}])
    old.must("REVIVE", want=400)
    expect(both_offers(new), [{"allocation_info": {"role": "r"}}] * 2)
    expect(shown(w, new), {"name": "renamed", "user": "root", "checkpoint": True, "roles": ["r"], "labels": [{"key": "k"}], **taken})


@case("A7.disconnect", "A7.removed")
def a_framework_without_a_stream_has_its_failover_timeout(w):
    f = w.framework()
    f.run("t")
    f.close()
    both_offers(w.framework())
    until("the framework is inactive", lambda: not shown(w, f)["active"])
    expect(shown(w, f), {"connected": False, "unregistered_time": 0, "tasks": [{"state": "TASK_RUNNING"}]})
    w.framework(framework_id=f.id, failover_timeout=0).close()
    expect(until("its task is killed", lambda: shown(w, f)["completed_tasks"]), [{"state": "TASK_KILLED"}])
    refused_subscription(w, "^Framework has been removed$", f.id)


@case("B1.TEARDOWN")
def teardown_ends_stream_and_tasks(w):
    f = w.framework()
    f.run("t")
    f.must("TEARDOWN")
    expect([event for event in iter(f.read, {}) if event["type"] in ("UPDATE", "ERROR")], [])
    expect(until("its task is killed", lambda: shown(w, f)["completed_tasks"]), [{"state": "TASK_KILLED"}])
    expect(f.must("REVIVE", want=400).decode(), says("Framework cannot be found"))


@case("B1.UPDATE_FRAMEWORK")
def a_wrong_update_changes_nothing(w):
    f = w.framework(subscribe=QUIET, principal="p")
    before = shown(w, f)
    lasting = [(key, {}, {key: new}) for key, new in (("user", "nobody"), ("principal", "q"), ("checkpoint", True), ("id", value("x")))]
    for why, members, info in WRONG_SETTINGS + lasting:
        expect(update_framework(f, 400, members, name="changed", **info), says(why))
    expect(shown(w, f), before)


@case("B1.UPDATE_FRAMEWORK", "B5.RESCIND")
def an_update_moves_offers_with_the_roles(w):
    f = w.framework(**roles("a"))
    first, second = both_offers(f)
    update_framework(f, members={"suppressed_roles": ["a", "b"]}, name="new", roles=["b", "a"])
    accept(f, [first], launch(task_info(first, "t", "sleep 300")))
    expect(f.update("t"), {"state": "TASK_RUNNING"})
    expect(shown(w, f), {"name": "new", "roles": ["b", "a"], "tasks": [{"role": "a"}]})
    is_not_offered(w, f, "a1")
    update_framework(f, roles=["b"])
    expect(f.next("RESCIND"), {"offer_id": second["id"]})
    expect(both_offers(f), [{"allocation_info": {"role": "b"}}] * 2)
    update_framework(f, roles=[], failover_timeout=0)
    is_not_offered(w, f, "a1", "a2")
    f.close()
    until("the new failover_timeout removes it", lambda: shown(w, f)["completed_tasks"])


@case("B1.SUBSCRIBE", "B1.UPDATE_FRAMEWORK", "A5.maps")
def offer_constraints_choose_agents(w):
    racked = w.new_agent("--attributes=rack:r12;level:3").name
    f = w.framework(subscribe=constrained([constraint("HOSTNAME", "text_equals", "a2")]))

    def gets(*hosts: str) -> None:
        offers = [f.offer_of(host) for host in hosts]
        is_not_offered(w, f, *{"a1", "a2", racked} - set(hosts))
        f.must("SUPPRESS")
        expect_status(f.decline(*offers, refuse=FOREVER), 202, "DECLINE")      # the next update revives

    gets("a2")
    for groups, hosts in (([[constraint("rack", "text_matches", r"r\d+")]], [racked]),
                          ([[constraint("rack", "text_matches", "r1")], [constraint("ZONE", "exists")]], []),
                          ([[constraint("rack", "text_not_matches", "r.*")]], ["a1", "a2"]),
                          ([[constraint("level", "text_equals", "no text")]], [racked]),
                          ([[constraint("rack", "not_exists"), constraint("HOSTNAME", "text_not_equals", "a2")],
                            [constraint("rack", "exists")]], ["a1", racked])):
        update_framework(f, members=constrained(*groups))
        gets(*hosts)
    update_framework(f)
    gets("a1", "a2", racked)


@case("A7.info", "B1.SUBSCRIBE", "B1.UPDATE_FRAMEWORK")
def offer_filters_keep_small_offers_away(w):
    f = w.framework(**at_least({"cpus": 8, "mem": 9000}))
    is_not_offered(w, f, "a1", "a2")
    update_framework(f, **at_least({"gpus": 1}, {"cpus": 8, "mem": 1}))
    first, _ = both_offers(f)
    accept(f, [first], launch(task_info(first, "t", "sleep 300")))
    is_not_offered(w, f, "a1")


@case("B5.OFFERS", "B7.held", "B7.gpus", "B7.least")
def an_offer_is_of_one_agent_in_the_format_of_its_framework(w):
    agent = w.new_agent("--resources=cpus:1;mem:64;gpus:1", "--attributes=rack:r1")
    with w.framework() as plain:
        expect(plain.offer(), {"allocation_info": ABSENT, "resources": [{"role": "*", "allocation_info": ABSENT}] * 4})
        is_not_offered(w, plain, agent.name)
        f = w.framework(roles=["r"], **can("MULTI_ROLE", "GPU_RESOURCES", "RESERVATION_REFINEMENT"))
        offer = expect(f.offer(), {
            "framework_id": value(f.id), "agent_id": value(agent.id), "hostname": agent.name, "allocation_info": {"role": "r"},
            "url": {"scheme": "http", "address": {"hostname": str, "ip": agent.host, "port": 5051}, "path": "/slave(1)"},
            "attributes": [{"name": "rack", "type": "TEXT", "text": value("r1")}], "executor_ids": ABSENT,
            "resources": [{"role": ABSENT, "allocation_info": {"role": "r"}}] * 5})
        accept(f, [offer], launch(task_info(offer, "t", "sleep 300", cpus=0.995, mem=40)))
    expect([amount(one, "cpus") for one in both_offers(f)], [8, 8])
    expect(f.offers, [])


@case("B7.held", "B5.RESCIND")
def an_unanswered_offer_goes_to_another_framework(w):
    holder = w.framework()
    held = [offer["id"] for offer in both_offers(holder)]
    w.configure(offer_timeout_ms=100)
    w.framework().offer()
    expect(holder.next("RESCIND"), {"offer_id": lambda found: found in held})


@case("B1.DECLINE", "B1.REVIVE", "B2.empty")
def declined_offers_stay_away_until_revive(w):
    f = w.framework()
    expect_status(f.decline(*both_offers(f), {"id": value("unknown")}, refuse=0), 202, "DECLINE")
    expect_status(f.decline(*both_offers(f), refuse=2**32 - 1), 202, "DECLINE")
    f.must("REVIVE", {"roles": ["*", "foreign"]})
    is_not_offered(w, f, "a1", "a2")
    f.must("REVIVE")
    first, second = both_offers(f)
    accept(f, [first], refuse=FOREVER)
    accept(f, [second], launch(), refuse=FOREVER)
    is_not_offered(w, f, "a1", "a2")


@case("B1.DECLINE")
def the_default_filter_lasts_five_seconds(w):
    f = w.framework()
    first, second = both_offers(f)
    begun = time.monotonic()
    f.must("DECLINE", {"offer_ids": [first["id"]]})
    expect_status(f.decline(second, refuse=-1), 202, "DECLINE")
    f.offer()
    expect(time.monotonic() - begun, lambda seconds: seconds > 4.99, "seconds until the first offer returns")
    f.offer()


@case("B1.SUPPRESS", "B1.REVIVE")
def suppress_stops_new_offers_of_its_roles(w):
    f = w.framework(**roles("a", "b"))
    first, second = both_offers(f)
    f.must("SUPPRESS", {"roles": ["a"]})
    accept(f, [second])
    expect(f.offer(), {"allocation_info": {"role": "b"}})
    f.must("SUPPRESS")
    accept(f, [first], launch(task_info(first, "t", "sleep 300")))
    expect(f.update("t"), {"state": "TASK_RUNNING"})
    is_not_offered(w, f, "a1")
    f.must("REVIVE", {"roles": ["b"]})
    expect(f.offer(), {"hostname": "a1", "allocation_info": {"role": "b"}})


@case("B1.INVERSE", "B1.REQUEST", "B1.ACKNOWLEDGE_OPERATION_STATUS", "B1.RECONCILE_OPERATIONS", "B5.UPDATE_OPERATION_STATUS")
def calls_about_unknown_things_are_accepted(w):
    f = w.framework(subscribe=QUIET)
    operation = {"operation_id": value("o"), "agent_id": value("a")}
    for kind in ("ACCEPT_INVERSE_OFFERS", "DECLINE_INVERSE_OFFERS"):
        f.must(kind, {"inverse_offer_ids": [value("unknown")]})
    f.must("REQUEST", {"requests": [{"agent_id": value("a")}]})
    f.must("ACKNOWLEDGE_OPERATION_STATUS", {**operation, "uuid": UUID})
    expect(f.must("ACKNOWLEDGE_OPERATION_STATUS", {**operation, "uuid": "AAAA"}, 400).decode(), says("uuid"))
    expect(f.must("ACKNOWLEDGE_OPERATION_STATUS", {"operation_id": value("o"), "uuid": UUID}, 400).decode(), says("agent_id"))
    f.must("RECONCILE_OPERATIONS", {})
    f.must("RECONCILE_OPERATIONS", {"operations": [operation]})
    expect(so_far(f, "UPDATE_OPERATION_STATUS"), [{"status": {**operation, "state": "OPERATION_UNKNOWN", "uuid": ABSENT}}])
    expect(f.offers, [])
