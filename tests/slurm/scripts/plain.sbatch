#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH --job-name=plain --time=5 --mem=100M
echo "out: $1, $2, $# in $PWD"
echo error >&2
cat
no-such-command
