#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH --array=1-7:3%2 -J sweep --mem=100M
env | grep ^SLURM_ARRAY_TASK
echo "job-$SLURM_ARRAY_JOB_ID"
srun -o step-job-%A_%3a.out echo "$SLURM_ARRAY_TASK_ID"
exit $((SLURM_ARRAY_TASK_ID == 4 ? 3 : 0))
