# SPDX-License-Identifier: Apache-2.0
"""The scheduler API and the operator API of Mesos, and its older addresses."""

import base64
import json
import time
import urllib.parse

from .scene import ANSWERED, BODY_MAX, OWN, Scene, case, drain
from .service_cases import words
from .surface import names

from scheduler_api import SCHEDULER, Session, scalar, task_info  # isort: skip

CALL_MAX = 64 << 10
UUID = base64.b64encode(bytes(16)).decode()
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


class Framework(Session):
    """It has the offers that came first, and passes over all later events."""

    def __init__(self, s: Scene, **info):
        super().__init__(s.unique, failover_timeout=0, **info)
        self._scene = s
        s.measured(lambda: self.subscribe(s.master.host))
        while (event := self.read())["type"] != "OFFERS":
            continue
        self.offers = event["offers"]["offers"]
        drain(self.stream.sock)
        self.ask("SUPPRESS")

    def ask(self, kind: str, body: dict | None = None, status=202) -> None:
        call = {"type": kind, "framework_id": {"value": self.id}} | ({kind.lower(): body} if body else {})
        self._scene.ask("POST", SCHEDULER, call, status, {"Mesos-Stream-Id": self.stream_id})

    def operate(self, operations: list, status=202) -> None:
        self.ask("ACCEPT", {"offer_ids": [self.offers.pop()["id"]], "operations": operations}, status)

    def launch(self, count: int, more=lambda n: {}, status=202) -> None:
        offer = self.offers[-1]
        tasks = [task_info(offer, f"{len(self.offers)}-{n}", more=more(n), cpus=0.001, mem=1) for n in range(count)]
        self.operate([{"type": "LAUNCH", "launch": {"task_infos": tasks}}], status)

    def __enter__(self) -> "Framework":
        return self

    def __exit__(self, failure, *_) -> None:
        if not failure:
            self.ask("TEARDOWN")
        self.close()


def ids(count: int) -> list[dict]:
    return [{"value": word} for word in words(count)]


def ports(numbers) -> dict:
    return {"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": n, "end": n} for n in numbers]}}


ACCEPT = "route:/api/v1/scheduler scheduler:ACCEPT command:accept scheduler:TEARDOWN command:framework_teardown"


@case(1000, ACCEPT)
def accept_with_many_tasks(s: Scene, size: int) -> None:
    variables = [{"name": word, "value": ""} for word in words(60)]
    with Framework(s) as f:
        f.launch(size, lambda n: {"command": {"value": "c", "environment": {"variables": variables}}})
        f.launch(size, lambda n: {"resources": [scalar("cpus", 0.001), ports([31000 + n * 2 % 1001])]})
        executors = [{"executor_id": {"value": f"{'e' * 100}{n}"}, "command": {"value": "c"}} for n in range(size)]
        f.launch(size, lambda n: {"command": None, "executor": executors[n]})
        f.launch(size, lambda n: {"resources": [scalar(f"r{k}", 1) for k in range(60)]}, (202, 413))


@case(6000, ACCEPT)
def accept_with_long_lists(s: Scene, size: int) -> None:
    variables = [{"name": word, "value": ""} for word in words(size)]
    volumes = [{"container_path": f"/{n}", "host_path": "/a", "mode": "RO"} for n in range(size // 48)]
    with Framework(s) as f:
        f.launch(14, lambda n: {"command": {"value": "c", "environment": {"variables": variables}}})
        f.launch(8, lambda n: {"labels": {"labels": [{"key": word} for word in words(size)]}})
        f.launch(8, lambda n: {"resources": [scalar("cpus", 0.001)] * (size // 2)})
        f.launch(14, lambda n: {"resources": [ports(range(size, 0, -1))]})
        f.launch(14, lambda n: {"resources": [ports([2 * k]) for k in range(size // 6, 0, -1)]})
        items = {"name": "s", "type": "SET", "set": {"item": words(size // 24)}}
        f.launch(400, lambda n: {"resources": [items]}, (202, 413))
        f.launch(400, lambda n: {"container": {"type": "MESOS", "volumes": volumes}}, (202, 413))


@case(1000, f"{ACCEPT} scheduler:ACKNOWLEDGE_OPERATION_STATUS")
def accept_with_many_operations(s: Scene, size: int) -> None:
    def reserved(n: int) -> dict:
        labels = {"labels": [{"key": "k", "value": f"{'v' * 150}{n}"}]}
        return scalar("mem", 1) | {"reservations": [{"type": "DYNAMIC", "role": "mine", "labels": labels}]}

    able = [{"type": "MULTI_ROLE"}, {"type": "RESERVATION_REFINEMENT"}]
    with Framework(s, roles=["mine"], capabilities=able) as f:
        agent = f.offers[-1]["agent_id"]
        f.operate([{"type": "RESERVE", "reserve": {"resources": [reserved(n)]}} for n in range(size)])
        f.ask("ACKNOWLEDGE_OPERATION_STATUS", {"agent_id": agent, "uuid": UUID, "operation_id": {"value": "o" * size}})
        s.ask("POST", f"{OWN}/reservations/release", {"machine": agent["value"], "role": "mine"})


@case(
    200_000,
    """scheduler:DECLINE scheduler:ACCEPT_INVERSE_OFFERS scheduler:DECLINE_INVERSE_OFFERS scheduler:REVIVE
    scheduler:SUPPRESS command:framework_suppress scheduler:REQUEST scheduler:RECONCILE scheduler:RECONCILE_OPERATIONS
    scheduler:KILL scheduler:SHUTDOWN scheduler:MESSAGE scheduler:ACKNOWLEDGE command:task_acknowledge""",
)
def calls_with_long_lists(s: Scene, size: int) -> None:
    with Framework(s) as f:
        agent, long = f.offers[0]["agent_id"], {"value": "i" * 5 * size}
        f.ask("DECLINE", {"offer_ids": ids(size)})
        for kind in ("ACCEPT_INVERSE_OFFERS", "DECLINE_INVERSE_OFFERS"):
            f.ask(kind, {"inverse_offer_ids": ids(size)})
        f.ask("SUPPRESS", {"roles": ["*"] * size})
        f.ask("REQUEST", {"requests": [{"resources": [scalar("cpus", 1)] * (size // 3)}]})
        f.ask("REQUEST", {"requests": [{"resources": [ports(range(size // 2, 0, -1))]}]})
        f.ask("REQUEST", {"requests": [{"resources": [ports([n % 1000 * 2]) for n in range(size // 5)]}]})
        f.ask("RECONCILE", {"tasks": [{"task_id": one} for one in ids(size // 10)]})
        f.ask("RECONCILE_OPERATIONS", {"operations": [{"operation_id": one} for one in ids(size // 10)]}, (202, 503))
        f.ask("KILL", {"task_id": long}, 400)
        f.ask("SHUTDOWN", {"agent_id": agent, "executor_id": long})
        f.ask("MESSAGE", {"agent_id": agent, "executor_id": {"value": "e"}, "data": "AAAA" * size})
        f.ask("ACKNOWLEDGE", {"agent_id": agent, "task_id": long, "uuid": UUID})
        f.ask("REVIVE", {"roles": ["*"] * size})


@case(32, "scheduler:SUBSCRIBE scheduler:UPDATE_FRAMEWORK command:framework_subscribe")
def framework_with_roles_and_constraints(s: Scene, size: int) -> None:
    roles = [f"{s.unique}-{n}" + "/a" * 7 for n in range(size)]
    labels = {"labels": [{"key": word} for word in words(250 * size)]}
    info = {"roles": roles, "capabilities": [{"type": "MULTI_ROLE"}], "labels": labels}
    tests = [{"text_not_equals": {"value": word}} for word in words(80)]
    tests.append({"text_not_matches": {"regex": "(a?b?){3}c"}})
    group = {"attribute_constraints": [{"selector": {"attribute_name": "zone"}, "predicate": one} for one in tests]}
    with Framework(s, **info) as f:
        whole = {"user": "root", "name": f.name, "id": {"value": f.id}, **info}
        constraints = {"role_constraints": {role: {"groups": [group]} for role in roles}}
        f.ask("UPDATE_FRAMEWORK", {"framework_info": whole, "offer_constraints": constraints}, 200)


@case(20_000, "route:/teardown operator:TEARDOWN command:framework_sweep")
def teardown_of_many_tasks(s: Scene, size: int) -> None:
    f = Framework(s)
    for _ in range(size // 1000):
        f.launch(1000)
    s.ask("POST", "/teardown", f"frameworkId={f.id}", headers=FORM)
    f.close()


@case(BODY_MAX, "route:/api/v1/scheduler")
def hostile_calls_of_frameworks(s: Scene, size: int) -> None:
    requests = b"{}," * (size // 3 - 20) + b"{}"
    s.ask("POST", SCHEDULER, b'{"type":"REQUEST","request":{"requests":[' + requests + b"]}}", ANSWERED)
    s.ask("POST", SCHEDULER, b"\x0a\x02\x0a\x00" * (size // 4), ANSWERED, {"Content-Type": "application/x-protobuf"})


# ---- operators ----


def operate(s: Scene, kind: str, body: dict | None = None, status=200) -> None:
    s.ask("POST", "/api/v1", {"type": kind} | ({kind.lower(): body} if body else {}), status)


def agent_of(s: Scene, host: str) -> dict:
    return {"value": s.emulators[0].order("tasks")["agent_ids"][host]}


READS = [name for name in names("operator") if name.startswith("GET_")]


@case(1, " ".join(["route:/api/v1", "operator:SUBSCRIBE", *(f"operator:{name}" for name in READS)]))
def operator_reads(s: Scene, _: int) -> None:
    for name in READS:
        operate(s, name, {"timeout": {"nanoseconds": 1}} if name == "GET_METRICS" else None)
    with s.streams(["/api/v1"], {"type": "SUBSCRIBE"}):
        s.measured(lambda: time.sleep(2))


@case(CALL_MAX, "operator:LIST_FILES operator:READ_FILE operator:SET_LOGGING_LEVEL operator:TEARDOWN")
def operator_calls_with_long_texts(s: Scene, size: int) -> None:
    path = "/master" + "/." * (size // 2 - 100)
    operate(s, "LIST_FILES", {"path": path}, ANSWERED)
    operate(s, "READ_FILE", {"path": path, "offset": 0}, ANSWERED)
    operate(s, "SET_LOGGING_LEVEL", {"level": 0, "duration": {"nanoseconds": 1}})
    operate(s, "TEARDOWN", {"framework_id": {"value": path}}, 400)


@case(
    1,
    """operator:DEACTIVATE_AGENT operator:REACTIVATE_AGENT operator:DRAIN_AGENT operator:MARK_AGENT_GONE
    command:agent_drain command:agent_undrain command:agent_gone""",
)
def operator_calls_for_an_agent(s: Scene, _: int) -> None:
    with s.spare_agent() as agent_id:
        for kind in ("DEACTIVATE_AGENT", "REACTIVATE_AGENT", "DRAIN_AGENT", "MARK_AGENT_GONE"):
            operate(s, kind, {"agent_id": {"value": agent_id}})


@case(
    400,
    """operator:RESERVE_RESOURCES operator:UNRESERVE_RESOURCES operator:CREATE_VOLUMES operator:DESTROY_VOLUMES
    operator:GROW_VOLUME operator:SHRINK_VOLUME route:/reserve route:/unreserve route:/create-volumes
    route:/destroy-volumes route:/conclave/v1/reservations command:agent_operate""",
)
def reservations_on_an_agent(s: Scene, size: int) -> None:
    agent, half = agent_of(s, f"e{2 * s.runs}"), size // 2
    disks = [scalar("disk", 1) | {"reservations": [{"type": "DYNAMIC", "role": word}]} for word in words(size)]
    mount = {"container_path": "v", "mode": "RW"}
    volumes = [one | {"disk": {"persistence": {"id": "v"}, "volume": mount}} for one in disks[:half]]
    operate(s, "RESERVE_RESOURCES", {"agent_id": agent, "resources": disks}, 202)
    operate(s, "CREATE_VOLUMES", {"agent_id": agent, "volumes": volumes}, 202)
    operate(s, "GROW_VOLUME", {"agent_id": agent, "volume": volumes[0], "addition": disks[-1]}, (202, 400, 409))
    operate(s, "SHRINK_VOLUME", {"agent_id": agent, "volume": volumes[-1], "subtract": {"value": 0.5}}, (202, 409))
    s.ask("GET", f"{OWN}/reservations")
    operate(s, "DESTROY_VOLUMES", {"agent_id": agent, "volumes": volumes[1:-1]}, 202)
    operate(s, "UNRESERVE_RESOURCES", {"agent_id": agent, "resources": disks[1 : half - 1] + disks[half:-1]}, 202)
    agent = agent_of(s, f"e{2 * s.runs + 1}")
    forms = (("reserve", "resources", disks), ("create-volumes", "volumes", volumes))
    for path, key, listed in (*forms, ("destroy-volumes", "volumes", volumes), ("unreserve", "resources", disks)):
        form = f"slaveId={agent['value']}&{key}=" + urllib.parse.quote(json.dumps(listed, separators=",:"), '"{}[]:,')
        s.ask("POST", f"/{path}", form, 202, FORM)


@case(
    2000,
    """route:/maintenance/schedule route:/maintenance/status route:/machine/down route:/machine/up
    route:/conclave/v1/maintenance operator:UPDATE_MAINTENANCE_SCHEDULE operator:START_MAINTENANCE
    operator:STOP_MAINTENANCE command:maintenance_schedule command:maintenance_down command:maintenance_up
    command:maintenance_cancel""",
)
def maintenance_of_many_machines(s: Scene, size: int) -> None:
    """The machines that go down have no agent. machines_go_down has the others."""
    never = {"start": {"nanoseconds": 1 << 62}}
    machines, unknown = ([{"hostname": f"{letter}{n + 1}"} for n in range(size)] for letter in "eu")
    windows = [{"machine_ids": [m], "unavailability": never} for m in machines]
    s.ask("POST", "/maintenance/schedule", {"windows": windows})
    for path in ("/maintenance/schedule", "/maintenance/status", f"{OWN}/maintenance"):
        s.ask("GET", path)
    s.ask("POST", f"{OWN}/maintenance/cancel", {"machines": machines})
    schedule = {"windows": [{"machine_ids": unknown, "unavailability": never}]}
    operate(s, "UPDATE_MAINTENANCE_SCHEDULE", {"schedule": schedule})
    operate(s, "START_MAINTENANCE", {"machines": unknown})
    operate(s, "STOP_MAINTENANCE", {"machines": unknown})


@case(2000, "route:/machine/down route:/machine/up command:maintenance_down command:maintenance_up", repeats=False)
def machines_go_down(s: Scene, size: int) -> None:
    """Their tasks are lost, and start again elsewhere."""
    machines = [{"hostname": f"e{size + n}"} for n in range(size)]
    schedule = {"windows": [{"machine_ids": machines, "unavailability": {"start": {"nanoseconds": 1 << 62}}}]}
    s.send("POST", "/maintenance/schedule", schedule)
    s.ask("POST", "/machine/down", [*machines, machines[0]], 400)  # None goes down then.
    s.ask("POST", "/machine/down", machines)
    s.ask("POST", "/machine/up", machines)
