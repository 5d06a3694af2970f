# SPDX-License-Identifier: Apache-2.0
"""Generates scenarios from the API description: every path with every method, and every parameter with bad values."""
import base64
import collections
import dataclasses
import hashlib
import json
import re
import urllib.parse

from messages import PATHS, PREFIX, Request, Scenario

METHODS = ("GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE")
AGENT, FRAMEWORK = "00000000-0-S1", "00000000-0-0001"     # The player inserts the cluster's prefix.
TOKENS = {name: f"cvt_{'0' * 32}_{name}" for name in ("admin", "viewer")}
SERVICE = {"command": "sleep 600"}
STACK_SERVICE = SERVICE | {"x-stack": "shop", "x-stack-service": "db"}
MACHINES = {"machines": [{"hostname": "a2"}]}
RESERVATION = {"machine": "a2", "role": "shop", "resources": "cpus:1"}
IMAGE = {"role": "*", "name": "tool:1", "digest": "sha256:" + "1" * 64, "agent": AGENT}
URL = {"text": "http://127.0.0.1:9/"}


def credentials(name: str) -> dict:
    digest = hashlib.sha256(f"{name}:{TOKENS[name]}".encode()).digest()[:16]
    return {"name": name, "secret_hash": base64.b64encode(digest).decode()}


SETUP = (
    ("POST", "/users/principal_add", credentials("admin") | {"kind": "person", "rights": "admin"}),
    ("POST", "/users/principal_add", credentials("viewer") | {"kind": "person", "rights": "view"}),
    ("PUT", "/services/web", SERVICE | {"volumes": ["data:/mnt"]}),
    ("PUT", "/services/shop-db?source=shop", STACK_SERVICE),
    ("PUT", "/services/yearly", {"command": "true", "x-schedule": {"cron": "0 0 1 1 *"}}),
    ("PUT", "/secrets/web", {"text": "value", "kind": "config"}),
    ("POST", "/batches", {"task": SERVICE, "array": "1-2"}),
    ("POST", "/images", IMAGE),
    ("POST", "/reservations/add", RESERVATION),
    ("POST", "/maintenance/schedule", {"windows": [MACHINES | {"start_ns": 2**62}]}),
    ("POST", "/join-tokens", {"agent": True}),
    ("GET", "/join-tokens", None),
    ("GET", "/volumes", None),
)
# Valid request bodies. The first pattern that matches the whole path applies, and the default is an empty object.
BODIES = {
    "/services": {"services": {"new": SERVICE}},
    "/services/{name}": {"command": "sleep 601"},
    "/services/.*/scale": {"count": 0},
    "/services/.*/rollback": {"version": 1},
    "/services/.*/pull": STACK_SERVICE | {"image": "localhost/tool:1"},
    "/services/.*/one-off": {"id": "0123abcd", "command": ["true"]},
    "/stacks/.*/abort": {"ticket": 1},
    "/batches": {"task": SERVICE, "array": "1-2"},
    "/batches/.*/lines": {"first": 0, "lines": ["a"]},
    "/commands/task_kill": {"framework_id": FRAMEWORK, "task_id": "web.1.1"},
    "/commands/framework_teardown": {"framework_id": FRAMEWORK},
    "/commands/.*": {"agent_id": AGENT},
    "/volumes/.*/move": {"machine": "a2"},
    "/volume-snapshots": {"volumes": [1]},
    "/volume-protections": {"protections": [{"volume": "data", "enabled": True}]},
    "/secrets/.*": {"text": "other", "kind": "config"},
    "/images": IMAGE | {"name": "tool:2"},
    "/maintenance/schedule": {"windows": [{"machines": [{"hostname": "a1"}], "start_ns": 2**62}]},
    "/maintenance/.*": MACHINES,
    "/roles": {"roles": [{"role": "shop", "weight": 2}]},
    "/reservations/.*": RESERVATION,
    "/config": {"history_tasks": 500},
    "/config/.*": URL,
    "/users/principal_add": credentials("viewer") | {"name": "new", "kind": "person", "rights": "view"},
    "/users/principal_rights": {"name": "viewer", "grant": "operate"},
    "/users/principal_secret": credentials("admin") | {"name": "viewer"},
    "/users/principal_remove": {"name": "viewer"},
    "/users/principals_confirm": {"incarnation": 0},
    "/join-tokens": {"agent": True},
}
# Valid parameter values. The default is 1.
NAMES = {"/stacks.*": "shop", ".*/run": "yearly", ".*/(pull|one-off)": "shop-db", "/volumes.*": "data",
         "/images": "tool:1", ".*": "web"}
VALUES = {"task": "web.1.1", "service": "web", "agent": AGENT, "framework": FRAMEWORK, "path": "stdout", "role": "*",
          "machine": "a1", "source": "shop", "offset": "0", "Conclave-Read": "local"}
# Parameters that these paths need, although the description calls them optional.
NEEDED = {".*/kill-replaced": {"grace_ms": "1"}}
BAD_SEGMENTS = {"missing": "999", "zero": "0", "malformed": "-%20x", "long": "9" * 300, "empty": ""}
BAD_VALUES = {"empty": "", "malformed": "-1%20x", "undecodable": "%zz%00", "long": "9" * 3000, "zero": "0"}


def lookup(table: dict, path: str):
    return next((value for pattern, value in table.items() if re.fullmatch(pattern, path)), {})


def valid_value(path: str, name: str) -> str:
    return lookup(NAMES, path) if name == "name" else VALUES.get(name, "1")


def related_parameters(path: str) -> set[str]:
    """Operations below the same first segment may share a parser, and so accept each other's parameters."""
    related = (PATHS[other] for other in PATHS if other.removeprefix(PREFIX).split("/")[1] == path.split("/")[1])
    return {parameter["name"] for operations in related for operation in operations.values()
            for parameter in operation["parameters"] if parameter.get("in") == "query"}


def make_request(method: str, target: str, body) -> Request:
    headers = {"host": "localhost", "authorization": f"Bearer {TOKENS['admin']}", "content-type": "application/json"}
    request = Request(method, target, headers, transport="tcp")
    request.body = b"" if request.is_read or method == "DELETE" else json.dumps(body).encode()
    return request


def setup_requests() -> list[Request]:
    requests = [make_request(method, PREFIX + target, body) for method, target, body in SETUP]
    del requests[0].headers["authorization"]
    for number, request in enumerate(requests):
        request.time_ms = 100 * (number // 4)
    # The sweep refers to the join token and the volume as number 1.
    requests[-2].recorded_response, requests[-1].recorded_response = b'"id":1', b'"number":1'
    return requests


class Variants:
    """The requests for one path and method. An undeclared method borrows the parameters of a declared one."""

    def __init__(self, path: str, method: str):
        self._path, self._method = path, method
        operations = PATHS[PREFIX + path]
        self.is_declared = method.lower() in operations
        operation = operations.get(method.lower()) or next(iter(operations.values()))
        self._parameters = [one for one in operation["parameters"] if one.get("in") in ("query", "header")]
        self._required = {one["name"]: valid_value(path, one["name"]) for one in self._parameters if one["required"]}
        self._required |= lookup(NEEDED, path)
        self._segments = {name: valid_value(path, name) for name in re.findall(r"\{(\w+)\}", path)}
        self._valid_path = PREFIX + path.format(**self._segments)
        self._media_type = next(iter(operation.get("requestBody", {}).get("content", ["application/json"])))

    def _make(self, variant: str, path: str = "", query: dict | None = None, headers: dict | None = None) -> Request:
        encoded = urllib.parse.urlencode(self._required | (query or {}), doseq=True, safe="%*:")
        target = f"{path or self._valid_path}?{encoded}".removesuffix("?")
        request = make_request(self._method, target, lookup(BODIES, self._path))
        merged = request.headers | {"content-type": self._media_type} | (headers or {})
        present = {name: value for name, value in merged.items() if value is not None}
        return dataclasses.replace(request, headers=present, variant=variant, varied_path=self._path)

    def of_caller(self):
        yield self._make("valid")
        yield self._make("anonymous", headers={"authorization": None})
        yield self._make("viewer", headers={"authorization": f"Bearer {TOKENS['viewer']}"})

    def of_path(self):
        for name in self._segments:
            for label, value in BAD_SEGMENTS.items():
                yield self._make(f"{{{label}}}", PREFIX + self._path.format(**self._segments | {name: value}))
        for suffix in ("/", "/extra", ".json"):
            yield self._make(f"+{suffix}", self._valid_path + suffix)
        yield self._make("/master", "/master" + self._valid_path)

    def of_dry_run(self):
        for value in ("0", "1", "true"):
            yield self._make(f"dry_run={value}", query={"dry_run": value})

    def of_arguments(self):
        """Unusual values are sent as dry runs where possible, because each change costs a new cluster."""
        names = {parameter["name"] for parameter in self._parameters}
        dry_run = {"dry_run": "1"} if "dry_run" in names else {}
        yield self._make("unknown parameter", query={"unknown": "1"})
        for name in sorted(related_parameters(self._path) - names - {"dry_run"}):
            yield self._make(f"{name}:undeclared", query=dry_run | {name: valid_value(self._path, name)})
        for parameter in self._parameters:
            name, valid = parameter["name"], valid_value(self._path, parameter["name"])
            if parameter["in"] == "header":
                for label, value in (BAD_VALUES | {"valid": valid}).items():
                    yield self._make(f"{name}:{label}", headers={name.lower(): value})
                continue
            values = BAD_VALUES | {"repeated": [valid, BAD_VALUES["malformed"]]}
            for label, value in (values | ({"absent": []} if parameter["required"] else {"valid": valid})).items():
                yield self._make(f"{name}:{label}", query=({} if label == "valid" else dry_run) | {name: value})
        if self._method != "GET":
            for label, body in {"empty": b"", "malformed": b"{", "unknown field": b'{"unknown":1}'}.items():
                yield dataclasses.replace(self._make(f"body:{label}"), body=body)


def scenarios():
    """Starting a cluster costs more than a hundred requests, so related paths share a scenario."""
    on_leader, on_follower, dry_runs = (collections.defaultdict(list) for _ in range(3))
    for path in (path.removeprefix(PREFIX) for path in PATHS):
        group = "reads" if PATHS[PREFIX + path].keys() == {"get"} else path.split("/")[1]
        for method in METHODS:
            variants = Variants(path, method)
            common = [*variants.of_caller(), *variants.of_path()]
            on_leader[group] += common
            on_follower[group] += common
            if variants.is_declared:
                on_leader[group] += variants.of_arguments()
                dry_runs[group] += variants.of_dry_run()
    for group in on_leader:
        # A method that only one binary serves can advance its clock, so all reads come first.
        ordered = sorted(on_leader[group] + dry_runs[group], key=lambda request: METHODS.index(request.method))
        yield Scenario(f"leader/{group}", ordered, setup_requests())
        # A follower's cluster is not reset, so deletions come last.
        for name, requests in ((group, on_follower[group]), (f"{group}/dry_run", dry_runs[group])):
            ordered = sorted(requests, key=lambda request: request.method == "DELETE")
            yield Scenario(f"follower/{name}", ordered, setup_requests(), on_follower=True)
