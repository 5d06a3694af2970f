# SPDX-License-Identifier: Apache-2.0
"""The peers of batch.py. Each is a context that yields a function, which runs the tasks and counts their successes.

None of them keeps output or sets a task apart. Slurm has one controller and three slurmd, no accounting, and schedules
at every event. HyperQueue is its package of PyPI: a server without a journal and three workers, all in one process."""

import contextlib
import os
import pathlib
import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator

import unpacked
from cluster import wait_until
from machine import TOP
from peer import Members

Runner = Callable[[], int]
SHARES = (86, 85, 85)  # the slots of each machine
COMMAND = ("/bin/true", "a", "b")  # With arguments, nobody takes it for a line of the shell.
PATIENCE = 3600
HYPERQUEUE = "0.27.0"
HYPERQUEUE_HOME = TOP / "build" / f"hyperqueue-{HYPERQUEUE}"

# The description of the tasks is made before the clock starts.
HYPERQUEUE_CLIENT = f"""
import os, sys
from hyperqueue import Job, LocalCluster
from hyperqueue.cluster import WorkerConfig
answers = open(os.dup(1), "w")
os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
cluster, job = LocalCluster(os.getcwd()), Job()
for slots in {SHARES}:
    cluster.start_worker(WorkerConfig(cores=slots))
for _ in range(int(sys.argv[1])):
    job.program({list(COMMAND)}, stdout=None, stderr=None)
client = cluster.client()
print("ready", file=answers, flush=True)
input()
print(len(job.tasks) if client.wait_for_jobs([client.submit(job)]) else 0, file=answers, flush=True)
"""


def output(*words: object, **how) -> str:
    return subprocess.check_output([str(word) for word in words], text=True, timeout=PATIENCE, **how)


@contextlib.contextmanager
def xargs(_where: pathlib.Path, tasks: int) -> Iterator[Runner]:
    def run_all() -> int:
        output("xargs", "-n1", f"-P{sum(SHARES)}", *COMMAND[:2], input="b\n" * tasks)  # It fails if any task does.
        return tasks

    yield run_all


def install_hyperqueue() -> None:
    if not any(HYPERQUEUE_HOME.glob("lib/*/site-packages/hyperqueue")):
        output(sys.executable, "-m", "venv", HYPERQUEUE_HOME)
        output(HYPERQUEUE_HOME / "bin/pip", "install", f"hyperqueue=={HYPERQUEUE}")


@contextlib.contextmanager
def hyperqueue(where: pathlib.Path, tasks: int) -> Iterator[Runner]:
    words = [str(HYPERQUEUE_HOME / "bin/python"), "-c", HYPERQUEUE_CLIENT, str(tasks)]
    quiet = {"RUST_LOG": "error", "TQDM_DISABLE": "1"}
    with subprocess.Popen(words, cwd=where, env=quiet, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        orders, answers = client.stdin, client.stdout
        assert orders and answers

        def run_all() -> int:
            os.write(orders.fileno(), b"\n")
            return int(answers.readline() or 0)

        try:
            answers.readline()
            yield run_all
        finally:
            client.kill()


def slurm_settings(home: str, more: dict[str, object]) -> str:
    host = socket.gethostname().split(".")[0]
    settings = {
        "ClusterName": "peer",
        "SlurmctldHost": f"{host}(127.0.0.1)",
        "AuthInfo": f"socket={home}/socket,cred_expire=10",
        "StateSaveLocation": home,
        "SlurmctldPidFile": f"{home}/controller.pid",
        "SlurmdPidFile": f"{home}/%n.pid",
        "SlurmdSpoolDir": f"{home}/%n",
        "SlurmdParameters": "config_overrides",
        "ProctrackType": "proctrack/linuxproc",
        "SelectType": "select/cons_tres",
        "SelectTypeParameters": "CR_CPU",
        "SlurmctldDebug": "error",
        "SlurmdDebug": "error",
    }
    lines = [f"{key}={value}" for key, value in (settings | more).items()] + ["NodeName=DEFAULT RealMemory=100000"]
    for i, slots in enumerate(SHARES):
        lines.append(f"NodeName=n{i} NodeHostname={host} NodeAddr=127.0.0.1 Port={6820 + i} CPUs={slots}")
    return "\n".join([*lines, "PartitionName=all Nodes=ALL Default=YES", ""])


@contextlib.contextmanager
def slurm_cluster(where: pathlib.Path, settings: dict[str, object]) -> Iterator[dict[str, str]]:
    """Yields the environment for its commands. The caller must have its own namespaces (enclosed.py)."""
    members = Members(str(where), "s")
    home = pathlib.Path(members.dir)
    env = {"PATH": "/usr/sbin:/usr/bin", "SLURM_CONF": f"{home}/slurm.conf"}
    # Slurm resolves no address in a network that has only 127.0.0.1.
    output("ip", "address", "replace", "192.0.2.1/32", "dev", "lo")
    with unpacked.mounted("munge", "slurm-client", "slurmctld", "slurmd"), contextlib.closing(members):
        (home / "slurm.conf").write_text(slurm_settings(members.dir, settings))
        output("mungekey", "--create", f"--keyfile={home}/key-file", env=env)
        files = [f"--{name}={home}/{name}" for name in ("socket", "key-file", "pid-file", "seed-file")]
        members.spawn("munged", ["munged", "--foreground", "--force", "--num-threads=10", *files], env)
        wait_until("munged", 60, (home / "socket").exists)
        members.spawn("controller", ["slurmctld", "-D"], env)
        for i in range(len(SHARES)):
            members.spawn(f"n{i}", ["slurmd", "-D", "-N", f"n{i}"], env)
        states, idle = ("sinfo", "-hN", "--partition=all", "--format=%T"), ["idle"] * len(SHARES)
        wait_until("Slurm's nodes", 60, lambda: output(*states, env=env).split() == idle, 0.2)
        yield env


@contextlib.contextmanager
def slurm(where: pathlib.Path, tasks: int) -> Iterator[Runner]:
    settings = {
        "SchedulerParameters": f"batch_sched_delay=0,sched_min_interval=0,default_queue_depth={tasks}",
        "MaxArraySize": tasks + 1,
        "MaxJobCount": 2 * tasks + 10,
    }

    def completed() -> int:
        return int(re.findall(r"Jobs completed: *(\d+)", output("sdiag", env=env))[0])

    def run_all() -> int:
        output("sbatch", f"--array=1-{tasks}", "--output=/dev/null", input=f"#!{COMMAND[0]}\n", env=env)
        wait_until("Slurm's jobs", PATIENCE, lambda: completed() >= tasks, 0.2)
        return output("squeue", "-hr", "--states=COMPLETED,COMPLETING", "--format=%i", env=env).count("\n")

    with slurm_cluster(where, settings) as env:
        yield run_all
