#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n2 -o out
mkdir running
for i in 1 2 3 4 5; do
    srun -N1 -n1 --exclusive sh -c "touch running/$i; sleep 1; echo \$((\$(ls running | wc -l) <= 2)); rm running/$i" &
done
wait
