# SPDX-License-Identifier: Apache-2.0
"""Turns the files of recorder.c into one scenario for each recorded cluster."""
import collections
import contextlib
import itertools
import pathlib
import re
import struct

from messages import PREFIX, Request, Scenario, parse

FRAME = struct.Struct("=QQII")
KINDS = ("argument", "tcp", "tls", "unix", "response")
KEPT_FLAGS = ("--feature-level", "--history-tasks", "--history-keep")
MAX_AGENTS = 5
MAX_SIMILAR = 30    # requests of one cluster that differ only in their numbers


def read_master(file: pathlib.Path) -> tuple[list[str], list[Request]]:
    """Returns the master's arguments and the requests that it received."""
    data, offset, connections = file.read_bytes(), 0, collections.defaultdict(list)
    while offset + FRAME.size <= len(data):
        time_ns, connection, kind, length = FRAME.unpack_from(data, offset)
        offset += FRAME.size + length
        connections[connection].append((time_ns / 1e6, KINDS[kind], data[offset - length:offset]))
    arguments = [word.decode(errors="replace") for _, _, word in connections.pop(0, [])]
    return arguments, [request for frames in connections.values() for request in read_connection(frames)]


def read_connection(frames: list) -> list[Request]:
    """A request that is not valid HTTP ends the connection, as it does in the master."""
    requests, pending = [], b""
    with contextlib.suppress(ValueError):
        for kind, group in itertools.groupby(frames, key=lambda frame: frame[1]):
            times, _, parts = zip(*group, strict=True)
            if kind == "response":
                if requests and not pending:
                    requests[-1].recorded_response = b"".join(parts)
                continue
            pending += b"".join(parts)
            while (message := parse(pending)) and message.size:
                pending = pending[message.size:]
                method, target, _ = message.start
                for name in ("content-length", "transfer-encoding", "expect", "accept-encoding"):
                    message.headers.pop(name, None)
                requests.append(Request(method, target, message.headers, message.body, kind, times[-1]))
    return requests


def is_replayed(request: Request) -> bool:
    """A forwarded or redirected request was recorded twice. Changes through other APIs build up the state."""
    if "conclave-forwarded" in request.headers or request.recorded_response.startswith(b"HTTP/1.1 307"):
        return False
    if request.target.endswith("/api/v1/scheduler"):
        return b"SUBSCRIBE" in request.body
    return PREFIX in request.target or not (request.is_read or request.target.endswith("/api/v1"))


def collapse(requests: list[Request]) -> list[Request]:
    """Keeps the last of the identical reads between two changes, and limits the requests of load generators."""
    latest, changes, similar = {}, 0, collections.Counter()
    for request in requests:
        caller = (request.method, request.transport, *(pair for pair in request.headers.items() if pair[0] != "host"))
        identity = (changes, caller, request.target)
        shape = (caller, re.sub(r"\d+", "", request.target), re.sub(rb"\d+", b"", request.body[:4096]))
        if identity in latest or similar[shape] < MAX_SIMILAR:
            similar[shape] += identity not in latest
            latest[identity] = request
            changes += not request.is_read
    return sorted(latest.values(), key=lambda request: request.time_ms)


def hostnames_of(requests: list[Request]) -> tuple[str, ...]:
    """Returns the agents' names in the order of their IDs, as far as the recorded responses show them."""
    pattern = re.compile(rb'-S(\d+)","hostname":"([\w.-]+)"')
    known = {int(n): name.decode() for request in requests for n, name in pattern.findall(request.recorded_response)}
    unused = (f"a{n}" for n in itertools.count(1) if f"a{n}" not in known.values())
    return tuple(known.get(n + 1) or next(unused) for n in range(min(max(known, default=3), MAX_AGENTS)))


def scenarios_of(program: pathlib.Path) -> tuple[list[Scenario], int]:
    """Also returns the number of requests before collapsing."""
    flags, received = {}, collections.defaultdict(list)
    for file in sorted(program.glob("*.frames")):
        arguments, requests = read_master(file)
        values = dict(itertools.pairwise(arguments))
        cluster = values.get("--cluster-id")
        flags.setdefault(cluster, values)
        received[cluster] += filter(is_replayed, requests)
    scenarios = []
    for number, (cluster, requests) in enumerate(received.items(), 1):
        if any(PREFIX in request.target for request in requests):
            requests.sort(key=lambda request: request.time_ms)
            kept = tuple(word for pair in flags[cluster].items() if pair[0] in KEPT_FLAGS for word in pair)
            tls = "--tls-ca" in flags[cluster] or any(request.transport == "tls" for request in requests)
            scenarios.append(Scenario(f"{program.name}/{number}", collapse(requests), tls=tls, master_flags=kept,
                                      hostnames=hostnames_of(requests)))
    return scenarios, sum(map(len, received.values()))
