# SPDX-License-Identifier: Apache-2.0
"""Marathon's API against what is no part of this project. docs/internals/CAMPAIGNS.md says how to run it.

MARATHON_SOURCE names a checkout of mesosphere/marathon. Traefik 2 is fetched from conda-forge with micromamba, unless
CONCLAVE_TRAEFIK2 names the program."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import urllib.request

import pytest
from cluster import Cluster, wait_until
from marathon_api import CHECK, SERVER, SMALL, WAIT_S, addresses, call, deployed
from own_api import ask, get
from raml import Types

TRAEFIK_VERSION = "2.11.2"


@contextlib.contextmanager
def running(where: pathlib.Path, agents: int):
    cluster = Cluster(where / "cluster", masters=1, agents=agents)
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        yield cluster.masters[0]
    finally:
        cluster.stop()


def objects(text: str):
    """Yields the outermost objects of JSON that stand anywhere in a text."""
    at = 0
    while (at := text.find("{", at)) >= 0:
        try:
            value, at = json.JSONDecoder().raw_decode(text, at)
            yield value
        except ValueError:
            at += 1


def definitions(docs: pathlib.Path) -> dict:
    """Returns the file of each definition by its text. One has an id, and says what to run or has apps or groups."""
    found = {}
    for path in sorted(one for one in docs.rglob("*") if one.suffix in (".md", ".json", ".raml")):
        for value in objects(path.read_text(errors="replace")):
            for one in [value] if "id" in value else [value.get("app"), *(value.get("apps") or [])]:
                if (
                    isinstance(one, dict)
                    and "id" in one
                    and one.keys() & {"cmd", "args", "container", "apps", "groups"}
                ):
                    found.setdefault(json.dumps(one), path.name)
    return found


def test_the_definitions_of_its_documentation(tmp_path):
    docs = pathlib.Path(os.environ["MARATHON_SOURCE"]) / "docs"
    types = Types(docs / "docs/rest-api/public/api/v2/types")
    taken, refused, external = 0, 0, 0
    with running(tmp_path, agents=0) as m:  # so nothing of them is ever run or fetched
        for text, file in definitions(docs).items():
            given = json.loads(text)
            for secret in given.get("secrets", {}).values():
                ask(m, "PUT", f"secrets/{secret['source'].strip('/').replace('/', '.')}", {"text": "{}"})
            group = "apps" in given or "groups" in given
            status, _, body = ask(m, *(("PUT", "/v2/groups") if group else ("POST", "/v2/apps")), given)
            if status < 300:
                taken += 1
                types.check("group.GroupInfo", call(m, "GET", "/v2/groups?embed=group.groups&embed=group.apps"))
                types.check("app.AppList", call(m, "GET", "/v2/apps?embed=apps.readiness"))
                for deployment in call(m, "GET", "/v2/deployments"):
                    types.check("deploymentEventsInfo.DeploymentStepInfo", deployment)
                call(m, "DELETE", "/v2/groups?force=true")
                wait_until("no service is left", WAIT_S, lambda: not get(m, "services")["services"])
                continue
            assert status == 422 and json.loads(body)["details"], f"{file}: {body}"
            external += b"External volumes" in body
            refused += b"External volumes" not in body
            print(
                f"{file}: {given['id']}:",
                *(f"{one['path']}: {one['errors'][0]}" for one in json.loads(body)["details"]),
            )
        types.check("info.MarathonInfo", call(m, "GET", "/v2/info"))
    print(f"{taken} of {taken + refused} definitions are taken; {external} more have external volumes")
    assert taken >= 0.9 * (taken + refused) > 0


def test_tasks_have_the_types_of_its_schema(tmp_path):
    types = Types(pathlib.Path(os.environ["MARATHON_SOURCE"]) / "docs/docs/rest-api/public/api/v2/types")
    check = {"exec": {"command": {"shell": "exit 3"}}, "intervalSeconds": 1}
    with running(tmp_path, agents=1) as m:
        call(
            m, "POST", "/v2/apps", {"id": "a/web", "cmd": SERVER, "healthChecks": [CHECK], "check": check, **SMALL}, 201
        )
        deployed(m)
        call(m, "POST", "/v2/apps", {"id": "fails", "cmd": "exit 1", **SMALL}, 201)
        wait_until("a failure", WAIT_S, lambda: "lastTaskFailure" in call(m, "GET", "/v2/apps/fails")["app"], 0.2)
        wait_until("a result", WAIT_S, lambda: "checkResult" in call(m, "GET", "/v2/apps/a/web/tasks")["tasks"][0], 0.2)
        types.check("app.AppList", call(m, "GET", "/v2/apps?embed=apps.failures&embed=apps.taskStats"))
        types.check("task.TaskList", call(m, "GET", "/v2/tasks"))
        types.check("app.VersionList", call(m, "GET", "/v2/apps/fails/versions"))
        with pytest.raises(AssertionError):
            types.check("task.TaskList", {"tasks": [{"id": 1}]})


def traefik_program() -> pathlib.Path:
    prefix = pathlib.Path.home() / ".cache" / "conclave" / f"traefik-{TRAEFIK_VERSION}"
    path = pathlib.Path(os.environ.get("CONCLAVE_TRAEFIK2") or prefix / "bin" / "traefik")
    if not path.exists():
        wanted = "--override-channels", "--channel", "conda-forge", f"traefik=={TRAEFIK_VERSION}"
        subprocess.run(["micromamba", "create", "-qy", "-p", prefix, *wanted], check=True)
    return path


def test_traefik_2_follows_a_scaling_by_events(tmp_path):
    labels = {"traefik.http.routers.web.rule": "PathPrefix(`/`)"}
    with running(tmp_path, agents=2) as m:
        flags = ["--global.checkNewVersion=false", "--global.sendAnonymousUsage=false", "--api.insecure"]
        flags += [f"--entryPoints.web.address={m.host}:8000", f"--entryPoints.traefik.address={m.host}:8001"]
        flags += [f"--providers.marathon.endpoint=http://{m.host}:5050", "--providers.marathon.watch"]

        def servers() -> set:
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{m.host}:8001/api/rawdata") as answer:
                return set(re.findall(r'"url":"http://([^"]+)"', answer.read().decode()))
            return set()

        call(
            m, "POST", "/v2/apps", {"id": "web", "cmd": SERVER, "labels": labels, "healthChecks": [CHECK], **SMALL}, 201
        )
        with subprocess.Popen([traefik_program(), *flags]) as traefik:
            try:
                for count in (1, 3, 2):  # it does not poll, so only events can tell it of the last two
                    call(m, "PUT", "/v2/apps/web", {"instances": count})
                    deployed(m)
                    assert len(addresses(m, "web")) == count
                    wait_until(f"{count} servers", WAIT_S, lambda: servers() == addresses(m, "web"), 0.5)
                    with urllib.request.urlopen(f"http://{m.host}:8000/") as answer:
                        assert b"stdout" in answer.read()
            finally:
                traefik.kill()
