#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out --no-requeue
scontrol requeue "$SLURM_JOB_ID" 2>/dev/null
echo "refused $?"
