#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n2 -o out
echo line >input
read='echo "$SLURM_PROCID: $(cat)"'
srun sh -c "$read" <input >file
echo piped | srun sh -c "$read" >pipe
echo piped | srun -n1 sh -c "$read" >single
srun -i input sh -c "$read" >named
srun --input none sh -c "$read" <input >none
srun --input=0 sh -c "echo \$SLURM_PROCID: \$(timeout 2 cat)" <input >first
