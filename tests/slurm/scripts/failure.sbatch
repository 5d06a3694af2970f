#!/bin/bash -e
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out -e err
echo before
echo why >&2
(exit 7)
echo after
