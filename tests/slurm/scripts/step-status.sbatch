#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -n3 -o out
srun sh -c 'exit $((SLURM_PROCID * 2))'
echo "highest $?"
srun -n1 sh -c 'kill -TERM $$'
echo "signal $?"
srun -n1 no-such-command
echo "missing $?"
printf '#!/bin/sh\necho here\n' >program
srun -n1 ./program
echo "not executable $?"
chmod +x program
srun -n1 program
srun -K sh -c '[ "$SLURM_PROCID" != 1 ] || exit 5; sleep 200; echo survived'
echo "killed $(($? != 0))"
srun -n1 sh -c 'exit 9'
