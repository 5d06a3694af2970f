# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2046,SC2086,SC2016
# Runs as the task, and gives its script what Slurm would. job.c sets the variables that are the same for all tasks, and
# wrapper.c those with the texts of the other files. Comment lines are left out of what the masters get.
_own=$MESOS_SANDBOX/.slurm
eval "$_common"
unset SLURM_WRAP
# Only bash passes exported functions on. With -p it does not define them itself.
_shell=/bin/sh
[ ! -x /bin/bash ] || _shell='/bin/bash -p'
program_write() {
    printf '#!%s\n_own=${0%%/*}\n%s%s' "$_shell" "$_common" "$2" >"$_own/$1"
}
mkdir -p "$_own/live" && printf %s "$_script" >"$_own/slurm_script" &&
    program_write srun "$_srun" && program_write scontrol "$_scontrol" &&
    chmod +x "$_own/slurm_script" "$_own/srun" "$_own/scontrol" || exit

umask "$SLURM_UMASK"
read -r _host </proc/sys/kernel/hostname
_host=${_host%%.*} _id=$CONCLAVE_BATCH
if [ "$SLURM_ARRAY_TASK_MIN" ]; then
    # Scripts name scratch directories after the job's id, and compute with it. So each task needs a number of its own.
    _id=$((_id * 10000000 + CONCLAVE_INDEX))
    export SLURM_ARRAY_JOB_ID="$CONCLAVE_BATCH" SLURM_ARRAY_TASK_ID="$CONCLAVE_INDEX"
    export SLURM_ARRAY_TASK_COUNT="$CONCLAVE_COUNT" SLURM_ARRAY_TASK_MAX="${SLURM_ARRAY_TASK_MAX:-$CONCLAVE_COUNT}"
fi
[ "$CONCLAVE_ATTEMPT" -le 1 ] || export SLURM_RESTART_COUNT=$((CONCLAVE_ATTEMPT - 1))
_cards=${CUDA_VISIBLE_DEVICES:-$CONCLAVE_GPUS}
[ -z "$_cards" ] || export SLURM_JOB_GPUS="$_cards" SLURM_GPUS_ON_NODE=$(($(echo "$_cards" | tr , " " | wc -w)))
_hosts=$_host
[ -z "$CONCLAVE_PEERS" ] || _hosts=$(echo "$CONCLAVE_PEERS" | sed -E 's/:[0-9]+(,|$)/\1/g')
while read -r _key _number _rest; do
    case $_key in Uid:) export SLURM_JOB_UID="$_number" ;; Gid:) export SLURM_JOB_GID="$_number" && break ;; esac
done </proc/self/status
export SLURM_JOB_ID="$_id" SLURM_JOBID="$_id" SLURM_JOB_USER="$USER" SLURMD_NODENAME="$_host"
export SLURM_JOB_NODELIST="$_hosts" SLURM_NODELIST="$_hosts" SLURM_NODEID="$_rank" SLURM_LOCALID=0
export SLURM_PROCID=$((_rank * SLURM_TASKS_PER_NODE)) SLURM_GTIDS=$((_rank * SLURM_TASKS_PER_NODE))
# Slurm's srun asks its controller for these, so tools such as Snakemake start it without them.
echo "export SLURM_NNODES=$SLURM_NNODES SLURM_NODEID=$_rank SLURM_WRAP_NODES=$SLURM_WRAP_NODES" \
    "SLURM_JOB_CPUS_PER_NODE=$SLURM_JOB_CPUS_PER_NODE" >"$_own/shape"
[ -d "$TMPDIR" ] || { [ "$TMPDIR" ] && mkdir -p "$TMPDIR" 2>/dev/null; } || export TMPDIR=/tmp
eval "$_span"

# Sets $_file to a file for output. It is empty if the output is better left where `batch logs` finds it.
prepare() {
    expand "$1" batch "$_rank"
    case $_file in
    '') return ;;
    /*) ;;
    *) [ -z "$_astray" ] && _file=$PWD/$_file || { _file='' && return; } ;;
    esac
    create "$_file" "$SLURM_OPEN_MODE" || exit
    echo "conclave: the script writes to $_file on $_host" >&2
}

_astray=''
if [ "$SLURM_WRAP_DIR" ] && ! cd "$SLURM_WRAP_DIR" 2>/dev/null; then
    echo "conclave: the task cannot enter $SLURM_WRAP_DIR on $_host, so the script runs in $PWD" >&2
    _astray=1
fi
export SLURM_WRAP_DIR="$PWD"
expand "$SLURM_WRAP_INPUT" batch "$_rank"
[ -z "$_file" ] || exec <"$_file" || exit
prepare "$SLURM_WRAP_OUTPUT"
export SLURM_WRAP_OUTPUT="$_file"
prepare "$SLURM_WRAP_ERROR"
export SLURM_WRAP_ERROR="${_file:-$SLURM_WRAP_OUTPUT}"

# Slurm's programs lie in /usr/bin, so scripts do not expect to lose them with their PATH. A login shell gets ours back
# behind its profile, and a script that replaces its PATH gets aliases. For what other files do to it, bash has a
# function that it calls when it finds no command.
set -- "$_own/slurm_script" "$@"
read -r _first <"$1"
_before='' _calls=''
case $_script in *srun* | *scontrol*) _calls=1 ;; esac
case "$_first " in
'#!'*[/\ ]bash\ * | '#!'*[/\ ]sh\ * | '#!'*[/\ ]dash\ * | '#!'*[/\ ]ksh\ *)
    case $_first in *sh\ -*l*) _before='PATH=${0%/*}:$PATH; ' ;; esac
    case $_calls$_script in 1*PATH=* | 1*profile*) _suspect=$_calls ;; *) _suspect='' ;; esac
    if [ "$_suspect" ] && grep -E '^([^#]*[ ;])?PATH=|/etc/profile($|[^.])' "$1" | grep -Eqv '\$\{?PATH'; then
        _before=$_before'[ -z "$BASH" ] || shopt -s expand_aliases
alias srun="\"${0%/*}/srun\"" scontrol="\"${0%/*}/scontrol\""; '
    fi
    [ -z "$_before" ] || set -- ${_first#??} -c "$_before"'. "$0"' "$@"
    ;;
'#!'*) _calls='' ;;
*) set -- /bin/sh "$@" ;;
esac
if [ "$_calls" ] && [ -x /bin/bash ]; then
    set -- /usr/bin/env 'BASH_FUNC_command_not_found_handle%%=() { case $1 in srun | scontrol)
exec "$MESOS_SANDBOX/.slurm/$1" "${@:2}" ;; esac
echo "${BASH_SOURCE[1]:-$0}: line ${BASH_LINENO[0]}: $1: command not found" >&2; return 127; }' "$@"
fi
case $_span:$_rank in ?*:[1-9]*) set -- "$_own/slurmstepd" serve ;; esac

# If the signal is due almost at once, its time counts from the first step, which a busy machine may start late.
case $SLURM_WRAP_SIGNAL in
B:*) sleep "$SLURM_WRAP_SIGNAL_AFTER" && kill -"${SLURM_WRAP_SIGNAL#B:}" $(cat "$_own/pid") & ;;
?*) {
    until [ "$SLURM_WRAP_SIGNAL_AFTER" -gt 10 ] || [ -e "$_own/step" ]; do sleep 1 || exit; done
    sleep "$SLURM_WRAP_SIGNAL_AFTER" && signal "$SLURM_WRAP_SIGNAL" $(copies)
} & ;;
esac >/dev/null 2>&1

# A stop signal reaches all processes. This one stays, because all others would be killed at its end.
_stopped=''
trap : HUP INT QUIT USR1 USR2
trap _stopped=1 TERM
# A shell says on its stderr which signal has ended a command.
exec 3>&2 2>/dev/null
(
    exec 2>&3 3>&-
    [ -z "$SLURM_WRAP_OUTPUT" ] || exec >>"$SLURM_WRAP_OUTPUT" || exit
    [ -z "$SLURM_WRAP_ERROR" ] || exec 2>>"$SLURM_WRAP_ERROR" || exit
    pid_write "$_own/pid"
    export PATH="$_own:$_path" SLURM_TASK_PID="$_pid"
    exec "$@"
)
_status=$?
exec 2>&3

if [ -e "$MESOS_SANDBOX/.requeue" ]; then
    outlast $(cat "$MESOS_SANDBOX/.requeue")
    echo "conclave: the script has asked to be requeued, which needs feature level 3 and an agent of that release" >&2
    exit 143
fi
[ -z "$_stopped" ] || outlast $(copies)
[ "$_status" = 0 ] || [ ! -f "$SLURM_WRAP_ERROR" ] || tail -c 1500 "$SLURM_WRAP_ERROR" >&2
if [ "$_status" = 0 ] && [ -e "$_own/refused" ]; then
    echo "conclave: the script has ended with 0, but not all its commands have run:" >&2
    head -n 5 "$_own/refused" >&2
    exit 1
fi
case $_span:$_rank$_status in ?*:00) "$_own/slurmstepd" end || exit ;; esac
# If the signal ends the first process too, the others keep the rest of their grace period.
[ "$_stopped$_status" != 1143 ] || { trap - TERM && kill $$; }
exit "$_status"
