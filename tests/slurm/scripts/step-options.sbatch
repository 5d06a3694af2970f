#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n2 -o out --mem=200M
mkdir below
srun --job-name step sh -c 'echo "named $SLURM_JOB_NAME"'
srun --ntasks-per-node 2 echo spaced
srun --ntasks-per-node=1 echo "one for the node"
srun -N1 echo "one node"
srun --chdir=/usr pwd
srun -D below -o relative pwd
srun -D below -o relative-%t pwd
srun -n1 -r 0 echo relative
srun -uQn1 --cpu-bind none --mem 10M --mpi none --time 1 --distribution block echo hints
srun --ntasks=1 --unbuf --kill-on-bad-exit --exclusive -- echo shortened
