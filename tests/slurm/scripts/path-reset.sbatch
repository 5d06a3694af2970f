#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
. /etc/profile
srun echo "after the profile"
export PATH=/usr/bin:/bin
srun echo "with a new PATH"
