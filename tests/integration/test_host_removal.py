# SPDX-License-Identifier: Apache-2.0
"""conclave host remove in real clusters, and conclave members demote --standby."""

import contextlib
import itertools
import json
import os
import re
import tarfile
import threading
import urllib.request

import pytest
from backup_targets import Directory, fast_restic
from cluster import Node
from framework import Framework
from marks import needs_root
from testbed import ANY, Testbed, isolate, until

pytestmark = needs_root
CLUSTERS = itertools.count()
QUICK = "-u", "root", "--wait", "30s", "--set", "deploy.update_config.monitor=0s"


@pytest.fixture(scope="module")
def where():
    made = isolate("test_host_removal")
    os.environ["PATH"] = f"{fast_restic(made / 'bin')}:{os.environ['PATH']}"
    return made


def hosts(where, masters: int, agents: int) -> Testbed:
    """Agent aN has the address of master N, if there is one."""
    bed = Testbed(where / f"c{next(CLUSTERS)}", masters, agents, tls=True, images=True)
    for master, agent in zip(bed.masters, bed.agents, strict=False):
        agent.arguments = [master.host if word == agent.host else word for word in agent.arguments]
        agent.host = master.host
    return bed


def roles(bed: Testbed) -> dict[int, str]:
    rows = bed.get("members")["members"]
    return {int(row["id"]): "standby" if row.get("standby") else row["role"] for row in rows}


def agent_row(bed: Testbed, name: str) -> dict:
    return next(row for row in bed.json("agent", "ls") if row["hostname"] == name)


def kill(*nodes: Node) -> None:
    for node in nodes:
        node.kill()
        node.reap()


def await_healthy(bed: Testbed) -> None:
    until("the masters are healthy", lambda: bed.json("status", status=ANY)["health"] == "healthy", pause=0.3)


def start(bed: Testbed, *words: str) -> str:
    return json.loads(bed.must("host", "remove", *words, "--detach", "--json"))["number"]


def await_report(bed: Testbed, number: str, field: str, text: str) -> dict:
    def check() -> dict | None:
        report = bed.get(f"operations/{number}")
        return report if text in report.get(field, "") else None

    return until(f"{field} has {text!r}", check, pause=0.02)


def database(bed: Testbed, name: str = "db", *flags: str) -> str:
    """Starts a service with a volume that holds one row, and returns its machine."""
    container = "--image", bed.image, "--drain", "0s", "--set", "stop_signal=SIGKILL", "-v", f"{name}:/data"
    bed.cli("run", "--name", name, *QUICK, *container, *flags, "sleep", 999)
    bed.shell(name, "echo saved >/data/row")
    return next(row["machine"] for row in bed.get("volumes")["volumes"] if row["name"] == name)


@contextlib.contextmanager
def traffic(bed: Testbed, service: str):
    """Sends requests to every endpoint that discovery lists. None may fail."""
    done, results = threading.Event(), []

    def send() -> None:
        while not done.wait(0.1):
            with contextlib.suppress(OSError):  # The master may be the one that is leaving.
                endpoints = bed.get(f"services/{service}/endpoints")["endpoints"]
                results.append(len(endpoints) >= 2 or endpoints)
                results.extend(map(fetch, endpoints))

    def fetch(endpoint: dict) -> object:
        try:
            return urllib.request.urlopen(f"http://{endpoint['address']}:{endpoint['port']}/", timeout=30).status == 200
        except OSError as error:
            return error

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert len(results) > 10 and [one for one in results if one is not True] == []


def test_the_leaders_host_is_removed_without_any_loss(where):
    with hosts(where, 4, 3) as bed:
        assert "master 4 is a standby now" in bed.must("members", "demote", 4, "--standby")
        name = database(bed)
        number = int(name[1:])
        bed.cli("volume", "snapshot", "db")
        (bed.where / "index.html").write_text("ok")
        flags = "--count", 3, "-p", "http", "--health-http", "/", "--health-interval", "1s", "--drain", "3s"
        bed.cli("run", "--name", "web", *QUICK, *flags, f"exec busybox httpd -f -p $PORT -h {bed.where}")
        assert name in {copy["host"] for copy in bed.copies("web")}
        if bed.leading().name != f"m{number}":
            bed.cli("members", "transfer", number)
        await_healthy(bed)

        until("a plan without losses", lambda: "question" not in bed.json("host", "remove", name, "--plan"))
        plan = bed.must("host", "remove", name, "--plan")
        assert "standby master 4 takes its vote, and the leadership moves" in plan and "db: while volume db" in plan
        assert not bed.get("operations").get("operations")
        with traffic(bed, "web"):
            report = bed.must("host", "remove", name)
        for text in f"{name} was removed", "conclave cert rotate", "conclave key rotate", "rm -rf /var/lib/conclave":
            assert text in report
        assert roles(bed) == {other: "voter" for other in (1, 2, 3, 4) if other != number}
        assert bed.shell("db", "cat /data/row").stdout == "saved\n"
        assert {point["machine"] for point in bed.get("restore-points")["points"]} & {name} == set()
        assert len(bed.get("restore-points")["points"]) == 1
        assert agent_row(bed, name)["status"] == "gone"
        log = bed.must("log", "ls")
        assert "agent_revoke" in log and log.count("member_replace") == 1  # No other voter was demoted meanwhile.


def test_a_new_leader_continues_at_each_step(where):
    with hosts(where, 4, 3) as bed:
        bed.cli("members", "demote", 4, "--standby")
        name = database(bed)
        target = bed.masters[int(name[1:]) - 1]
        await_healthy(bed)
        number, seen = start(bed, name, "--yes"), []

        def next_step() -> dict | None:
            with contextlib.suppress(OSError):
                report = bed.get(f"operations/{number}")
                if report["status"] == "needs-confirmation":  # A killed master was slow to return.
                    bed.cli("operation", "resume", number, "--confirm", "--detach")
                return report if report.get("message") and report["message"] not in seen else None
            return None

        while not (report := until("the next step", next_step, pause=0.01))["finished"]:
            seen.append(report["message"])
            leader = bed.leading()
            kill(leader)
            leader.start()
        assert report["status"] == "succeeded"
        assert {"draining", "removing"} <= {message.split()[0] for message in seen}, seen
        until("three voters", lambda: list(roles(bed).values()) == ["voter"] * 3)
        assert int(target.name[1:]) not in roles(bed)
        assert bed.shell("db", "cat /data/row").stdout == "saved\n"


def test_a_host_that_dies_during_its_drain_needs_a_new_confirmation(where):
    with hosts(where, 1, 3) as bed:
        assert "not found" in bed.text("host", "remove", "none", status=1)
        assert "last voting master" in bed.text("host", "remove", "a1", "--yes", status=1)
        database(bed, "db", "--constraint", "node.hostname==a2")
        assert "no other machine can take volume db" in bed.text("host", "remove", "a2", "--yes", status=1)

        # A copy that cannot move keeps the removal in its drain.
        pinned = "--drain", "0s", "--constraint", "node.hostname==a3"
        bed.cli("run", "--name", "pinned", *QUICK, *pinned, "exec sleep 999")
        number = start(bed, "a3")
        await_report(bed, number, "waiting_for", "conclave why pinned")
        assert agent_row(bed, "a3")["move_volumes"]
        bed.cli("operation", "pause")
        assert not agent_row(bed, "a3").get("drained")
        bed.cli("operation", "resume", "--detach")
        await_report(bed, number, "waiting_for", "conclave why pinned")
        assert "a3 stays in the cluster" in bed.must("operation", "cancel")
        assert not agent_row(bed, "a3").get("drained") and len(bed.copies("pinned")) == 1

        # The volume cannot move while no machine is available, and then its host dies.
        bed.cli("down", "pinned")
        bed.cli("agent", "drain", "a1")
        bed.cli("agent", "drain", "a2")
        assert database(bed, "rows") == "a3"
        bed.cli("agent", "undrain", "a1")
        kill(bed.agents[0])
        number = start(bed, "a3")
        await_report(bed, number, "waiting_for", "volume rows")
        kill(bed.agents[2])
        report = await_report(bed, number, "status", "needs-confirmation")
        assert "loses volume rows (it has no backup)" in report["message"]
        assert agent_row(bed, "a3")["status"] != "gone"

        # It returns, so the confirmed loss does not happen.
        bed.agents[0].start()
        bed.agents[2].start()
        until("a3 is back", lambda: agent_row(bed, "a3").get("connected"))
        assert "a3 was removed" in bed.must("operation", "resume", "--confirm")
        assert bed.shell("rows", "cat /data/row").stdout == "saved\n"


def test_a_dead_hosts_volumes_are_restored_and_its_vote_is_removed(where):
    with hosts(where, 3, 3) as bed:
        name = database(bed)
        index = int(name[1:]) - 1
        other = str((index + 1) % 3 + 1)
        await_healthy(bed)
        assert "the failure of one more master" in bed.text("host", "remove", other, status=1)
        assert "would get its vote back" in bed.text("members", "demote", other, "--standby", status=1)
        bed.cli("backup", "setup", Directory(where / "storage").url, "--no-run")
        bed.cli("backup", "run")
        bed.shell("db", "echo later >/data/row")
        kill(bed.masters[index], bed.agents[index])

        until("the loss", lambda: "pass --restore" in bed.text("host", "remove", name, "--plan", status=ANY))
        until("no quorum", lambda: "too few healthy voters" in bed.text("host", "remove", other, "--plan", status=ANY))
        assert "writes to volume db since its backup" in bed.text("host", "remove", name, "--restore", status=1)
        stale = bed.api("POST", f"hosts/{name}/remove?confirm=1&question_crc=1", status=409)
        assert b"losses have changed" in stale.body and not bed.get("operations").get("operations")
        assert f"{name} was removed\n" in bed.must("host", "remove", name, "--restore", "--yes")
        assert bed.shell("db", "cat /data/row").stdout == "saved\n"
        assert index + 1 not in roles(bed)


def test_standbys_and_hosts_with_only_a_master(where):
    bed, run_dir = hosts(where, 4, 0), str(where / "run")
    bed.masters[2].arguments += ["--run-dir", run_dir]
    with bed:
        bed.cli("members", "demote", 4)
        assert roles(bed)[4] == "learner"
        bed.cli("members", "demote", 4, "--standby")
        assert roles(bed)[4] == "standby"
        await_healthy(bed)
        bed.cli("members", "demote", 1, "--standby")
        assert roles(bed) == {1: "standby", 2: "voter", 3: "voter", 4: "voter"}

        kill(bed.masters[1])
        until("master 2 is missed", lambda: bed.json("status", status=ANY)["tolerance"] == 0, pause=0.3)
        assert "master 2 was removed" in bed.must("host", "remove", bed.masters[1].host)
        until("the standby votes", lambda: roles(bed) == {1: "voter", 3: "voter", 4: "voter"})

        # Root's command on the removed host cannot learn the result.
        await_healthy(bed)
        as_root = {"CONCLAVE_RUN_DIR": run_dir, "CONCLAVE_TOKEN": "", "CONCLAVE_MASTERS": "", "CONCLAVE_CA": ""}
        assert "on another master" in bed.text("host", "remove", "m3", "--yes", status=1, timeout=60, **as_root)
        assert "master 3 was removed" in bed.must("operation", "show", "--follow")


def test_an_agent_belongs_to_the_master_that_advertises_its_host_name(where):
    bed = Testbed(where / "named", 3, 1, tls=True)
    name = bed.masters[2].host
    bed.agents[0].arguments[bed.agents[0].arguments.index("--hostname") + 1] = name
    with bed:
        await_healthy(bed)
        assert "remove master 3" in bed.must("host", "remove", name, "--yes")
        assert set(roles(bed)) == {1, 2}


def test_batches_finish_and_images_and_scheduled_snapshots_move(where):
    with hosts(where, 1, 2) as bed:
        bed.cli("agent", "drain", "a1")
        with tarfile.open(bed.where / "app.tar", "w") as archive:
            archive.add(bed.where / "layout", ".")
        bed.cli("image", "push", bed.where / "app.tar", "app:1")
        volumes = {"rows": {"x-backup": "* * * * *"}}
        db = {"image": bed.image, "command": "sleep 999", "stop_signal": "SIGKILL", "volumes": ["rows:/data"]}
        bed.up("shop", {"services": {"db": db | {"x-host": True, "x-drain": "0s"}}, "volumes": volumes})
        flag = bed.where / "finish"
        bed.cli("batch", "run", "--detach", "--no-requeue", "-u", "root", f"until test -e {flag}; do sleep 0.1; done")
        until("the batch runs", lambda: agent_row(bed, "a2")["running"] == 2)

        def scheduled() -> dict[str, str]:
            points = bed.get("restore-points")["points"]
            return {point["id"]: point["machine"] for point in points if point["cause"] == "schedule"}

        snapshots = until("a scheduled snapshot", scheduled, pause=0.5)
        assert set(snapshots.values()) == {"a2"}
        assert "no other machine can take" in bed.text("host", "remove", "a2", "--yes", status=1)
        bed.cli("agent", "undrain", "a1")
        number = start(bed, "a2")
        await_report(bed, number, "waiting_for", "to finish")
        flag.touch()
        assert "a2 was removed" in bed.must("operation", "show", "--follow")
        bed.cli("batch", "wait", 1)
        assert scheduled().items() >= dict.fromkeys(snapshots, "a1").items()
        assert [row["machines"] for row in bed.json("image", "ls")] == [["a1"]]


def test_a_host_path_and_a_frameworks_task_are_lost_only_after_a_confirmation(where):
    run_dir = where / "open-run"
    with Testbed(where / "open", 1, 2, images=True, master_flags=("--run-dir", str(run_dir))) as bed:
        as_root = {"CONCLAVE_SOCKET": str(next(run_dir.glob("*.sock")))}
        bed.cli("agent", "drain", "a1")
        (files := bed.where / "files").mkdir()
        db = {"image": bed.image, "command": "sleep 999", "stop_signal": "SIGKILL", "volumes": [f"{files}:/data"]}
        bed.up("files", {"services": {"db": db | {"x-host": True, "x-drain": "0s"}}})
        bed.shell("files-db", "echo saved >/data/row")
        for name in "plain", "ended", "read":
            (bed.where / name).mkdir()
        mounts = ("-v", f"{bed.where}/plain:/mnt", "-v", f"{bed.where}/read:/opt:ro", "-v", "/var/log:/var/log")
        bed.cli("run", "--name", "plain", "--image", bed.image, *mounts, "sleep 999")
        bed.cli("run", "--name", "ended", "--image", bed.image, "-v", f"{bed.where}/ended:/mnt", "sleep 999")
        bed.cli("stop", "ended")
        with Framework(bed.masters[0].host, "spark", user="root") as framework:
            framework.run("executor")
            bed.cli("agent", "undrain", "a1")
            question = bed.text("host", "remove", "a2", status=1, **as_root)
            assert f"the files in host path {files}" in question and "the running tasks of spark" in question
            assert not agent_row(bed, "a2").get("drained")
            plan = bed.text("host", "remove", "a2", "--plan", **as_root)
            paths = set(re.findall(r"the files in host path ([\w/.-]+\w)", plan))
            assert paths == {str(bed.where / name) for name in ("files", "plain", "ended")}

            report = bed.must("host", "remove", "a2", "--yes", **as_root)
            assert "a2 was removed, but services wait for its volumes" in report
            framework.update("executor", "TASK_KILLED", "TASK_LOST", "TASK_GONE_BY_OPERATOR")
        # The service must not start on an empty directory of another machine.
        assert not bed.copies("files-db") and (files / "row").read_text() == "saved\n"
        assert str(files) in bed.text("why", "files-db", status=ANY)


def test_a_failed_restore_halts_the_removal_until_it_is_resumed(where):
    with hosts(where, 1, 2) as bed:
        bed.cli("agent", "drain", "a1")
        database(bed)
        bed.cli("agent", "undrain", "a1")
        target = Directory(bed.where / "storage")
        bed.cli("backup", "setup", target.url, "--no-run")
        bed.cli("backup", "run")
        kill(bed.agents[1])
        target.stop()
        until("the loss", lambda: "pass --restore" in bed.text("host", "remove", "a2", "--plan", status=ANY))
        assert "restore of volume db has failed" in bed.text("host", "remove", "a2", "--restore", "--yes", status=2)
        assert "OPERATION_HALTED" in bed.text("status", "--json", status=ANY)
        target.start()
        assert "a2 was removed\n" in bed.must("operation", "resume")
        assert bed.shell("db", "cat /data/row").stdout == "saved\n"
