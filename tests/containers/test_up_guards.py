# SPDX-License-Identifier: Apache-2.0
"""`up` and `restart` never silently take a route, a volume, an image or a secret from a running application."""

import json
import os
import pathlib
import pty
import re
import shlex
import subprocess

import pytest
from apart import needs_root
from build_projects import base_context, project
from cluster import request, wait_until
from fake_registry import FakeRegistry
from images import tool
from pushed_images import archive, site_of
from rig import PATIENCE, WHERE
from run_cli import BINARY

pytestmark = needs_root
QUICK = {"command": ["sleep", "900"], "stop_grace_period": "0s", "x-drain": "0s"}
DEPLOY = {"update_config": {"monitor": "0s"}}
IDLE = {"deploy": {"replicas": 0}}
UNPLACED = {"placement": {"constraints": ["node.hostname == nowhere"]}}
ALONE = {"network_mode": "none"}


@pytest.fixture(scope="module")
def site():
    with site_of("up_guards", masters=1, agents=1) as made:
        os.environ["no_proxy"] = "*"
        made.image = made.push(archive("box"))
        admin(made, "image", "push", archive("box"))
        yield made


def admin(site, *words, status: int = 0) -> str:
    done = site.cli(*words, user="admin", status=status)
    return done.stdout + done.stderr


def write(site, directory: str, keys: dict, **top) -> pathlib.Path:
    """Writes a file with the one service `web`."""
    web = {**QUICK, "deploy": DEPLOY, **({} if "build" in keys else {"image": site.image}), **keys}
    return project(directory, {"compose.yaml": json.dumps({"services": {"web": web}, **top}, indent=1)})


def up(site, file: pathlib.Path, *flags: str, status: int = 0) -> str:
    return admin(site, "up", "-p", file.parent.name, "-f", file, "--wait", f"{PATIENCE}s", *flags, status=status)


def shell(site, service: str, line: str) -> str:
    task = json.loads(site.cli("ps", service, "-o", "json", user="admin").stdout)["copies"][0]["task"]
    return admin(site, "task", "exec", task, "--", "sh", "-c", line).strip()


def routers(site) -> set[str]:
    host = site.cluster.at(site.cluster.masters[0], site.cluster.admin)
    return set(json.loads(request(host, "GET", "/conclave/v1/traefik", timeout=PATIENCE)[2])["http"]["routers"])


def test_a_route_moves_only_on_request_and_only_to_a_healthy_service(site):
    routed = {"labels": {"traefik.http.routers.site.rule": "Host(`shop.example`)"}, "command": ["httpd", "-f"]}
    check = {"healthcheck": {"test": "test -e /tmp/ready", "interval": "200ms", "retries": 1000}}
    prod, staging = write(site, "prod", routed), write(site, "staging", routed | check)
    up(site, prod)
    assert "stack prod in role *" in up(site, staging, "--role", "shop", "--take-route", status=1)
    for flags in ("--plan",), ("-d",):
        said = up(site, staging, *flags)
        assert "stack prod also defines" in said and "keeps the route until" in said and "--take-route" in said

    assert "takes the route as soon as it is healthy" in up(site, staging, "--take-route", "-d")
    wait_until("the copy", PATIENCE, lambda: "TASK_RUNNING" in admin(site, "ps", "staging-web", "-o", "json"), 0.2)
    assert routers(site) == {"prod-web:site"}
    shell(site, "staging-web", "touch /tmp/ready")
    wait_until("the route moves", PATIENCE, lambda: routers(site) == {"staging-web:site"}, 0.1)

    assert "warning: prod-web: stack staging also defines" in up(site, prod, "-d")
    assert "Stack staging has the same route" in admin(site, "why", "prod-web")
    assert routers(site) == {"staging-web:site"}
    up(site, prod, "--take-route", "-d")
    assert routers(site) == {"prod-web:site"}
    admin(site, "down", "-d", "-p", "prod")
    assert routers(site) == {"staging-web:site"}
    admin(site, "down", "-d", "-p", "staging")


def test_a_standby_that_never_started_does_not_inherit_a_route(site):
    routed = {"labels": {"traefik.http.routers.site.rule": "Host(`shop.example`)"}, "command": ["httpd", "-f"]}
    up(site, write(site, "blue", routed))
    up(site, write(site, "typo", routed | {"command": ["no-such-program"]}), "-d")
    up(site, write(site, "green", routed))
    admin(site, "down", "-d", "-p", "blue")
    assert routers(site) == {"green-web:site"}
    for stack in "typo", "green":
        admin(site, "down", "-d", "-p", stack)


def test_a_standby_that_keeps_crashing_does_not_inherit_a_route(site):
    routed = {"labels": {"traefik.http.routers.site.rule": "Host(`shop.example`)"}, "command": ["httpd", "-f"]}
    up(site, write(site, "old", routed))
    up(site, write(site, "crashing", routed | {"command": ["false"], "restart": "always"}), "-d")
    up(site, write(site, "new", routed))
    admin(site, "down", "-d", "-p", "old")
    wait_until("the working stack has the route", PATIENCE, lambda: routers(site) == {"new-web:site"}, 0.1)
    admin(site, "down", "-d", "-p", "new")
    assert routers(site) == {"crashing-web:site"}
    admin(site, "down", "-d", "-p", "crashing")


def test_a_volume_follows_its_stack_to_a_role(site):
    file = write(site, "blog", {"volumes": ["rows:/rows"], **ALONE}, volumes={"rows": {}})
    up(site, file)
    look = "stat -c '%u %a' /rows /rows/all; md5sum /rows/all"
    fill = "head -c 3000000 /dev/urandom >/rows/all; chown -R 70 /rows; chmod 700 /rows"
    before = shell(site, "blog-web", f"{fill}; {look}")
    assert "volume give blog_rows" in up(site, file, "--role", "shop", "--plan", status=1)
    assert "blog-web still uses" in admin(site, "volume", "give", "blog_rows", "shop", status=1)
    admin(site, "down", "-p", "blog")

    plan = site.cli("up", "-p", "blog", "-f", file, "--role", "shop", "--plan").stderr
    (advice,) = re.findall(r"existing volume blog_rows .* run: conclave (.*)", plan)
    site.cli(*shlex.split(advice), status=1)
    (cleanup,) = re.findall("run: conclave (.*)", admin(site, *shlex.split(advice)))
    assert "warning" not in up(site, file, "--role", "shop")
    admin(site, "down", "-p", "blog")
    assert "already has a volume" in admin(site, "volume", "give", "blog_rows", "*", status=1)
    stranger = site.cli("up", "-p", "blog", "-f", file, "--role", "blog", "--plan", user="bob")
    assert "blog_rows" not in stranger.stderr
    admin(site, *shlex.split(cleanup))
    up(site, file, "--role", "shop")
    assert shell(site, "blog-web", look) == before
    admin(site, "down", "-d", "-p", "blog")


def test_a_renamed_or_moved_volume_is_announced(site):
    def mounting(mount: str) -> pathlib.Path:
        return write(site, "wiki", {"volumes": [mount], **ALONE}, volumes={"old": {}, "new": {}})

    renamed = "wiki_new is new and starts empty, while the service's data is in wiki_old"
    assert "warning" not in up(site, mounting("old:/rows"))
    assert "wiki_old moves from /rows to /other" in up(site, mounting("old:/other"), "--plan")
    assert renamed in up(site, mounting("new:/rows"), "--plan")
    admin(site, "down", "-p", "wiki")
    assert renamed in up(site, mounting("new:/rows"), "--plan")
    assert "warning" not in up(site, mounting("old:/rows"), "--plan")


def test_a_secret_name_or_path_of_another_stack_is_announced(site):
    top = {"secrets": {"key": {"file": "key", "name": "shared-key"}}, "networks": {"default": {"name": "shared"}}}
    keys = {"secrets": ["key"], "volumes": ["/srv/uploads:/uploads"], "deploy": UNPLACED}
    for name in "first", "second":
        project(name, {"key": name})
    assert "warning" not in up(site, write(site, "first", keys, **top), "-d")
    said = up(site, write(site, "second", keys, **top), "--plan")
    assert "shared-key is also used by first-web" in said
    assert "stack first also writes to /srv/uploads" in said
    assert "stack first also uses the name web on network shared" in said
    admin(site, "down", "-d", "-p", "first")


def test_restart_says_when_the_image_changes(site):
    registry = FakeRegistry()
    try:
        registry.push("db", "one")
        up(site, write(site, "store", {"image": f"{registry.address}/db", **ALONE}))
        assert "image changes" not in admin(site, "restart", "store-web")
        registry.push("db", "two")
        assert "image changes" not in admin(site, "restart", "--no-pull", "store-web")
        assert re.search("the image changes from sha256:.* --no-pull", admin(site, "restart", "store-web"))
        admin(site, "down", "-d", "-p", "store")
    finally:
        registry.close()


def test_no_build_rotates_a_secret_without_shipping_the_source(site):
    tool("buildah", "build", "-q", "-t", "base", base_context())
    project("app", {"Dockerfile": "FROM localhost/base\nCOPY source /\n", "source": "finished ", "key": "old"})
    keys = {"build": ".", "secrets": ["key"], "x-role": "shop", **ALONE}
    file = write(site, "app", keys, secrets={"key": {"file": "key"}})
    assert "no running build to keep" in up(site, file, "--no-build", status=1)
    up(site, file)
    project("app", {"source": "unfinished "})
    assert "app-web: will be rebuilt" in up(site, file, "--plan")
    assert '"build":true' in up(site, file, "--plan", "-o", "json")
    assert "app-web: unchanged" in up(site, file, "--plan", "--no-build")
    project("app", {"key": "new"})
    assert "will be rebuilt" in up(site, file, "--plan")
    up(site, file, "--no-build")
    assert shell(site, "app-web", "cat /source /run/secrets/key") == "finished new"
    admin(site, "down", "-d", "-p", "app")


def test_a_note_appears_when_its_cause_is_new(site):
    def notes(checkout: str, keys: dict, *flags: str) -> list[str]:
        project(f"{checkout}/noted", {"settings": "x"})
        return re.findall("note: (.*)", up(site, write(site, f"{checkout}/noted", keys | IDLE), "-d", *flags))

    keys = {"ports": ["8080:80"], "volumes": ["./settings:/settings:ro"], "x-exclusive": True}
    first = notes("laptop", keys)
    assert len(first) == 4
    assert notes("laptop", keys) == []
    keys = {"environment": {"MOVES": "the other lines"}, **keys}
    assert notes("runner", keys) == []
    assert len(notes("runner", keys, "--plan")) == len(first)
    ignored = keys | {"pull_policy": "daily"}
    for _ in range(2):
        assert ["pull_policy" in note for note in notes("runner", ignored)] == [True]
        assert notes("runner", ignored) == notes("runner", keys) == []
    assert len(notes("runner", keys | {"ports": ["8080:80", "8081:81"]})) == 2


def answering(site, file: pathlib.Path, answer: bytes) -> int:
    """Runs `up` on a terminal, and returns its exit status."""
    master = site.cluster.masters[0].host
    ours, theirs = pty.openpty()
    access = {"CONCLAVE_TOKEN": site.cluster.admin, "CONCLAVE_CA": str(site.cluster.ca)}
    words = [BINARY, "up", "-d", "-p", file.parent.name, "-f", file, "--master", f"{master}:5050"]
    with open(ours, "r+b", buffering=0) as terminal, open(theirs, "rb") as line:
        terminal.write(answer)
        done = subprocess.run(words, stdin=line, stderr=line, env=os.environ | access, timeout=PATIENCE, check=False)
        return done.returncode


def test_another_repository_is_announced_and_credentials_are_not_stored(site):
    def checkout(name: str, remote: str) -> pathlib.Path:
        file = write(site, f"{name}/site", {"environment": {"FROM": name}, **IDLE})
        tool("git", "init", "-q", file.parent)
        tool("git", "-C", file.parent, "remote", "add", "origin", remote)
        return file

    remotes = "https://ci:hunter2@git.example/Team/site.git", "git@git.example:team/site"
    for n, remote in enumerate((*remotes, "ssh://git.example:22/team/site/")):
        assert "warning" not in up(site, checkout(f"clone{n}", remote), "-d")
    other = checkout("other", "https://git.example/others/site?token=hunter2")
    warning = "repository git.example/team/site, but this file is from git.example/others/site;"
    assert answering(site, other, b"\n") == 1
    assert warning in up(site, other, "--plan")
    admin(site, "down", "-p", "site")
    assert warning in up(site, other, "-d")
    assert answering(site, WHERE / "clone0/site/compose.yaml", b"y\n") == 0
    stored = [path.read_bytes() for path in site.cluster.masters[0].dir.rglob("*") if path.is_file()]
    assert any(b"git.example/team/site" in data for data in stored) and not any(b"hunter2" in data for data in stored)
