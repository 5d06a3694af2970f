# SPDX-License-Identifier: Apache-2.0
"""The multi-node examples of docs/DATA-TEAMS.md, as they are written there, with unmodified programs on two machines.

`./dev campaign multi-node programs` installs them, and runs this. MULTI_NODE_VENV names their virtual environment."""

import os
import pathlib
import shutil
import subprocess

import conda_forge
import pytest
from data_teams import Example, example
from multi_node_site import multi_node_site

PROGRAMS = pathlib.Path(__file__).parent / "programs"
OPEN_MPI = "5.0.11"
RAY_SYMMETRIC = """#!/bin/bash
#SBATCH --nodes=2 --tasks-per-node=1 --cpus-per-task=2 --mem=4G
nodes_array=($(scontrol show hostnames "$SLURM_JOB_NODELIST"))
ip_head=${nodes_array[0]}:6379
export RAY_AUTH_MODE=token RAY_AUTH_TOKEN=$(openssl rand -hex 32)
srun --nodes="$SLURM_JOB_NUM_NODES" --ntasks="$SLURM_JOB_NUM_NODES" ray symmetric-run --address "$ip_head" \\
    --min-nodes "$SLURM_JOB_NUM_NODES" --num-cpus="$SLURM_CPUS_PER_TASK" -- python -u tune.py
"""


@pytest.fixture(scope="module")
def cluster():
    mpi = conda_forge.fetched("openmpi", OPEN_MPI, "mpirun").parent  # before the network is gone
    with multi_node_site("multi_node_programs") as (_, site):
        site.variables["PATH"] = f"{os.environ['MULTI_NODE_VENV']}/bin:{site.variables['PATH']}:{mpi}"
        site.variables |= {"RAY_USAGE_STATS_ENABLED": "0", "RAY_DISABLE_DOCKER_CPU_WARNING": "1"}
        site.variables |= {"OMPI_ALLOW_RUN_AS_ROOT": "1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1"}
        # Both "machines" have this one's CPUs, which may be fewer than their agents offer.
        site.variables |= {"PRTE_MCA_hwloc_default_binding_policy": "none"}
        yield site, mpi.parent


@pytest.fixture
def site(cluster):
    made = cluster[0]
    made.home_renew()
    shutil.copytree(PROGRAMS, made.home, dirs_exist_ok=True)
    # Without this file, Ray asks cloud metadata services who its provider is, even if usage statistics are off.
    made.write("ray_bootstrap_config.yaml", "provider: {type: local}\n")
    return made


def results(site, job: Example) -> list[list[str]]:
    """Types the example's commands, waits for its job, and returns the lines of its output that begin with "result"."""
    job.save(site.home)
    printed = [site.out(f"set -e\n{script}") for script in job.scripts][-1]
    assert printed.split()[:-1] == job.output.split()[:-1]
    number = printed.split()[-1]
    site.run(f"conclave batch wait {number}", timeout=900)
    return sorted(line.split()[1:] for line in site.lines(f"slurm-{number}.out") if line.startswith("result "))


def test_torchrun(site):
    ranks, sizes, hosts, weights = zip(*results(site, example("PyTorch")), strict=True)
    assert ranks == ("0", "1", "2", "3") and set(sizes) == {"4"}
    assert sorted(hosts) == ["a1", "a1", "a2", "a2"] and len(set(weights)) == 1


@pytest.mark.parametrize("form", ["guide", "symmetric-run"])
def test_ray(site, form):
    job = example("Ray")
    if form == "symmetric-run":
        job.files["tune.sh"] = RAY_SYMMETRIC
    assert results(site, job) == [["a1"], ["a1"], ["a2"], ["a2"]]


def test_mpirun(site, cluster):
    prefix = cluster[1]
    flags = [f"-I{prefix}/include", f"-L{prefix}/lib", f"-Wl,-rpath,{prefix}/lib", "-lmpi"]
    subprocess.run(["cc", "-o", "solver", "solver.c", *flags], cwd=site.home, check=True)
    ranks, sums, hosts = zip(*results(site, example("Open MPI")), strict=True)
    assert ranks == ("0", "1", "2", "3") and set(sums) == {"6"} and sorted(hosts) == ["a1", "a1", "a2", "a2"]


def test_submitit(site):
    program = example("submitit")
    program.save(site.home)
    assert site.run("".join(program.scripts)).stdout == program.output
