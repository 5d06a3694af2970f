# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154
# Takes the place of srun.sh in a job on several machines.
read -r _shape <"$_own/shape" && eval "$_shape"
PATH=$_path
exec "$_own/slurmstepd" srun "$@"
