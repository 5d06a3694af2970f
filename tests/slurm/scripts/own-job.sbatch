#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out -J own --time=1:30:00
echo "host-$(scontrol show hostnames "$SLURM_JOB_NODELIST")"
scontrol show hostname 'a,n[08-10,3],r[1-2]x[5-6]'
scontrol show job "$SLURM_JOB_ID" | tr ' ' '\n' | grep -E '^(JobName|JobState|Restarts|TimeLimit|NumNodes|NumCPUs|Command|WorkDir|StdOut|StdErr)='
