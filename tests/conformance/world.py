# SPDX-License-Identifier: Apache-2.0
"""What a case works with: a healthy cluster, a cluster that cannot finish its election, and clients in the case's encoding.

Every request for the leader also goes to a follower, which must redirect it, and to the electing cluster, which must refuse it."""
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import time

import schemas
from claims import check, equal
from cluster import HTTP, Cluster, request, wait_until
from framework import Framework
from scheduler_api import JSON, SCHEDULER, Stream
from table import expect_status

OPERATOR = "/api/v1"
AGENT_HTTP = 5051
ZK_PORT = 12181
WAIT_S = 30
MASTER_FLAGS = (f"--zk-port={ZK_PORT}",)

Answer = collections.namedtuple("Answer", "status headers body text")


class Scheduler(Framework):
    """A Framework that speaks the encoding of its world. `seen` has all events that it has read."""

    def __init__(self, world, name: str, framework_id: str, subscribe: dict, info: dict):
        self.world, self.more, self.seen = world, subscribe, []
        super().__init__(world.leader, name, framework_id, **info)

    def open(self, host: str, call: dict, timeout: float) -> Stream:
        call["subscribe"].update(self.more)
        return self.world.stream(SCHEDULER, "scheduler", call)

    def decode(self, record: bytes) -> dict:
        event = schemas.decode("scheduler.Event", record, self.world.encoding)
        check(event["type"] == "HEARTBEAT" or event["type"].lower() in event, f"an event without its body: {event}")
        self.seen.append(event)
        return event

    def post(self, call: dict, headers: dict, timeout: float) -> tuple:
        return self.world.post(SCHEDULER, "scheduler", call, None, headers)[:3]

    def offer_of(self, hostname: str) -> dict:
        """The next offer of this agent. Those of others stay outstanding."""
        while not (found := [offer for offer in self.offers if offer["hostname"] == hostname]):
            self.offers += self.next("OFFERS")["offers"]
        self.offers.remove(found[0])
        return found[0]


class World:
    def __init__(self, where):
        self.where, self.encoding = where, JSON
        self.headers = {}                       # added to every request
        self.undo = contextlib.ExitStack()      # runs when the case ends
        self.cluster = self.leader = self.follower = self.electing = None       # the last three are hosts
        self._clusters, self._refusals, self._numbers = [], [], itertools.count(3)
        self._pool = concurrent.futures.ThreadPoolExecutor(64)

    def start(self) -> None:
        lonely = self.start_cluster("electing", agents=0, master_flags=MASTER_FLAGS)
        survivor = next(node for node in lonely.masters if node is not lonely.leading())
        for node in set(lonely.masters) - {survivor}:
            node.kill()
        self.electing = survivor.host
        self.use(self.start_cluster("healthy", agents=2, master_flags=MASTER_FLAGS))
        wait_until("the survivor misses its leader", WAIT_S, lambda: not lonely.named_leader(survivor))

    def start_cluster(self, name: str, kind=Cluster, **options) -> Cluster:
        cluster = kind(self.where / name, net=f"127.{230 + len(self._clusters)}.{1 + os.getpid() % 254}", **options)
        self._clusters.append(cluster)
        cluster.start()
        cluster.ready()
        return cluster

    def use(self, cluster: Cluster) -> None:
        """Directs the requests to this cluster, and finds out who leads it now."""
        self.cluster, self.leader = cluster, cluster.leading().host
        self.follower = next(node.host for node in cluster.masters if node.alive() and node.host != self.leader)

    def stop(self) -> None:
        self._pool.shutdown(cancel_futures=True)
        for cluster in self._clusters:
            cluster.stop()

    # ---- requests ----

    def _ask_others(self, method: str, path: str, body, headers: dict) -> None:
        self._refusals.append((f"{method} {path} {body!r:.200}",
                               self._pool.submit(request, self.electing, method, path, body, headers, WAIT_S)))
        status, fields, text = request(self.follower, method, path, body, headers, WAIT_S)
        equal((status, fields["Location"], text), (307, f"//{self.leader}:{HTTP}{path}", b""), f"a follower's answer to {path}")

    def electing_cluster_refused_every_request(self) -> None:
        """These answers are collected last, because a master without a leader holds each request for a moment."""
        for what, future in self._refusals:
            status, fields, text = future.result()
            equal((status, text.strip(), "Retry-After" in fields), (503, b"No leader elected", True), what)
        print(f"{len(self._refusals)} requests went to the leader, a follower and the electing cluster")

    def http(self, method: str, path: str, want=200, body=None, headers: dict = None, host: str = "") -> Answer:
        """One request with a check of its status. With a `host`, only that one is asked. A header of None is left out."""
        headers = {key: value for key, value in {**self.headers, **(headers or {})}.items() if value is not None}
        if not host:
            self._ask_others(method, path, body, headers)
        status, fields, data = request(host or self.leader, method, path, body, headers, WAIT_S)
        if want:
            expect_status(status, want, f"{method} {path} {body!r:.300} was answered {data[:300]}")
        return Answer(status, {key.lower(): value for key, value in fields.items()}, data, data.decode(errors="replace"))

    def get(self, path: str, host: str = ""):
        """The JSON at an old address."""
        answer = self.http("GET", path, host=host)
        equal(answer.headers["content-type"], JSON, f"Content-Type of {path}")
        return json.loads(answer.body)

    def post(self, path: str, api: str, call: dict, want, headers: dict = None, host: str = "") -> Answer:
        """A Call of the API scheduler, executor, master or agent."""
        headers = {"Content-Type": self.encoding, "Accept": self.encoding, **(headers or {})}
        return self.http("POST", path, want, schemas.encode(f"{api}.Call", call, self.encoding), headers, host)

    def operator(self, kind: str, body: dict = None, want: int = 200, agent: str = ""):
        """An operator call to the leader, or to the agent at HOST:PORT. Returns the member of the Response, or else the text."""
        api = "agent" if agent else "master"
        answer = self.post(OPERATOR, api, {"type": kind} | ({} if body is None else {kind.lower(): body}), want, host=agent)
        if want == 200:
            equal(answer.headers.get("content-type"), self.encoding if answer.body else None, f"Content-Type of {kind}")
        if want != 200 or not answer.body:
            return answer.text
        response = schemas.decode(f"{api}.Response", answer.body, self.encoding)
        equal(response["type"], kind, "type of the response")
        return response[kind.lower()]

    def stream(self, path: str, api: str, call: dict) -> Stream:
        """A SUBSCRIBE that must open a stream."""
        body = schemas.encode(f"{api}.Call", call, self.encoding)
        self._ask_others("POST", path, body, {"Content-Type": self.encoding, **self.headers})
        stream = Stream(self.leader, body, self.encoding, self.encoding, path=path, headers=self.headers)
        self.undo.callback(stream.close)
        expect_status(stream.status, 200, f"SUBSCRIBE was answered {stream.kept[:300]}")
        return stream

    def events(self, path: str, api: str, call: dict):
        """Subscribes, and returns an iterator over the events. It fails after WAIT_S."""
        stream, end = self.stream(path, api, call), time.monotonic() + WAIT_S
        records = iter(lambda: stream.record(max(0.01, end - time.monotonic())), b"")
        return (schemas.decode(f"{api}.Event", record, self.encoding) for record in records)

    # ---- what lasts until the end of the case ----

    def command(self, name: str, **fields) -> None:
        """An operator's command through Conclave's own API. Its target may be gone already."""
        status, _, text = request(self.leader, "POST", f"/conclave/v1/commands/{name}", json.dumps(fields), timeout=WAIT_S)
        check(status in (200, 404, 409), f"{name}: {status} {text}")

    def configure(self, **keys) -> None:
        def put(values):
            self.http("PUT", "/conclave/v1/config", 200, json.dumps(values), {"Content-Type": JSON}, self.leader)
        before = self.get("/conclave/v1/config", self.leader)
        self.undo.callback(put, {key: before[key] for key in keys})
        put(keys)

    def framework(self, name: str = "", framework_id: str = "", subscribe: dict = None, **info) -> Scheduler:
        """`subscribe` has further members of the call, and `info` those of the FrameworkInfo."""
        scheduler = Scheduler(self, name, framework_id, subscribe or {}, info)
        self.undo.callback(self.command, "framework_teardown", framework_id=scheduler.id)
        return scheduler

    def agent_of(self, offer: dict) -> str:
        """HOST:PORT of the offer's agent."""
        return "{ip}:{port}".format(**offer["url"]["address"])

    def spare_agent(self, *flags: str):
        """A further agent that the case may start: a Node with `http`."""
        node = self.cluster.agent(next(self._numbers))
        node.arguments += flags
        self.cluster.agents.append(node)
        self.undo.callback(node.kill)
        node.http = f"{node.host}:{AGENT_HTTP}"
        return node

    def new_agent(self, *flags: str):
        """A further agent that the case may harm: a Node with `id` and `http`."""
        return self.admit(self.spare_agent(*flags))

    def admit(self, node):
        """Starts the agent unless it runs, waits until it is registered, and gives it `id`."""
        if not node.alive():
            node.start()
        node.id = wait_until("the new agent registers", WAIT_S, lambda: [
            one["id"] for one in self.get("/slaves", self.leader)["slaves"] if one["hostname"] == node.name and one["active"]])[0]
        self.undo.callback(self.command, "agent_gone", agent_id=node.id)
        return node

    def settle(self) -> None:
        """Ends a case. The next one finds no framework, and all resources free."""
        self.undo.close()
        wait_until("all tasks have ended", WAIT_S, lambda: not any(
            one["active"] and one["used_resources"]["cpus"] for one in self.get("/slaves", self.leader)["slaves"]))
