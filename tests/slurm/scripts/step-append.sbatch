#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out --open-mode=append
echo old >step
srun --unbuffered --output step echo new
