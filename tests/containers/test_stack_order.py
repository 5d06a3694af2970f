# SPDX-License-Identifier: Apache-2.0
"""When the services of a stack start, start again and end, and what the commands say of it.
tests/unit/test_order.c has the bounds of the waits, and longer chains."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import signal
import threading

import pytest
from apart import enter, needs_root
from cluster import wait_until
from rig import PATIENCE, WHERE
from test_stacks import ComposeTestbed

pytestmark = needs_root

SERVES = "httpd -f -p 8000 -h /data"
ASKS = "wget -qO- http://db:8000/seed || echo no-database"
CHECK = {"test": "wget -qO- http://127.0.0.1:8000/seed", "interval": "1s", "start_interval": "1s", "retries": 100}
EXITS_ONCE = "test -e /v/ran && exec sleep 600; touch /v/ran; sleep 1"


@pytest.fixture(scope="module")
def running():
    enter("stack-order")
    with ComposeTestbed() as made:
        yield made


@pytest.fixture
def site(running, request, monkeypatch):
    """Each test has a directory, whose name is that of its stack."""
    running.name = f"t{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / running.name).mkdir()
    monkeypatch.chdir(WHERE / running.name)
    yield running
    running.text("down", "-d", "-p", running.name)


def write(site: ComposeTestbed, services: dict, **top) -> None:
    """Adds no key of `deploy`. A service's `sh` is its command."""
    whole = {}
    for name, keys in services.items():
        whole[name] = {"image": site.box, "stop_grace_period": "0s", "x-drain": "0s", **keys}
        whole[name]["command"] = ["sh", "-c", whole[name].pop("sh", "exec sleep 600").replace("$", "$$")]
    pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}))


def row(site: ComposeTestbed, name: str) -> dict:
    return site.view(name)["services"][0]


def task(site: ComposeTestbed, name: str) -> str:
    return site.view(name)["copies"][0].get("task", "")


def output(site: ComposeTestbed, task_id: str) -> str:
    return wait_until(f"the output of {task_id}", PATIENCE, lambda: site.output(task_id), 0.1)


def test_a_service_of_a_swarm_file_starts_again_after_exit_0_unless_its_end_is_awaited(site):
    one = {"deploy": {"replicas": 1}}
    awaits = {"setup": {"condition": "service_completed_successfully"}}
    db = {"sh": EXITS_ONCE, "volumes": ["v:/v"], "depends_on": awaits, **one}
    small = {"sh": "true", "deploy": {"resources": {"limits": {"memory": "64M"}}}}
    write(site, {"setup": {"sh": "true", **one}, "db": db, "small": small}, volumes={"v": {}})
    site.up("-d")
    view = site.when("db", lambda view: view["copies"] and view["copies"][0]["ends"])
    assert view["copies"][0]["status"] != "finished"
    site.when("db", lambda view: view["copies"][0]["ready"])
    site.when("small", lambda view: view["services"][0]["status"] == "finished")
    assert [row(site, name)["status"] for name in ("setup", "small")] == ["finished"] * 2
    assert not row(site, "small")["trouble"]


def test_a_database_that_has_exited_with_0_is_trouble_and_up_starts_it_again(site):
    write(site, {"db": {"sh": EXITS_ONCE, "volumes": ["v:/v"]}, "app": {"depends_on": ["db"]}}, volumes={"v": {}})
    site.up("-d")
    site.when("db", lambda view: view["services"][0]["status"] == "finished")
    app = site.when("app", lambda view: view["services"][0]["ready"])["copies"][0]["task"]
    assert row(site, "db")["trouble"]
    assert f"but {site.name}-app depends on it" in site.text("why", "db", status=None)
    assert f"{site.name}-db" in site.text("status", status=None)
    assert "depends on it" in site.text("scale", "db", "1")
    assert f"{site.name}-db: start\n" in site.up()
    assert (row(site, "db")["ready"], row(site, "db")["trouble"], task(site, "app")) == (1, False, app)


def test_a_database_is_needed_through_a_finished_migration(site):
    check = {"test": "true", "interval": "1s"}
    db = {"sh": "until test -e /end; do sleep 0.2; done; sleep 1", "healthcheck": check}
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    write(site, {"db": db, "migrate": {"sh": "true", "depends_on": ["db"]}, "web": {"depends_on": migrated}})
    site.up()
    site.text("task", "exec", task(site, "db"), "touch", "/end", status=None)
    site.when("db", lambda view: view["services"][0]["status"] == "finished")
    assert [row(site, name)["trouble"] for name in ("db", "migrate", "web")] == [True, False, True]
    assert f"but {site.name}-web depends on it" in row(site, "db")["reason"]
    assert f"It needs {site.name}-db, which is down" in site.text("status", status=None)
    site.up()
    assert not row(site, "db")["trouble"] and not row(site, "web")["trouble"]


def test_up_fails_for_a_service_that_finishes_only_if_it_is_a_server_that_another_depends_on(site):
    db = {"sh": "true", "healthcheck": {"test": "true"}}
    write(site, {"db": db, "once": {"sh": "true"}, "init": {"sh": "true"}, "app": {"depends_on": ["db", "init"]}})
    assert f"{site.name}-db: 1 copy has exited with status 0, but {site.name}-app depends on it" in site.up(status=1)
    assert "1 of 1 copies have finished" in site.up("once")
    assert f"{site.name}-app depends on it" in site.up("init")


def migration(site: ComposeTestbed, script: str, status: int = 0, **app_keys) -> str:
    awaits = {"mig": {"condition": "service_completed_successfully"}}
    app = {"depends_on": awaits, "deploy": {"update_config": {"monitor": "0s"}}, **app_keys}
    mig = {"sh": script, "volumes": ["v:/v"], "depends_on": ["db"]}
    db = {"deploy": app["deploy"]}
    write(site, {"db": db, "mig": mig, "app": app}, volumes={"v": {}})
    return site.up(status=status)


def test_restart_passes_over_the_jobs_of_a_stack_and_refuses_a_named_one_before_any_change(site):
    def versions() -> list:
        return [row(site, name)["version"] for name in ("db", "mig", "app")]

    migration(site, "true")
    assert "nothing was changed" in site.text("restart", "db", "mig", "app", status=1)
    assert versions() == [1, 1, 1]
    assert f"{site.name}-mig: skipped" in site.text("restart")
    assert versions() == [2, 1, 2]
    site.text("stop", "app", f"{site.name}-app")


def test_the_good_file_succeeds_after_the_rollback_of_a_failed_migration(site):
    migration(site, "true")
    migration(site, "exit 1", status=1, environment={"X": "1"})
    site.text("rollback", "app")
    assert "finished (version 1)" in site.text("rollback", "mig")
    assert migration(site, "true").count(": unchanged") == 3


def test_a_migration_is_judged_by_the_version_that_a_rollback_returns_to(site):
    migration(site, "exit 1", status=1)
    migration(site, "true")
    assert "run-3 has failed" in site.text("rollback", "mig", status=1)
    assert "finished (version 2)" in site.text("rollback", "mig", "--to", "2")
    assert migration(site, "true").count(": unchanged") == 3
    assert (row(site, "mig")["trouble"], row(site, "mig")["last_run"]["label"]) == (False, "run-3")


def test_up_repeats_a_failed_run_of_a_migration_that_had_succeeded_before(site):
    fails_second = 'printf x >>/v/runs; test "$(cat /v/runs)" != xx'
    migration(site, fails_second)
    site.text("job", "run", "mig")
    site.when("mig", lambda view: view["services"][0]["status"] == "failed")
    migration(site, fails_second)


def test_the_reason_of_an_unhealthy_copy_has_the_rules_of_a_stack(site):
    write(site, {"db": {"healthcheck": CHECK, "depends_on": []}})
    site.up("-d")
    view = site.when("db", lambda view: "is unhealthy" in view["services"][0]["reason"])
    assert "is replaced after healthcheck.retries consecutive failures" in view["services"][0]["reason"]


def test_stop_and_down_name_a_copy_that_may_still_run(site):
    away = site.cluster.agents[1]
    there = {"deploy": {"placement": {"constraints": [f"node.hostname == {away.name}"]}}, "depends_on": []}
    write(site, {"web": there})
    site.up()
    note = f"{task(site, 'web')} may still be running on {away.name}"
    site.text("config", "set", "agent_timeout_ms", "3000")
    away.kill(signal.SIGSTOP)
    try:
        site.when("web", lambda view: view["copies"][0]["status"] == "unreachable")
        assert note in site.text("stop")
        assert note in site.text("down")
    finally:
        away.kill(signal.SIGCONT)
        site.text("config", "set", "agent_timeout_ms", "75000")
        site.cluster.ready(PATIENCE)


def test_an_awaited_service_with_0_replicas_runs_only_once_it_has_one(site):
    def apply(count: int) -> str:
        awaits = {name: {"condition": "service_completed_successfully"} for name in ("setup", "seed")}
        setup = {"sh": "echo ran", "deploy": {"replicas": count, "restart_policy": {"condition": "none"}}}
        write(site, {"setup": setup, "seed": {"sh": "echo ran", "scale": 0}, "app": {"depends_on": awaits}})
        return site.up()

    apply(0)
    assert (site.view("setup")["copies"], site.view("seed")["copies"], row(site, "app")["ready"]) == ([], [], 1)
    app = task(site, "app")
    assert apply(0).count(": unchanged") == 3
    apply(1)
    assert output(site, task(site, "setup")) == "ran"
    apply(0)
    assert (len(site.view("setup")["copies"]), task(site, "app")) == (1, app)


def slow_database(site: ComposeTestbed) -> None:
    """The two run on different agents, and a migration that has finished stands between them."""
    db_host, app_host = (agent.name for agent in site.cluster.agents)
    db = {"sh": f"sleep 3; exec {SERVES}", "healthcheck": CHECK}
    migrate = {"sh": "true", "depends_on": {"db": {"condition": "service_healthy"}}}
    app = {"sh": f"{ASKS}; exec sleep 600", "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    db["deploy"], app["deploy"] = (
        {"placement": {"constraints": [f"node.hostname == {host}"]}} for host in (db_host, app_host)
    )
    write(site, {"app": app, "db": db, "migrate": migrate})
    site.up()
    assert output(site, task(site, "app")) == "seed"


def test_a_stack_that_was_stopped_starts_in_order(site):
    slow_database(site)
    for command in "up", "restart":
        site.text("stop")
        site.text(command)
        assert output(site, task(site, "app")) == "seed"


@pytest.mark.parametrize("command", ["down", "stop", "orphans"])
def test_a_worker_ends_while_its_database_still_answers(site, command):
    last_write = f"trap 'sleep 2; {ASKS}; exit' TERM; while :; do sleep 0.1; done"
    migrate = {"sh": "true", "depends_on": {"db": {"condition": "service_healthy"}}}
    awaits = {"migrate": {"condition": "service_completed_successfully"}}
    worker = {"sh": last_write, "stop_grace_period": "60s", "depends_on": awaits}
    write(site, {"db": {"sh": f"exec {SERVES}", "healthcheck": CHECK}, "migrate": migrate, "worker": worker})
    site.up()
    worker_id = task(site, "worker")
    if command == "orphans":
        write(site, {"other": {"depends_on": []}})
        site.up("--remove-orphans")
    else:  # The masters keep the order, so nobody has to wait for them.
        site.text(command, *["-d"] * (command == "down"))
    assert output(site, worker_id) == "seed"
    wait_until("the end of db", PATIENCE, lambda: not running_copies(site, f"{site.name}-db"), 0.2)


def running_copies(site: ComposeTestbed, name: str) -> int:
    listed = site.cluster.conclave("ps", name, "-o", "json", status=None)
    return json.loads(listed.stdout)["services"][0]["running"] if listed.returncode == 0 else 0


def test_down_takes_neither_a_namesake_nor_the_name_of_a_stack(site, monkeypatch):
    site.text("run", "--name", "web", "sleep 600")
    write(site, {"web": {"depends_on": ["db"]}, "db": {}})
    site.up()
    site.text("down", "web")
    for words in ("down", "web"), ("stop", "web"), ("scale", "web", "0"):
        assert "the unrelated service with the same name" in site.text(*words, status=1)
    assert f"conclave down -p {site.name}" in site.text("down", site.name, status=1)
    monkeypatch.chdir(WHERE)
    assert row(site, "web")["ready"] == 1
    site.text("down", "web")


@pytest.mark.parametrize("failure_action", ["rollback", "pause"])
def test_a_secret_whose_update_has_failed_is_rolled_out_when_it_is_set_again(site, failure_action):
    def secret_set(value: str, *flags: str, status: int = 0) -> str:
        pathlib.Path("value").write_text(value)
        return site.text("secret", "set", name, "value", *flags, status=status)

    name = f"{site.name}-key"
    show = "cat /run/secrets/key"
    needs_cure = f'test "$({show})" = old -o -e /v/cured || exit 1; exec sleep 600'
    rules = {"update_config": {"monitor": "2s", "failure_action": failure_action}}
    picky = {"sh": needs_cure, "secrets": ["key"], "volumes": ["v:/v"], "deploy": rules}
    other = {"secrets": ["key"], "volumes": ["v:/v"], "deploy": {"update_config": {"monitor": "0s"}}}
    secret_set("old")
    write(site, {"picky": picky, "other": other}, volumes={"v": {}}, secrets={"key": {"external": True, "name": name}})
    site.up()
    secret_set("new", status=1)
    site.inside("other", "touch /v/cured")
    before = task(site, "other")
    secret_set("new")
    assert (site.inside("picky", show), task(site, "other")) == (["new"], before)
    assert row(site, "picky")["phase"] == "steady"
    assert secret_set("new") == f"{name}: unchanged at version 2\n"


def test_down_is_not_put_off_by_a_machine_that_a_global_service_gains_meanwhile(site):
    write(site, {"all": {"deploy": {"mode": "global"}}})
    site.text("agent", "drain", "a2")
    site.up()

    class Late(http.server.BaseHTTPRequestHandler):
        """Passes requests on, but lets the machine return before a removal."""

        def do_GET(self):
            if self.command == "DELETE":
                site.text("agent", "undrain", "a2", status=None)
                site.when("all", lambda view: view["services"][0]["count"] == 2)
            master = http.client.HTTPConnection(site.cluster.http, timeout=PATIENCE)
            master.request(self.command, self.path, headers={"Accept": self.headers["Accept"]})
            answer = master.getresponse()
            self.send_response(answer.status)
            self.send_header("Content-Type", answer.getheader("Content-Type"))
            self.end_headers()
            self.wfile.write(answer.read())

        def do_DELETE(self):
            self.do_GET()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Late) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        assert "all: removed" in site.text("down", "--master", f"127.0.0.1:{proxy.server_port}")
        proxy.shutdown()


def test_scale_to_0_returns_when_the_copies_have_ended(site):
    write(site, {"web": {"sh": "trap '' TERM; sleep 600", "stop_grace_period": "4s", "depends_on": []}})
    site.up()
    site.text("scale", "web", "0")
    assert row(site, "web")["running"] == 0


def test_scale_waits_for_its_copies_while_an_update_is_paused(site):
    pauses = "deploy.update_config.failure_action=pause"
    site.text("run", "--name", "paused", "--drain", "0s", "--set", pauses, "sleep 600")
    site.text("update", "paused", "exit 1", status=1)
    assert "2 of 2 copies are up (the update to version 2 stays paused)" in site.text("scale", "paused", "2")
    site.text("down", "paused")


def test_after_a_loss_of_power_the_application_starts_behind_its_database(site):
    """The application's machine is back first, while the masters still take the database for healthy."""
    slow_database(site)
    cluster, before = site.cluster, task(site, "app")
    for number in signal.SIGSTOP, signal.SIGKILL:
        for pid in {*(node.pid for node in (*cluster.masters, *cluster.agents)), *cluster._left_behind()}:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
    for node in *cluster.masters, *cluster.agents:
        node.reap(PATIENCE)
    for node in cluster.masters[0], cluster.agents[1]:
        node.start()
    wait_until("a leader", PATIENCE, cluster.leader, 0.2)

    def is_decided(view: dict) -> bool:
        return view["copies"][0]["task"] != before or "waits for" in view["services"][0]["reason"]

    assert f"waits for {site.name}-db to be healthy" in site.when("app", is_decided)["services"][0]["reason"]
    cluster.agents[0].start()
    site.when("app", lambda view: view["copies"][0]["task"] != before)
    assert output(site, task(site, "app")) == "seed"
