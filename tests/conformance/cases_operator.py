# SPDX-License-Identifier: Apache-2.0
"""The operator API of masters and agents: POST /api/v1."""
import base64
import json
import stat

import schemas
from inside import RECORDIO, Input, call_of, printed, process_io, stdin
from scene import DISCOVERY, INFO, LABELS, RECENT, ROLE, having, recent, scalars, scene, start
from scheduler_api import JSON, PROTOBUF, Stream
from shapes import can, is_not_offered, until, update_framework, value
from table import ABSENT, case, expect, says
from world import AGENT_HTTP, OPERATOR, WAIT_S

NOBODY = {"agent_id": value("nobody")}
STUBBORN = "trap '' TERM; echo ready; sleep 300"


def servers(w) -> list:
    """(api, the host as World wants it, the process) of the leader and of an agent."""
    agent = w.cluster.agents[0]
    return [("master", "", w.cluster.leading()), ("agent", f"{agent.host}:{AGENT_HTTP}", agent)]


def subscribe(w):
    events = w.events(OPERATOR, "master", {"type": "SUBSCRIBE"})
    first = expect(next(events), {"type": "SUBSCRIBED", "subscribed": {"heartbeat_interval_seconds": 15}})
    expect(next(events), {"type": "HEARTBEAT"})
    return first["subscribed"]["get_state"], (event for event in events if event["type"] != "HEARTBEAT")


def follows(events, kind: str, **body) -> None:
    expect(next(events), {"type": kind, kind.lower(): body})


def listed(w, agent_id: str) -> list:
    return having(w.operator("GET_AGENTS")["agents"], "agent_info.id.value", agent_id)


def expect_tasks(s, tasks: dict, running: str) -> None:
    common = {"agent_id": value(s.agent_id), "executor_id": ABSENT}
    started = {name: {"state": "TASK_RUNNING", "timestamp": recent, "container_status": {"container_id": value(container)}}
               for name, container in s.containers.items()}
    expect(having(tasks[running], "framework_id.value", s.f.id), [
        {**common, "name": "the web", "task_id": value("live"), "state": "TASK_RUNNING", "resources": scalars(cpus=0.5, mem=128),
         "labels": {"labels": LABELS}, "discovery": DISCOVERY, "user": "root", "statuses": [started["live"]]}])
    expect(having(tasks["completed_tasks"], "framework_id.value", s.f.id), [
        {**common, "task_id": value("done"), "state": "TASK_FINISHED", "statuses": [started["done"], {"state": "TASK_FINISHED"}],
         "resources": [{"allocation_info": {"role": ROLE}}] * 2}])


def framework_info(s) -> dict:
    return {"id": value(s.f.id), "name": "shop", "user": "root", "roles": ["idle", ROLE], "checkpoint": False, **INFO}


@case("A1.master", "A1.agent", "D1.GET_HEALTH", "D1.GET_VERSION", "D1.GET_FLAGS", "D1.GET_METRICS", "D1.GET_MASTER", "D3.GET")
def a_process_describes_itself(w):
    for (_, host, node), flag, metric in zip(servers(w), ("data_dir", "work_dir"), ("master/elected", "slave/registered")):
        expect(w.operator("GET_HEALTH", agent=host), {"healthy": True})
        expect(w.operator("GET_VERSION", agent=host), {"version_info": {"version": "1.11.0"}})
        expect(having(w.operator("GET_FLAGS", agent=host)["flags"], "name", flag), [{"value": str(node.dir)}])
        for body in ({}, {"timeout": {"nanoseconds": 10**9}}):
            expect(having(w.operator("GET_METRICS", body, agent=host)["metrics"], "name", metric), [{"value": 1}])
        expect(w.operator("GET_OPERATIONS", agent=host), {"operations": ABSENT})
    expect(w.operator("GET_MASTER"), {"start_time": recent, "elected_time": recent, "master_info": {
        "pid": f"master@{w.leader}:5050", "port": 5050, "address": {"ip": w.leader}, "version": "1.11.0"}})


@case("D1.GET_STATE", "D1.GET_AGENTS", "D1.GET_FRAMEWORKS", "D1.GET_TASKS", "D1.GET_EXECUTORS", "D1.SUBSCRIBE", "D2.order",
      "A5.defaults", "A7.others")
def the_state_is_the_same_as_a_whole_in_parts_and_in_subscribed(w):
    s = scene(w)
    parts = {kind.lower(): w.operator(kind) for kind in ("GET_TASKS", "GET_EXECUTORS", "GET_FRAMEWORKS", "GET_AGENTS")}
    for state in (parts, w.operator("GET_STATE"), subscribe(w)[0]):
        expect_tasks(s, state["get_tasks"], "tasks")
        expect(state["get_executors"], {"executors": ABSENT})
        expect(state["get_frameworks"]["frameworks"], [
            {"framework_info": framework_info(s), "active": True, "connected": True, "recovered": False, "registered_time": RECENT,
             "offers": [s.offer], "allocated_resources": scalars(cpus=0.5), "offered_resources": scalars(cpus=8)}])
        agents = state["get_agents"]["agents"]
        expect(having(agents, "agent_info.hostname", "a1"), [
            {"agent_info": {"id": value(s.agent_id), "port": 5051}, "active": True, "deactivated": False, "version": "1.11.0",
             "pid": f"slave(1)@{s.agent}", "registered_time": RECENT, "total_resources": scalars(cpus=8, mem=8192),
             "allocated_resources": scalars(cpus=0.5, mem=128), "drain_info": ABSENT}])
        expect(having(agents, "agent_info.hostname", "a2"), [{"offered_resources": scalars(cpus=8), "allocated_resources": ABSENT}])


@case("D1.GET_TASKS", "F0.task", "F2.statistics")
def an_infinite_limit_is_shown(w):
    start(w.framework(), "a1", "unlimited", limits={"mem": value("Infinity")})
    expect(w.operator("GET_TASKS")["tasks"], [{"limits": {"mem": value(lambda found: float(found) == float("inf"))}}])
    expect(w.get("/tasks?limit=1")["tasks"], [{"limits": {"mem": "Infinity"}}])
    expect(w.get("/monitor/statistics", servers(w)[1][1]), [{"statistics": {"cpus_limit": 0.1, "mem_limit_bytes": ABSENT}}])


@case("D1.GET_ROLES")
def roles_have_their_frameworks_and_resources(w):
    s, found = scene(w), w.operator("GET_ROLES")["roles"]
    expect(having(found, "name", ROLE), [{"weight": 1, "frameworks": [value(s.f.id)], "resources": scalars(cpus=8.5)}])
    expect(having(found, "name", "shop"), [{"frameworks": ABSENT, "resources": scalars(cpus=8.5)}])
    expect(having(found, "name", "idle"), [{"frameworks": [value(s.f.id)], "resources": ABSENT}])


@case("D2.order", "D2.TASK_ADDED", "D2.TASK_UPDATED", "D2.FRAMEWORK_ADDED", "D2.FRAMEWORK_UPDATED", "D2.FRAMEWORK_REMOVED",
      "D1.TEARDOWN", "D1.GET_FRAMEWORKS", "D1.message")
def events_tell_the_life_of_a_framework(w):
    _, events = subscribe(w)
    f = w.framework("watched")
    own = {"framework_id": value(f.id)}
    follows(events, "FRAMEWORK_ADDED", framework={"framework_info": {"id": value(f.id), "name": "watched"}, "connected": True})
    status = start(f, "a1", "t")
    follows(events, "TASK_ADDED", task={**own, "task_id": value("t"), "state": "TASK_STAGING", "resources": scalars(cpus=0.1)})
    follows(events, "TASK_UPDATED", **own, state="TASK_RUNNING", status=status)
    update_framework(f, name="renamed")
    follows(events, "FRAMEWORK_UPDATED", framework={"framework_info": {"name": "renamed"}})
    f.close()
    follows(events, "FRAMEWORK_UPDATED", framework={"active": False, "connected": False})
    w.framework("back", f.id)
    follows(events, "FRAMEWORK_UPDATED", framework={"framework_info": {"name": "back"}, "active": True, "connected": True})
    expect(w.operator("TEARDOWN", own), "")
    follows(events, "FRAMEWORK_REMOVED", framework_info={"id": value(f.id)})
    follows(events, "TASK_UPDATED", **own, state="TASK_KILLED")
    expect(having(w.operator("GET_FRAMEWORKS")["completed_frameworks"], "framework_info.id.value", f.id),
           [{"active": False, "unregistered_time": RECENT}])
    for unknown in (f.id, "nobody"):
        expect(w.operator("TEARDOWN", {"framework_id": value(unknown)}, 400), says(unknown))


@case("D2.AGENT_ADDED", "D2.AGENT_REMOVED", "D1.MARK_AGENT_GONE", "D1.GET_TASKS")
def events_tell_the_life_of_an_agent(w):
    events = (event for event in subscribe(w)[1] if event["type"].startswith("AGENT"))
    agent, f = w.new_agent(), w.framework(**can("PARTITION_AWARE"))
    own, added = {"agent_id": value(agent.id)}, {"agent_info": {"id": value(agent.id), "hostname": agent.name}, "active": True}
    follows(events, "AGENT_ADDED", agent=added)
    start(f, agent.name, "t")
    w.configure(agent_timeout_ms=1000)
    agent.kill()
    follows(events, "AGENT_REMOVED", **own)
    expect(listed(w, agent.id), [])
    expect(w.operator("GET_TASKS"), {"tasks": ABSENT, "unreachable_tasks": [
        {"state": "TASK_UNREACHABLE", "statuses": [{"state": "TASK_RUNNING", "container_status": dict}, {"state": "TASK_UNREACHABLE"}]}]})
    agent.start()
    follows(events, "AGENT_ADDED", agent=added)
    for _ in range(2):
        expect(w.operator("MARK_AGENT_GONE", own), "")
    follows(events, "AGENT_REMOVED", **own)
    f.update("t", "TASK_GONE_BY_OPERATOR")
    expect(w.operator("MARK_AGENT_GONE", NOBODY, 404), says("nobody"))


@case("D1.DRAIN")
def a_deactivated_agent_keeps_its_tasks_and_is_not_offered(w):
    agent, f = w.new_agent(), w.framework()
    own = {"agent_id": value(agent.id)}
    start(f, agent.name, "t")
    offer = f.offer_of(agent.name)
    expect(w.operator("REACTIVATE_AGENT", own, 400), says("not deactivated"))
    w.operator("DEACTIVATE_AGENT", own)
    expect(f.next("RESCIND"), {"offer_id": offer["id"]})
    f.decline(f.offer_of("a1"), refuse=60)
    is_not_offered(w, f, "a1")
    expect(listed(w, agent.id), [{"deactivated": True, "drain_info": ABSENT, "offered_resources": ABSENT,
                                  "allocated_resources": scalars(cpus=0.1)}])
    w.operator("REACTIVATE_AGENT", own)
    f.offer_of(agent.name)
    for kind in ("DRAIN_AGENT", "DEACTIVATE_AGENT", "REACTIVATE_AGENT"):
        expect(w.operator(kind, NOBODY, 400), says("nobody"))


@case("D1.DRAIN", "A5.maps")
def a_drain_kills_within_its_grace_and_may_end_with_gone(w):
    filters = {"*": {"min_allocatable_resources": {"quantities": [{"quantities": {"cpus": value(0.1)}}]}}}
    agent, f = w.new_agent(), w.framework(offer_filters=filters)
    own = {"agent_id": value(agent.id)}
    expect(w.operator("GET_FRAMEWORKS")["frameworks"], [{"framework_info": {"offer_filters": filters}}])
    start(f, agent.name, "t", STUBBORN, kill_policy={"grace_period": {"nanoseconds": 300 * 10**9}})
    until("the trap", lambda: w.get(f"/files/read?path=/frameworks/{f.id}/executors/t/runs/latest/stdout", agent.http)["offset"])
    expect(w.operator("DRAIN_AGENT", {**own, "max_grace_period": {"seconds": -1}}, 400), says("max_grace_period"))
    misspelt = json.dumps({"type": "DRAIN_AGENT", "drain_agent": {**own, "max_grace_period": {"nanoseconds": 10**10}}})
    expect(w.http("POST", "/api/v1", 400, misspelt.encode(), {"Content-Type": "application/json"}).text, says("seconds"))
    w.operator("DRAIN_AGENT", {**own, "max_grace_period": {"seconds": 0, "nanos": 200 * 10**6}})
    killed = f.update("t", "TASK_KILLED", ack=False)
    expect(listed(w, agent.id), [{"deactivated": True, "estimated_drain_start_time": RECENT, "drain_info": {
        "state": "DRAINING", "config": {"mark_gone": False, "max_grace_period": {"nanoseconds": 200 * 10**6}}}}])
    expect(w.operator("REACTIVATE_AGENT", own, 400), says("draining"))
    f.acknowledge(killed)
    until("DRAINED", lambda: listed(w, agent.id)[0]["drain_info"]["state"] == "DRAINED")
    f.offers.clear()
    w.operator("REACTIVATE_AGENT", own)
    start(f, agent.name, "u")
    w.operator("DRAIN_AGENT", {**own, "mark_gone": True})
    f.update("u", "TASK_KILLED")
    expect(f.next("FAILURE"), own)
    expect(listed(w, agent.id), [])


@case("D3.GET")
def an_agent_lists_its_tasks_executors_frameworks_and_containers(w):
    s = scene(w)
    parts = {kind.lower(): w.operator(kind, agent=s.agent) for kind in ("GET_TASKS", "GET_EXECUTORS", "GET_FRAMEWORKS")}
    for state in (parts, w.operator("GET_STATE", agent=s.agent)):
        expect_tasks(s, state["get_tasks"], "launched_tasks")
        expect(state["get_frameworks"]["frameworks"], [{"framework_info": framework_info(s)}])
        for key, name in (("executors", "live"), ("completed_executors", "done")):
            expect(having(state["get_executors"][key], "executor_info.framework_id.value", s.f.id),
                   [{"executor_info": {"executor_id": value(name)}}])
    expect(w.operator("GET_AGENT", agent=s.agent), {"agent_info": {"id": value(s.agent_id), "hostname": "a1", "resources": scalars(cpus=8)}})
    expect(w.operator("GET_CONTAINERS", agent=s.agent)["containers"], [
        {"framework_id": value(s.f.id), "executor_id": value("live"), "container_id": value(s.containers["live"]),
         "container_status": {"executor_pid": int}, "resource_statistics": {"timestamp": recent, "mem_limit_bytes": 128 << 20}}])
    s.f.must("KILL", {"task_id": value("live")})
    s.f.update("live", "TASK_KILLED", ack=False)
    expect(w.operator("GET_TASKS", agent=s.agent), {"launched_tasks": ABSENT, "terminated_tasks": [{"state": "TASK_KILLED"}]})


@case("D1.FILES", "D3.FILES")
def files_are_listed_and_read(w):
    s = scene(w, r"printf '\377\000\001' >bytes; ln -s /etc/passwd link")
    def read(path, host, want=200, **more):
        return w.operator("READ_FILE", {"path": path, "offset": 0, **more}, want, host)
    expect(having(w.operator("LIST_FILES", {"path": s.sandbox}, agent=s.agent)["file_infos"], "path", f"{s.sandbox}/bytes"),
           [{"size": 3, "nlink": 1, "mtime": RECENT, "mode": stat.S_ISREG, "uid": str, "gid": str}])
    expect(read(f"{s.sandbox}/bytes", s.agent), {"size": 3, "data": "/wAB"})
    expect(read(f"{s.sandbox}/bytes", s.agent, offset=1, length=1), {"size": 3, "data": "AA=="})
    expect(read(f"{s.sandbox}/bytes", s.agent, offset=2**64 - 1), {"size": 3, "data": ""})
    read(s.sandbox, s.agent, 400)
    read(f"{s.sandbox}/link", s.agent, 403)
    for (_, host, node), folder in zip(servers(w), ("/master", "/slave")):
        expect(w.operator("LIST_FILES", {"path": folder}, agent=host), {"file_infos": [{"path": f"{folder}/log"}]})
        expect(base64.b64decode(read(f"{folder}/log", host, length=60)["data"]), node.log.read_bytes()[:60])
        read("/etc/passwd", host, 404)
        w.operator("LIST_FILES", {"path": "/etc"}, 404, host)


@case("D1.LOGGING")
def the_logging_level_is_raised_for_a_while(w):
    for _, host, node in servers(w):
        before = node.log.read_text().count(" debug ")
        expect(w.operator("GET_LOGGING_LEVEL", agent=host), {"level": 0})
        w.operator("SET_LOGGING_LEVEL", {"level": 1, "duration": {"nanoseconds": -1}}, 400, host)
        expect(w.operator("SET_LOGGING_LEVEL", {"level": 2, "duration": {"nanoseconds": 600 * 10**9}}, agent=host), "")
        expect(w.operator("GET_LOGGING_LEVEL", agent=host), {"level": 2})
        expect(node.log.read_text().count(" debug ") > before, True, "debug lines were written")
        w.operator("SET_LOGGING_LEVEL", {"level": 2, "duration": {"nanoseconds": 20 * 10**6}}, agent=host)
        until("the level falls", lambda host=host: w.operator("GET_LOGGING_LEVEL", agent=host)["level"] == 0)


@case("A2.operator", "D1.message", "0.19")
def malformed_calls_are_refused(w):
    health = {"type": "GET_HEALTH"}
    for api, host, _ in servers(w):
        expect(w.http("GET", OPERATOR, 405, host=host).headers, {"allow": "POST"})
        for content_type, want in ((None, 400), ("text/plain", 415), ("application/x-www-form-urlencoded", 415)):
            expect(w.post(OPERATOR, api, health, want, {"Content-Type": content_type}, host or w.leader).text, says("Content-Type"))
        for body in (b"\xff{", b'{"type":"GET_COFFEE"}' if w.encoding == JSON else b"\x08\x63"):
            w.http("POST", OPERATOR, 400, body, {"Content-Type": w.encoding}, host)
        expect(w.post(OPERATOR, api, {}, 400, host=host).text, says("type"))
        expect(w.post(OPERATOR, api, health, 406, {"Accept": "text/html"}, host).text, says("Accept"))
        for accept, answered in ((None, JSON), (JSON, JSON), (PROTOBUF, PROTOBUF)):
            expect(w.post(f"{OPERATOR}/operator", api, health, 200, {"Accept": accept}, host).headers, {"content-type": answered})
        expect(w.operator("UNKNOWN", want=501, agent=host), says("UNKNOWN"))
        expect(w.operator("READ_FILE", {"path": "/"}, 400, host), says("offset"))
        w.operator("LIST_FILES", {"path": "/" * 70000}, 413, host)
        own = () if host else ("TEARDOWN", "MARK_AGENT_GONE", "DRAIN_AGENT", "DEACTIVATE_AGENT", "REACTIVATE_AGENT", "UPDATE_QUOTA")
        for kind in ("READ_FILE", "LIST_FILES", "SET_LOGGING_LEVEL", *own):
            expect(w.operator(kind, want=400, agent=host), says(f"'{kind}'"))


def nested_in_a_task(w) -> tuple:
    """The agent's address, and the id for a nested container."""
    running = start(w.framework(), "a1", "outer")
    return f"{w.cluster.agents[0].host}:{AGENT_HTTP}", {"value": "inner", "parent": running["container_status"]["container_id"]}


@case("D3.SESSION", "D3.OUTPUT", "D3.INPUT", "A3.recordio")
def a_session_streams_its_input_and_output(w):
    agent, inner = nested_in_a_task(w)

    def encode(call: dict) -> bytes:
        return schemas.encode("agent.Call", call, w.encoding)

    calls = call_of("LAUNCH_NESTED_CONTAINER_SESSION", inner, command=value("tr a-z A-Z")), call_of("ATTACH_CONTAINER_OUTPUT", inner)
    w.post(OPERATOR, "agent", calls[0], 406, {"Message-Accept": w.encoding}, agent)
    streams = [Stream(agent, encode(call), w.encoding, RECORDIO, WAIT_S, OPERATOR, {"Message-Accept": w.encoding}) for call in calls]
    attached = Input(agent, inner, w.encoding, encode)
    for call in stdin(b"hello"), process_io(type="CONTROL", control={"type": "HEARTBEAT"}), stdin(b""):
        attached.send(call)
    expect(attached.status(), 200)
    for stream in streams:
        expect(stream.headers, {"content-type": RECORDIO, "message-content-type": w.encoding})
        expect(printed(schemas.decode("agent.ProcessIO", record, w.encoding) for record in iter(stream.record, b"")).decode(), "HELLO")
        stream.close()
    w.post(OPERATOR, "agent", {"type": "GET_HEALTH"}, 406, {"Message-Accept": w.encoding}, agent)
    call = encode({"type": "GET_HEALTH"})
    w.http("POST", OPERATOR, 415, b"%d\n%s" % (len(call), call), {"Content-Type": RECORDIO, "Message-Content-Type": w.encoding}, agent)


@case("D3.WAIT", "D3.NESTED")
def a_nested_container_is_launched_once_and_then_killed_and_removed(w):
    agent, inner = nested_in_a_task(w)
    named = {"container_id": inner}
    for noun, how, status in ("NESTED_CONTAINER", {}, 9), ("CONTAINER", {"signal": 15}, 15):
        for want in 200, 202:
            w.operator("LAUNCH_NESTED_CONTAINER", {**named, "command": value("sleep 300")}, want, agent)
        w.operator(f"KILL_{noun}", {**named, **how}, 200, agent)
        expect(w.operator(f"WAIT_{noun}", named, 200, agent), {"exit_status": status})
        w.operator(f"REMOVE_{noun}", named, 200, agent)
        for verb in "WAIT", "KILL":
            w.operator(f"{verb}_{noun}", named, 404, agent)


@case("A1.provider")
def an_agent_names_what_it_does_not_have(w):
    agent = servers(w)[1][1]
    expect(w.operator("LAUNCH_CONTAINER", {"container_id": value("c")}, 501, agent), says("^LAUNCH_CONTAINER "))
    expect(w.post(f"{OPERATOR}/resource_provider", "agent", {}, 501, host=agent).text, says("resource_provider"))
