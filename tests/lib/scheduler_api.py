# SPDX-License-Identifier: Apache-2.0
"""The scheduler API as every test and bench speaks it: one request, one event stream, and the session that ties them.

A stream is read from a bare socket, because one record in one chunk is part of what is promised. The client for a test that
reads its events in order is Framework in framework.py; loads with threads of their own use a Session."""
import json

from claims import check, equal
from cluster import connect, request, wait_until

SCHEDULER = "/api/v1/scheduler"
WAIT_S = 60     # It only ends a test that hangs. A test that is about time names its own limit.
JSON, PROTOBUF = "application/json", "application/x-protobuf"


class NotSubscribed(OSError):
    """A SUBSCRIBE that opened no stream: its status, and the leader's HOST:PORT if the answer named one."""

    def __init__(self, stream):
        super().__init__(f"SUBSCRIBE was answered {stream.status}")
        self.status = stream.status
        self.leader = stream.headers.get("location", "").removeprefix("//").split("/")[0]


def scalar(name: str, value: float) -> dict:
    return {"name": name, "type": "SCALAR", "scalar": {"value": value}}


def task_info(offer: dict, task_id: str, command: str = "true", more: dict = None, **scalars) -> dict:
    """A task for the agent of that offer, with 0.1 cpus and 32 MB unless `scalars` name other amounts; `more` replaces fields."""
    return {"name": task_id, "task_id": {"value": task_id}, "agent_id": offer["agent_id"], "command": {"value": command},
            "resources": [scalar(name, value) for name, value in {"cpus": 0.1, "mem": 32, **scalars}.items()], **(more or {})}


def subscribe_call(name: str, framework_id: str = "", user: str = "root", **info) -> dict:
    call = {"type": "SUBSCRIBE", "subscribe": {"framework_info": {"user": user, "name": name, **info}}}
    if framework_id:
        call["subscribe"]["framework_info"]["id"] = call["framework_id"] = {"value": framework_id}
    return call


class Stream:
    """One SUBSCRIBE and what comes back. HOST may have a port."""

    def __init__(self, host: str, body: bytes, content_type: str = JSON, accept: str = JSON, timeout: float = WAIT_S,
                 path: str = SCHEDULER, headers: dict = None):
        name = host.partition(":")[0]
        self.sock = connect(host, timeout)
        self.kept = b""
        fields = {"Host": name, "Content-Type": content_type, "Accept": accept, "Content-Length": len(body), "Connection": "close",
                  **getattr(host, "headers", {}), **(headers or {})}
        lines = "".join(f"{key}: {value}\r\n" for key, value in fields.items() if value is not None)
        self.sock.sendall(f"POST {path} HTTP/1.1\r\n{lines}\r\n".encode() + body)
        try:
            head = self._until(b"\r\n\r\n").decode().split("\r\n")
        except BaseException:
            self.sock.close()
            raise
        self.status = int(head[0].split()[1])
        self.headers = {line.split(":", 1)[0].lower(): line.split(":", 1)[1].strip() for line in head[1:] if line}

    def _more(self) -> None:
        data = self.sock.recv(65536)
        if not data:
            raise EOFError("the stream was cut")
        self.kept += data

    def _until(self, mark: bytes) -> bytes:
        while mark not in self.kept:
            self._more()
        found, self.kept = self.kept.split(mark, 1)
        return found

    def record(self, timeout: float = WAIT_S) -> bytes:
        """The next chunk, which must be exactly one record; b"" at the end of the stream."""
        self.sock.settimeout(timeout)
        size = int(self._until(b"\r\n"), 16)
        while len(self.kept) < size + 2:
            self._more()
        chunk, tail, self.kept = self.kept[:size], self.kept[size:size + 2], self.kept[size + 2:]
        equal(tail, b"\r\n", "end of a chunk")
        if size == 0:
            return b""
        length, _, payload = chunk.partition(b"\n")
        equal(length, b"%d" % len(payload), "one record, one chunk")
        return payload

    def text(self) -> str:
        """The body of an answer that is no stream."""
        while len(self.kept) < int(self.headers.get("content-length", 0)):
            self._more()
        return self.kept.decode()

    def close(self) -> None:
        self.sock.close()


class Session:
    """A framework's side of one subscription after another: who it is, where it is subscribed, and its calls. Calls may come from
    any thread; whoever reads the stream is one."""

    def __init__(self, name: str, framework_id: str = "", failover_timeout: float = 600, **info):
        self.name, self.id, self.info = name, framework_id, {"failover_timeout": failover_timeout, **info}
        self.host = self.stream = self.stream_id = None

    # These three speak JSON. A subclass may speak another encoding.

    def open(self, host: str, call: dict, timeout: float) -> Stream:
        return Stream(host, json.dumps(call).encode(), timeout=timeout)

    def decode(self, record: bytes) -> dict:
        check(record.isascii() and b"\n" not in record, f"not one line of ASCII: {record[:200]}")
        return json.loads(record)

    def post(self, call: dict, headers: dict, timeout: float) -> tuple:
        return request(self.host, "POST", SCHEDULER, json.dumps(call), {"Content-Type": JSON, **headers}, timeout=timeout)

    def subscribe(self, host: str, timeout: float = WAIT_S) -> None:
        """Opens the stream at `host`; raises NotSubscribed if that is not the leader, or refuses."""
        stream = self.open(host, subscribe_call(self.name, self.id, **self.info), timeout)
        if stream.status != 200:
            stream.close()
            raise NotSubscribed(stream)
        self.host, self.stream, self.stream_id = host, stream, stream.headers["mesos-stream-id"]

    def read(self, timeout: float = WAIT_S) -> dict:
        """The next event, which must be one line of ASCII; {} at the end of the stream."""
        record = self.stream.record(timeout)
        event = self.decode(record) if record else {}
        if event.get("type") == "SUBSCRIBED":
            self.id = event["subscribed"]["framework_id"]["value"]
        return event

    def send(self, kind: str, body: dict = None, timeout: float = 10, **headers) -> tuple:
        """One call; (status, text)."""
        call = {"type": kind, "framework_id": {"value": self.id}}
        if body is not None:
            call[kind.lower()] = body
        named = {"Mesos-Stream-Id": self.stream_id, **{key.replace("_", "-"): value for key, value in headers.items()}}
        status, _, text = self.post(call, named, timeout)
        return status, text

    def call(self, kind: str, body: dict = None) -> int:
        return self.send(kind, body)[0]

    def accept(self, offer, *tasks: dict, refuse: float = 0) -> int:
        """Launches the tasks on one offer, or on a list of them; what they leave is refused for so many seconds."""
        offers = offer if isinstance(offer, list) else [offer]
        return self.call("ACCEPT", {"offer_ids": [one["id"] for one in offers], "filters": {"refuse_seconds": refuse},
                                    "operations": [{"type": "LAUNCH", "launch": {"task_infos": tasks}}] if tasks else []})

    def decline(self, *offers: dict, refuse: float = 0) -> int:
        return self.call("DECLINE", {"offer_ids": [one["id"] for one in offers], "filters": {"refuse_seconds": refuse}})

    def acknowledge(self, status: dict) -> int:
        """Acknowledges an update that asks for it; its status is 0 otherwise."""
        if "uuid" not in status:
            return 0
        return self.call("ACKNOWLEDGE", {key: status[key] for key in ("agent_id", "task_id", "uuid")})

    def close(self) -> None:
        if self.stream:
            self.stream.close()
        self.stream = self.stream_id = None


def subscribe_once(host: str, name: str, framework_id: str = "", **info) -> tuple:
    """(status, Retry-After, text) of a SUBSCRIBE; the stream of a good one is cut, and 307 is a status like others."""
    stream = Stream(host, json.dumps(subscribe_call(name, framework_id, **info)).encode())
    try:
        if stream.status == 200:
            stream.record()
        return stream.status, stream.headers.get("retry-after"), "" if stream.status == 200 else stream.text()
    finally:
        stream.close()


def subscribe_and_leave(cluster, name: str, size: int = 1, **info) -> None:
    """One more framework in the log, with labels of so many bytes. Another master may lead by the time that the call comes."""
    info.setdefault("labels", labels(size))

    def answered():
        leader = cluster.likely_leader()
        status = subscribe_once(leader.host, name, **info)[0] if leader else 307
        return status != 307 and status
    equal(wait_until("SUBSCRIBE is answered by a leader", 20, answered), 200, f"SUBSCRIBE of {name}")


def labels(size: int) -> dict:
    """Labels of so many bytes, to fill a log with."""
    return {"labels": [{"key": "k", "value": "v" * size}]}
