#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
srun --time=1 sleep 200
echo "ended $(($? != 0))"
