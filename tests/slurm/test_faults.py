# SPDX-License-Identifier: Apache-2.0
"""What happens to a Slurm job on two machines if it loses a member, fails, reaches its time limit or has an image."""

import os
import shutil

import pytest
from multi_node_site import multi_node_site
from testbed import until

# The first attempt waits in a step, and would print "continued" if that step returned.
SCRIPT = """#!/bin/bash
#SBATCH --nodes=2 --mem=200M -o out --open-mode=append
echo attempt ${SLURM_RESTART_COUNT-0}
srun bash -c 'hostname >host$SLURM_PROCID; [ "$SLURM_RESTART_COUNT" ] || exec sleep 1000' 2>/dev/null || echo continued
"""


@pytest.fixture(scope="module")
def cluster():
    with multi_node_site("multi_node_faults", master_flags=("--agent-timeout-ms", "10000"), images=True) as made:
        yield made


@pytest.fixture
def bed(cluster):
    return cluster[0]


@pytest.fixture
def site(cluster):
    cluster[1].home_renew()
    cluster[1].write("job.sh", SCRIPT)
    return cluster[1]


def start(site, options: str = "") -> str:
    number = site.out(f"sbatch --parsable {options} job.sh")
    until("the step runs on both machines", lambda: site.lines("host0") and site.lines("host1"))
    return number


def state_await(site, number: str, wanted: str) -> None:
    until(f"the job is {wanted}", lambda: site.out(f"sacct -nPj {number} -o state") == wanted, 240, 0.5)


@pytest.mark.parametrize("member", [0, 1])
@pytest.mark.parametrize("requeues", [True, False])
def test_a_power_cut_ends_or_requeues_the_whole_job(bed, site, member, requeues):
    number = start(site, "" if requeues else "--no-requeue")
    lost = bed.machine(site.lines(f"host{member}")[0])
    bed.hosts.power_cut(lost)
    try:
        state_await(site, number, "PENDING" if requeues else "NODE_FAIL")
    finally:
        bed.hosts.power_on(lost)
    state_await(site, number, "COMPLETED" if requeues else "NODE_FAIL")
    assert [line for line in site.lines("out") if line != "Terminated"] == ["attempt 0", "attempt 1"][: 1 + requeues]


def test_a_drain_requeues_the_whole_job(bed, site):
    number = start(site)
    drained = site.lines("host1")[0]
    bed.cli("agent", "drain", "--within", "1s", drained)
    try:
        state_await(site, number, "PENDING")
    finally:
        bed.cli("agent", "undrain", drained)
    state_await(site, number, "COMPLETED")


def test_a_step_survives_a_restart_of_its_agent(bed, site):
    site.write("job.sh", SCRIPT.replace("exec sleep 1000", "until [ -e go ]; do sleep 0.1; done"))
    number = start(site)
    for agent in bed.agents:
        agent.kill()
        agent.reap()
        agent.start()
    site.write("go", "")
    state_await(site, number, "COMPLETED")
    assert site.lines("out") == ["attempt 0"]


def test_a_failed_job_runs_again_on_all_its_machines(site):
    site.write("job.sh", SCRIPT.replace("exec sleep 1000", "true") + '[ "$SLURM_RESTART_COUNT" = 2 ]\n')
    site.run("conclave batch run --name again --retries 1 job.sh", status=1)
    site.run("conclave batch retry again && conclave batch wait again")
    assert site.lines("out") == ["attempt 0", "attempt 1", "attempt 2"]


def test_the_time_limit_and_its_warning_reach_all_machines(site):
    warned = 'trap "hostname >>warned" USR1; while :; do sleep 0.1; done'
    site.write("job.sh", SCRIPT.replace("exec sleep 1000", f"{{ {warned}; }}"))
    state_await(site, start(site, "--time=1 --signal=USR1@40"), "TIMEOUT")
    assert sorted(site.lines("warned")) == ["a1", "a2"]


def test_steps_run_in_the_container_of_their_member(bed, site):
    """The BusyBox image gets the program and its libraries from the host."""
    shutil.copy(bed.program, site.home / "conclave")
    mounts = [f"{site.home}:/data", f"{site.home}/conclave:/usr/local/bin/conclave:ro"]
    libraries = "/lib/x86_64-linux-gnu", "/lib64/ld-linux-x86-64.so.2"
    mounts += [f"{os.path.realpath(path)}:{path}:ro" for path in libraries]
    body = "srun sh -c '[ ! -e /etc/debian_version ] && echo $CONCLAVE_RANK'"
    site.write("job.sh", f"#!/bin/sh\n#SBATCH --nodes=2 --cpus-per-task=3 --mem=200M -o /data/out\n{body}\n")
    site.run(f"conclave batch run --image {bed.image} --user root -v {' -v '.join(mounts)} job.sh")
    assert sorted(site.lines("out")) == ["0", "1"]
