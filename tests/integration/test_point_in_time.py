# SPDX-License-Identifier: Apache-2.0
"""Recovery to a position of the log, after a command that crashes apply and after an operator's mistake."""

import contextlib
import json
import os
import re
import shlex

import pytest
from cluster import Cluster, request, wait_until
from marks import needs_root
from run_cli import run_cli
from task_processes import task_processes

pytestmark = needs_root

WAIT_S = 90
POISON = "applied-by-nobody"  # tests/mutants/program.c


@pytest.fixture(name="c")
def unstarted_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = Cluster(tmp_path / "c", masters=3, agents=1)
    yield cluster
    print(cluster.tails())
    cluster.stop()


def do(c: Cluster, *words, status: int = 0):
    return c.conclave(*words, status=status, timeout=WAIT_S)


def serve(c: Cluster, name: str, *flags: str) -> None:
    do(c, "run", "--name", name, *flags, "exec sleep 4711")
    wait_until(f"{name} has a process", WAIT_S, lambda: name in processes(c))


def processes(c: Cluster) -> dict:
    return {task.split(".")[0]: pid for task, pid in task_processes(c.where).items()}


def position(c: Cluster) -> int:
    return json.loads(request(c.leading().host, "GET", "/conclave/v1/read")[2])["index"]


def restore(c: Cluster, file: str) -> None:
    for master in c.masters:
        master.kill()
        master.reap()
    peers = ",".join(f"{master.name[1:]}={master.host}" for master in c.masters)
    directories = [f"{master.name[1:]}={master.dir}" for master in c.masters]
    program = c.masters[0].arguments[0]
    run_cli("snapshot", "restore", file, "--set-aside", "--peers", peers, *directories, program=program)
    for master in c.masters:
        master.start()
    c.ready(WAIT_S)


def majority_on_hold(c: Cluster) -> list:
    """Restarts crashed masters as systemd would. Returns the masters on hold with their alarms, once there are two."""
    for master in c.masters:
        if not master.alive():
            master.start()
    held = [(master, alarm) for master in c.masters for alarm in c.status(master).get("alarms", [])]
    held = [(master, alarm) for master, alarm in held if alarm["code"] == "HOLD"]
    return held if len(held) > 1 else []


def test_the_binary_that_crashes_in_apply_restores_the_cluster(c, monkeypatch):
    mutant = os.environ["CONCLAVE_MUTANT_BIN"]
    monkeypatch.setenv("CONCLAVE_MUTANT", "apply-aborts")
    for master in c.masters:
        master.arguments[0] = mutant
    c.start()
    c.ready(WAIT_S)
    serve(c, "web")
    do(c, "batch", "run", "true")  # listing this command replays the log
    before = processes(c)["web"]
    call = {"type": "SUBSCRIBE", "subscribe": {"framework_info": {"user": "root", "name": POISON}}}
    with contextlib.suppress(OSError):
        request(c.leading().host, "POST", "/api/v1/scheduler", json.dumps(call), timeout=WAIT_S)
    master, alarm = wait_until("a majority is on hold", WAIT_S, lambda: majority_on_hold(c), 0.1)[0]

    show, save = (
        shlex.split(line.replace("DIR", str(master.dir)))[1:] for line in re.findall("`(.*?)`", alarm["next"])
    )
    assert "docs/RECOVERY.md" in alarm["next"]
    assert POISON in run_cli(*show, program=mutant).stdout
    assert show[2] in run_cli("log", "ls", "--data-dir", master.dir, program=mutant).stdout
    saved = run_cli(*save, program=mutant).stdout
    assert "No running task is affected" in saved
    assert f"crashes when it applies log command {show[2]}" in saved
    master.kill()
    master.reap()
    for words in ("snapshot", "save", "all"), ("recover", "plan", "--out", "plan"), ("state", "show"):
        assert f"--index {save[-1]} " in run_cli(*words, "--data-dir", master.dir, program=mutant, status=4).stderr

    restore(c, "FILE")
    serve(c, "afterwards")
    assert processes(c)["web"] == before


def test_a_restore_undoes_a_mistake_and_has_the_listed_effects(c, tmp_path):
    c.start()
    c.ready(WAIT_S)
    (tmp_path / "single.yaml").write_text("services: {single: {command: sleep 4711, x-exclusive: true}}")
    do(c, "up", "single.yaml")
    serve(c, "kept")
    serve(c, "removed", "-e", "GREETING=it's $5")
    serve(c, "db", "-v", "rows:/mnt")
    definition, moment = do(c, "inspect", "removed").stdout, position(c)
    do(c, "down", "removed", "db")
    do(c, "volume", "rm", "rows")
    serve(c, "later")
    before = processes(c)

    assert do(c, "inspect", "--index", moment, "removed").stdout == definition
    assert "did not exist" in do(c, "inspect", "--index", moment, "later", status=1).stderr
    for outside in "30d", moment + 10**6:
        do(c, "snapshot", "save", "earlier", "--index", outside, status=1)
    assert not (tmp_path / "earlier").exists()
    saved = json.loads(do(c, "snapshot", "save", "earlier", "--index", moment, "-o", "json").stdout)
    assert saved["hash"] in do(c, "state", "show", "--index", moment).stdout
    dropped = saved["dropped"]
    effects = {task["id"].split(".")[0]: task["effect"] for task in dropped["tasks"]}
    assert effects == {"single": "restarted", "later": "killed", "removed": "ended", "db": "ended"}
    assert [volume["name"] for volume in dropped["deleted_volumes"]] == ["rows"]
    assert "Service removed was removed." in [change["text"] for change in dropped["changes"]]
    assert "incomplete" not in dropped
    assert "started later:\n  later.1.1 on a1" in do(c, "snapshot", "save", "again", "--index", moment).stdout

    restore(c, "earlier")
    wait_until("the volume is reported", WAIT_S, lambda: re.search("missing|broken", do(c, "volume", "ls").stdout), 0.2)
    wait_until("the earlier services run", WAIT_S, lambda: processes(c).keys() - {"single"} == {"kept", "removed"})
    assert processes(c)["kept"] == before["kept"]


def test_a_position_can_be_inside_an_entry(c):
    c.start()
    c.ready(WAIT_S)
    serve(c, "many", "--count", "12", "--cpus", "0.1")
    for node in c.masters:
        node.kill()
        node.reap()
    listings = {m.dir: json.loads(do(c, "log", "ls", "--data-dir", m.dir, "-o", "json").stdout) for m in c.masters}
    directory = max(listings, key=lambda one: len(listings[one]))
    commands = [row["position"] for row in listings[directory] if "wall" in row]
    second = next(i for i, one in enumerate(commands) if one.endswith(".1"))
    saved = do(c, "snapshot", "save", "part", "--data-dir", directory, "--index", commands[second - 1], "-o", "json")
    assert json.loads(saved.stdout)["dropped"]["commands"] == len(commands) - second
    assert "incomplete" not in json.loads(saved.stdout)["dropped"]
    restore(c, "part")
    serve(c, "afterwards")
