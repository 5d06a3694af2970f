# SPDX-License-Identifier: Apache-2.0
"""Slurm's commands, called as tools call them. The expected forms are those of Slurm 22.05's manual pages."""

import getpass
import re

import pytest
from slurm_site import slurm_site

MOMENT = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d"


@pytest.fixture(scope="module")
def site():
    with slurm_site() as made:
        yield made


def test_sbatch_takes_a_file_its_input_or_a_line(site):
    script = '#!/bin/sh\n#SBATCH -J inner --mem=50 -o out\necho "$SLURM_JOB_NAME $SLURM_MEM_PER_CPU $*"\n'
    (site.home / "a.sh").write_text(script)
    done = site.run("""sbatch -W -J 'a #b' --mem-per-cpu 60 --mail-type END a.sh -J "c d" """, SBATCH_JOB_NAME="lost")
    assert re.fullmatch(r"Submitted batch job \d+\n", done.stdout)
    assert "note: ignoring unsupported option --mail-type" in done.stderr
    assert (site.home / "out").read_text() == "a #b 60 -J c d\n"
    assert site.out("sbatch --wait --parsable <a.sh", SBATCH_JOB_NAME="outer").isdigit()
    assert (site.home / "out").read_text() == "outer  \n"
    number = site.run("sbatch --parsable --wait --dependency= --wrap 'echo it; exit 7'", status=7).stdout.strip()
    assert (site.home / f"slurm-{number}.out").read_text() == "it\n"
    assert site.out(f"sacct -nPj {number} -o jobname,state,exitcode") == "wrap|FAILED|7:0"


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("sbatch --test-only --wrap true", "--test-only"),
        ("sbatch --no-such --wrap true", "--no-such"),
        ("sbatch -t soon --wrap true", "--time=soon"),
        ("sbatch missing.sh", "missing.sh"),
        ("echo true | sbatch", "#!"),
        ("srun --pty bash", "--pty"),
        ("squeue --json", "--json"),
        ("squeue -o %z", "%z"),
        ("squeue -t tired", "tired"),
        ("squeue -j 9999", "Invalid job id specified"),
        ("sacct -o Nonsense", "Nonsense"),
        ("sacct -S soon", "soon"),
        ("sacct -M other", "other"),
        ("scancel", "No job identification"),
        ("scancel -s USR1 1", "USR1"),
        ("scancel 1x", "1x"),
        ("scontrol update JobId=1 Partition=other", "Partition"),
        ("scontrol suspend 1", "only show job"),
    ],
)
def test_what_cannot_be_honoured_is_refused_by_name(site, line, named):
    before = site.out("sacct -no jobid")
    assert named in site.run(line, status=1).stderr
    assert site.out("sacct -no jobid") == before


def test_a_job_has_the_rows_that_tools_read(site):
    n = site.out("sbatch --parsable -H -J a-rather-long-name -t 90 -c 2 --wrap 'sleep 1000'")
    assert site.out(f"squeue -j {n}").split("\n") == [
        "             JOBID PARTITION     NAME     USER ST       TIME  NODES NODELIST(REASON)",
        f"{n:>18}  conclave a-rather {getpass.getuser()[:8]:>8} PD       0:00      1 (JobHeldUser)",
    ]
    assert site.out(f"sacct -j {n}").split("\n") == [
        "JobID           JobName  Partition    Account  AllocCPUS      State ExitCode ",
        "------------ ---------- ---------- ---------- ---------- ---------- -------- ",
        f"{n:<12} a-rather-+   conclave                     2    PENDING      0:0 ",
    ]
    site.run(f"scontrol release {n}")
    site.until(f"squeue --noheader --format='%i %t' --job {n}", f"{n} R")  # Parsl
    assert f"{n} R" in site.out("squeue --noheader -o '%i %t' -t all -p short -u $(id -un)").split("\n")  # Nextflow
    assert site.out("squeue --user=$(id -un) --states=R,S,CG --noheader --format=%i -r") == n  # batchtools
    assert site.out("squeue -h -u somebody") == ""
    assert site.out("squeue --me -hO 'jobid:|,timelimit:.9,state:0'") == f"{n}|  1:30:00RUNNING"
    submitit = site.out(f"sacct -o JobID,State,NodeList --parsable2 -j {n} -j 9999")
    assert re.fullmatch(rf"JobID\|State\|NodeList\n{n}\|RUNNING\|\S+", submitit)
    shown = dict(pair.split("=", 1) for pair in site.out(f"scontrol -o show job {n}").split())
    assert (shown["JobId"], shown["JobState"], shown["TimeLimit"]) == (n, "RUNNING", "01:30:00")
    site.run("scancel --name a-rather-long-name --clusters=all")
    snakemake = "sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --endtime now"
    site.until(f"{snakemake} --starttime 2020-01-01T00:00 --name a-rather-long-name", f"{n}|CANCELLED")
    assert site.out(f"sacct -X --noheader --format=jobid,state%20 --job {n}").split() == [n, "CANCELLED"]  # Parsl
    assert re.fullmatch(rf"{MOMENT}\|{MOMENT}\|00:\d\d:\d\d\|", site.out(f"sacct -npj {n} -o start,end,elapsed"))
    assert site.out(f"squeue -hj {n}") == site.out("sacct -n -S now+1hour") == ""


def test_single_tasks_of_an_array_are_cancelled(site):
    n = site.out("sbatch --parsable -a 1-9%2 --mem 50 --wrap 'until [ -e go ]; do sleep 0.1; done'")
    site.until(f"squeue -hj {n} -o '%i %t'", f"{n}_1 R\n{n}_2 R\n{n}_[3-9] PD")
    site.run(f"scancel {n}_[4-5] {int(n) * 10**7 + 7} && conclave batch cancel {n}_9 && scancel {n}_1")
    site.until(f"squeue -hj {n} -o '%K %t'", "2 R\n3 R\n6,8 PD")
    assert site.out(f"squeue -hrj {n} -t PD -o %i").split() == [f"{n}_6", f"{n}_8"]
    assert "no task with index 10" in site.run(f"scancel {n}_10", status=1).stderr
    site.run(f"scancel -t PD {n} && touch go && conclave batch wait {n}", status=1)
    states = ["COMPLETED" if index in (2, 3) else "CANCELLED" for index in range(1, 10)]
    assert site.out(f"sacct -nPj {n} -o state").split() == states
    assert site.out(f"sacct -nPj {n}_2 -o jobid,jobidraw") == f"{n}_2|{int(n) * 10**7 + 2}"
    site.run(f"scontrol requeue {n} && conclave batch wait {n}")


def test_srun_outside_a_job_shows_its_output_and_has_its_status(site):
    done = site.run("""srun -n 2 --mem 50 sh -c 'echo "$0 $SLURM_PROCID $MINE"; exit 3' "a'b" """, status=3, MINE="x")
    assert sorted(done.stdout.splitlines()) == ["a'b 0 x", "a'b 1 x"]
    assert site.out("scontrol show hostnames 'n[08-10]'").split() == ["n08", "n09", "n10"]


def test_srun_works_without_the_variables_that_snakemake_removes(site):
    site.run("""sbatch -W -o bare --wrap 'env -i PATH="$PATH" SLURM_JOB_ID=$SLURM_JOB_ID srun -n1 echo ran'""")
    assert (site.home / "bare").read_text() == "ran\n"


@pytest.mark.parametrize(("option", "unnamed"), [("-p", "conclave"), ("-A", "(null)"), ("-q", "normal")])
def test_scancel_takes_only_jobs_that_display_the_label(site, option, unnamed):
    site.run(f"for name in debug other; do sbatch -H -J $name {option} $name --wrap true; done")
    site.run("sbatch -H -J plain --wrap true; conclave batch run -d --hold --name native true")
    listing = "squeue -ho %j -n debug,other,plain,native"
    assert site.out(f"{listing} {option} debug").split() == ["debug", "plain", "native"]
    for value, left in ("debug", ["other", "plain", "native"]), (unnamed, ["other"]), ("other", []):
        site.run(f"scancel {option} '{value}'")
        assert site.out(listing).split() == left


def test_batch_run_sets_the_counts_that_a_script_depends_on(site):
    def output(command: str, body: str) -> list:
        (site.home / "counts.sh").write_text(f"#!/bin/bash\n#SBATCH -N2 -o counts\n{body}\n")
        site.run(f"{command} counts.sh")
        return (site.home / "counts").read_text().split()

    reads = "echo $SLURM_NTASKS,$SLURM_NPROCS,${SLURM_CPUS_PER_TASK}"
    steps = "srun -N1 echo a; srun --ntasks-per-node=2 echo b; SLURM_NTASKS=3 srun echo c"
    assert output("conclave batch run", f"set -u\n{reads}\n{steps}") == ["2,2,1", *"abbbbccc"]
    guarded = 'echo ${SLURM_CPUS_PER_TASK:-8}; if [ -n "$SLURM_NTASKS" ]; then echo $SLURM_NTASKS; fi'
    assert output("conclave batch run", guarded) == ["8"]
    assert output("sbatch --wait", reads) == [",,"]
