# SPDX-License-Identifier: Apache-2.0
"""Waits for the port of a service without a health check: by its dependents, and in its updates."""

import base64
import json
import re

import pytest
import releases
from apart import needs_root
from images import tool
from testbed import PATIENCE, Testbed, isolate, until

pytestmark = needs_root

IDLE = {"command": ["sleep", "1000"], "stop_grace_period": "0s"}
GATED = ["sh", "-c", "until [ -e /tmp/go ]; do sleep 0.1; done; . /tmp/go; exec httpd -f -p 8000 -h /www"]


@pytest.fixture(scope="module")
def released():
    return releases.program("9409f4fe")


@pytest.fixture(scope="module")
def bed(released):
    with Testbed(isolate("port_wait") / "c", images=True) as made:
        yield made


def write(bed, stack, db):
    """Returns the flags that select the stack."""
    base = IDLE | {"image": bed.image}
    web = base | {"depends_on": {"db": {"condition": "service_healthy"}}}
    bed.stack_file(stack).write_text(json.dumps({"services": {"db": base | db, "web": web}}))
    return "-p", stack, "-f", bed.stack_file(stack)


def write_chain(bed, stack):
    """`web` waits for the port of `db`, and `edge` waits for `web`."""
    flags = write(bed, stack, {"expose": [8000]})
    services = json.loads(flags[3].read_text())["services"]
    services["edge"] = services["web"] | {"depends_on": {"web": {"condition": "service_healthy"}}}
    flags[3].write_text(json.dumps({"services": services}))
    return flags


def assert_waits(bed, stack):
    web = f"{stack}-web"

    def reason():
        return bed.text("why", web, status=None)

    def has_started():
        return b"TASK_RUNNING" in bed.api("GET", f"services/{web}").body

    until("the dependency runs", lambda: "port 8000" in reason() or has_started())
    assert not bed.copies(web) and "has no health check" in reason()


def finish(process):
    output = "".join(process.communicate(timeout=PATIENCE))
    assert process.returncode == 0, output
    return output


@pytest.fixture(scope="module", autouse=True)
def never_listening(bed, released):
    """These commands wait for the whole time, so they run beside the other tests."""
    db = {"expose": [8000]}
    bed.cli("compose", *write(bed, "limit", db), "pull")  # A slow pull would count toward the limits.
    limited = "up", "--atomic", "--wait", "--wait-timeout", 28
    commands = [
        bed.spawn("up", "--atomic", *write(bed, "deaf", db)),
        bed.spawn("compose", *write(bed, "deafrun", db), "run", "web", "true"),
        bed.spawn("compose", *write(bed, "older", db), *limited, program=released),
        bed.spawn("compose", *write(bed, "limit", db), *limited),
        bed.spawn("up", "--atomic", "--wait", "28s", *write_chain(bed, "chain")),
    ]
    yield commands
    for command in commands:
        command.kill()
        command.wait()


@pytest.mark.parametrize("source", ["expose", "image"])
def test_a_new_version_waits_for_the_port(bed, source):
    db = {"expose": [8000, 9000]}
    if source == "image":
        tool("umoci", "config", "--image", bed.image[4:], "--tag", "exposed", "--config.exposedports", "8000/tcp")
        db = {"image": bed.image.replace(":base", ":exposed")}
    up = bed.spawn("compose", *write(bed, source, db | {"command": GATED}), "up", "-d")
    assert_waits(bed, source)
    bed.shell(f"{source}-db", "touch /tmp/go")
    output = finish(up)
    assert "db: running (no health check)" in output and "continuing anyway" not in output


def test_a_migration_that_runs_again_waits_for_the_port(bed):
    flags = write(bed, "again", {"expose": [8000], "command": GATED})
    services = json.loads(flags[3].read_text())["services"]
    services["migrate"] = services["web"] | {"command": "wget -q -O /dev/null http://db:8000/large"}
    services["web"]["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    flags[3].write_text(json.dumps({"services": services}))
    bed.cli("up", "-d", *flags)
    until("the database runs", lambda: bed.copies("again-db"))
    bed.shell("again-db", "touch /tmp/go")
    until("the site runs", lambda: bed.copies("again-web"))
    for command in "start", "restart":
        bed.cli("compose", *flags, "stop")
        start = bed.spawn("compose", *flags, command)
        assert any("port 8000" in line for line in start.stderr)
        bed.shell("again-db", "touch /tmp/go")
        finish(start)


def test_a_dependency_that_fails_during_the_wait_blocks_nothing(bed):
    bed.cli("up", "-d", *write(bed, "crash", {"expose": [8000], "command": GATED, "restart": "no"}))
    assert_waits(bed, "crash")
    bed.shell("crash-db", "echo exit 1 >/tmp/new; mv /tmp/new /tmp/go", status=None)
    until("the dependent service starts", lambda: bed.copies("crash-web"))


def test_a_dependency_that_exits_at_once_blocks_only_what_it_never_satisfied(bed):
    base = IDLE | {"image": bed.image}
    brief = base | {"expose": [8000], "command": "false", "restart": "no"}

    def after(*names):
        return base | {"depends_on": {name: {"condition": "service_healthy"} for name in names}}

    def tasks(name):
        return [copy for copy in bed.view(f"brief-{name}").get("copies", []) if "task" in copy]

    gated = {"healthcheck": {"test": ["CMD", "test", "-e", "/tmp/go"], "interval": "100ms", "retries": 1000}}
    services = {f"db{n}": brief for n in range(3)} | {f"web{n}": after(f"db{n}") for n in range(3)}
    services |= {"checked": brief | gated, "slow": base | gated, "control": after("slow")}
    services |= {"unhealthy": after("checked"), "both": after("db0", "slow")}
    bed.up("brief", {"services": services}, "-d")
    until("the dependent services start", lambda: all(bed.copies(f"brief-web{n}") for n in range(3)))
    bed.cli("update", "-d", "brief-web0", "--env", "AFTER_THE_FAILURE=1")
    until("the slow dependency runs", lambda: [one for one in tasks("slow") if one["state"] == "TASK_RUNNING"])
    bed.cli("task", "exec", tasks("slow")[0]["task"], "--", "touch", "/tmp/go")
    until("the service that needs only the slow one", lambda: bed.copies("brief-control"))
    assert not tasks("unhealthy") and not tasks("both")
    assert [copy["version"] for copy in tasks("web0")] == [1]


def test_a_health_check_or_the_lack_of_ports_means_no_wait(bed):
    checked = {"expose": [8000], "healthcheck": {"test": ["CMD", "true"], "interval": "100ms"}}
    output = bed.text("compose", *write(bed, "checked", checked), "up", "-d")
    assert "db: healthy" in output and "no health check" not in output
    output = bed.text("up", *write(bed, "portless", {}))
    assert "db has no health check" in output and "listen" not in output


@pytest.mark.parametrize("position", [2, 3, 4], ids=["older client", "compose up", "chain"])
def test_the_wait_counts_toward_no_time_limit(never_listening, position):
    finish(never_listening[position])


def test_the_wait_ends_with_a_note_and_does_not_recur(bed, never_listening):
    up, run = map(finish, never_listening[:2])
    assert all("not listening on port 8000; continuing anyway" in output for output in (up, run))
    flags = write(bed, "deaf", {"expose": [8000]})
    bed.cli("compose", *flags, "stop")
    assert "to listen on port" not in bed.text("compose", *flags, "start")
    db, web = (bed.copies(f"deaf-{name}")[0] for name in ("db", "web"))
    assert db["unopened_port"] == 8000 and web["started_wall_ms"] < db["started_wall_ms"] + 30000


def early_switches(bed, service):
    """The steps in the log with which copies of the service took over before the end of their monitor time."""
    steps, first, last = [], 1, bed.get("status")["commit"]
    while first <= last:
        for entry in bed.get(f"log?from={first}&count=100")["entries"]:
            data, first = base64.b64decode(entry["data"]), entry["index"] + 1
            steps += re.findall(re.escape(service).encode() + rb".{4,12}?(switch(?:_worker)?)", data, re.DOTALL)
    return [step.decode() for step in steps]


def test_a_later_copy_of_an_update_takes_over_early_only_on_evidence(bed):
    """It has its own agent, because the shared one spends its time for port checks on copies that never listen."""
    worker = IDLE | {"image": "IMAGE", "deploy": {"replicas": 2}}
    server = worker | {"command": ["sh", "-c", "sleep 0.5; exec httpd -f -p 8000 -h /www"], "x-drain": "0s"}
    services = {"worker": worker, "exposed": server | {"expose": [8000]}, "hidden": server}
    with Testbed(bed.where.parent / "pace", images=True) as own:
        for version in "1", "2":
            changed = {name: keys | {"environment": {"V": version}} for name, keys in services.items()}
            own.up("pace", {"services": changed})
        switches = {name: early_switches(own, f"pace-{name}") for name in services}
    assert switches == {"worker": ["switch_worker"], "exposed": ["switch"], "hidden": []}
