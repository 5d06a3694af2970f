#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
export A=a B=b count=5 file=f pid=p
say() { echo "function $1"; }
export -f say
srun bash -c 'say $count$file$pid'
srun --export=ALL,A=x,C=c /bin/sh -c 'echo "all $A $B $C"'
srun --export=A,C=c /bin/sh -c 'echo "list $A $B $C $SLURM_PROCID"'
srun --export=NONE /bin/sh -c 'echo "none $A $B $SLURM_PROCID"'
