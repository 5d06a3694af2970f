#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out --requeue
echo "job-$SLURM_JOB_ID ${SLURM_RESTART_COUNT:-none}" | tee -a starts
if [ "${SLURM_RESTART_COUNT:-0}" -lt 2 ]; then
    scontrol requeue "$SLURM_JOB_ID"
    sleep 200 && echo "not stopped" >>starts
fi
