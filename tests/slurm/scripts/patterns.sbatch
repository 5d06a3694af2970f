#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -J name -n2 -o %x-%u-job-%j-%s-%t-%n-%%-host-%N.out -e job-%J-%a.err
echo out
echo error >&2
srun true
srun -o %x-job-%J-%2s-%3t-%n-job-%A.out -e e%t sh -c 'echo out; echo error >&2'
srun -o 'as\-it-is-%t' echo literal
