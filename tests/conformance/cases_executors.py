# SPDX-License-Identifier: Apache-2.0
"""The executor API. The case makes the calls of the executor, whose container only waits."""
import schemas
from executor_api import EXECUTOR, Executor, encoded, executor_info, status_of
from scheduler_api import Stream, task_info
from shapes import until, value
from table import ABSENT, case, expect


@case("0.17", "A1.executor", "A1.socket", "A2.executor", "A7.others", "A8.executor", "B1.SHUTDOWN", "B1.MESSAGE", "B5.MESSAGE", "C.api",
      "D1.GET_EXECUTORS", "F0.executor")
def an_executor_runs_a_task_exchanges_messages_and_is_shut_down(w):
    def call(kind, body, want=202, **ids):
        w.post(EXECUTOR, "executor", {**executor.ids, **ids, "type": kind, **body}, want, executor.headers if want != 400 else {}, executor.host)

    def event():
        return schemas.decode("executor.Event", stream.record(30), w.encoding)

    f, data = w.framework(), encoded(b"\0data")
    offer = f.offer()
    named = {"agent_id": offer["agent_id"], "executor_id": value("e")}
    f.accept(offer, task_info(offer, "t", more={"command": None, "executor": executor_info("e"), "data": data}))
    executor = Executor(until("the executor runs", lambda: list(w.cluster.where.glob(f"*/containers/{f.id}/*/tasks/*/sandbox/env")))[0].parent)
    expect(executor.env, {"MESOS_SLAVE_PID": f"slave(1)@{w.agent_of(offer)}", "MESOS_SLAVE_ID": offer["agent_id"]["value"], "MESOS_CHECKPOINT": "1",
                          "MESOS_RECOVERY_TIMEOUT": "15mins", "MESOS_SANDBOX": str, "MESOS_DOMAIN_SOCKET": ABSENT})
    expect(f.offer_of(offer["hostname"]), {"executor_ids": [value("e")]})
    expect(w.operator("GET_EXECUTORS")["executors"], [{"agent_id": offer["agent_id"], "executor_info": executor.ids}])
    expect(w.get("/state")["frameworks"], [{"executors": [{"executor_id": "e", "command": ABSENT}], "tasks": [{"id": "t"}]}])
    for want, name in (202, "e"), (400, "other"), (403, "other"):
        call("HEARTBEAT", {}, want, executor_id=value(name))
    subscribe = schemas.encode("executor.Call", {**executor.ids, "type": "SUBSCRIBE", "subscribe": {}}, w.encoding)
    stream = Stream(executor.host, subscribe, w.encoding, w.encoding, path=EXECUTOR)
    expect(event()["subscribed"], {"executor_info": executor.ids, "framework_info": {"id": value(f.id)}, "agent_info": {"id": offer["agent_id"]}})
    expect(event()["launch"]["task"], {"task_id": value("t"), "data": data})
    f.must("SHUTDOWN", {**named, "executor_id": value("t")})    # No KILL follows, because this is no command task.
    status = status_of("t", "TASK_FINISHED", data=data)
    call("UPDATE", {"update": {"status": status}})
    expect([event()["acknowledged"], f.update("t")], [{"uuid": status["uuid"]}, {**status, **named, "source": "SOURCE_EXECUTOR"}])
    call("MESSAGE", {"message": {"data": data}})
    expect(f.next("MESSAGE"), {**named, "data": data})
    for target in named | {"agent_id": value("unknown")}, named:
        f.must("MESSAGE", {**target, "data": data})
        f.must("SHUTDOWN", target)
    expect([event(), event()], [{"message": {"data": data}}, {"type": "SHUTDOWN"}])
    executor.run("exit 0")
    expect(f.next("FAILURE"), {**named, "status": 0})
