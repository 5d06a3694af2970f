# SPDX-License-Identifier: Apache-2.0
"""Tools from PyPI submit to Conclave through its directory of Slurm's commands. No file of theirs is changed.

`./dev submitters` installs them, and runs this. SUBMITTERS_VENV names their virtual environment."""

import os
import pathlib
import shutil

import pytest
from data_teams import example
from slurm_site import slurm_site

HERE = pathlib.Path(__file__).parent


@pytest.fixture
def site():
    with slurm_site() as made:
        shutil.copytree(HERE / "programs", made.home, dirs_exist_ok=True)
        made.variables["PATH"] = f"{os.environ['SUBMITTERS_VENV']}/bin:{made.variables['PATH']}"
        # Sites with modules have exported functions, and a script then starts under another shell.
        made.variables["BASH_FUNC_module%%"] = "() { :; }"
        yield made


@pytest.mark.parametrize("case", ["job", "array", "cancel", "resume"])
def test_submitit(site, case):
    site.run(f"python with_submitit.py {case}", timeout=900)


@pytest.mark.parametrize("tool", ["simple_slurm", "dask", "parsl", "toil"])
def test_library(site, tool):
    site.run(f"python with_{tool}.py", timeout=900)
    site.until("squeue --noheader", "")


def test_snakemake(site):
    flags = "--executor slurm --jobs 3 --slurm-init-seconds-before-status-checks 2 --seconds-between-status-checks 2"
    site.run(f"snakemake {flags} --default-resources mem_mb=500 runtime=10", timeout=900)
    assert (site.home / "all.txt").read_text() == "1\n2\n"


@pytest.mark.parametrize("section", [example("Dask"), example("Snakemake")], ids=["dask", "snakemake"])
def test_the_guide_for_data_teams(site, section):
    section.save(site.home)
    assert site.run("".join(["set -e\n", *section.scripts]), timeout=900).stdout.endswith(section.output)
    site.until("squeue --noheader", "")
