# SPDX-License-Identifier: Apache-2.0
"""conclave compose up, down and their relatives. tests/differential compares the common cases with Docker."""

import json
import os
import pathlib
import signal
import subprocess

import pytest
from apart import enter, needs_root
from cluster import wait_until
from images import entry
from inside import Terminal
from rig import PATIENCE, WHERE
from run_cli import BINARY
from test_stacks import ComposeTestbed

pytestmark = needs_root

IDLE = {"sh": "true"}


@pytest.fixture(scope="module")
def shared_site():
    enter("compose-lifecycle")
    with ComposeTestbed("cluster", masters=1, agents=1) as made:
        os.environ["CONCLAVE_MASTERS"] = made.cluster.http
        yield made


@pytest.fixture
def site(shared_site, request, monkeypatch):
    directory = WHERE / request.node.name / "shop"
    directory.mkdir(parents=True)
    monkeypatch.chdir(directory)
    yield shared_site
    compose("-p shop down -t0 -vy")


def compose(line: str, status: int = 0, data: str = "", cwd: str = ".", **variables: str) -> str:
    done = subprocess.run(
        [BINARY, "compose", *line.split()],
        input=data,
        cwd=cwd,
        env=os.environ | variables,
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE,
        check=False,
    )
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def statuses(site: ComposeTestbed) -> dict[str, str]:
    rows = json.loads(site.cluster.conclave("ps", "-o", "json").stdout)["services"]
    return {row["stack_service"]: row["status"] for row in rows}


def volumes(site: ComposeTestbed) -> set[str]:
    lines = site.text("volume", "ls").splitlines()
    return {line.split()[0] for line in lines if line.startswith("shop_") and "removing" not in line.split()}


def copy_of(site: ComposeTestbed, key: str) -> dict:
    return site.view(f"shop-{key}")["copies"][0]


def script(text: str, **keys) -> dict:
    return {"command": ["sh", "-c", text], "restart": "no", **keys}


def test_invalid_command_lines_change_nothing(site):
    assert "no compose.yaml" in compose("--project-directory / up", 1)
    site.write({"web": IDLE})
    for line, message in {
        "up --detatch": "did you mean --detach",
        "up -dw": "--watch: not supported",
        "pause": "use conclave compose stop",
        "up -d --exit-code-from web": "cannot be combined",
        "up --atomic -V": "does not restore volumes",
        "up --exit-code-from other": "no such service",
        "up -d --scale web": "SERVICE=COUNT",
        "down --rmi some": "local|all",
        "kill -s LOUD": "must be a signal",
        "stop other": "no such service",
        "--env-file missing down": "missing",
        "start": "no services to start",
    }.items():
        assert message in compose(line, 1), line
    assert "shop-web: create" in compose("up -d=t --watch=false --dry-run", CONCLAVE_TIMEOUT="soon")
    assert not statuses(site)


def test_project_discovery_and_completion(site):
    site.write({"web": IDLE, "tool": IDLE | {"profiles": ["tools"]}})
    pathlib.Path("below").mkdir()
    pathlib.Path(".env").write_text("COMPOSE_PROJECT_NAME=named\nCOMPOSE_PROFILES=tools\n")
    pathlib.Path("compose.override.yaml").write_text(json.dumps({"services": {"more": {"image": site.box}}}))
    plan = compose("--dry-run up", cwd="below")
    assert "named-tool: create" in plan and "named-more: create" in plan
    assert "shop-web" in compose("--dry-run up", COMPOSE_DISABLE_ENV_FILE="1")
    assert "ours-web" in compose("--dry-run up", CONCLAVE_PROJECT_NAME="ours", COMPOSE_PROJECT_NAME="theirs")
    assert "flag-web" in compose("--dry-run -p flag up", CONCLAVE_PROJECT_NAME="ours")
    assert "below-web" in compose("--dry-run -fcompose.yaml --project-directory below up")
    assert "piped-web" in compose("-f - -ppiped up --dry-run", data=pathlib.Path("compose.yaml").read_text())
    for words, expected in {"-p x sto": "stop", "-p x up --no-d": "--no-deps", "restart mo": "more"}.items():
        offered = subprocess.check_output([BINARY, "complete", "compose", *words.split()], text=True)
        assert offered.split()[0] == expected
    assert subprocess.check_output([BINARY, "complete", "compose", "-f", "compose.yaml", "logs", "w"]) == b"web\t\n"


def test_create_and_no_deps(site):
    needs = {"migrate": {"condition": "service_completed_successfully"}}
    site.write({"migrate": script("true"), "web": IDLE | {"depends_on": needs}})
    compose("create")
    assert not site.view("shop-web")["copies"] and not site.view("shop-migrate")["copies"]
    compose("up -d --no-deps web")
    assert copy_of(site, "web")["state"] == "TASK_RUNNING" and statuses(site)["migrate"] == "stopped"
    compose("stop")
    compose("start web")
    assert copy_of(site, "migrate")["ends"][0]["ended_wall_ms"] <= copy_of(site, "web")["started_wall_ms"]
    compose("up -d")
    assert [run["status"] for run in site.view("shop-migrate")["copies"]] == ["finished"] * 2


def test_exit_statuses(site):
    site.write({"tests": script("echo first"), "typo": {"command": ["/missing"], "restart": "no"}})
    assert "could not be started" in compose("up -d typo", 1)
    assert "first" in compose("up tests")
    site.write({"tests": script("echo second; exit 7", depends_on=["db"]), "db": IDLE})
    output = compose("up --exit-code-from tests --remove-orphans", 7)
    assert "| second" in output and "| first" not in output
    assert statuses(site) == {"tests": "stopped", "db": "stopped"}
    compose("up -d")
    compose("wait tests --down-project", 7)
    assert not statuses(site)


def test_foreground_up_leaves_the_dependencies_of_named_services_running(site):
    web = {"sh": "echo serving", "depends_on": ["db"]}
    site.write({"db": IDLE, "web": web, "setup": script("exit 7", depends_on=["db"])})
    with subprocess.Popen([BINARY, "compose", "up", "web"], stdout=subprocess.PIPE, text=True) as process:
        assert any("serving" in line for line in process.stdout)
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 130
    assert statuses(site)["db"] != "stopped"
    task = copy_of(site, "db")["task"]
    compose("up --exit-code-from=setup setup", 7)
    expected = {"db": "running", "web": "stopped", "setup": "stopped"}
    wait_until("the final states", PATIENCE, lambda: statuses(site) == expected, 0.2)
    assert copy_of(site, "db")["task"] == task


def test_run_gets_its_own_anonymous_volumes(site):
    site.write({"db": IDLE | {"volumes": ["/rows"]}})
    compose("up -d")
    compose("exec db touch /rows/kept")
    compose("run --entrypoint= db touch /rows/other")
    compose("stop -t0")
    compose("run --entrypoint= db rm -f /rows/kept")
    compose("start")
    assert compose("exec db ls /rows").split() == ["kept"]


def test_foreground_up_ends_when_a_service_without_restart_policy_fails(site):
    tests = {"image": site.box, "command": "sh -c 'exit 3'", "deploy": {"replicas": 1}}
    pathlib.Path("compose.yaml").write_text(json.dumps({"services": {"tests": tests}}))
    assert "exited with code 3" in compose("up")
    compose("up --exit-code-from tests", 3)


def test_signals_and_timeouts(site):
    stubborn = "trap 'echo hup' HUP; trap 'echo term' TERM; echo ready; while :; do sleep 600 & wait; done"
    slow = "trap 'sleep 1; exit 0' TERM; echo ready; sleep 600 & wait"
    site.write({"web": script(stubborn, restart="always", stop_grace_period="1h"), "slow": script(slow)})
    compose("up -d")
    compose("restart -t0 web")
    site.said("shop-web", "ready")
    compose("kill -s HUP web")
    site.said("shop-web", "hup")
    compose("kill web")
    assert site.said("shop-web", "hup") == "ready hup"
    compose("wait web", 137)
    site.said("shop-slow", "ready")
    compose("rm", data="n\n")
    assert statuses(site).keys() == {"web", "slow"}
    compose("rm", data="y\n")
    compose("stop -t 600")
    assert statuses(site) == {"slow": "stopped"}
    compose("wait slow")


@pytest.mark.parametrize("number, status, web", [(signal.SIGINT, 130, "stopped"), (signal.SIGKILL, -9, "running")])
def test_foreground_up_stops_only_what_it_started(site, number, status, web):
    site.write({"db": IDLE, "web": {"sh": "echo serving"}})
    compose("up -d db")
    with subprocess.Popen([BINARY, "compose", "up"], stdout=subprocess.PIPE, text=True) as process:
        assert any("serving" in line for line in process.stdout)
        process.send_signal(number)
        assert process.wait(PATIENCE) == status
    wait_until("the final states", PATIENCE, lambda: statuses(site) == {"db": "running", "web": web}, 0.2)


def test_only_the_volumes_that_docker_would_delete_are_deleted(site):
    mounts = ["rows:/rows", "shared:/shared", "outside:/outside", "./files:/files", "/scratch"]
    services = {
        "db": {"sh": "cat /scratch/x /rows/x; echo anonymous >/scratch/x; echo named >/rows/x", "volumes": mounts},
        "tool": IDLE | {"profiles": ["tools"], "volumes": ["shared:/shared:ro"]},
    }
    declared = {"rows": {}, "shared": {}, "outside": {}}
    site.write(services, volumes=declared)
    compose("up -d")
    compose("create tool")
    site.said("shop-db")
    compose("up -dV")
    assert site.said("shop-db") == "named"
    site.write(services, volumes=declared | {"outside": {"external": True, "name": "shop_outside"}})
    assert "--yes" in compose("down -v", 1, data="y\n", CONCLAVE_YES="1")
    compose("--dry-run down -v")
    for answer, status in ("n", 1), ("y", 0):
        assert len(volumes(site)) == 5 and "db" in statuses(site)
        terminal = Terminal([BINARY, "compose", "down", "-v"])
        terminal.type("", "[y/N]")
        terminal.type(f"{answer}\n")
        assert terminal.end() == status
    assert volumes(site) == {"shop_shared", "shop_outside", "shop_local_files"}
    compose("-p shop down -v --yes")
    assert volumes(site) == {"shop_outside", "shop_local_files"}


def test_down_keeps_the_volumes_of_a_removed_stack(site):
    site.write({"db": IDLE | {"volumes": ["rows:/rows"]}}, volumes={"rows": {"name": "shop_common"}})
    compose("up -d")
    compose("down")
    assert "has the data of shop-db" in compose("-p staging -f compose.yaml down -vy")
    assert "shop_common" in volumes(site)


def test_down_does_not_guess_the_role_of_a_removed_stack(site):
    site.write({"db": IDLE | {"volumes": ["theirs:/rows"]}}, volumes={"theirs": {}})
    compose("--role team up -d")
    compose("--role team down")
    assert "--role" in compose("-p shop down -vy", 1) and "shop_theirs" in volumes(site)
    compose("-p shop --role team down -vy")
    assert "shop_theirs" not in volumes(site)


def test_a_dated_volume_is_not_anonymous(site):
    image = site.push("declaring", Volumes={"/var/my-cache": {}})
    mounts = ["db_rows_20260101:/rows", "/modules/@scope"]
    site.write({"db": IDLE | {"image": image, "volumes": mounts}}, volumes={"db_rows_20260101": {}})
    before = volumes(site)
    compose("up -d --wait")
    wait_until("three volumes", PATIENCE, lambda: len(volumes(site) - before) == 3, 0.2)
    compose("-p shop rm -fsv")
    assert volumes(site) - before == {"shop_db_rows_20260101"}


def test_task_exec_ignores_the_variables_of_run_and_up(site):
    site.write({"web": IDLE})
    compose("up -d")
    variables = os.environ | {"CONCLAVE_DETACH": "true", "CONCLAVE_USER": "7", "CONCLAVE_WORKDIR": "/bin"}
    command = [BINARY, "task", "exec", "-n", "shop-web", "id -u; pwd"]
    assert subprocess.check_output(command, env=variables, text=True, timeout=PATIENCE).split() == ["0", "/"]


def test_run_sees_local_edits_and_restart_warns_about_them(site):
    migration = pathlib.Path("sql/next")
    migration.parent.mkdir()
    migration.write_text("old-schema\n")
    site.write({"web": IDLE | {"volumes": ["./sql:/sql", "/sql/cache"]}, "tool": IDLE | {"volumes": ["./sql:/sql"]}})
    compose("up -d web")
    assert "has changed" not in compose("restart --dry-run")
    migration.write_text("new-schema\n")
    assert "new-schema" in compose("run --entrypoint= tool cat /sql/next")
    compose("exec web touch /sql/cache/x")
    assert "does not see your changes" in compose("run --entrypoint= web test ! -e /sql/cache/x")
    assert "old-schema" in compose("exec web cat /sql/next")
    assert "./sql has changed" in compose("restart -t0")
    assert "new-schema" in compose("run --write --entrypoint= web cat /sql/next")


def test_a_temporary_volume_is_mounted_inside_another_mount(site):
    main = pathlib.Path("app/main")
    main.parent.mkdir()
    main.write_text("one\n")
    site.registry.push("modules", "modules", entry("app/modules/library", b"library\n"))
    web = IDLE | {"image": f"{site.registry.address}/modules", "volumes": ["./app:/app", "/app/modules"]}
    site.write({"web": web | {"scale": 2, "tmpfs": "/app/modules/cache"}})
    compose("up -d")
    compose("exec --index 1 web busybox rm /app/modules/library")
    assert compose("exec --index 2 web cat /app/main /app/modules/library").split() == ["one", "library"]
    compose("run web busybox rm /app/modules/library")
    compose("down")
    main.write_text("edited-main\n")
    assert "edited-main" in compose("run web cat /app/main /app/modules/library")


def test_a_rejected_deployment_renews_no_volume(site):
    db = IDLE | {"volumes": ["/rows"]}
    site.write({"db": db, "web": IDLE | {"depends_on": ["db"]}})
    compose("up -d")
    compose("exec db touch /rows/kept")
    site.write({"db": db | {"depends_on": ["web"]}, "web": IDLE})
    assert "nothing was changed" in compose("up -dV --no-deps db", 1)
    compose("exec db cat /rows/kept")


def test_run_reports_where_written_files_are(site):
    site.write({"db": IDLE})
    output = compose(f"run --rm -v {os.getcwd()}/out:/backup/ db touch /backup/dump")
    assert "conclave volume save shop_local_out FILE" in output
    site.text("volume", "save", "--live", "shop_local_out", "out.tar")
    assert b"dump" in pathlib.Path("out.tar").read_bytes()
    assert "is a path on the agent" in compose(f"--dry-run run -v {WHERE}/out:/backup db true")


def test_a_zero_timeout_sends_the_stop_signal(site):
    site.write({"hasty": IDLE})
    compose("up -d")
    event = f"task_terminate task={copy_of(site, 'hasty')['task']}"
    compose("down -t0")
    wait_until("the signal is logged", PATIENCE, lambda: event in site.cluster.agents[0].log.read_text(), 0.2)


def test_errors_name_only_their_cause(site):
    needs = {"migrate": {"condition": "service_completed_successfully"}}
    site.write({"migrate": script("exit 3"), "web": IDLE | {"depends_on": needs}})
    output = compose("run web true", 1)
    assert "shop-migrate" in output and "revision" not in output and "rollback" not in output
    override = pathlib.Path("compose.override.yaml")
    override.write_text("services: {more: [")
    output = compose("up -d more", 1)
    override.unlink()
    assert "compose.override.yaml: 1 line" in output and "has no service" not in output
