#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out -J all --nodes=1 --ntasks-per-node=3 --cpus-per-task=2 --mem-per-cpu=50 --partition=all --account=lab
show='env | grep -E "^SLURM_(JOB_PARTITION|JOB_ACCOUNT|CPUS_PER_TASK|JOB_CPUS_PER_NODE|MEM_PER.*|NTASKS.*|NPROCS|TASKS_PER_NODE|PROCID|LOCALID|GTIDS|NNODES|NODEID|STEP_?ID|STEP_NUM.*|STEP_TASKS.*)="'
eval "$show"
echo "$SLURM_CPUS_ON_NODE"
srun sh -c "$show" >step
srun -n2 -c3 sh -c "$show" >smaller
srun -n1 -c4 printenv SLURM_CPUS_ON_NODE >processors
