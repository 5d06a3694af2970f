#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
. /etc/profile
srun echo "after the profile: $2"
