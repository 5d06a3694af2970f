#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -a 0-1 -o out-%a --open-mode=append --time=1 --signal=USR2@45
export again="scontrol requeue ${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID"
[ "$SLURM_RESTART_COUNT" ] && echo resumed && exit
srun --unbuffered --output step-%a-%t python3 -c '
import os, signal, sys, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
def save(*_):
    print("requeued", os.system(os.environ["again"]), flush=True)
    time.sleep(2)
    print("had time to end")
    sys.exit(255)
signal.signal(signal.SIGUSR2, save)
time.sleep(200)'
