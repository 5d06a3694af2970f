# SPDX-License-Identifier: Apache-2.0
"""Roles, users, the configuration, and what any route does with the largest query and the largest body."""

import base64
import time

from .scene import BODY_MAX, OWN, QUERY_MAX, Scene, case
from .service_cases import fill, idle, words
from .surface import names

ANY = range(200, 504)
STREAMS = (f"{OWN}/events",)
# These take no body, or have a small bound for it. A new route is entered here only if that holds for it too.
PLAIN = """/ /page /health /ready /version /redirect /metrics /metrics/snapshot /metrics/services /ping /state
    /state-summary /slaves /frameworks /tasks /roles /flags /files/read /files/browse /files/download /files/debug
    /system/stats /logging/toggle /help""".split() + [
    f"{OWN}/{word}"
    for word in """status agents agents/release-brake frameworks tasks stacks volumes http_sd traefik overview machines
    frameworks/why demand masters series diff files/read files/browse files/download exec volumes/archive stats whoami
    audit ca join events hash read snapshots snapshot scrub archive log files/times files/tasks usage images
    images/upload survival unknown-replicas restore-points volume-jobs volume-snapshots volume-protections mounts/accept
    backups backups/status backups/target backups/key backups/runs backups/tests backups/recovery
    backups/recovery/machines backups/recovery/volumes backups/recovery/finish backups/recovery/start drills
    incidents operations hosts rolls upgrades upgrades/package key-rotations key-rotations/recovery-key
    ca-rotations""".split()
]


@case(1, " ".join(f"route:{path}" for path in PLAIN))
def every_route_is_read(s: Scene, _: int) -> None:
    for path in names("route"):
        if path not in STREAMS:
            s.ask("GET", path, status=ANY)
    for query in ("tasks?search=none&limit=1000000", "services?copies=1", "services/g0-a0/why", "log?from=1"):
        s.ask("GET", f"{OWN}/{query}", status=ANY)
    with s.streams([f"{path}?since=0" for path in STREAMS]):
        s.measured(lambda: time.sleep(1))


@case(QUERY_MAX, "")
def every_route_gets_a_long_query(s: Scene, size: int) -> None:
    for path in names("route"):
        if path not in STREAMS:
            s.ask("GET", f"{path}?{'a=1&' * (size // 4 - 4)}limit=1", status=ANY)


@case(
    BODY_MAX,
    """route:/conclave/v1/config route:/conclave/v1/commands route:/conclave/v1/members route:/conclave/v1/join-tokens
    route:/conclave/v1/users route:/conclave/v1/maintenance route:/conclave/v1/config/webhook_url
    route:/conclave/v1/config/heartbeat_url""",
)
def every_route_gets_a_large_body(s: Scene, size: int) -> None:
    def listed(key: str, element: bytes) -> bytes:
        return b'{"%s":[%s%s]}' % (key.encode(), (element + b",") * (size // (len(element) + 1) - 20), element)

    unknown = listed("unknown", b"1e1")
    for path in names("route"):
        if path not in STREAMS and path not in (f"{OWN}/config", "/maintenance/schedule"):
            s.ask("POST", path, unknown, ANY)
    for path, key, element in (
        ("config", "http_names", b'"a"'),
        ("config", "unknown", b"{}"),
        ("maintenance/down", "machines", b"{}"),
        ("maintenance/schedule", "windows", b'{"start_ns":1}'),
        ("commands/agent_drain", "agent_id", b"1"),
        ("volumes/1/move", "machine", b"1"),
        ("volume-snapshots", "volumes", b"1"),
        ("volume-protections", "protections", b'{"volume":"a"}'),
    ):
        s.ask("POST", f"{OWN}/{path}", listed(key, element), range(400, 500))
    s.ask("POST", f"{OWN}/commands/agent_drain", b'{"agent_id":"' + b"\\u00e9" * (size // 6 - 4) + b'"}', (404, 413))


@case(1000, "command:protection_set")
def volume_protections(s: Scene, size: int) -> None:
    names = [{"volume": f"{'v' * 200}{n}"} for n in range(size)]
    for entries in [name | {"enabled": True, "schedule": "0 3 29 2 *"} for name in names], names:
        s.ask("POST", f"{OWN}/volume-protections", {"protections": entries})


@case(1000, "command:config_set")
def configuration(s: Scene, size: int) -> None:
    s.ask("PUT", f"{OWN}/config", {"public_ports": ",".join(["80"] * size)}, (200, 400))
    s.ask("PUT", f"{OWN}/config", {"public_ports": "80,443,1024-65535", "history_tasks": size})
    s.ask("PUT", f"{OWN}/config", {"history_tasks": 100_000})


@case(
    200_000,
    """command:principal_add command:principal_rights command:principal_secret command:principal_remove
    command:principals_confirm""",
)
def users_with_long_texts(s: Scene, size: int) -> None:
    """Each is refused, because the first user would close the cluster to the bench."""
    long, secret = "view," * size, base64.b64encode(bytes(16)).decode()
    for verb, body in (
        ("principal_add", {"name": "u", "kind": "person", "rights": long + "?", "secret_hash": secret}),
        ("principal_rights", {"name": "u", "grant": long}),
        ("principal_secret", {"name": long, "secret_hash": secret}),
        ("principal_remove", {"name": long}),
        ("principals_confirm", {"incarnation": size}),
    ):
        s.ask("POST", f"{OWN}/users/{verb}", body, (200, 404, 409) if "confirm" in verb else (404, 409))


@case(
    1000,
    """route:/conclave/v1/roles route:/weights route:/quota command:role_set operator:UPDATE_WEIGHTS
    operator:UPDATE_QUOTA operator:SET_QUOTA operator:REMOVE_QUOTA""",
)
def roles_with_quota(s: Scene, size: int) -> None:
    """In the end ten times as many roles have a quota, which is the most that may. The others limit three resources."""
    amounts = "mem:100000000;" + ";".join(f"{word}:1" for word in words(15))
    roles = [f"{s.unique}/{n}" for n in range(10 * size - 20)]
    deploy = {"resources": {"reservations": {"memory": "4M"}}}
    fill(s, [idle(deploy=deploy, **{"x-role": r}) for r in roles[:size]], 1000)
    parts = [roles[first : first + size] for first in range(0, len(roles), size)]
    for part in parts[:-1]:
        limited = [{"role": role, "weight": 2, "limit": "mem:9;a:1;b:1"} for role in part[1:]]
        s.send("POST", f"{OWN}/roles", {"roles": limited})
    s.ask("POST", f"{OWN}/roles", {"roles": [{"role": role, "limit": amounts} for role in parts[-1]]})
    s.ask("PUT", "/weights", [{"role": role, "weight": 3} for role in parts[0]])
    weights = {"weight_infos": [{"role": role, "weight": 4} for role in parts[0]]}
    s.ask("POST", "/api/v1", {"type": "UPDATE_WEIGHTS", "update_weights": weights})
    configs = [{"role": role, "limits": {"mem": {"value": 9}}} for role in parts[0]]
    s.ask("POST", "/api/v1", {"type": "UPDATE_QUOTA", "update_quota": {"quota_configs": configs}})
    one = {"role": "single", "guarantee": [{"name": "mem", "type": "SCALAR", "scalar": {"value": 1}}]}
    s.ask("POST", "/quota", one)
    s.ask("POST", "/api/v1", {"type": "REMOVE_QUOTA", "remove_quota": {"role": "single"}})
    s.ask("POST", "/api/v1", {"type": "SET_QUOTA", "set_quota": {"quota_request": one}})
    s.ask("DELETE", "/quota/single")
    for path in ("/weights", "/quota", "/roles", f"{OWN}/roles", "/metrics", "/metrics/snapshot"):
        s.ask("GET", path)
    for part in parts:
        s.ask("POST", f"{OWN}/roles", {"roles": [{"role": role, "weight": 0, "limit": ""} for role in part]})
