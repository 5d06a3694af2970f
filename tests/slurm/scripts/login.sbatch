#!/bin/bash -l
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
srun echo "step $1"
timeout 60 srun echo "below another program"
scontrol show hostnames | wc -l
echo "$LINENO $(head -1 "$0")"
