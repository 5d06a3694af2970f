#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n2 -o out --time=1 --signal=INT@50
trap 'echo the script heard it' INT
srun python3 -c '
import time
try:
    time.sleep(200)
except KeyboardInterrupt:
    print("saved")'
echo "status $?"
