#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#SBATCH -o out --time=1
trap 'echo saved >state; exit' TERM
while :; do sleep 1; done
