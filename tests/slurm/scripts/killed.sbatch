#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out
echo before
kill -KILL $$
