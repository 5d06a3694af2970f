# SPDX-License-Identifier: Apache-2.0
"""Teams on one cluster: stacks of one name, a registry that throttles one of them, and what a user who may only run
images does with the services of an administrator."""

import json
import pathlib

import pytest
from rig import PATIENCE, docker, plain

from apart import needs_root
from cluster import request, wait_until
from fake_registry import Answer, FakeRegistry
from tenant import OPEN, tenant_of

pytestmark = needs_root

WAIT = ("--wait", f"{PATIENCE}s")
SEVERAL = "both have a stack"


class Teams:
    def __init__(self, tenant):
        self.tenant, self.cluster = tenant, tenant.cluster
        self.secrets = {
            "admin": self.cluster.admin,
            "ada": tenant.secret,
            "bo": self.cluster.user("bo", "run * in images"),
            "cy": self.cluster.user("cy", "view; run blog in images"),
        }
        self.host = self.cluster.at(self.cluster.leading(), self.cluster.admin)

    def says(self, who: str, *words, status: int | None = 0) -> str:
        done = self.cluster.cli(self.secrets.get(who, who), *words, status=status, timeout=PATIENCE)
        return done.stdout + done.stderr

    def get(self, path: str) -> dict:
        return json.loads(request(self.host, "GET", f"/conclave/v1/{path}", timeout=PATIENCE)[2])

    def rows(self, query: str = "") -> dict:
        return {one["name"]: one for one in self.get(f"services?{query}").get("services", [])}

    def revisions(self) -> dict:
        return {name: one["revision"] for name, one in self.rows().items()}

    def service(self, role: str = "", copies: int = 0, **more) -> dict:
        keys = {"image": self.tenant.image, "command": ["sleep", "600"], "stop_grace_period": "0s", "x-drain": "0s"}
        deploy = {"replicas": copies, "update_config": {"monitor": "0s"}}
        return {**keys, "deploy": deploy, **({"x-role": role} if role else {}), **more}


@pytest.fixture(scope="module")
def shared():
    with tenant_of("teams") as tenant:
        yield Teams(tenant)


@pytest.fixture
def teams(shared, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    yield shared
    if names := shared.rows():
        shared.says("admin", "down", *names, *WAIT)


def stack(directory: str, top: dict | None = None, **services) -> pathlib.Path:
    """Writes a file of the stack "app". Its network makes a stack of it."""
    path = pathlib.Path(directory, "compose.yaml").absolute()
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps({"name": "app", "services": services, "networks": {"default": {}}, **(top or {})}))
    return path


# ---- stacks of one name ----


@pytest.fixture
def two(teams):
    """The files of the roles shop and blog."""
    shop, blog = stack("shop", web=teams.service("shop")), stack("blog", db=teams.service("blog"))
    teams.says("ada", "up", "-f", shop)
    teams.says("cy", "up", "-f", blog)
    return shop, blog


def test_another_roles_service_is_no_orphan(teams, two):
    before = teams.revisions()
    for who, file in ("admin", two[0]), ("admin", two[1]), ("cy", two[1]):
        assert "no longer defined in the file" not in teams.says(who, "up", "-f", file)
        assert "remove" not in teams.says(who, "up", "-f", file, "--remove-orphans")
    teams.says("admin", "up", "-f", stack("own", cache=teams.service()), "--remove-orphans")
    assert teams.revisions() == {**before, "app-cache": 1}
    renamed = stack("shop", api=teams.service("shop"))
    assert "app-web: remove" in teams.says("admin", "up", "-f", renamed, "--remove-orphans")
    assert set(teams.rows()) == {"app-api", "app-db", "app-cache"}


def test_a_name_that_two_roles_have_needs_the_flag(teams, two):
    before = teams.revisions()
    commands = [(verb, "-p", "app") for verb in ("down", "stop", "restart", "ps")]
    for words in *commands, ("stack", "show", "app"), ("logs", "--project-name", "app"):
        said = teams.says("admin", *words, status=1)
        assert SEVERAL in said and "--role" in said, words
    assert "another role" in teams.says("admin", "scale", "-p", "app", "--role", "shop", "app-db", "1", status=1)
    assert teams.revisions() == before
    for who, flag in ("admin", ("--role", "blog")), ("cy", ()):  # She sees both, and may run only one.
        shown = teams.says(who, "stack", "show", "app", *flag)
        assert "app-db" in shown and "app-web" not in shown
    teams.says("admin", "down", "-p", "app", "--role", "blog")
    assert set(teams.rows()) == {"app-web"}
    teams.says("admin", "down", "-p", "app")


def test_lists_routes_and_the_log_have_each_stack_apart(teams, two):
    assert [(one["name"], one["services"]) for one in teams.get("stacks")["stacks"]] == [("app", 1)] * 2
    assert [line.split()[-1] for line in teams.says("admin", "stack", "ls").splitlines()] == ["ROLE", "blog", "shop"]
    assert [one["role"] for one in teams.get("stacks?role=shop")["stacks"]] == ["shop"]
    assert set(teams.rows("source=app&role=blog")) == {"app-db"}
    log = teams.says("admin", "log", "ls", "--stack", "app", "--role", "blog")
    assert "app-db" in log and "app-web" not in log


def test_commands_beside_a_file_keep_to_its_role(teams, two, monkeypatch):
    monkeypatch.chdir(two[0].parent)
    theirs = teams.revisions()["app-db"]
    assert "app-db" not in teams.says("admin", "stack", "show")
    assert "use app-db" in teams.says("admin", "down", "db", status=1)
    teams.says("admin", "stop")
    teams.says("admin", "down")
    assert "nothing to remove" in teams.says("admin", "down")
    assert "nothing to remove" in teams.says("admin", "down", "-p", "app", "-f", two[0])
    assert teams.revisions() == {"app-db": theirs}


def test_a_stack_in_a_hidden_role_is_not_reported_as_removed(teams, two, monkeypatch):
    monkeypatch.chdir(two[0].parent)
    for line in "down", "stop", "compose down", "compose stop", "down -p app --role blog":
        assert "you have no permissions in role" in teams.says("bo", *line.split(), status=1)
    teams.says("ada", "down")
    for line in "down", "compose down", "down -p app":
        teams.says("ada", *line.split())


def test_a_file_without_a_role_changes_no_service_of_a_team_unasked(teams, two):
    before = teams.revisions()
    own = stack("own", web=teams.service(environment={"OF": "admin"}))
    for verb in "up", "down":
        assert "--role" in teams.says("admin", verb, "-f", own, status=1)
    assert "stack name with -p" in teams.says("admin", "up", "-f", own, "--role", "*", status=1)
    assert "stack name with -p" in teams.says("cy", "up", "-f", stack("copy", web=teams.service("blog")), status=1)
    assert "app-web: unchanged" in teams.says("admin", "up", "-f", stack("same", web=teams.service()))
    assert teams.revisions() == before
    assert "app-web: update" in teams.says("admin", "up", "-f", own, "--role", "shop")
    teams.says("ada", "down", "-f", own)  # She has no other role to mean.
    assert set(teams.rows()) == {"app-db"}


def test_a_stack_waits_for_no_service_of_another_role_unless_one_file_has_both(teams):
    def put(need: dict) -> int:
        keys = {**teams.service("shop", 1), "x-stack": "app", "x-stack-service": "web"}
        keys["depends_on"] = [{"service": "app-db", **need}]
        return request(teams.host, "PUT", "/conclave/v1/services/app-web", json.dumps(keys))[0]

    never = teams.service("blog", 1, healthcheck={"test": ["CMD", "false"], "start_period": "1h"})
    teams.says("cy", "up", "-d", "-f", stack("blog", db=never))
    assert put({"condition": "service_healthy"}) == 409
    assert put({"condition": "service_healthy", "required": False}) == 200
    assert "waits_for" not in teams.rows()["app-web"]
    both = stack("both", db=never, api=teams.service("shop", 1, depends_on={"db": {"condition": "service_healthy"}}))
    teams.says("admin", "up", "-d", "-f", both)
    assert teams.rows()["app-api"]["waits_for"] == "app-db"


def test_a_stack_has_only_the_volumes_of_its_role(teams):
    data = {"volumes": {"data": {}}}
    teams.says("cy", "up", "-f", stack("blog", data, db=teams.service("blog", 1, volumes=["data:/data"])), *WAIT)
    outside = {"volumes": {"app_data": {"external": True}}}
    file = stack("shop", outside, web=teams.service("shop", volumes=["app_data:/data"]))
    assert "does not exist" in teams.says("admin", "up", "-f", file, status=1)
    teams.says("ada", "up", "-f", stack("shop", web=teams.service("shop")))
    assert "app_data" not in teams.says("admin", "stack", "show", "app", "--role", "shop")


# ---- the right to run only images ----


def configured(teams: Teams, text: str, **more) -> pathlib.Path:
    top = {"configs": {"motd": {"content": text}}}
    return stack("app", top, web=teams.service(copies=1, configs=["motd"], user="1234", **more))


def is_confined(teams: Teams, name: str) -> bool:
    return "x-confined: true" in teams.says("admin", "inspect", name)


def test_a_token_updates_what_an_administrator_started(teams):
    teams.says("admin", "up", "-f", configured(teams, "one"), *WAIT)
    first = teams.revisions()["app-web"]
    assert "app-web: unchanged" in teams.says("bo", "up", "-f", configured(teams, "one"), *WAIT)
    assert (teams.revisions(), is_confined(teams, "app-web")) == ({"app-web": first}, False)
    said = teams.says("bo", "up", "-f", configured(teams, "two"), *WAIT)
    assert "app-web: update" in said and "the service is confined" in said and is_confined(teams, "app-web")
    assert teams.says("bo", "task", "exec", "app-web.1", "cat", "/motd").strip() == "two"
    for words in ("rollback", "app-web"), ("scale", "app-web", "0"), ("stop", "app-web"), ("down", "app-web"):
        teams.says("bo", *words, *WAIT)


@pytest.mark.parametrize("is_stack", [True, False], ids=["stack", "plain"])
def test_a_second_up_is_unchanged_whoever_made_the_first(teams, is_stack):
    file = stack("app", web=teams.service(ports=["8000"], user="app"))
    if not is_stack:
        file.write_text(json.dumps({"services": {"web": teams.service(ports=["8000"])}}))
    for first in "bo", "admin":
        teams.says(first, "up", "-f", file)
        before = teams.revisions()
        for who in "bo", "admin":
            assert "web: unchanged" in teams.says(who, "up", "-f", file, "--plan")
            assert "web: unchanged" in teams.says(who, "up", "-f", file)
        assert teams.revisions() == before
        teams.says("bo", "down", "-f", file)


def test_what_a_token_brings_in_never_runs_unconfined(teams):
    pathlib.Path("value").write_text("mine")
    file = configured(teams, "one")
    advised = ("update", "app-web", "--set", "x-confined=true")
    for words in ("restart", "app-web"), ("up", "-f", file, "--pull"), advised:
        teams.says("admin", "up", "-f", file, *WAIT)
        for refused in ("secret", "set", "app_motd", "value"), ("task", "exec", "app-web.1", "true"):
            said = teams.says("bo", *refused, status=None)
            assert "--set x-confined=true" in said and "root" not in said
        teams.says("bo", *words, *WAIT)
        assert is_confined(teams, "app-web")
        teams.says("bo", "task", "exec", "app-web.1", "true")
        teams.says("bo", "down", "app-web")


def test_a_token_changes_nothing_that_needs_its_host(teams):
    teams.says("admin", "up", "-f", stack("app", web=teams.service(volumes=[f"{OPEN}:/v:ro"])))
    first = teams.revisions()["app-web"]
    for words in ("up", "-f", stack("app", web=teams.service())), ("restart", "app-web"), ("down", "app-web"):
        assert "a host path" in teams.says("bo", *words, status=1)
    assert teams.revisions() == {"app-web": first}


def test_only_an_administrator_lets_a_service_reach_all_networks(teams):
    file = stack("app", web=teams.service(**{"x-all-networks": True}))
    assert "Only an administrator" in teams.says("bo", "up", "-f", file, status=1)
    teams.says("admin", "up", "-f", file)
    assert "Only an administrator" in teams.says("bo", "update", "app-web", "-e", "A=b", status=1)


def test_a_refusal_names_the_least_right(teams):
    www = teams.cluster.user("www", "run shop as nobody")
    for who, role in (www, "shop"), ("bo", "shop"), ("ada", ""):
        said = teams.says(who, "up", "-f", stack("app", web=teams.service(role)), status=1)
        assert f"'run {role or '*'} in images' permission" in said and "root" not in said
    with teams.tenant.tasks(www) as tasks:
        infos = [tasks.info("true", docker(teams.tenant.image)), tasks.info("true", plain())]
        image, bare = (end["message"] for end in tasks.ends(tasks.launch_all(infos)))
        assert "'run shop in images'" in image and "'run shop as root'" in bare
    assert "'view ROLE'" in teams.says(teams.cluster.user("new", "host"), "ps", status=1)


# ---- a registry that throttles ----


@pytest.mark.parametrize("login", ["team:word", ""], ids=["credentials", "anonymous"])
def test_a_429_pauses_only_the_pulls_of_that_role(teams, login):
    def start(name: str, role: str, image: str) -> None:
        secret = ("--set", "x-pull-secret=login") if login else ()
        flags = ("--name", name, "--role", role, "--image", f"{registry.address}/{image}", *secret)
        teams.says("admin", "run", "-d", *flags, "sleep 600")

    def pause_of(name: str) -> str:
        """What its copy says, if that waits to try again."""
        said = json.dumps(teams.get(f"services/{name}").get("copies", []))
        return said if "Retrying in" in said else ""

    registry = FakeRegistry(login)
    full = Answer(b'{"errors": [{"code": "TOOMANYREQUESTS", "message": "slow down"}]}', 429, {"Retry-After": "0"})
    registry.before = lambda path: full if "/much/manifests/" in path else None
    for image in "little", "other":
        registry.push(image, image)
    pathlib.Path("login").write_text(json.dumps({"auths": {registry.address: {"auth": registry.authorization}}}))
    try:
        for role in "shop", "blog":
            teams.says("admin", "secret", "set", "login", "login", "--role", role)
        start("much", "shop", "much")
        wait_until("a pause", PATIENCE, lambda: pause_of("much"))
        start("little", "shop", "little")
        wait_until("the role's other pull pauses too", PATIENCE, lambda: pause_of("little"))
        start("other", "blog", "other")
        wait_until("it runs or pauses", PATIENCE, lambda: teams.rows()["other"]["ready"] or pause_of("other"))
        assert (teams.rows()["other"]["ready"], pause_of("other")) == (1, "")
    finally:
        registry.close()


# ---- the limit on volumes ----


def test_a_file_that_may_be_written_counts_as_a_volume_of_its_role(teams):
    teams.says("admin", "role", "set", "few", "--max-volumes", "1")
    services = {name: teams.service("few", 1, volumes=[f"./{name}.json:/state.json"]) for name in ("first", "second")}
    file = stack("app", **services)
    for name in services:
        (file.parent / f"{name}.json").write_text("{}")
    teams.says("admin", "up", "-f", file, "first", *WAIT)
    assert "would have 2 volumes with the writable file" in teams.says("admin", "up", "-f", file, "-d", status=1)
    assert "app-second" not in teams.rows()
    # A copy that has not started yet waits when the limit is lowered.
    teams.says("admin", "role", "set", "few", "--max-volumes", "2")
    hosts = [agent.name for agent in teams.cluster.agents]
    for host in hosts:
        teams.says("admin", "agent", "drain", host)
    teams.says("admin", "up", "-f", file, "-d")
    teams.says("admin", "role", "set", "few", "--max-volumes", "1")
    for host in hosts:
        teams.says("admin", "agent", "undrain", host)

    def second() -> dict:
        return teams.rows()["app-second"]

    wait_until("it runs or waits", PATIENCE, lambda: second()["ready"] or "its limit is 1" in second()["reason"])
    assert "counts as a volume" in second()["reason"] and "volume rm" not in second()["reason"]
    teams.says("admin", "restart", "app-first", *WAIT)
    teams.says("admin", "role", "set", "few", "--max-volumes", "2")
    wait_until("it runs", PATIENCE, lambda: second()["ready"])
