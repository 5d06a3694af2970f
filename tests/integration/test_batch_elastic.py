# SPDX-License-Identifier: Apache-2.0
"""Elastic batches, and limits that change while a batch runs, on one machine with users."""

import pathlib
import tempfile

import pytest
from marks import needs_root
from testbed import ANY, Testbed, isolate, until
from testbed.powered import Powered

pytestmark = needs_root
RESOURCES = "cpus:4;mem:1024;disk:1024;ports:[31000-31099]"
BATCHES = "/conclave/v1/batches"


@pytest.fixture(scope="module")
def cluster():
    where = isolate("batch_elastic")
    with Testbed(where / "c", resources=RESOURCES, tls=True, hosts=Powered) as made:
        for name in ("sbatch", "scontrol"):
            (where / name).symlink_to(made.program)
        made.user("ann", "run * as root")
        yield made


@pytest.fixture
def bed(cluster):
    yield cluster
    for one in active(cluster):
        cluster.api("POST", f"{BATCHES}/{one['number']}/cancel")
    until("all batches have ended", lambda: not active(cluster))


@pytest.fixture
def home(bed):
    return pathlib.Path(tempfile.mkdtemp(dir=bed.where.parent))


def active(bed) -> list:
    return bed.get(f"{BATCHES}?state=active")["batches"]


def batch(bed, number: str) -> dict:
    return bed.get(f"{BATCHES}/{number}")


def submit(bed, *words, **options) -> str:
    return bed.must("batch", "run", "-d", *words, **options).strip()


def slurm(bed, home, name, *words, **options):
    return bed.cli(*words, program=bed.where.parent / name, cwd=home, **options)


def test_an_elastic_task_gets_its_notice_and_yields_to_a_heavier_role(bed, home):
    bed.cli("role", "set", "lab", "--elastic", "on")
    bed.cli("role", "set", "shop", "--weight", 3)
    assert "elastic by default" in bed.must("role", "show", "lab")
    worker = (
        f"trap 'touch {home}/notice$CONCLAVE_INDEX; until [ -e {home}/leave ]; do sleep 0.1; done; exit 1' TERM; "
        f"touch {home}/up$CONCLAVE_INDEX; sleep 1000 & wait"
    )
    lab = submit(bed, "--role", "lab", "--array", "1-4", "--cpus", 1, "--grace", "5m", worker)
    until("the machine is full", lambda: len(list(home.glob("up*"))) == 4)
    shop = submit(bed, "--role", "shop", "--array", "1-9", "--cpus", 1, "sleep", 1000)
    try:
        until("three tasks have their notice", lambda: len(list(home.glob("notice*"))) == 3)
        tasks = bed.get(f"{BATCHES}/{lab}/tasks")["tasks"]
        noticed = {f"notice{task['index']}" for task in tasks if task.get("notice") == "eviction"}
        assert noticed == {path.name for path in home.glob("notice*")}
        assert bed.get(f"{BATCHES}/{shop}/why")["kind"] == "reclaiming"
    finally:
        (home / "leave").touch()
    until("the shares follow the weights", lambda: batch(bed, shop)["running"] == 3)
    after = batch(bed, lab)
    assert (after["elastic"], after["running"], after["attempts"]["evicted"], after["failed"]) == (True, 1, 3, 0)
    assert "is elastic" in bed.must("batch", "why", lab)
    assert bed.must("events", "-n", 200).count("another role needs its fair share") == 3
    bed.cli("role", "reset", "lab")
    assert "elastic" not in batch(bed, submit(bed, "--role", "lab", "--hold", "true"))


def test_the_owner_of_a_task_learns_of_a_drain(bed):
    number = submit(bed, "--elastic", "--no-requeue", "sleep", 1000)
    until("the task runs", lambda: batch(bed, number)["running"])
    assert "notice" not in active(bed)[0]
    machine = bed.get(f"{BATCHES}/{number}/tasks/1")["machine"]
    bed.cli("agent", "drain", machine)
    try:
        assert active(bed)[0]["notice"] == "drain"
    finally:
        bed.cli("agent", "undrain", machine)


def test_a_new_time_limit_reaches_a_running_task_also_after_its_agent_was_away(bed, home):
    extended = submit(bed, "--time", "1h", "--key", "long", f"touch {home}/up; exec sleep 1000")
    until("the task runs", (home / "up").exists)
    refused = bed.text("batch", "update", extended, "--time", "2h", user="ann", status=ANY)
    assert "requires the operate permission" in refused
    bed.cli("batch", "update", extended, "--time", "none")
    assert "time_limit_ms" not in batch(bed, extended)
    until("the agent has saved the limit", lambda: list(bed.where.rglob("time-limit")))
    assert submit(bed, "--time", "1h", "--key", "long", f"touch {home}/up; exec sleep 1000") == extended
    bed.hosts.kill_agent()
    until("the agent is away", lambda: not bed.get("agents")["agents"][0].get("connected"))
    bed.cli("batch", "update", extended, "--time", "1s", user="ann")
    assert "is not connected" in bed.text("batch", "update", extended, "--time", "1h", status=1)
    bed.hosts.start_agent()
    until("the task has ended", lambda: batch(bed, extended)["ended"])
    assert batch(bed, extended)["failures"][0]["cause"] == "time limit"


def test_scontrol_changes_the_time_limit_and_the_throttle(bed, home):
    (home / "job.sh").write_text("#!/bin/sh\n#SBATCH --time=10 --mem=50M --array=1-9%1 -o /dev/null\nexec sleep 1000\n")
    job = slurm(bed, home, "sbatch", "--parsable", "job.sh", user="ann").stdout.strip()
    until("one task runs", lambda: batch(bed, job)["running"] == 1)

    def update(*words, **options) -> str:
        return slurm(bed, home, "scontrol", "update", *words, **options).stderr

    update(f"JobId={job}", "ArrayTaskThrottle=3", "TimeLimit=9:00", user="ann")
    until("three tasks run", lambda: batch(bed, job)["running"] == 3)
    assert "operate permission" in update(f"jobid={job}", "TimeLimit=+1", user="ann", status=1)
    update(f"jobid={job}", "TimeLimit+=1:00:00")
    update("job", job, "timelimit=-4", user="ann")
    assert "TimeLimit=01:05:00" in slurm(bed, home, "scontrol", "show", "job", job).stdout
    assert "not smaller" in update(f"jobid={job}", "TimeLimit-=65", status=1)
    assert "nothing was done" in update(f"jobid={job}", "TimeLimit=5", "Partition=x", status=1)
    assert "individual array tasks" in update(f"jobid={job}_2", "TimeLimit=5", status=1)
    assert "Invalid job id" in update("jobid=999", "TimeLimit=5", status=1)
    assert batch(bed, job)["time_limit_ms"] == 65 * 60000
