# SPDX-License-Identifier: Apache-2.0
"""Marathon's API. A body has at most 1 MiB, and defines at most 250 apps."""

import json

from .scene import ANSWERED, COPIES, SERVICES, Scene, case
from .service_cases import fill, idle, of_stack, pairs, put_all, words

APPS = "route:/v2 route:/v2/apps marathon:apps"


def app(name: str, **fields) -> dict:
    return {"id": name, "cmd": "serve", "instances": 0, **fields}


@case(1 << 20, f"{APPS} marathon:groups marathon:tasks")
def marathon_hostile_bodies(s: Scene, size: int) -> None:
    empty = [{}] * (size // 3 - 100)
    for method, path in (("POST", "/v2/apps"), ("PUT", "/v2/apps"), ("PUT", f"/v2/groups/{s.unique}")):
        s.ask(method, path, empty, ANSWERED)
        s.ask(method, path, app(s.unique, tasks=empty, apps=empty[:10]), ANSWERED)
        s.ask(method, path, app(s.unique, **dict.fromkeys(words(size // 10, 50_000), 1)), ANSWERED)
    s.ask("POST", "/v2/tasks/delete", {"ids": empty}, 400)
    s.ask("PUT", f"/v2/groups/{s.unique}g", {"groups": [{"id": word} for word in words(size // 15)]})


@case(256, APPS)
def marathon_lists_of_an_app(s: Scene, size: int) -> None:
    ports = [{"name": f"p{n}", "labels": pairs(size)} for n in range(size)]
    s.ask("POST", "/v2/apps", app(s.unique, portDefinitions=ports, readinessChecks=[{}] * size), 422)
    whole = app(s.unique, env=pairs(size), labels=pairs(size), fetch=[{"uri": "/a"}] * (size // 4))
    s.ask("POST", "/v2/apps", whole, 201)
    s.ask("PATCH", f"/v2/apps/{s.unique}?force=true", {"cmd": "other"})
    s.ask("POST", f"/v2/apps/{s.unique}/restart?force=true")
    s.ask("DELETE", f"/v2/apps/{s.unique}")


@case(250, f"{APPS} marathon:groups")
def marathon_group_of_apps(s: Scene, size: int) -> None:
    path, apps = f"/v2/groups/{s.unique}", [app(f"a{n}", env=pairs(180), labels=pairs(180)) for n in range(size)]
    s.ask("PUT", path, {"apps": apps})
    s.ask("PUT", "/v2/apps?force=true", [{"id": f"/{s.unique}/a{n}", "cmd": "other"} for n in range(size)])
    s.ask("PUT", f"{path}?force=true", {"dependencies": [f"/d{n}" for n in range(4)]})
    s.ask("DELETE", f"{path}?force=true")


@case(250, "marathon:groups")
def marathon_dependencies(s: Scene, size: int) -> None:
    apps = [app(f"a{n}", dependencies=[f"/d{k}" for k in range(256)]) for n in range(size)]
    s.ask("PUT", f"/v2/groups/{s.unique}", {"apps": apps}, 422)
    names = [f"/g0/a{k}" for k in range(40)] + [f"a{n}" for n in range(size)]
    apps = [app(f"a{n}", dependencies=names[n : n + 40]) for n in range(size)]
    s.ask("PUT", f"/v2/groups/{s.unique}", {"apps": apps})


@case(1000, "marathon:groups")
def marathon_scaling_of_large_apps(s: Scene, size: int) -> None:
    large = dict.fromkeys(words(256), "v" * 32)
    specs = [idle(environment=large, labels=large)] * size
    fill(s, specs, 40)
    names = s.services(s.unique)
    s.ask("PUT", "/v2/apps?force=true", [{"id": name, "instances": 0} for name in names])
    s.ask("PUT", "/v2/apps?force=true", [{"id": name, "instances": 1} for name in names], 422)


@case(1000, "marathon:deployments command:service_put_all")
def marathon_deployment_is_taken_back(s: Scene, size: int) -> None:
    """Each service returns to more copies, in a role with a bound, on networks, and with a public port."""
    s.send("POST", "/conclave/v1/roles", {"roles": [{"role": "bounded", "max_copies": 100_000}]})
    for count, user in ((2, "a"), (1, "b")):
        deploy = {"replicas": count, "placement": {"constraints": ["node.hostname == none"]}}
        keys = {"networks": words(16), "x-role": "bounded", "user": user, "deploy": deploy}
        specs = [of_stack("one", **keys, **{"x-public-ports": [f"{10000 + n}:80"]}) for n in range(size)]
        put_all(s, specs, measured=False)
    listed = json.loads(s.ask("GET", "/v2/deployments"))
    mine = next(one["id"] for one in listed if one["affectedApps"][0].startswith(f"/{s.unique}"))
    s.ask("DELETE", f"/v2/deployments/{mine}")
    s.send("POST", "/conclave/v1/roles", {"roles": [{"role": "bounded", "max_copies": 0}]})


@case(SERVICES, "marathon:tasks")
def marathon_kills_in_all_apps(s: Scene, size: int) -> None:
    ids = [f"g{n // 250}-a{n}.{k}.99" for n in range(size) for k in range(COPIES)]
    s.ask("POST", "/v2/tasks/delete", {"ids": ids})
    s.ask("DELETE", "/v2/apps/g0/a0/tasks?host=none")


@case(
    1,
    """route:/v2/leader marathon:queue marathon:leader marathon:pods marathon:info marathon:plugins marathon:tasks
    marathon:groups marathon:apps""",
)
def marathon_reads(s: Scene, _: int) -> None:
    embed = "?" + "embed=group.apps.tasks&embed=group.apps&embed=group.groups&" * 1000
    for word in ("apps", "groups", "tasks", "queue", "deployments", "leader", "pods", "info", "plugins", "apps/g0/a0"):
        s.ask("GET", f"/v2/{word}{embed}")
    s.ask("DELETE", "/v2/queue/g0/a0/delay", status=204)


@case(64, "marathon:events")
def marathon_readers_of_events(s: Scene, size: int) -> None:
    """No two neighbours want the same events."""
    common = "event_type=deployment_info&event_type=deployment_success&event_type=deployment_step_success"
    with s.streams([f"/v2/events?{common}{'&event_type=api_post_event' * (n % 2)}" for n in range(size)]):
        put_all(s, [idle()] * 1000)
