# SPDX-License-Identifier: Apache-2.0
"""The registry credentials that confined and unconfined pulls use (docs/reference/ACCESS-RULES.md).

The registry, the credential helper and root's home directory all belong to the test. Only its mount namespace has the
user database that names this home directory."""

import json
import os
import pathlib
import re
import shutil

import pytest
from rig import PATIENCE, WHERE

from apart import enter, needs_root
from fake_registry import FakeRegistry
from images import tool
from secured import SecuredCluster

pytestmark = needs_root

HOME, AGENT_AUTH, HELPER_RUNS = WHERE / "home", WHERE / "agent-auth.json", WHERE / "helper-runs"
RUNTIME_LOGIN = pathlib.Path("/run/containers/0/auth.json")  # enter() mounts an empty /run
SETTINGS = HOME / ".config/containers"
# Like the helpers of cloud providers, it keeps its key in the user's home directory.
HELPER = f"#!/bin/bash\necho run >>{HELPER_RUNS}\ncat ~/helper-key\n"


def write(path: pathlib.Path, content: str | dict) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))


class Site:
    """The tasks of ada are confined, and those of admin are not."""

    def __init__(self, cluster: SecuredCluster, registry: FakeRegistry):
        self.cluster, self.registry, self.count, self.image = cluster, registry, 0, ""
        self.tokens = {"admin": cluster.admin, "ada": cluster.user("ada", "run shop in images")}
        self.login = {"auths": {registry.address: {"auth": registry.authorization}}}
        self.helpers = {"credHelpers": {registry.address: "test"}}

    def new_image(self) -> None:
        self.count += 1
        self.registry.push(f"app{self.count}", str(self.count))
        self.image = f"{self.registry.address}/app{self.count}"

    def cli(self, user: str, *words, status: int | None = 0):
        return self.cluster.cli(self.tokens[user], *words, status=status, timeout=PATIENCE)

    def run(self, user: str) -> str:
        """Returns the task's error, or nothing if it has run."""
        done = self.cli(user, "run", "--role", "shop", "--image", self.image, "true", status=None)
        return done.stderr if done.returncode else ""

    def with_secret(self, user: str, secret: str | dict, *command: str) -> str:
        """The same for a Compose command on a service with this pull secret."""
        self.count += 1
        write(WHERE / "secret", secret)
        self.cli("admin", "secret", "set", "--role", "shop", f"login{self.count}", WHERE / "secret")
        app = {"image": self.image, "command": ["true"], "x-role": "shop", "x-pull-secret": f"login{self.count}"}
        write(WHERE / "compose.json", {"services": {"app": app}})
        done = self.cli(user, "compose", "-p", f"s{self.count}", "-f", WHERE / "compose.json", *command, status=None)
        return done.stdout + done.stderr if done.returncode else ""


def is_denied(error: str) -> bool:
    return bool(re.search("unauthorized|authentication required|401", error))


@pytest.fixture(scope="module")
def shared():
    enter("pull_credentials")
    users = pathlib.Path("/etc/passwd").read_text()
    write(WHERE / "passwd", re.sub(r"(?m)^root:.*", f"root:x:0:0::{HOME}:/bin/sh", users))
    tool("mount", "--bind", WHERE / "passwd", "/etc/passwd")
    write(WHERE / "bin/docker-credential-test", HELPER)
    (WHERE / "bin/docker-credential-test").chmod(0o755)
    os.environ.update(PATH=f"{WHERE}/bin:{os.environ['PATH']}", HOME=str(HOME), no_proxy="*")
    cluster, registry = SecuredCluster(WHERE / "c", masters=1, agents=1), FakeRegistry("user:password")
    cluster.agents[0].arguments += ["--registry-auth", str(AGENT_AUTH)]
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        yield Site(cluster, registry)
    finally:
        print(cluster.tails())
        cluster.stop()
        registry.close()


@pytest.fixture
def site(shared):
    shutil.rmtree(HOME, ignore_errors=True)
    for file in AGENT_AUTH, HELPER_RUNS, RUNTIME_LOGIN:
        file.unlink(missing_ok=True)
    write(HOME / "helper-key", {"Username": "user", "Secret": "password"})
    shared.new_image()
    return shared


@pytest.mark.parametrize("key", ["credHelpers", "CREDHELPERS"])
def test_only_an_unconfined_pull_runs_the_helper_of_its_secret(site, key):
    secret = {key: site.helpers["credHelpers"]}
    assert is_denied(site.with_secret("ada", secret, "pull"))
    assert not HELPER_RUNS.exists()
    assert site.with_secret("admin", secret, "pull") == ""


def test_a_confined_task_uses_the_auths_of_a_secret_that_also_names_helpers(site):
    secret = "\ufeff" + json.dumps(site.login | site.helpers | {"credsStore": "test"})
    assert site.with_secret("ada", secret, "run", "--rm", "-T", "app") == ""
    assert not HELPER_RUNS.exists()


def test_an_invalid_secret_is_reported_without_its_content(site):
    error = site.with_secret("ada", "sesame", "pull")
    assert "not a JSON object" in error and "sesame" not in error


@pytest.mark.parametrize("file", [".docker/config.json", ".config/containers/auth.json", ".dockercfg"])
def test_the_login_of_root_is_no_fallback_for_a_confined_task(site, file):
    write(HOME / file, site.login["auths"] if file == ".dockercfg" else site.login)
    assert is_denied(site.run("ada"))
    assert is_denied(site.with_secret("ada", {"auths": {}}, "pull"))


def test_the_agents_own_file_and_its_helpers_serve_confined_tasks(site):
    for content in site.login, site.helpers:
        write(AGENT_AUTH, content)
        site.new_image()
        assert site.run("ada") == ""
    assert HELPER_RUNS.exists()


def test_mirrors_helpers_and_policies_of_the_host_still_apply(site):
    mirror = f'[[registry]]\nprefix = "mirrored.example"\nlocation = "{site.registry.address}"\ninsecure = true\n'
    write(SETTINGS / "registries.conf", 'credential-helpers = ["test"]\n')
    write(SETTINGS / "registries.conf.d/mirror.conf", mirror)
    site.image = site.image.replace(site.registry.address, "mirrored.example")
    assert site.run("ada") == ""
    write(SETTINGS / "policy.json", {"default": [{"type": "reject"}]})
    site.new_image()
    assert "rejected by policy" in site.run("ada")


def test_a_cached_image_is_shared_if_root_is_logged_in_only_elsewhere(site):
    write(HOME / ".docker/config.json", {"auths": {"other.example": {}}})
    write(AGENT_AUTH, site.login)
    assert site.run("admin") == ""
    AGENT_AUTH.unlink()
    assert site.run("ada") == ""


def test_without_registry_auth_only_unconfined_tasks_get_what_root_can_pull(site):
    (agent,) = site.cluster.agents
    agent.kill()
    agent.reap()
    del agent.arguments[-2:]
    agent.start()
    site.cluster.ready(PATIENCE)
    for file in RUNTIME_LOGIN, HOME / ".docker/config.json":
        site.new_image()
        write(file, site.login)
        assert is_denied(site.run("ada"))
        assert site.run("admin") == ""
        assert is_denied(site.run("ada"))  # The image is cached now.
        file.unlink()

    # A public image needs one pull by a confined task, and then comes from the cache.
    required, site.registry.authorization = site.registry.authorization, ""
    assert site.run("ada") == ""
    site.registry.authorization = required
    assert site.run("ada") == ""
