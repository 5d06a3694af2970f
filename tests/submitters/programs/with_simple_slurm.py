# SPDX-License-Identifier: Apache-2.0
import pathlib
import subprocess

from simple_slurm import Slurm

first = Slurm(job_name="first", hold="", mem="100M", output="first.out")
number = first.sbatch("echo one")
first.squeue.update_squeue()
assert first.squeue.jobs[number]["NAME"] == "first"
second = Slurm(array=range(1, 3), dependency={"afterok": number}, mem="100M", output="second-%a.out")
last = second.sbatch("cat first.out; echo", Slurm.SLURM_ARRAY_TASK_ID)
subprocess.run(["scontrol", "release", str(number)], check=True)
subprocess.run(["sbatch", "--wait", f"--dependency=afterok:{last}", "--wrap=true"], check=True)
assert pathlib.Path("second-2.out").read_text() == "one\n2\n"
first.scancel.cancel_job(first.sbatch("sleep 1000"))
