#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#SBATCH -c 2 --chdir=.. --output=python/out
import os
import subprocess
import sys

print(sys.argv[1:], os.environ["SLURM_CPUS_PER_TASK"], os.path.isdir("python"), flush=True)
sys.exit(subprocess.call(["srun", "sh", "-c", "echo step; exit 4"]))
