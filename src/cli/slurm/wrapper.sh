# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154
# Runs as the task, and gives its script what Slurm would. job.c sets the variables that are the same for all tasks.
# Lines of comment are left out of what the masters get.
own=$MESOS_SANDBOX/.slurm
mkdir -p "$own" &&
    printf %s "$SLURM_WRAP_SCRIPT" >"$own/slurm_script" &&
    printf '#!/bin/sh\n%s' "$SLURM_WRAP_SRUN" >"$own/srun" &&
    chmod +x "$own/slurm_script" "$own/srun" || exit
unset SLURM_WRAP SLURM_WRAP_SCRIPT SLURM_WRAP_SRUN
read -r host </proc/sys/kernel/hostname
host=${host%%.*} id=$CONCLAVE_BATCH rank=${CONCLAVE_RANK:-0}
if [ "$SLURM_ARRAY_TASK_MIN" ]; then
    # Scripts name scratch directories after the job's id, and compute with it. So each task needs a number of its own.
    id=$((id * 10000000 + CONCLAVE_INDEX))
    export SLURM_ARRAY_JOB_ID="$CONCLAVE_BATCH" SLURM_ARRAY_TASK_ID="$CONCLAVE_INDEX"
    export SLURM_ARRAY_TASK_COUNT="$CONCLAVE_COUNT" SLURM_ARRAY_TASK_MAX="${SLURM_ARRAY_TASK_MAX:-$CONCLAVE_COUNT}"
fi
[ "$CONCLAVE_ATTEMPT" -le 1 ] || export SLURM_RESTART_COUNT=$((CONCLAVE_ATTEMPT - 1))
[ -z "$CUDA_VISIBLE_DEVICES" ] || export SLURM_JOB_GPUS="$CUDA_VISIBLE_DEVICES" \
    SLURM_GPUS_ON_NODE=$(($(echo "$CUDA_VISIBLE_DEVICES" | tr , " " | wc -w)))
hosts=$host
[ -z "$CONCLAVE_PEERS" ] || hosts=$(echo "$CONCLAVE_PEERS" | sed -E 's/:[0-9]+(,|$)/\1/g')
export PATH="$own:$PATH" SLURM_JOB_ID="$id" SLURM_JOBID="$id" SLURM_JOB_USER="$USER" SLURMD_NODENAME="$host"
export SLURM_JOB_NODELIST="$hosts" SLURM_NODELIST="$hosts" SLURM_NODEID="$rank" SLURM_LOCALID=0
export SLURM_PROCID=$((rank * SLURM_TASKS_PER_NODE))

# Sets $file to the name that a pattern stands for.
expand() {
    file='' rest=$1
    while [ "${rest#*%}" != "$rest" ]; do
        file=$file${rest%%\%*} rest=${rest#*%}
        width=${rest%%[!0-9]*} number=''
        rest=${rest#"$width"}
        case $rest in
        A*) number=$CONCLAVE_BATCH ;;
        a*) number=${SLURM_ARRAY_TASK_ID:-4294967294} ;;
        [jJ]*) number=$id ;;
        [nt]*) number=$rank ;;
        N*) file=$file$host ;;
        s*) file=${file}batch ;;
        u*) file=$file$USER ;;
        x*) file=$file$SLURM_JOB_NAME ;;
        %*) file=$file% ;;
        *) file=$file%$width rest=.$rest ;;
        esac
        [ ${#width} -le 2 ] || width=10
        [ -z "$number" ] || file=$file$(printf "%0${width}d" "$number")
        rest=${rest#?}
    done
    file=$file$rest
}

# The same for a file that is written. It fails if the output is better left where `batch logs` finds it.
prepare() {
    expand "$1"
    case $file in
    '') return 1 ;;
    /*) ;;
    *) [ -z "$astray" ] && file=$PWD/$file || return 1 ;;
    esac
    [ -d "${file%/*}/" ] || mkdir -p "${file%/*}" || exit
    # The members of a gang share their file, so none may empty it.
    [ "$SLURM_WRAP_APPEND$CONCLAVE_PEERS" ] || : >"$file"
    echo "conclave: the script writes to $file on $host" >&3
}

astray='' written=''
if [ "$SLURM_WRAP_DIR" ] && ! cd "$SLURM_WRAP_DIR" 2>/dev/null; then
    echo "conclave: the task cannot enter $SLURM_WRAP_DIR on $host, so the script runs in $PWD" >&2
    astray=1
fi
exec 3>&2
if [ "$SLURM_WRAP_INPUT" ]; then
    expand "$SLURM_WRAP_INPUT"
    exec <"$file"
fi
prepare "$SLURM_WRAP_OUTPUT" && exec >>"$file" && written=$file
if prepare "$SLURM_WRAP_ERROR"; then
    exec 2>>"$file"
    written=$file
elif [ "$written" ]; then
    exec 2>&1
fi
[ -f "$written" ] || exec "$own/slurm_script" "$@" 3>&-

# The shell stays to copy the last output of a failure to where the batch keeps it. A stop signal reaches all processes.
trap : HUP INT QUIT TERM USR1 USR2
"$own/slurm_script" "$@" 3>&- && exit
status=$?
tail -c 1500 "$written" >&3
exit "$status"
