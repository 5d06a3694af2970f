#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out --time=1 --signal=B:USR1@50
trap 'echo saved >state; exit 0' USR1
srun sh -c 'trap "echo the step heard it" USR1; sleep 200 & wait' &
wait
