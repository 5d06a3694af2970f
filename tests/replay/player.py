# SPDX-License-Identifier: Apache-2.0
"""Plays one scenario against one binary."""
import contextlib
import dataclasses
import json
import re

from cluster import HTTP
from messages import PREFIX, Message, Request, Scenario
from stepped_cluster import SteppedCluster

MIN_PAUSE_MS, MAX_PAUSE_MS = 20, 2000
CLUSTER_PREFIX = re.compile(rb"[0-9a-f]{8}(?=-0-(?:S\d|\d{4}))")    # of an agent ID or a framework ID
# Numbers that the cluster assigns: how they appear in a response, and in a later request.
NUMBERS = [(re.compile(assigned), re.compile(used)) for assigned, used in (
    (rb'"ticket":(\d+)', rb'(ticket(?:=|": ?))(\d+)'),
    (rb'"revision":(\d+)', rb'(if_revision(?:=|": ?))(\d+)'),
    (rb'"number":(\d+)', rb"(/volumes/)(\d+)"),
    (rb'"id":(\d+)', rb"(join-tokens\?id=)(\d+)"),
    (rb'"(?:index|applied)":(\d+)', rb"((?:\?index|diff\?from|&to)=)(\d+)"),
)]


class Client:
    """Adapts recorded requests to the addresses and IDs of a new cluster."""

    def __init__(self, cluster: SteppedCluster):
        self._cluster = cluster
        self._numbers = {used: {} for _, used in NUMBERS}

    def _translate(self, text: bytes) -> bytes:
        for used, known in self._numbers.items():
            text = used.sub(lambda match, known=known: match[1] + known.get(match[2], match[2]), text)
        return CLUSTER_PREFIX.sub(self._cluster.agents[0].id[:8].encode(), text)

    def send(self, request: Request, host: str) -> Message | None:
        headers = {name: re.sub(rf"[\d.]{{7,}}:{HTTP}$", f"{host}:{HTTP}", value)
                   for name, value in request.headers.items()}
        target = self._translate(request.target.encode("latin-1")).decode("latin-1")
        body = self._translate(request.body) if request.body.startswith(b"{") else request.body
        if (request.method, request.path) == ("POST", "/images"):
            self._finish_upload(body)
        response = self._cluster.send(dataclasses.replace(request, target=target, headers=headers, body=body), host)
        for assigned, used in NUMBERS if response else []:
            pairs = zip(assigned.findall(request.recorded_response), assigned.findall(response.body), strict=False)
            self._numbers[used].update(pairs)
        return response

    def _finish_upload(self, registration: bytes) -> None:
        """An image can only be registered after an agent has reported it."""
        with contextlib.suppress(ValueError, KeyError, TypeError):
            image = json.loads(registration)
            for agent in self._cluster.agents if re.fullmatch(r"sha256:[0-9a-f]{64}", image["digest"]) else []:
                agent.hold_image(image["role"], image["digest"])
                self._cluster.settle()

    def play(self, requests: list[Request]):
        """Yields the leader's responses. The clock follows the recorded times, without the long pauses."""
        clock_ms = requests[0].time_ms
        for request in requests:
            if request.time_ms - clock_ms >= MIN_PAUSE_MS:
                self._cluster.advance(min(int(request.time_ms - clock_ms), MAX_PAUSE_MS))
                clock_ms = request.time_ms
            yield self.send(request, self._cluster.hosts[0])


def play_until_change(client: Client, leader: str, probe: Request, requests: list[Request]):
    """Yields responses until a request changes the state, which a pseudo header of its response then says."""
    initial = client.send(probe, leader).body
    for request in requests:
        response = client.send(request, leader)
        rejected_read = request.is_read and response and response.start[1].startswith("4")
        changed = not rejected_read and client.send(probe, leader).body != initial
        if response and changed:
            response.headers["(state)"] = "changed"
        yield response
        if changed:
            return


def responses_of(cluster: SteppedCluster, scenario: Scenario, requests: list[Request]):
    client = Client(cluster)
    if not scenario.setup:
        return client.play(requests)
    for request, response in zip(scenario.setup, client.play(scenario.setup), strict=True):
        assert response and response.start[1].startswith("2"), f"setup failed: {request.target}: {response}"
    if scenario.on_follower:
        return (client.send(request, cluster.hosts[1]) for request in requests)
    probe = Request("GET", f"{PREFIX}/hash", scenario.setup[-1].headers, transport="tcp")
    return play_until_change(client, cluster.hosts[0], probe, requests)


def play(binary: str, scenario: Scenario) -> list[Message | None]:
    responses = []
    while remaining := scenario.requests[len(responses):]:
        with contextlib.closing(SteppedCluster(binary, scenario)) as cluster:
            try:
                cluster.start()
                responses.extend(responses_of(cluster, scenario, remaining))
            except Exception as error:
                request = scenario.requests[len(responses)]
                raise RuntimeError(f"{binary}: {request.method} {request.target[:100]}: {error!r}") from error
    return responses
