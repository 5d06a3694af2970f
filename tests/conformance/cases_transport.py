# SPDX-License-Identifier: Apache-2.0
"""HTTP, the order of checks, encodings and redirects of the scheduler API."""
import json
import re
import socket
import struct
import time
import uuid

from kazoo.client import KazooClient

import schemas
from scheduler_api import JSON, PROTOBUF, SCHEDULER, Stream, scalar, subscribe_call, task_info
from shapes import QUIET, accept, both_offers, can, is_not_offered, launch, reconcile, shown, until, value
from table import ABSENT, case, expect, expect_status, says
from world import ZK_PORT

VERSION = re.compile(r"^1\.(9|[1-9]\d)\.\d+$")
TEXT = {"content-type": says("^text/plain")}


def revive(f) -> dict:
    return {"type": "REVIVE", "framework_id": value(f.id)}


def send(w, f, body, want: int, **headers):
    """A call of `f` whose bytes, or whose dictionary, the case has made."""
    body = schemas.encode("scheduler.Call", body, w.encoding) if isinstance(body, dict) else body
    named = {key.replace("_", "-"): text for key, text in headers.items()}
    return w.http("POST", SCHEDULER, want, body, {"Content-Type": w.encoding, "Mesos-Stream-Id": f.stream_id, **named})


@case("0.1", "0.2", "0.4", "0.6", "0.7", "0.10", "0.13", "0.16", "A1.scheduler", "A1.ports", "A3.request", "A3.stream", "A4.record",
      "A7.first", "A7.id", "A7.new", "B5.SUBSCRIBED", "B5.HEARTBEAT", "B5.body")
def a_stream_begins_with_subscribed_and_a_heartbeat(w):
    """Stream.record checks the framing of every record, and Scheduler.decode its fields."""
    f = w.framework()
    expect(f.stream.headers, {"transfer-encoding": "chunked", "content-length": ABSENT, "content-type": w.encoding,
                              "mesos-stream-id": lambda text: str(uuid.UUID(text)) == text})
    expect(f.subscribed, {"framework_id": value(says(r"-\d{4}$")), "heartbeat_interval_seconds": 5, "master_info": {
        "id": str, "ip": struct.unpack("<I", socket.inet_aton(w.leader))[0], "port": 5050, "hostname": w.leader,
        "pid": f"master@{w.leader}:5050", "version": VERSION, "address": {"ip": w.leader, "port": 5050}}})
    expect(list(f.event().items()), [("type", "HEARTBEAT")])
    expect(f.offer(), {"url": {"address": {"port": 5051}}})
    expect(w.get("/version", w.follower), {"version": VERSION})


@case("0.4", "A7.idle", "B6.retry")
def heartbeats_go_on_and_an_open_update_is_repeated_after_ten_seconds(w):
    f = w.framework()
    offer = f.offer()
    begun = time.monotonic()
    accept(f, [offer], launch(task_info(offer, "short", "sleep 0.1")))
    first = expect(f.update("short", ack=False), {"state": "TASK_RUNNING"})
    while (event := f.event(timeout=10))["type"] != "UPDATE":
        expect(time.monotonic() - begun, lambda seconds: seconds < 90, "seconds without the repeated update")
    expect(event["update"]["status"], first)
    expect(time.monotonic() - begun, lambda seconds: seconds >= 10, "seconds until the repeated update")
    expect_status(f.acknowledge(first), 202, "ACKNOWLEDGE")
    expect(f.update("short"), {"state": "TASK_FINISHED"})


@case("0.3", "0.5", "A4.record")
def a_long_text_with_line_feeds_and_accents_survives_in_a_record(w):
    odd = "caf\u00e9\n\U0001f600" * 10000
    expect(reconcile(w.framework(), "t", odd), {"agent_id": value(odd)})


@case("0.7", "0.8", "0.10", "A2.13", "A2.429", "A7.id", "A8.ignored", "A8.open")
def accepted_calls_have_empty_answers(w):
    f, empty = w.framework(principal=""), {"content-length": "0", "content-type": ABSENT}
    body = schemas.encode("scheduler.Call", revive(f), w.encoding)
    expect(send(w, f, [body[:5], body[5:]], 202).headers, empty)      # a list is sent in chunks
    for credentials in ("Basic Og==", "Basic bm86Ym9keQ==", "Bearer x", "token=x") * 5:
        expect(send(w, f, body, 202, Authorization=credentials).headers, empty)
    info = {"id": value(f.id), "name": "n", "user": "root"}
    expect(send(w, f, {**revive(f), "type": "UPDATE_FRAMEWORK", "update_framework": {"framework_info": info}}, 200).headers, empty)


@case("0.9", "A2.6", "A3.accept", "A3.gzip")
def accept_chooses_the_encoding_of_the_stream(w):
    f = w.framework()
    call = subscribe_call("accept", f.id, failover_timeout=600)
    for accepted in ("text/html", "*/*;q=0", f"{JSON};q=0"):
        for one in (call, {"type": "RECONCILE_OPERATIONS", "framework_id": value("unknown"), "reconcile_operations": {}}):
            expect(send(w, f, one, 406, Accept=accepted).text, says("Accept"))
    for accepted, wanted in ((None, JSON), ("*/*", JSON), ("application/*", JSON), (f"{PROTOBUF}, {JSON}", JSON),
                             (PROTOBUF.upper(), PROTOBUF), (f"{PROTOBUF}\r\nAccept: {PROTOBUF}", PROTOBUF),
                             (f"*/*, {JSON};q=0", PROTOBUF), (f"application/*;q=0, {PROTOBUF};q=0.1", PROTOBUF)):
        stream = Stream(w.leader, schemas.encode("scheduler.Call", call, w.encoding), w.encoding, accepted,
                        headers={"Accept-Encoding": "gzip"})
        w.undo.callback(stream.close)
        expect_status(stream.status, 200, accepted)
        expect(stream.headers, {"content-type": wanted, "content-encoding": ABSENT}, accepted)
        expect(schemas.decode("scheduler.Event", stream.record(), wanted), {"type": "SUBSCRIBED"})


@case("A2.3", "A2.4", "A2.4b", "A2.4c", "A2.text")
def method_type_and_body_are_checked_in_this_order(w):
    f = w.framework()
    for method in ("GET", "PUT", "DELETE"):
        expect(w.http(method, SCHEDULER, 405).headers, {"allow": "POST"})
    expect(send(w, f, b"", 400, Content_Type=None).text, says("Content-Type"))
    for host in (w.leader, w.follower, w.electing):
        expect(w.http("POST", SCHEDULER, 415, b"\xff", {"Content-Type": "text/plain"}, host).text, says("Content-Type"))
    send(w, f, revive(f), 202, Content_Type=f"{w.encoding}; charset=utf-8")
    expect(send(w, f, b"\xff", 400).headers, {**TEXT, "content-length": lambda length: 0 < int(length) < 300})
    expect(send(w, f, {**revive(f), "type": "KILL", "kill": {}}, 400).text, says("task_id"))


@case("A2.5", "B1.envelope", "B1.RECONCILE", "B1.ACCEPT")
def a_call_needs_its_type_framework_and_message(w):
    f = w.framework()
    expect(send(w, f, {"framework_id": value(f.id)}, 400).text, says("'type'"))
    expect(send(w, f, {"type": "REVIVE"}, 400).text, says("'framework_id'"))
    for kind in ("SUBSCRIBE ACCEPT DECLINE ACCEPT_INVERSE_OFFERS DECLINE_INVERSE_OFFERS KILL SHUTDOWN ACKNOWLEDGE RECONCILE MESSAGE "
                 "ACKNOWLEDGE_OPERATION_STATUS RECONCILE_OPERATIONS REQUEST UPDATE_FRAMEWORK").split():
        expect(send(w, f, {"type": kind, "framework_id": value("unknown")}, 400).text, says(f"'{kind}'"))
    expect(f.must("ACCEPT", {}, 400).decode(), says("offer id"))


@case("A2.7", "A2.8", "A2.10", "A2.11", "A2.12", "A7.tcp")
def framework_stream_and_type_are_checked_in_this_order(w):
    f = w.framework()
    unknown = {**revive(f), "type": "UNKNOWN"}
    expect(send(w, f, subscribe_call("n"), 400).text, says("Mesos-Stream-Id"))
    expect(send(w, f, {**unknown, "framework_id": value("x")}, 400, Mesos_Stream_Id=None).text, says("Framework cannot be found"))
    for stream_id in (None, str(uuid.uuid4())):
        expect(send(w, f, unknown, 400, Mesos_Stream_Id=stream_id).text, says("stream.id"))
    expect(send(w, f, unknown, 501).text, says("UNKNOWN"))
    f.close()
    until("the framework is disconnected", lambda: not shown(w, f)["connected"])
    expect(send(w, f, unknown, 403).text, says("not subscribed"))


@case("0.10", "0.11", "0.12", "0.13", "0.14", "A5.names", "A5.numbers", "A5.enums", only=JSON)
def json_input_is_lenient(w):
    f = w.framework(id=None, role=None, labels=None, roles=None, checkpoint="true", failover_timeout="77", webuiUrl="camel",
                    capabilities={"type": "PARTITION_AWARE"}, subscribe={"credentials": [{"a": 1}]})
    expect(shown(w, f), {"role": "*", "checkpoint": True, "failover_timeout": 77, "webui_url": "", "capabilities": ["PARTITION_AWARE"]})
    expect(shown(w, w.framework(subscribe=QUIET, **can("FROM_THE_FUTURE"))), {"active": True})
    send(w, f, json.dumps(revive(f), indent=2), 202)
    first, second = both_offers(f)
    expect({one["name"]: one for one in first["resources"]},
           {"mem": {"scalar": value(int)}, "ports": {"ranges": {"range": [{"begin": 31000, "end": 31999}]}}})
    ports = {"name": "ports", "type": "RANGES", "ranges": {"range": {"begin": "31005", "end": "31005"}}}
    accept(f, [first], launch(task_info(first, "t", 'test "$PORT" = 31005', {"resources": [scalar("cpus", "1"), ports], "slave_id": 1})))
    expect(f.update("t", "TASK_FINISHED", "TASK_FAILED", "TASK_ERROR"), {"state": "TASK_FINISHED"})
    expect_status(f.decline(second, refuse="Infinity"), 202, "DECLINE")
    is_not_offered(w, f, "a2")


@case("A5.names", "A5.enums", "A5.lenient", "A5.bytes", only=JSON)
def json_of_the_wrong_kind_is_refused(w):
    f = w.framework()
    for change, named in (({"type": 5}, "type"), ({"type": "NO_SUCH"}, "'type' to be present"), ({"type": ["REVIVE"]}, "type"),
                          ({"framework_id": value(7)}, "framework_id"), ({"framework_id": f.id}, "framework_id"),
                          ({"framework_id": None, "frameworkId": value(f.id)}, "framework_id"),
                          ({"request": {"requests": {"resources": {"name": "cpus", "type": "NO_SUCH"}}}}, "type"),
                          ({"acknowledge": {"agent_id": value("a"), "task_id": value("t"), "uuid": "!"}}, "uuid")):
        expect(send(w, f, revive(f) | change, 400).text, says(named))


@case("0.13", "A5.protobuf", only=PROTOBUF)
def protobuf_fields_come_in_any_order(w):
    f = w.framework()
    fields = ({"kill": {"task_id": value("t")}}, {"type": "KILL"}, {"framework_id": value(f.id)})
    field_1000 = b"\xc2\x3e\x03new"
    send(w, f, field_1000.join(schemas.encode("scheduler.Call", field, PROTOBUF) for field in fields), 202)
    expect(f.update("t"), {"state": "TASK_LOST"})


@case("0.15", "A2.1", "A2.1b", "A6.location", "A6.host", "A6.follow", "A9.plain")
def a_redirect_leads_to_the_leader(w):
    f = w.framework()
    leader, headers = "{hostname}:{port}".format(**f.subscribed["master_info"]), {"Mesos-Stream-Id": f.stream_id}
    for path in (SCHEDULER, f"/master{SCHEDULER}?a=b%20c"):
        answer = w.post(path, "scheduler", revive(f), 307, headers, w.follower)
        expect(answer.headers, {"location": f"//{leader}{path}", "content-length": "0"})
        w.post(path, "scheduler", revive(f), 202, headers, leader)
    expect(w.post(SCHEDULER, "scheduler", revive(f), 503, headers, w.electing).text, says("^No leader elected"))


@case("A6.redirect", only=JSON)
def redirect_names_the_leader(w):
    for path in ("/redirect", "/master/redirect"):
        for host in (w.leader, w.follower):
            expect(w.http("GET", path, 307, host=host).headers, {"location": f"//{w.leader}:5050"})
            w.http("GET", f"{path}/deeper", 404, host=host)
        expect(w.http("GET", path, 503, host=w.electing).text, says("No leader"))


@case("A9.node", "A9.fields")
def zookeeper_has_the_master_info_of_subscribed(w):
    info = w.framework().subscribed["master_info"]
    for host in (w.leader, w.follower):
        zk = KazooClient(f"{host}:{ZK_PORT}/mesos")
        w.undo.callback(zk.stop)
        zk.start()
        (name,) = expect(zk.get_children("/"), [re.compile(r"^json\.info_\d{10}$")])
        expect(schemas.decode("MasterInfo", zk.get(name)[0], JSON), info)
    with socket.create_connection((w.electing, ZK_PORT), timeout=30) as refused:
        expect(refused.recv(1), b"")
