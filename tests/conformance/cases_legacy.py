# SPDX-License-Identifier: Apache-2.0
"""The old addresses of masters and agents. They exist only in JSON."""
import functools
import json
import os
import pathlib

import table
from scene import DISCOVERY, INFO, LABELS, ROLE, having, recent, scalars, scene, start
from scheduler_api import JSON, task_info
from shapes import FOREVER, accept, launch, shown, until
from table import ABSENT, NUMBER, expect, says
from world import AGENT_HTTP

case = functools.partial(table.case, only=JSON)
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
BUILD = {"version": "1.11.0", "build_date": str, "build_time": NUMBER, "build_user": str}
NOTHING = {"cpus": 0, "gpus": 0, "mem": 0, "disk": 0, "ports": ABSENT}
WHOLE = {"cpus": 8, "gpus": 0, "mem": 8192, "disk": 8192, "ports": "[31000-31999]"}
USED = {"cpus": 0.5, "gpus": 0, "mem": 128, "disk": 0}
TAKEN = {**USED, "ports": "[31005-31006, 31009-31009]"}
STATES = "STAGING STARTING RUNNING KILLING FINISHED KILLED FAILED LOST ERROR UNREACHABLE".split()


def first_agent(w) -> str:
    return f"{w.cluster.agents[0].host}:{AGENT_HTTP}"


def task(s, name: str) -> dict:
    running = {"state": "TASK_RUNNING", "timestamp": recent, "container_status": {
        "container_id": {"value": s.containers[name]},
        "network_infos": [{"ip_addresses": [{"protocol": "IPv4", "ip_address": s.agent.split(":")[0]}]}]}}
    common = {"id": name, "framework_id": s.f.id, "executor_id": "", "slave_id": s.agent_id, "role": ROLE}
    if name == "done":
        return {**common, "state": "TASK_FINISHED", "statuses": [running, {"state": "TASK_FINISHED", "timestamp": recent}], "labels": ABSENT}
    return {**common, "name": "the web", "state": "TASK_RUNNING", "resources": TAKEN, "statuses": [running], "user": "root",
            "labels": LABELS, "discovery": DISCOVERY, "container": {"type": "MESOS"}}


def slave(s) -> dict:
    return {"id": s.agent_id, "hostname": "a1", "port": 5051, "attributes": dict, "pid": f"slave(1)@{s.agent}", "registered_time": recent,
            "resources": WHOLE, "used_resources": TAKEN, "offered_resources": NOTHING, "reserved_resources": dict,
            "unreserved_resources": WHOLE, "active": True, "deactivated": False, "version": "1.11.0",
            "capabilities": lambda names: "MULTI_ROLE" in names, "drain_info": ABSENT}


def summary(s) -> dict:
    return {"id": s.f.id, "name": "shop", "pid": ABSENT, "used_resources": USED, "offered_resources": {"cpus": 8},
            "capabilities": ["MULTI_ROLE"], "hostname": INFO["hostname"], "webui_url": INFO["webui_url"], "active": True,
            "connected": True, "recovered": False}


def framework(s) -> dict:
    offer = {"id": s.offer["id"]["value"], "framework_id": s.f.id, "allocation_info": {"role": ROLE},
             "slave_id": s.offer["agent_id"]["value"], "resources": WHOLE}
    return {**summary(s), "user": "root", "failover_timeout": 600, "checkpoint": False, "registered_time": recent, "unregistered_time": 0,
            "resources": {"cpus": 8.5}, "roles": ["idle", ROLE], "role": ABSENT, "tasks": [task(s, "live")], "unreachable_tasks": [],
            "completed_tasks": [task(s, "done")], "offers": [offer], "executors": [], "labels": LABELS, "offer_constraints": dict}


@case("F0.json", "F0.task", "F0.statuses", "F0.executor", "F0.slave", "F0.summary", "F0.framework", "F1.state", "F1.slaves", "A1.legacy")
def the_state_has_the_keys_of_mesos(w):
    s, pid = scene(w), f"master@{w.leader}:5050"
    state = expect(w.get("/state"), {
        **BUILD, "start_time": recent, "elected_time": recent, "id": str, "pid": pid, "hostname": w.leader, "capabilities": list,
        "activated_slaves": 2, "deactivated_slaves": 0, "unreachable_slaves": 0, "leader": pid, "flags": {"http_port": "5050"},
        "leader_info": {"id": str, "pid": pid, "port": 5050, "hostname": w.leader}, "recovered_slaves": [], "frameworks": [framework(s)],
        "completed_frameworks": list, "orphan_tasks": [], "unregistered_frameworks": []})
    expect(having(state["slaves"], "id", s.agent_id), [slave(s)])
    expect(w.get(f"/slaves?slave_id={s.agent_id}"), {"recovered_slaves": [], "slaves": [
        {**slave(s), "reserved_resources_full": dict, "unreserved_resources_full": scalars(cpus=8), "offered_resources_full": [],
         "used_resources_full": [{"role": "*"}] * 3}]})


@case("F1.frameworks", "F0.framework", "F1.teardown")
def a_framework_is_shown_until_a_form_tears_it_down(w):
    constraints = {"role_constraints": {"one": {"groups": [{"attribute_constraints": [
        {"selector": {"attribute_name": "rack"}, "predicate": {"exists": {}}}]}]}}}
    w.framework()
    f = w.framework(subscribe={"offer_constraints": constraints}, role="one", checkpoint=True, principal="ann")
    form, path = f"frameworkId={f.id}", f"/frameworks?framework_id={f.id}"
    w.http("POST", "/teardown", 403, form, {**FORM, "Origin": "http://evil.example"}, w.leader)
    w.http("GET", f"/teardown?{form}", 405)
    for wrong in ("", "frameworkId=nobody", "frameworkId=%zz", f"{form}\0"):
        w.http("POST", "/teardown", 400, wrong, FORM)
    expect(w.get(path), {"completed_frameworks": [], "unregistered_frameworks": [], "frameworks": [
        {"role": "one", "roles": ABSENT, "checkpoint": True, "principal": "ann", "hostname": "", "offer_constraints": constraints}]})
    expect(w.http("POST", "/master/teardown", 200, form, FORM).text, "")
    expect(w.get(path), {"frameworks": [], "completed_frameworks": [{"id": f.id, "active": False, "unregistered_time": recent}]})


@case("F1.summary", "F0.resources", "F0.attributes", "F0.statuses")
def the_summary_counts_tasks_by_agent_and_by_framework(w):
    agent, f = w.new_agent("--attributes=rack:r1;floor:2.5", "--resources=cpus:1;mem:256;disk:100;colours:{red,blue}"), w.framework()
    start(f, "a1", "elsewhere")
    start(f, agent.name, "failed", "exit 1")
    f.update("failed", "TASK_FAILED")
    check = {"type": "COMMAND", "command": {"value": "true"}, "delay_seconds": 0, "interval_seconds": 0.2}
    status = start(f, agent.name, "checked", health_check=check)
    while "healthy" not in status:
        status = f.update("checked")
    expect(having(shown(w, f)["tasks"], "id", "checked"), [{"health_check": check, "statuses": [{"state": "TASK_RUNNING", "healthy": True}]}])
    counts = {f"TASK_{state}": 0 for state in STATES} | {"TASK_FAILED": 1}
    found = expect(w.get("/state-summary"), {"hostname": w.leader, "frameworks": [
        {**counts, "id": f.id, "TASK_RUNNING": 2, "slave_ids": [str, agent.id], "tasks": ABSENT}]})
    described = {"attributes": {"rack": "r1", "floor": 2.5}, "resources": {"cpus": 1, "gpus": 0, "colours": "{blue, red}"}}
    expect(having(found["slaves"], "id", agent.id), [{**counts, **described, "TASK_RUNNING": 1, "framework_ids": [f.id]}])
    expect(w.get("/state", agent.http), described)


@case("F1.tasks", "0.20", "F0.jsonp")
def tasks_come_in_pages(w):
    f, names = w.framework(), [f"t{i}" for i in range(105)]
    offer = f.offer_of("a1")
    accept(f, [offer], launch(*(task_info(offer, name, cpus=0.01) for name in names)), refuse=FOREVER)
    for query, wanted in (("", names[:4:-1]), ("limit=-1&order=asc", names), ("limit=2&offset=1&order=des", ["t103", "t102"]),
                          ("task_id=t7", ["t7"]), ("offset=500", [])):
        expect([one["id"] for one in w.get(f"/tasks?framework_id={f.id}&{query}")["tasks"]], wanted, query)
    long = w.http("GET", f"/tasks?framework_id={f.id}&limit=-1&jsonp=f", headers={"Referer": f"http://{w.leader}:5050/"}, host=w.leader)
    expect(long.headers, {"transfer-encoding": "chunked", "content-type": "text/javascript"})
    expect(len(json.loads(expect(long.text, says(r"^f\(.*\);$"))[2:-2])["tasks"]), 105)


@case("F1.roles")
def roles_have_what_is_allocated_and_offered(w):
    s = scene(w)
    expect(having(w.get("/roles")["roles"], "name", ROLE), [
        {"weight": 1, "quota": {"role": ROLE, "guarantee": dict, "limit": dict, "consumed": {"cpus": 0.5}}, "resources": {"cpus": 8.5},
         "allocated": {"cpus": 0.5}, "offered": {"cpus": 8}, "reserved": dict, "frameworks": [s.f.id]}])
    expect(sorted(one["name"] for one in w.get("/roles")["roles"]), ["idle", "shop", ROLE])
    s.f.must("TEARDOWN")
    until("no role is listed for the history alone", lambda: not w.get("/roles")["roles"])


@case("F0.jsonp")
def jsonp_is_for_the_pages_of_the_cluster(w):
    ours = f"http://{w.follower}:5050"
    foreign = (None, "", "null", "http://evil.example/", f"http://evil.example/{ours}/", f"{ours}@evil.example/",
               f"http://{w.follower}.evil.example:5050/", f"http://{w.follower}:31000/", "http://" + "a" * 5000)
    for host in (w.leader, first_agent(w)):
        answer = w.http("GET", "/state?jsonp=angular.callbacks._0", headers={"Referer": f"{ours}/#/agents"}, host=host)
        expect(answer.headers, {"content-type": "text/javascript", "cross-origin-resource-policy": ABSENT, "cache-control": "no-store"})
        expect(json.loads(expect(answer.text, says(r"^angular\.callbacks\._0\(.*\);$"))[21:-2]), BUILD)
        for referer in foreign:
            expect(w.http("GET", "/state?jsonp=f", 403, headers={"Referer": referer}, host=host).text, says("Referer"))
        for name in ("", "alert(1)//", "%0a", "f" * 200):
            expect(w.http("GET", f"/state?jsonp={name}", 400, headers={"Referer": ours}, host=host).text, says("jsonp"))


@case("0.19", "A1.prefix", "A1.lookup")
def a_path_leads_to_the_nearest_route(w):
    for path, key in (("/master/state", "leader"), ("/state.json", "leader"), ("/master/state.json", "leader"), ("/slaves/abc", "slaves"),
                      ("/tasks/?limit=1", "tasks"), ("/master/frameworks/", "frameworks")):
        expect(key in w.get(path) and key in json.loads(w.http("POST", path).body), True, path)
    for path in ("/slave(1)/state", "/slave%281%29/state.json", "/state/", "/state/more"):
        expect(w.get(path, first_agent(w)), {"hostname": "a1"})
    for host in (w.leader, first_agent(w)):
        for path in ("/nothing", "/stateful", "/api", "/files"):
            w.http("GET", path, 404, host=host)


@case("A6.scope", "F1.health", "F1.version", "F1.flags", "F1.redirect", "F1.metrics", "F1.files", "F2.common", "F4.system")
def every_process_answers_for_itself(w):
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    system = {"system/cpus_total": os.cpu_count(), "system/mem_total_bytes": memory, "system/mem_free_bytes": lambda free: 0 < free < memory,
              **{f"system/load_{minutes}min": NUMBER for minutes in (1, 5, 15)}}
    for host, log in ((w.leader, "/master/log"), (w.follower, "/master/log"), (w.electing, "/master/log"), (first_agent(w), "/slave/log")):
        expect(w.http("GET", "/health", host=host).text, "")
        expect(w.get("/version", host), BUILD)
        expect(w.get("/flags", host), {"flags": lambda flags: {type(text) for text in flags.values()} == {str}})
        figures = expect(w.get("/metrics/snapshot?timeout=5secs", host), system)
        expect(list(figures.values()), [NUMBER] * len(figures))
        expect(figures.get("master/elected", 0), int(host == w.leader))
        head = pathlib.Path(w.get("/files/debug", host)[log]).read_text()[:50]
        expect(w.get(f"/files/read?path={log}&offset=0&length=50", host), {"data": head, "offset": 0})
        expect(w.http("GET", f"/files/download?path={log}", host=host).text[:50], head)
        expect(w.get(f"/files/browse?path={log[:-4]}", host), [{"path": log}])
    for host in (w.leader, w.follower):
        expect(w.http("GET", "/redirect", 307, host=host).headers, {"location": f"//{w.leader}:5050"})


@case("F1.later", "A6.scope")
def addresses_that_are_not_built_name_themselves(w):
    for path in ("/system/stats.json", "/logging/toggle", "/help"):
        for host in (w.follower, first_agent(w)):
            expect(w.http("GET", path, 501, host=host).text, says(path))


@case("F2.state", "F3.roots", "A1.legacy")
def an_agent_has_a_tree_of_frameworks_executors_and_tasks(w):
    s, work = scene(w), str(w.cluster.agents[0].dir)
    def executor(name):
        return {"id": name, "name": str, "source": name, "container": s.containers[name], "role": ROLE, "queued_tasks": [],
                "directory": f"{work}/slaves/{s.agent_id}/frameworks/{s.f.id}/executors/{name}/runs/{s.containers[name]}"}
    expect(w.get("/state", s.agent), {
        **BUILD, "start_time": recent, "id": s.agent_id, "pid": f"slave(1)@{s.agent}", "hostname": "a1", "capabilities": list,
        "resources": WHOLE, "reserved_resources": dict, "unreserved_resources": WHOLE, "reserved_resources_full": dict,
        "unreserved_resources_full": scalars(cpus=8), "reserved_resources_allocated": dict, "unreserved_resources_allocated": USED,
        "resource_providers": [], "attributes": dict, "master_hostname": w.leader, "flags": {"work_dir": work},
        "tasks": [{"id": "live", "role": ROLE}], "frameworks": [
            {"id": s.f.id, "name": "shop", "user": "root", "failover_timeout": 600, "checkpoint": False, "hostname": INFO["hostname"],
             "roles": ["idle", ROLE], "executors": [{**executor("live"), "resources": TAKEN, "tasks": [task(s, "live")], "completed_tasks": []}],
             "completed_executors": [{**executor("done"), "tasks": [], "completed_tasks": [task(s, "done")]}]}]})
    s.f.offers.clear()
    s.f.must("REVIVE", {"roles": [ROLE]})
    start(s.f, "a1", "done", "echo again")
    s.f.update("done", "TASK_FINISHED")
    runs = executor("done")["directory"].rsplit("/", 1)[0]
    for root, text in ((executor("done")["directory"], "bye\n"), (f"{runs}/latest", "again\n"), (s.sandbox, "hello\n")):
        expect(w.get(f"/files/read?path={root}/stdout&offset=0", s.agent), {"data": text})
    w.http("GET", f"/files/browse?path={runs}/{s.containers['live']}", 404, host=s.agent)
    s.f.must("TEARDOWN")
    expect(until("a completed framework", lambda: having(w.get("/state", s.agent)["completed_frameworks"], "id", s.f.id)),
           [{"name": "shop", "executors": [], "completed_executors": [dict] * 3}])


@case("F2.containers", "F2.statistics")
def statistics_measure_all_processes_of_a_task(w):
    burn = "python3 -c 'import os\nwhile os.times().user < 0.3: sum(range(99999))'"
    hold = "python3 -c 'import os, time\nif not os.fork(): held = b\"x\" * (30 << 20); print(flush=True); time.sleep(300)' | head -1 >/dev/null"
    s = scene(w, f"{burn}; {hold}")
    entry = {"framework_id": s.f.id, "executor_id": "live", "executor_name": str, "source": "live", "statistics": {
        "timestamp": recent, "cpus_limit": 0.5, "cpus_user_time_secs": lambda used: 0.29 < used < 3, "cpus_system_time_secs": NUMBER,
        "mem_limit_bytes": 128 << 20, "mem_rss_bytes": lambda held: 30 << 20 <= held < 60 << 20, "processes": 2}}
    expect(w.get("/monitor/statistics", s.agent), [entry])
    for query in ("", f"container_id={s.containers['live']}", f"framework_id={s.f.id}", f"framework_id={s.f.id}&executor_id=live"):
        expect(w.get(f"/containers?{query}", s.agent), [{**entry, "container_id": s.containers["live"], "status": {"executor_pid": int}}])
    for query in ("container_id=other", "framework_id=other", f"framework_id={s.f.id}&executor_id=done"):
        expect(w.get(f"/containers?{query}", s.agent), [])


@case("F3.browse", "F3.read", "F3.download")
def files_of_a_sandbox(w):
    s = scene(w, "yes | head -c 70000 >long; chmod 640 long; truncate -s 1T sparse; ln -s /etc/passwd link")
    long = f"{s.sandbox}/long"
    expect(having(w.get(f"/files/browse?path={s.sandbox}", s.agent), "path", long),
           [{"nlink": 1, "size": 70000, "mtime": recent, "mode": "-rw-r-----", "uid": str, "gid": str}])
    for query, data, offset in (("", "", 70000), ("offset=-1", "", 70000), ("offset=1&length=3", "\ny\n", 1),
                                ("offset=0&length=-1", "y\n" * 32768, 0), ("offset=0&length=70000", "y\n" * 32768, 0)):
        expect(w.get(f"/files/read?path={long}&{query}", s.agent), {"data": data, "offset": offset})
    w.http("HEAD", f"/files/download?path={s.sandbox}/sparse", host=s.agent)    # reading it would hold up the next request
    expect(w.http("GET", f"/files/download?path={long}", host=s.agent).text, "y\n" * 35000)
    expect(w.http("HEAD", f"/files/download?path={long}", host=s.agent).headers, {"content-disposition": 'attachment; filename="long"'})
    real = [path for virtual, path in w.get("/files/debug", s.agent).items() if virtual.endswith(s.containers["live"])]
    expect([os.path.getsize(f"{path}/long") for path in real], [70000])
    w.http("POST", "/api/v1/scheduler", 404, b'{"type":"GET_HEALTH"}', {"Content-Type": "application/json"}, s.agent)
    for verb in ("browse", "read", "download"):
        for query, want in (("", 400), (f"path={s.sandbox}/none", 404), (f"path={s.sandbox}/link", 403), (f"path={s.sandbox}/..", 403)):
            w.http("GET", f"/files/{verb}?{query}", want, host=s.agent)


@case("F4.master", "F4.framework", "F4.allocator", "F4.agent")
def metrics_are_true_or_absent(w):
    def figures():
        return w.get("/metrics/snapshot", w.leader) | w.get("/metrics/snapshot", first_agent(w))
    until("the agent is empty", lambda: not w.get("/state", first_agent(w))["tasks"])
    before = figures()
    scene(w)
    w.new_agent().kill()
    w.framework(subscribe={"suppressed_roles": ["*"]}).close()
    gauges = {"master/slaves_active": 2, "master/slaves_inactive": 1, "master/slaves_connected": 2, "master/slaves_disconnected": 1,
              "master/slaves_unreachable": 0, "master/frameworks_active": 1, "master/frameworks_inactive": 1,
              "master/frameworks_connected": 1, "master/frameworks_disconnected": 1, "master/tasks_running": 1, "master/tasks_staging": 0,
              "master/outstanding_offers": 1, "master/cpus_total": 24, "master/cpus_used": 0.5, "master/mem_percent": 128 / 24576,
              "master/gpus_total": 0, "master/cpus_revocable_total": 0, "master/operator_event_stream_subscribers": 0,
              "registrar/log/recovered": 1, "registrar/log/ensemble_size": 3, "slave/registered": 1, "slave/cpus_total": 8,
              "slave/mem_used": 128, "slave/cpus_percent": 0.0625, "slave/executors_running": 1, "slave/frameworks_active": 1,
              "slave/tasks_running": 1, "slave/tasks_staging": 0, "allocator/mesos/resources/cpus/total": 24}
    grown = {"master/tasks_finished": 1, "master/tasks_failed": 0, "master/messages_launch_tasks": 1, "master/messages_suppress_offers": 1,
             "master/messages_kill_task": 0, "master/slave_registrations": 1, "master/slave_removals": 0, "slave/tasks_finished": 1}
    until("both are missed", lambda: all(figures()[f"master/{who}_disconnected"] for who in ("slaves", "frameworks")))
    now = expect(figures(), gauges | {key: before[key] + more for key, more in grown.items()})
    for key in ("master/uptime_secs", "slave/uptime_secs", "registrar/state_store_ms/count", "allocator/mesos/allocation_runs"):
        expect(now[key] > before[key], True, f"{key} grows")
    expect([key for key in now if key.startswith(("master/frameworks/", "master/event_queue", "allocator/event_queue"))], [])
    expect(w.get("/metrics/snapshot", w.follower), {"master/slaves_disconnected": ABSENT})
