# SPDX-License-Identifier: Apache-2.0
"""Fair sharing between users, jobs that must not start twice, and CPU binding, on one machine that can lose power."""

import os
import pathlib
import tempfile

import pytest
from marks import needs_root
from testbed import ANY, Testbed, isolate, until
from testbed.powered import Powered

pytestmark = needs_root
RESOURCES = "cpus:2;mem:1024;disk:1024;ports:[31000-31099];license:1"
CPUS = len(os.sched_getaffinity(0))
needs_two_cpus = pytest.mark.skipif(CPUS < 2, reason="binding is invisible on one CPU")


@pytest.fixture(scope="module")
def cluster():
    where = isolate("batch_queues")
    with Testbed(where / "c", resources=RESOURCES, tls=True, images=True, hosts=Powered) as made:
        for name in ("sbatch", "sacct", "scontrol"):
            (where / name).symlink_to(made.program)
        yield made


@pytest.fixture
def bed(cluster):
    yield cluster
    for batch in active(cluster):
        cluster.api("POST", f"/conclave/v1/batches/{batch['number']}/cancel")
    until("all batches have ended", lambda: not active(cluster))


@pytest.fixture
def home(bed):
    return pathlib.Path(tempfile.mkdtemp(dir=bed.where.parent))


def active(bed) -> list:
    return bed.get("/conclave/v1/batches?state=active&limit=1000")["batches"]


def slurm(bed, home, name, *words, **options):
    return bed.cli(*words, program=bed.where.parent / name, cwd=home, **options)


def job_start(bed, home, name: str, directives: str, *options) -> str:
    """Each start of the job adds a line to the file `name`."""
    header = f"#!/bin/sh\n#SBATCH --mem=100M -o {name} --open-mode=append {directives}\n"
    (home / "job.sh").write_text(header + "echo started\nexec sleep 1000\n")
    number = slurm(bed, home, "sbatch", "--parsable", *options, "job.sh").stdout.strip()
    until("the job has started", lambda: lines(home / name))
    return number


def job_state(bed, home, number: str) -> str:
    return slurm(bed, home, "sacct", "-nPj", number, "-o", "state").stdout.strip()


def lines(path: pathlib.Path) -> list:
    return path.read_text().splitlines() if path.exists() else []


def submit(bed, *words, **options) -> str:
    return bed.must("batch", "run", "-d", *words, **options).strip()


def test_a_colleague_gets_the_next_free_slot(bed, home):
    for name in ("ann", "bob"):
        bed.user(name, "admin")
    wait = f"echo ann >>{home}/order; until [ -e {home}/go$CONCLAVE_INDEX ]; do sleep 0.1; done"
    submit(bed, "--array", "1-2000", "--cpus", 1, wait, user="ann")
    until("the machine is full", lambda: len(lines(home / "order")) == 2)
    submit(bed, "--cpus", 1, f"echo later >>{home}/order", user="ann")
    single = submit(bed, "--cpus", 1, f"echo bob >>{home}/order", user="bob")
    why = bed.must("batch", "why", single)
    (home / "go1").touch()
    assert until("the slot is taken", lambda: lines(home / "order")[2:])[0] == "bob"
    assert until("the slot is taken again", lambda: lines(home / "order")[3:]) == ["ann"]
    assert "is older" not in why


def test_sbatch_takes_its_role_from_the_environment(bed, home):
    slurm(bed, home, "sbatch", "--wrap", "sleep 1000", CONCLAVE_ROLE="lab")
    assert [batch["role"] for batch in active(bed)] == ["lab"]


def power_cycle(bed):
    bed.hosts.power_cut()
    bed.hosts.power_on()


def drain(bed):
    bed.cli("agent", "drain", "--within", "1s", "a1", status=ANY)
    until("the tasks are evicted", lambda: not any(batch["running"] for batch in active(bed)))
    bed.cli("agent", "undrain", "a1")


def preempt(bed):
    bed.cli("batch", "run", "--priority", 1, "--cpus", 2, "true")


@pytest.mark.parametrize(("fault", "state"), [(power_cycle, "NODE_FAIL"), (drain, "NODE_FAIL"), (preempt, "PREEMPTED")])
def test_an_interrupted_job_runs_again_unless_it_has_no_requeue(bed, home, fault, state):
    once = job_start(bed, home, "once", "--no-requeue")
    job_start(bed, home, "again", "--no-requeue", "--requeue")
    fault(bed)
    until("the requeued job has appended to its output", lambda: lines(home / "again") == ["started"] * 2)
    until(f"the job is {state}", lambda: job_state(bed, home, once) == state)
    assert "disabled" in slurm(bed, home, "scontrol", "requeue", once, status=1).stderr
    assert lines(home / "once") == ["started"]


def test_explicit_retries_override_the_script(bed, home):
    (home / "job.sh").write_text("#!/bin/sh\n#SBATCH --mem=100M --no-requeue\n[ $CONCLAVE_ATTEMPT = 2 ]\n")
    assert "--retries overrides" in bed.text("batch", "run", "--retries", 1, "job.sh", cwd=home)
    assert "cannot have retries" in bed.text("batch", "run", "--retries", 1, "--no-requeue", "true", status=ANY)
    bed.cli("batch", "run", "--name", "manual", "job.sh", cwd=home, status=1)
    assert "--no-requeue" in bed.cli("batch", "retry", "manual").stderr
    bed.cli("batch", "wait", "manual")


def test_blocked_batches_of_a_higher_priority_hold_up_no_other(bed):
    for i in range(20):
        resources = {"reservations": {"x-resources": f"cpus:0.1;mem:{32 + i};license:1"}}
        task = {"command": "exec sleep 1000", "user": "root", "deploy": {"resources": resources}}
        bed.api("POST", "batches", {"task": task, "priority": 5}, status=200)
    until("the license is taken", lambda: any(batch["running"] for batch in active(bed)))
    bed.cli("batch", "run", "true")


def output(bed, number: str) -> str:
    return until("output", lambda: bed.cli("batch", "logs", number, status=ANY).stdout.split())[-1]


@needs_two_cpus
def test_the_note_names_the_setting_that_binds_a_job(bed, home):
    (home / "job.sh").write_text('#!/bin/sh\n#SBATCH -c 1 --mem=100M -o out\necho "$(nproc)"\nsrun nproc\n')
    assert "conclave role set '*' --cpu-binding on" in slurm(bed, home, "sbatch", "-W", "job.sh").stderr
    assert lines(home / "out") == [str(CPUS)] * 2
    assert "on or off" in bed.text("role", "set", "*", "--cpu-binding", "maybe", status=ANY)
    bed.cli("role", "set", "*", "--cpu-binding", "on")
    assert "CPU binding is on" in bed.must("role", "show", "*")
    assert "cpu-binding" not in slurm(bed, home, "sbatch", "-W", "job.sh").stderr
    assert lines(home / "out") == ["1"] * 2
    assert output(bed, submit(bed, "--cpus", 1.5, "nproc")) == "2"
    bed.cli("role", "reset", "*")
    assert output(bed, submit(bed, "--cpus", 1, "nproc")) == str(CPUS)


@needs_two_cpus
def test_bound_tasks_get_different_cpus_across_an_agent_restart(bed):
    bed.cli("role", "set", "lab", "--cpu-binding", "on")
    words = "--role", "lab/child", "--cpus", 1, "--set", "stop_grace_period=1s"
    command = "sh", "-c", "grep Cpus_allowed_list /proc/self/status; exec sleep 1000"
    plain = submit(bed, *words, *command)
    first = output(bed, plain)
    bed.hosts.kill_agent()
    bed.hosts.start_agent()
    second = output(bed, submit(bed, *words, "--image", bed.image, *command))
    assert first.isdigit() and second.isdigit() and first != second
    bed.cli("batch", "cancel", plain)
    assert output(bed, submit(bed, *words, *command)) == first
