# SPDX-License-Identifier: Apache-2.0
"""Services, secrets and batches through Conclave's own API. A file has at most 1 MiB, and a specification 24 KiB."""

import itertools
import json
import string

from .scene import BODY_MAX, OWN, TINY, Scene, case

PUT = "route:/conclave/v1/services command:service_put"
PUT_ALL = "route:/conclave/v1/services command:service_put_all"
STACK_COMMANDS = "command:stack_rollback command:stack_verdict command:stack_purge"
REFUSED = (400, 409, 413)


def words(count: int, first: int = 0) -> list[str]:
    """Different short names."""
    letters = string.ascii_lowercase + string.digits
    every = ("".join(word) for size in range(1, 6) for word in itertools.product(letters, repeat=size))
    return list(itertools.islice(every, first, first + count))


def idle(**keys) -> dict:
    return {"command": "serve", **keys, "deploy": {"replicas": 0, **keys.get("deploy", {})}}


def of_stack(stack: str, **keys) -> dict:
    return idle(**{"x-stack": stack, "x-stack-service": "s", "networks": ["n"], "image": "i", **keys})


def routed(role: str, hosts: list[str]) -> dict:
    rule = "Host(" + "".join(f"`{host}`" for host in hosts) + ")"
    return of_stack(role, labels={"traefik.http.routers.r.rule": rule}, **{"x-role": role})


def put_all(s: Scene, specs: list, tag: str = "", status=200, query: str = "", measured: bool = True) -> None:
    body = {"services": {f"{s.unique}-{tag}{n}": spec for n, spec in enumerate(specs)}}
    (s.ask if measured else s.send)("PUT", f"{OWN}/services{query}", body, status)


def fill(s: Scene, specs: list, each: int, tag: str = "old") -> None:
    """Adds services to the state, so many in a request."""
    for first in range(0, len(specs), each):
        put_all(s, specs[first : first + each], f"{tag}{first}-", measured=False)


def pairs(count: int) -> dict:
    return dict.fromkeys(words(count), "")


def rules(count: int) -> dict:
    return {"placement": {"x-rules": [f"node.hostname unlike ({n}[a-z]?x?){{1,40}}" for n in range(count)]}}


# ---- one service ----


@case(4800, PUT)
def host_names_against_all_services(s: Scene, size: int) -> None:
    """The other role has 1,000 services, each with as many names, of which none is the same."""
    fill(s, [routed("one", words(size))] * 1000, 40)
    s.ask("PUT", f"{OWN}/services/{s.unique}", routed("two", words(size - 100, size)))
    s.ask("PUT", f"{OWN}/services/{s.unique}", routed("two", words(size - 100, size - 1)), 409)
    put_all(s, [routed("one", words(size)), routed("two", words(size - 100, size))])


@case(256, PUT)
def public_ports_against_all_services(s: Scene, size: int) -> None:
    """A file may have each port only once, but the services of one stack may all have it."""
    spec = of_stack("one", **{"x-public-ports": [f"{10000 + k}:80" for k in range(size)]})
    s.send_all("PUT", [f"{OWN}/services/{s.unique}-{n}" for n in range(1000)], spec)
    for first, status in ((20000, 200), (10000 + size - 1, 409)):
        ports = [f"{first + k}:80" for k in reversed(range(size))]
        s.ask("PUT", f"{OWN}/services/{s.unique}", of_stack("two", **{"x-public-ports": ports}), status)


@case(128, PUT)
def volumes_against_all_services(s: Scene, size: int) -> None:
    spec = idle(volumes=[f"{'v' * 100}{n}:/{n}" for n in range(size)])
    fill(s, [spec] * 1000, 50)
    s.ask("PUT", f"{OWN}/services/{s.unique}", spec)
    put_all(s, [spec] * 50)


@case(256, f"{PUT} command:service_restart command:service_rollback command:service_stop command:service_remove")
def every_list_of_a_service(s: Scene, size: int) -> None:
    spec = of_stack(
        "one",
        command=words(size),
        environment=pairs(size),
        labels=pairs(size),
        deploy={"labels": pairs(size), **rules(size // 32)},
        volumes=[f"v{n}:/{n}" for n in range(size // 2)],
    )
    path = f"{OWN}/services/{s.unique}"
    s.ask("PUT", path, spec)
    s.ask("PUT", path, spec | {"user": "other"})
    s.ask("GET", path)
    s.ask("GET", f"/v2/apps/{s.unique}")
    for verb in ("restart", "rollback", "stop"):
        s.ask("POST", f"{path}/{verb}")
    s.ask("DELETE", path)


@case(1000, f"route:/conclave/v1/deployments command:deployment_begin {STACK_COMMANDS}")
def revisions_of_a_large_stack(s: Scene, size: int) -> None:
    stack = f"{OWN}/stacks/{s.unique}"
    s.ask("POST", f"{OWN}/deployments")
    for n in range(10):
        spec = of_stack(s.unique, image=f"i:{n}", environment=pairs(60), volumes=["rows:/rows"])
        put_all(s, [spec] * size, query=f"?source={s.unique}")
    s.ask("GET", f"{stack}/history")
    s.ask("POST", f"{stack}/rollback", {"to": 1})
    for path in (f"{OWN}/services/{s.unique}-{n}" for n in range(size)):
        s.send("DELETE", path)
    s.ask("POST", f"{stack}/rollback", {"to": 5})
    s.ask("DELETE", f"{stack}/history", status=409)


@case(160 << 10, PUT)
def hostile_bodies_of_a_service(s: Scene, size: int) -> None:
    keys = [f"{'k' * 250}{n}" for n in range(size // 640)]
    merges = "a: &a {" + ",".join(f"{key}: 1" for key in keys) + "}\nb: {<<: [" + "*a," * len(keys) + "]}"
    for body in (merges, "[" * size, "- " * (size // 2), "a: '" + "$PORT" * (size // 5 - 1) + "'", "? " * (size // 2)):
        s.ask("PUT", f"{OWN}/services/{s.unique}", body, REFUSED)
    s.ask("PUT", f"{OWN}/services/{s.unique}", idle(command=["$PORT" * (size // 40)]), (200, 400, 413))


@case(4000, "command:service_scale command:service_step command:accept command:task_kill")
def copies_of_a_service(s: Scene, size: int) -> None:
    path = f"{OWN}/services/{s.unique}"
    s.send("PUT", path, idle(deploy={"resources": TINY}))
    s.ask("POST", f"{path}/scale", {"count": size})
    s.ask("POST", "/v2/tasks/delete", {"ids": [f"{s.unique}.{size - n}.1" for n in range(200)]})
    s.ask("POST", f"{path}/stop")


@case(8, f"{PUT} command:service_step")
def patterns_that_place_copies(s: Scene, size: int) -> None:
    put_all(s, [idle(deploy={"replicas": 1, "resources": TINY, **rules(size)})] * 20)


@case(1, "command:job_trigger")
def run_of_a_job(s: Scene, _: int) -> None:
    s.ask("PUT", f"{OWN}/services/{s.unique}", {"command": "serve", "x-schedule": {"cron": "0 0 29 2 *", "keep": 1000}})
    s.ask("POST", f"{OWN}/services/{s.unique}/run")


# ---- a file of services ----


@case(1000, PUT_ALL)
def file_with_host_names(s: Scene, size: int) -> None:
    hosts = words(130 * size)
    specs = [routed(f"r{n % 2}", hosts[n::size]) for n in range(size)]
    put_all(s, specs, query="?dry_run=1")
    put_all(s, specs)
    put_all(s, [*specs[:-1], routed("third", hosts[-1:])], "b", 409)


@case(40, PUT_ALL)
def file_with_long_rules(s: Scene, size: int) -> None:
    hosts = words(3900 * size)
    put_all(s, [routed(f"r{n}", hosts[n::size]) for n in range(size)])


@case(1000, PUT_ALL)
def file_with_public_ports(s: Scene, size: int) -> None:
    ports = [[f"{5100 + 60 * n + k}:80" for k in range(60)] for n in range(size)]
    put_all(s, [of_stack(f"s{n}", **{"x-public-ports": ports[n]}) for n in range(size)])


@case(1000, PUT_ALL)
def file_with_networks(s: Scene, size: int) -> None:
    put_all(s, [of_stack("one", networks=[f"{'n' * 40}{k}" for k in range(16)])] * size)


@case(1000, PUT_ALL)
def file_with_roles(s: Scene, size: int) -> None:
    s.send("POST", f"{OWN}/roles", {"roles": [{"role": "deep", "max_services": 5000, "max_copies": 5000}]})
    put_all(s, [idle(**{"x-role": f"deep/{s.unique}-{n}/a/b/c"}) for n in range(size)])
    s.send("POST", f"{OWN}/roles", {"roles": [{"role": "deep", "max_services": 0, "max_copies": 0}]})


@case(1000, PUT_ALL)
def file_with_volumes(s: Scene, size: int) -> None:
    specs = [idle(volumes=[f"v{k}:/{k}" for k in range(64)])] * size
    put_all(s, specs, "a", query="?source=f")
    put_all(s, specs, "b", query="?source=f")


@case(1000, PUT_ALL)
def file_with_dependencies(s: Scene, size: int) -> None:
    needs = [[{"service": f"{s.unique}-{k}"} for k in range(max(0, n - 36), n)] for n in range(size)]
    put_all(s, [of_stack("one", depends_on=needs[n]) for n in range(size)])


@case(1000, PUT_ALL)
def file_with_labels(s: Scene, size: int) -> None:
    for user in ("a", "b"):
        put_all(s, [idle(labels=pairs(92), user=user)] * size)


@case(1000, PUT_ALL)
def file_with_jobs_in_zones(s: Scene, size: int) -> None:
    zones = [f"Etc/GMT{hours:+}" for hours in range(-12, 13)]
    put_all(s, [{"command": "c", "x-schedule": {"cron": "0 0 29 2 *", "zone": zones[n % 25]}} for n in range(size)])


@case(1000, PUT_ALL)
def file_with_service_ports(s: Scene, size: int) -> None:
    put_all(s, [idle(**{"x-marathon": {"id": f"/{s.unique}/{n}", "ports": [{}] * 16}}) for n in range(size)])


@case(1000, PUT_ALL)
def file_with_aliases(s: Scene, size: int) -> None:
    """A few kilobytes of YAML stand for megabytes."""
    many = of_stack("one", environment=pairs(256), labels=pairs(256), deploy={"labels": pairs(256)})
    for spec in (many, many | {"x-confined": True}, idle(deploy=rules(1))):
        others = "".join(f", {s.unique}-{n}: *a" for n in range(1, size))
        body = f"services: {{{s.unique}-0: &a {json.dumps(spec)}{others}}}"
        s.ask("PUT", f"{OWN}/services?dry_run=1", body, (200, 413))
        s.ask("PUT", f"{OWN}/services", body, (200, 413))


@case(1000, PUT_ALL)
def file_with_wide_mappings(s: Scene, size: int) -> None:
    s.ask("PUT", f"{OWN}/services", {f"m{n}": dict.fromkeys(words(size), 1) for n in range(99)}, REFUSED)


# ---- deployments that the leader runs ----

DEPLOYMENT = "route:/conclave/v1/deployments/submit command:deployment_submit command:deployment_step"


def submit(s: Scene, intent: dict) -> str:
    """Returns the path of the deployment."""
    started = s.ask("POST", f"{OWN}/deployments/submit", intent)
    return f"{OWN}/deployments/{json.loads(started)['number']}"


def await_end(s: Scene, path: str) -> None:
    """The turns of the steps were measured with the submission, which waits until the log stands still."""
    s.until("the deployment has ended", lambda: json.loads(s.send("GET", path))["finished"], 300)
    assert "failed_phase" not in json.loads(shown := s.ask("GET", path)), shown[:600]


@case(1000, f"{DEPLOYMENT} {PUT_ALL}")
def deployment_of_a_large_stack(s: Scene, size: int) -> None:
    """The second deployment renames a tenth of the services, so it checks and stops before its switch."""
    names = [f"{s.unique}-{n}" for n in range(size + size // 10)]
    for first in (0, size // 10):
        spec = of_stack(s.unique, image=f"i:{first}", environment=pairs(60))
        services = [{"name": name, "definition": spec} for name in names[first : first + size]]
        services += [{"name": name, "remove": True} for name in names[:first]]
        await_end(s, submit(s, {"source": s.unique, "no_start": True, "services": services}))


@case(10_000, f"{DEPLOYMENT} command:deployment_cancel")
def deployment_that_names_many_services(s: Scene, size: int) -> None:
    names = [f"{s.unique}-{word}" for word in words(size)]
    services = [{"name": name, "action": "start", "after": names[:8]} for name in names]
    path = submit(s, {"more": True, "services": services})
    s.ask("GET", path)
    s.ask("POST", f"{path}/cancel", {"services": names[-1:] * size})
    s.ask("POST", f"{path}/cancel", {})


@case(1000, DEPLOYMENT)
def stack_among_many_deployments(s: Scene, size: int) -> None:
    """The row of each service shows the phase of its stack."""
    fill(s, [of_stack(s.unique)] * size, 1000)
    begun = [s.send("POST", f"{OWN}/deployments/submit", {"more": True, "source": f"s{n}"}) for n in range(size)]
    s.ask("GET", f"{OWN}/services?search={s.unique}&limit=10000")
    s.ask("GET", f"{OWN}/stacks")
    s.send_all("POST", [f"{OWN}/deployments/{json.loads(one)['number']}/cancel" for one in begun], {})


# ---- secrets ----


@case(1000, "route:/conclave/v1/secrets command:secret_set command:secret_remove")
def secret_of_many_services(s: Scene, size: int) -> None:
    path = f"{OWN}/secrets/{s.unique}"
    s.ask("PUT", path, {"text": "a" * 512 * size})
    fill(s, [of_stack("one", secrets=[{"source": s.unique}], environment=pairs(30))] * size, 1000)
    s.ask("PUT", path, {"text": "b" * 512 * size})
    s.ask("GET", f"{OWN}/secrets")
    s.ask("DELETE", path, status=409)


@case(1000, "command:secret_set")
def secret_of_large_services(s: Scene, size: int) -> None:
    path = f"{OWN}/secrets/{s.unique}"
    s.send("PUT", path, {"text": "a"})
    large = dict.fromkeys(words(256), "v" * 32)
    fill(s, [of_stack("one", secrets=[{"source": s.unique}], environment=large, labels=large)] * size, 40)
    s.ask("PUT", path, {"text": "b"}, (200, 409))


@case(BODY_MAX, "route:/conclave/v1/secrets")
def secret_that_is_too_large(s: Scene, size: int) -> None:
    s.ask("PUT", f"{OWN}/secrets/{s.unique}", b'{"text":"' + b"\\u00e9" * (size // 6 - 4) + b'"}', (200, 413))


# ---- batches ----


@case(
    10_000_000,
    "route:/conclave/v1/batches command:batch_put command:batch_change command:batch_launch command:batch_sweep",
)
def batch_of_many_tasks(s: Scene, size: int) -> None:
    step = size // 1000
    task = {"command": "serve", "environment": pairs(256), "labels": pairs(256), "deploy": {"resources": TINY}}
    array = ",".join(f"{n * step}-{n * step + step - 2}" for n in range(1000))
    made = s.ask("POST", f"{OWN}/batches", {"task": task, "array": array, "max_running": size // 5000})
    path = f"{OWN}/batches/{json.loads(made)['number']}"
    for part in ("", "/why", "/tasks?limit=1000", "/tasks?state=failed"):
        s.ask("GET", path + part)
    for verb in ("hold", "release", "cancel"):
        s.ask("POST", f"{path}/{verb}")
    s.measured(lambda: s.until("it can go",
                               lambda: b"not finished" not in s.send("DELETE", path, status=(200, 409)), 120))


@case(10_000, "command:batch_input")
def lines_of_a_batch(s: Scene, size: int) -> None:
    made = s.send("POST", f"{OWN}/batches", {"task": {"command": "serve"}, "lines": size, "held": True})
    path = f"{OWN}/batches/{json.loads(made)['number']}"
    for _ in range(2):
        s.ask("POST", f"{path}/lines", {"first": 0, "lines": ["l" * 22] * size})
    s.send("POST", f"{path}/cancel")
