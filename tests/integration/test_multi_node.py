# SPDX-License-Identifier: Apache-2.0
"""Slurm jobs on two machines. tests/slurm/two_nodes.py compares the options of srun with Slurm's."""

import subprocess
import sys

import pytest
from marks import needs_root
from multi_node_site import multi_node_site
from testbed import until

pytestmark = needs_root
AWAIT = 'await() { for file; do until [ -e "$file" ]; do sleep 0.05; done; done; }; export -f await\n'
SECOND = "second=$(scontrol show hostnames | tail -1)\n"


@pytest.fixture(scope="module")
def cluster():
    with multi_node_site("multi_node", masters=3) as made:
        yield made


@pytest.fixture
def bed(cluster):
    return cluster[0]


@pytest.fixture
def site(cluster):
    cluster[1].home_renew()
    yield cluster[1]
    for number in cluster[1].out("squeue -ho %i").split():
        cluster[1].run(f"scancel {number}", status=None)
    until("all jobs have ended", lambda: not cluster[1].out("squeue -h"))


def script(site, body: str, options: str = "") -> None:
    site.write("job.sh", f"#!/bin/bash\n#SBATCH --nodes=2 --mem=200M -o out {options}\n{AWAIT}{SECOND}{body}\n")


def start(site, body: str, options: str = "") -> str:
    script(site, body, options)
    return site.out("sbatch --parsable job.sh")


def state_await(site, number: str, wanted: str) -> None:
    until(f"the job is {wanted}", lambda: site.out(f"sacct -nPj {number} -o state") == wanted)


def test_the_script_runs_once_and_its_steps_run_in_each_member(site):
    inside = "$(hostname) $(id -un) $(cat /proc/self/cgroup | cksum | tr -d ' ') $MESOS_SANDBOX"
    body = f"""echo {inside} >>script
echo $SLURM_TASKS_PER_NODE ${{RANK-none}} ${{SRUN_JOB_KEY-none}} $SLURM_JOB_NODELIST
srun -o 'task-%t' sh -c "echo {inside.replace("$", chr(92) + "$")}"
seq 100000 | srun -l -n2 wc -l | sort
srun -N1 -n1 -w $second sh -c 'hostname; exit 3' 2>errors"""
    script(site, body, "--ntasks=3")
    site.write("out", "from an earlier job\n")
    (site.home / "out").chmod(0o666)
    done = site.run("conclave batch run --user nobody job.sh", status=1)
    assert "exit status 3" in done.stdout + done.stderr
    [first], [remote] = site.lines("script"), site.lines("task-2")
    assert site.lines("task-0") == site.lines("task-1") == [first]
    (host, user, *own), (other, other_user, *others) = first.split(), remote.split()
    assert {host, other} == {"a1", "a2"} and user == other_user == "nobody"
    assert f"/{other}/" in others[1] and own[0] != others[0]
    assert site.lines("out") == [f"2,1 none none {host},{other}", "0: 100000", "1: 100000", other]
    assert site.lines("errors") == [f"srun: error: {other}: task 0: Exited with exit code 3"]


def test_a_job_is_requeued_if_another_process_has_its_port(site):
    hold = "import socket; held = [socket.create_server(('', p)) for p in range(31000, 31100)]; print(); input()"
    line = ["ip", "netns", "exec", "a2", sys.executable, "-uc", hold]
    with subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        number = start(site, "echo $SLURM_RESTART_COUNT >>runs; srun true")
        until("a second attempt", lambda: "Restarts=0" not in site.out(f"scontrol show job {number}"))
        holder.communicate(b"\n")
    state_await(site, number, "COMPLETED")
    [restarts] = site.lines("runs")
    assert int(restarts) > 0


def test_a_job_spans_machines_only_by_its_role_or_its_size(site):
    script(site, "srun hostname | sort -u | wc -l")

    def submit(options: str) -> tuple[list[str], str]:
        notes = site.run(f"CONCLAVE_ROLE=lab/ann sbatch --wait {options} job.sh").stderr
        return site.lines("out"), notes

    alone = site.run("srun --nodes=2 --mem=100M hostname")
    assert sorted(alone.stdout.split()) == ["a1", "a2"] and "index" not in alone.stderr
    hosts, notes = submit("")
    assert hosts == ["1"] and "conclave role set 'lab/ann' --multi-node on" in notes
    site.run("conclave role set lab --multi-node on")
    assert submit("")[0] == ["2"]
    hosts, notes = submit("--array=1")
    assert hosts == ["1"] and "an array cannot span machines" in notes
    site.run("conclave role reset lab")
    hosts, notes = submit("--cpus-per-task=3")
    assert hosts == ["2"] and "fits on no single machine" in notes


def test_signals_reach_a_step_and_it_ends_with_srun(site):
    body = """srun -N1 -n1 -w $second bash -c 'trap "touch caught" USR1
    exec 9>lock; flock 9; setsid sleep 1000 & touch started; while :; do sleep 0.05; done' &
await started; kill -USR1 $!; await caught; flock -n lock true || touch held; kill -KILL $!; flock lock true
srun bash -c 'trap "sleep 0.3; touch stopped$SLURM_PROCID; exit" TERM; touch ready$SLURM_PROCID; sleep 1000 & wait'"""
    number = start(site, body)
    until("the next step has started", lambda: len(list(site.home.glob("ready?"))) == 2)
    assert (site.home / "held").exists()  # The lock was released only when all processes of the step had ended.
    assert sorted(site.out(f"squeue -hj {number} -o %N").split(",")) == ["a1", "a2"]
    site.run(f"scancel {number}")
    state_await(site, number, "CANCELLED")
    assert len(list(site.home.glob("stopped?"))) == 2


def test_steps_need_the_key_of_the_job_but_no_leader(bed, site):
    body = """echo $CONCLAVE_PEERS >peers
srun bash -c 'touch ready$SLURM_PROCID; await go; echo survived' && srun echo started && touch done"""
    number = start(site, body)
    until("the step has started", lambda: len(list(site.home.glob("ready?"))) == 2)
    stranger = f"openssl s_client -brief -psk {'00' * 32} -psk_identity 'attempt 1 member 1' -connect"
    assert "alert" in site.run(f"{stranger} {site.lines('peers')[0].split(',')[1]}", status=1).stderr
    leader = bed.leading()
    killed = [leader, next(master for master in bed.masters if master is not leader)]
    for master in killed:
        master.kill()
        master.reap()
    site.write("go", "")
    until("both steps have ended", (site.home / "done").exists)
    for master in killed:
        master.start()
    bed.leading()
    state_await(site, number, "COMPLETED")
    assert site.lines("out") == ["survived"] * 2 + ["started"] * 2


def test_a_task_on_another_node_requeues_the_whole_job(site):
    body = """echo attempt ${SLURM_RESTART_COUNT-0}
[ "$SLURM_RESTART_COUNT" ] || srun -N1 -n1 -w $second sh -c 'scontrol requeue $SLURM_JOB_ID; sleep 1000' 2>/dev/null
srun true"""
    state_await(site, start(site, body, "--open-mode=append"), "COMPLETED")
    assert [line for line in site.lines("out") if "attempt" in line] == ["attempt 0", "attempt 1"]


def test_the_node_list_has_addresses_if_names_do_not_resolve(bed, site):
    script(site, "srun -N1 -n1 -w $second sh -c 'echo $SLURMD_NODENAME $(hostname)'")
    bed.hosts.names_publish(False)
    try:
        site.run("sbatch --wait job.sh")
    finally:
        bed.hosts.names_publish(True)
    address, name = site.lines("out")[0].split()
    assert bed.machine(name).host == address


def test_in_a_gang_the_named_member_runs_the_step(bed, site):
    body = """echo script >>all
srun -N1 -n1 -w $second sh -c 'echo $CONCLAVE_RANK $SLURM_PROCID' >>by-address
srun -N1 -n1 -w a2 hostname >>by-name"""
    script(site, body)
    site.run("conclave batch run --gang 2 --max-per-machine 1 job.sh")
    assert [site.lines(name) for name in ("all", "by-address", "by-name")] == [["script"] * 2, ["1 0"], ["a2"]]
    for value in "$(hostname)", '"$head"':
        script(site, f"head=$(hostname -s)\nsrun -N1 -n1 -w {value} echo step >>once")
        site.run("conclave batch run --gang 2 --max-per-machine 1 job.sh")
    assert site.lines("once") == ["step"] * 2
    site.write("one.sh", "#!/bin/sh\n#SBATCH --mem=100M -o one\nsrun -w elsewhere echo ran\n")
    site.run("sbatch --wait one.sh")
    assert site.lines("one") == ["ran"]
