#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
srun sh -c 'trap "echo heard; exit 3" USR1; touch up; while :; do sleep 1; done' 2>/dev/null &
until [ -e up ]; do sleep 1; done
kill -USR1 $!
wait $!
echo "status $?"
