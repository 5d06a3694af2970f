# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2034,SC2016
# The part of wrapper.sh for a job on several machines. Every member runs a step daemon (cli/slurm_step/slurmstepd.h),
# and only the first runs the script.
for _program in "$SLURM_WRAP_PROGRAM" "$(PATH=$_path:/usr/local/bin:$PATH command -v conclave)" ''; do
    if [ -z "$_program" ]; then
        echo "conclave: a multi-node job needs conclave 0.6 or later in its PATH, but the task on $_host has none" >&2
        exit 127
    fi
    ln -sf "$_program" "$_own/slurmstepd" && [ "$("$_own/slurmstepd" check 2>/dev/null)" = slurmstepd ] && break
done

# Programs would take the variables of the gang for their own, and its port belongs to the daemon.
[ "$MASTER_PORT" != "$(echo "${CONCLAVE_PEERS%%,*}" | sed 's/.*://')" ] || unset MASTER_PORT
[ "$MASTER_ADDR" != "$(echo "${CONCLAVE_PEERS%%,*}" | sed 's/:[0-9]*$//; s/[][]//g')" ] || unset MASTER_ADDR
unset RANK WORLD_SIZE PORT PORT0 PORTS
_gang=''
export SLURM_TASKS_PER_NODE="$SLURM_WRAP_SPAN" SLURM_JOB_CPUS_PER_NODE="$SLURM_JOB_CPUS_PER_NODE(x$SLURM_NNODES)"

if [ "$_rank" = 0 ]; then
    _hosts=$("$_own/slurmstepd" start) || exit
    unset SRUN_JOB_KEY
    export SLURM_JOB_NODELIST="$_hosts" SLURM_NODELIST="$_hosts" SLURMD_NODENAME="${_hosts%%,*}"
    echo "export SLURM_WRAP_NAMES='$_hosts' SLURM_JOB_CPUS_PER_NODE='$SLURM_JOB_CPUS_PER_NODE'" >"$_own/shape"
else
    # An srun on this member is started by a task, and inherits its variables.
    echo : >"$_own/shape"
    SLURM_WRAP_DIR='' SLURM_WRAP_INPUT='' SLURM_WRAP_OUTPUT='' SLURM_WRAP_ERROR=''
    case $SLURM_WRAP_SIGNAL in B:*) SLURM_WRAP_SIGNAL='' ;; esac
fi
