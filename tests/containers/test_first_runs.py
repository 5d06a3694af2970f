# SPDX-License-Identifier: Apache-2.0
"""What somebody who comes from Docker types first: `up` without -p, `run --image`, and `job run SERVICE COMMAND`."""

import concurrent.futures
import os
import pathlib
import time

import pytest
from apart import enter, needs_root
from cluster import Cluster, wait_until
from rig import PATIENCE, WHERE
from stack_hosts import fetch
from test_stacks import ALONE, ComposeTestbed

pytestmark = needs_root

AS_PLAIN, AS_STACK = "compose.yaml is read as a plain file", "compose.yaml is read as the stack"
USAGE = 64
PLAIN_WAIT_S = 10  # after which a command gives up on copies that do nothing


@pytest.fixture(scope="module")
def running():
    enter("first_runs")
    with ComposeTestbed() as made:
        yield made


@pytest.fixture
def go(monkeypatch):
    """Changes into a directory, whose name is that of its stack."""

    def change(name: str) -> None:
        (WHERE / name).mkdir(exist_ok=True)
        monkeypatch.chdir(WHERE / name)

    return change


def test_a_port_that_no_agent_offers_makes_a_stack_whose_services_reach_each_other(running, go):
    go("simple")
    serve = "exec httpd -f -p 0.0.0.0:%d -h /data"
    app = {"ports": ["18080:80"], "sh": "until wget -qO /data/got http://db:5432/seed; do sleep 1; done; " + serve % 80}
    running.write({"app": app, "db": {"volumes": ["rows:/data"], "sh": serve % 5432}}, volumes={"rows": None})
    assert running.text("up", "--plan").startswith(f"{AS_STACK} simple")
    running.up()

    def page():
        try:
            return fetch(running.cluster.agents[0].host, 18080, "/got")
        except OSError:
            return None

    assert wait_until("the page of db", PATIENCE, page, 0.2) == b"seed\n"
    assert "simple-db: unchanged" in running.up()
    assert "simple-db: removed" in running.text("down")


def test_a_lack_of_capacity_or_of_agents_does_not_change_the_reading(running, go):
    go("large")
    huge = {"deploy": {"resources": {"reservations": {"cpus": "9999"}}}}
    for port, reading in ("31000:80", AS_PLAIN), ("80", AS_PLAIN), ("18081:80", AS_STACK):
        running.write({"large": {**huge, "ports": [port]}})
        assert running.text("up", "--plan").startswith(reading), port
    bare = Cluster(WHERE / "bare", masters=1, agents=0)
    try:
        bare.start()
        bare.ready(PATIENCE)
        assert bare.conclave("up", "--plan", status=0).stdout.startswith(AS_PLAIN)
    finally:
        bare.stop()


def test_an_unset_variable_makes_a_stack_but_not_of_a_file_that_has_run(running, go, monkeypatch):
    go("unset")
    running.write({"titled": {"environment": ["TITLE=${TITLE}"]}})
    plan = running.text("up", "--plan")
    assert plan.startswith(AS_STACK) and "TITLE is not set; defaulting to an empty string" in plan and "$$" not in plan
    running.write({"titled": {"environment": ["TITLE=${TITLE}"], "sh": ""}})
    monkeypatch.setenv("TITLE", "t")
    assert "titled: create" in running.up("-d").splitlines()
    monkeypatch.delenv("TITLE")
    for flags in (), ("--take-over",):
        assert "TITLE is not set; set it" in running.up(*flags, status=1)
    assert "titled: removed" in running.text("down").splitlines()


def test_an_unset_variable_in_the_source_of_a_mount_is_a_mistake(running, go):
    go("mounted")
    for mount in "${DATA}/db:/data", "/srv/$DATA:/data", "${DATA}:/data", "${DATA}other:/data":
        running.write({"a": {"environment": ["T=${TITLE}"], "volumes": [mount]}}, volumes={"rows": None})
        said = running.up("--plan", status=1)
        assert "volumes: the variable DATA is not set" in said and "1 line has" in said and "$$" not in said
    running.write({"a": {"volumes": [{"type": "bind", "source": "${DATA}/db", "target": "/data"}]}})
    assert "the variable DATA is not set, so data" in running.up("-p", "mounted", status=1)
    running.write({"a": {**ALONE, "volumes": ["./rows${DATA:-}:/data"], "sh": ""}})
    running.up("-p", "inuse")
    running.write({"a": {**ALONE, "volumes": ["./rows${DATA}:/data"], "sh": ""}})
    assert "inuse-a: unchanged" in running.up("-p", "inuse")
    running.write({"a": {"volumes": ["rows:/data/${PART}"]}}, volumes={"rows": None})
    assert running.text("up", "--plan").startswith(AS_STACK)


def test_an_unset_variable_is_accepted_in_a_declared_volume_and_in_an_unused_mount(running, go):
    go("prefix")
    long_form = {"type": "volume", "source": "${DATA}rows", "target": "/data"}
    for mount in "${DATA}rows:/data", "rows${DATA}:/data", long_form:
        running.write({"a": {"volumes": [mount]}}, volumes={"rows": None})
        plan = running.up("--plan")
        assert "prefix_rows:/data" in plan and "DATA is not set; defaulting to an empty string" in plan
    bound = {"rows": {"driver_opts": {"type": "none", "o": "bind", "device": "${DATA}/db"}}}
    services = {
        "a": {"volumes": ["/cache/${DATA}"]},
        "b": {"volumes": ["rows:/data"]},
        "c": {"volumes": ["${DATA}/db:/data"], "profiles": ["debug"]},
    }
    running.write(services, volumes=bound)
    running.up("--plan", "a")
    for name in "b", "c":
        assert "DATA is not set, so data" in running.up("--plan", name, status=1)


def test_the_names_and_volumes_of_another_file_make_a_stack_unless_it_is_the_same_file(running, go):
    store = {"volumes": ["files:/data"], "sh": "echo row >>/data/seed; cat /data/seed"}
    go("first")
    running.write({"store": store}, volumes={"files": None})
    assert "read as a plain file" in running.up()
    go("renamed")
    running.write({"store": store}, volumes={"files": None})
    assert "store belongs to another file" in running.up(status=1)
    go("second")
    running.write({"store": {"image": running.push("other")}})
    assert running.text("up", "--plan").startswith(AS_STACK)
    assert running.text("up", "--plan", "--take-over").startswith(AS_PLAIN)
    running.write({"archive": store}, volumes={"files": None})
    assert running.up().startswith(AS_STACK)
    assert running.said("archive") == "seed row"


def test_a_file_that_is_no_stack_either_keeps_its_plain_reading(running, go):
    go("undeclared")
    running.write({"web": {"ports": ["18082:80"], "volumes": ["undeclared:/data"]}})
    plan = running.text("up", "--plan")
    assert plan.startswith(AS_PLAIN) and "no agent offers the port 18082" in plan


def test_a_file_with_builds_is_a_stack(running, go):
    go("built")
    pathlib.Path("compose.yaml").write_text(
        "services:\n  web: {build: ., container_name: w, depends_on: [db]}\n  db: {build: db, networks: [n]}\n"
        "networks: {n: }\n"
    )
    os.mkdir("db")
    for path in "Dockerfile", "db/Dockerfile":
        pathlib.Path(path).write_text("FROM scratch\n")
    plan = running.text("up", "--plan")
    assert "is read as the stack built" in plan and "images.conclave/built-db" in plan


def test_a_renamed_service_keeps_the_files_that_its_orphan_had(running, go):
    go("rename")
    service = {**ALONE, "volumes": ["./conf:/conf:ro"], "secrets": ["word"], "sh": "cat /conf /run/secrets/word"}
    pathlib.Path("word").write_text("word\n")
    for name, text in ("old", "one"), ("old", "two"), ("new", "two"), ("newer", "three"):
        pathlib.Path("conf").write_text(text + "\n")
        running.write({name: service}, secrets={"word": {"file": "word"}})
        running.up("--remove-orphans")
        assert running.said(name) == f"{text} word"


def test_what_would_not_be_shared_or_kept_together_gets_a_note(running, go):
    go("noted")
    pathlib.Path("one.db").write_text("")
    backup = ["./data/up:/up:ro", "./one.db:/db:ro", "./database:/b"]
    mounts = {"app": ["./data:/data", "./one.db:/db"], "backup": backup}
    running.write({name: {"volumes": own} for name, own in mounts.items()})
    plan = running.up("--plan")
    assert plan.count("is inside") == 1 and "./data/up is inside ./data," in plan
    assert "a read-only (:ro) mount of ./one.db does not see" in plan
    running.write({"wanderer": {"volumes": ["/srv/db:/data"], "deploy": {"replicas": 0}}})
    assert "data in a host path is left behind if the copy is rescheduled" in running.up()


def test_run_and_a_plain_file_wait_for_a_slow_pull(running, go):
    go("slow")
    image = running.push("slow")
    ready = time.monotonic() + PLAIN_WAIT_S + 3

    def linger(path: str) -> None:
        if "/slow/blobs/" in path:
            time.sleep(max(0, ready - time.monotonic()))

    running.registry.before = linger
    running.write({"pulled": {"image": image, "sh": ""}})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        of_file = pool.submit(running.text, "up")
        assert "1 of 1 copies are up" in running.text("run", "--name", "slow", "--image", image, "sleep", "600")
        assert "pulled: 1 of 1 copies are up" in of_file.result()


def test_a_service_in_the_place_of_a_program_is_refused_with_the_command_that_was_meant(running, go):
    go("shop")
    needs = {"depends_on": {"setup": {"condition": "service_completed_successfully"}}}
    running.write({"touch": {**ALONE, **needs, "sh": ""}, "setup": {**ALONE, "command": "echo"}})
    running.up()
    mark = str(WHERE / "mark")
    meant = "conclave stack run shop-touch ls 'a b'"
    for verb in ("job", "run"), ("run",), ("run", "-d"):
        assert "is a service" in running.text(*verb, "touch", mark, status=None)
        assert meant in running.text(*verb, "touch", "ls", "a b", status=None)
    assert "use conclave job run shop-setup instead" in running.text("job", "run", "setup", "now", status=USAGE)
    assert "conclave stack run shop-touch ls" in running.text("job", "run", "touch ls", status=USAGE)
    assert meant in running.text("job", "run", "shop-touch", "ls", "a b", status=USAGE)
    assert not os.path.exists(mark) and "run-" not in running.text("job", "ls")
    running.text("job", "run", "--", "touch", mark)
    wait_until("the program of the host", PATIENCE, lambda: os.path.exists(mark), 0.1)
    go("elsewhere")
    for verb in ("job", "run"), ("run", "-d"):
        os.remove(mark)
        warning = "warning: treating touch as a program; to run the service shop-touch"
        assert warning in running.text(*verb, "touch", mark)
        wait_until("the program of the host", PATIENCE, lambda: os.path.exists(mark), 0.1)
    assert "warning" not in running.text("job", "run", "--", "touch", mark)
    running.text("run", "touch", mark)
