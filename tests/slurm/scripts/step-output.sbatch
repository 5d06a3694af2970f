#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n2 -o out
both='echo "out $SLURM_PROCID"; echo "error $SLURM_PROCID" >&2'
echo old | tee rank-0 shared appended >/dev/null
srun --output=rank-%t sh -c "$both"
srun --output shared sh -c "$both"
srun -oappended --open-mode=append -e errors sh -c "$both"
srun -o none -e none sh -c "$both"
srun -o 1 sh -c "$both" >second
srun --label sh -c "$both; printf unfinished" >labelled 2>labelled-errors
srun -lo labelled-%t sh -c "$both"
