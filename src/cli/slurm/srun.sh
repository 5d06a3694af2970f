# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2046,SC2086,SC2153
# Stands in for srun within a script: starts this machine's share of the copies of a command, and waits for them.
# wrapper.c sets $_options to the table of srun_options.c. The files of step N are $_own/live/N.*.
fail() {
    echo "srun: error: $1" >&2
    exit "${2:-255}"
}

number_check() {
    case $1 in '' | 0* | *[!0-9]* | ??????*) fail "Invalid numeric value \"$1\" for --$_name" ;; esac
}

# Sets $_seconds to a time of Slurm's, rounded up to minutes.
time_read() {
    case $1 in
    [uUiI]* | -1) set -- 0 ;;
    *[!0-9:-]* | '') fail "Invalid --time specification" ;;
    *-*) set -- $(echo "$1:0:0" | tr :- '  ') ;;
    *:*:*) set -- 0 $(echo "$1" | tr : ' ') ;;
    *) set -- 0 0 $(echo "$1" | tr : ' ') ;;
    esac
    _seconds=$(($(echo "((${1:-0}*24+${2:-0})*60+${3:-0})*60+${4:-0}" | sed -E 's/([(+])0+([0-9])/\1\2/g') + 59))
    _seconds=$((_seconds - _seconds % 60))
}

option_take() {
    case $_name in
    chdir) _dir=$1 ;;
    cpus-per-task) number_check "$1" && export SLURM_CPUS_PER_TASK="$1" && _sized=1 ;;
    error) _error=$1 ;;
    exact | exclusive) _queues=1 ;;
    export) _export=$1 ;;
    gpus-per-task) _gpus=${1##*:} && number_check "$_gpus" ;;
    help | usage) echo "usage: srun [OPTION...] COMMAND [ARG...]" && exit ;;
    input) _input=$1 ;;
    job-name) export SLURM_JOB_NAME="$1" ;;
    jobid) [ "$1" = "$SLURM_JOB_ID" ] || refuse "cannot start a step in another job" ;;
    kill-on-bad-exit) _together=${1:-1} ;;
    label) _label=1 ;;
    nodelist) _wanted=$1 ;;
    nodes) _nodes=${1%-*} && number_check "$_nodes" ;;
    ntasks) number_check "$1" && _count=$1 _counted=1 ;;
    ntasks-per-node | tasks-per-node) number_check "$1" && _each=$1 ;;
    open-mode) case $1 in [aA]*) _append=1 ;; [tT]*) _append='' ;; *) fail "Invalid --open-mode" ;; esac ;;
    output) _output=$1 ;;
    overcommit | overlap) _overlaps=1 ;;
    preserve-env) _preserves=1 ;;
    time) time_read "$1" ;;
    version) echo "slurm 22.05.8" && exit ;;
    esac
}

# Sets $_name and $_kind for --NAME, which may be shortened, or for -LETTER.
option_find() {
    _found=''
    for _row in $_options; do
        case $1:$_row in
        --*:"${1#--}",* | -?:*,"${1#-}",*) _found=$_row && break ;;
        --*:"${1#--}"*) _found=${_found:+many}$_row ;;
        esac
    done
    case $_found in '' | many*) refuse "has no option $1" ;; esac
    _name=${_found%%,*} _kind=${_found##*,}
    case $_kind:$SLURM_WRAP_NAMED, in
    ?r:*) refuse "cannot do --$_name here" ;;
    ?l:*,"$_name",*) ;;
    ?l:*) [ "${_gang:+gang}$_name" = gangnodelist ] || echo "srun: --$_name has no meaning here, and is left out" >&2 ;;
    esac
}

read -r _shape <"$_own/shape" && eval "$_shape"
_count=$SLURM_NTASKS _nodes=$SLURM_WRAP_NODES _append=$SLURM_OPEN_MODE _label=$SLURM_LABELIO _seconds=0 _export=ALL
_together=${SLURM_KILL_BAD_EXIT:-0} _gpus=$SLURM_GPUS_PER_TASK _input=all _letters=''
# A task count that is set only because the script reads it is not a request, so it must not override srun's options.
[ "$_count" != "$SLURM_WRAP_IMPLIED" ] || _count=''
unset SLURM_WRAP_IMPLIED
[ -z "$SRUN_CPUS_PER_TASK" ] || export SLURM_CPUS_PER_TASK="$SRUN_CPUS_PER_TASK"
while :; do
    if [ "$_letters" ]; then
        _value=${_letters#?}
        option_find "-${_letters%"$_value"}"
        _letters='' _given=$_value
        case $_kind in 0?) _letters=$_value ;; esac
    else
        case $1 in
        --) shift && break ;;
        --*) option_find "${1%%=*}" && _given=${1#"${1%%=*}"} _value=${_given#=} && shift ;;
        -?*) _letters=${1#-} && shift && continue ;;
        *) break ;;
        esac
    fi
    case $_kind:$_given in 1?:)
        [ $# -gt 0 ] || fail "option '--$_name' requires an argument"
        _value=$1 && shift
        ;;
    esac
    option_take "$_value"
done
[ $# -gt 0 ] || fail "No command given to execute"
for _word; do [ "$_word" != : ] || refuse "cannot start a step with several parts here"; done

if [ -z "$_count" ]; then
    _count=$((_nodes * ${_each:-1}))
elif [ "$_each" ] && [ -z "$_counted" ] && [ $((_nodes * _each)) != "$_count" ]; then
    echo "srun: Warning: --ntasks-per-node does not match the job's $_count tasks, and is ignored" >&2
fi
_name=ntasks && number_check "$_count"

# Every member of a gang runs this srun. If -w names members, by address or by host name, only those start copies.
_members=$SLURM_NNODES _place=$SLURM_NODEID _list=$SLURM_JOB_NODELIST
case $SLURM_WRAP_NAMED, in *,nodelist,*) _wanted= ;; esac
if [ "$_gang" ] && [ "$_wanted" ]; then
    _wanted=" $("$_own/scontrol" show hostnames "$_wanted" | tr '\n' ' ')" _i=0 _n=0 _named='' _rest=$CONCLAVE_HOSTS,
    for _name in $(echo "$_list" | tr , ' '); do
        _host=${_rest%%,*} _rest=${_rest#*,}
        case $_wanted in *" $_name "* | *" $_host "* | *" ${_host%%.*} "*)
            [ $_i != "$SLURM_NODEID" ] || _at=$_n
            _n=$((_n + 1)) _named=$_named,$_name
            ;;
        esac
        _i=$((_i + 1))
    done
    [ $_n = 0 ] || _members=$_n _place=${_at:-$_count} _list=${_named#,}
    [ $_n != 0 ] || echo "srun: --nodelist names no member of the gang, so it is ignored" >&2
fi
_share=$(((_count + _members - 1) / _members))
_first=$((_place * _share))
[ $((_first + _share)) -le "$_count" ] || _share=$((_count - _first))
[ "$_share" -gt 0 ] || exit 0
_ranks=$_first _task=$_first
export SLURM_GTIDS="$_first"
while [ $((_task += 1)) -lt $((_first + _share)) ]; do _ranks="$_ranks $_task" SLURM_GTIDS=$SLURM_GTIDS,$_task; done

# Steps start side by side, so a number belongs to the one that makes its file.
read -r _step 2>/dev/null <"$_own/step"
_step=${_step:-0}
set -C
until true 2>/dev/null >"$_own/step.$_step"; do
    [ -e "$_own/step.$_step" ] || refuse "cannot write to $_own"
    _step=$((_step + 1))
done
set +C
echo "$_step" >"$_own/step"
_live=$_own/live/$_step

# A step claims its processors, and withdraws for a while if the claims of those that live are too many.
while [ "$_queues" ] && [ -z "$_overlaps" ]; do
    _needs=$((_share * ${SLURM_CPUS_PER_TASK:-1})) _sum=0
    echo $$ $_needs >"$_live.claim"
    for _claim in "$_own"/live/*.claim; do
        read -r _pid _number <"$_claim" && kill -0 "$_pid" && _sum=$((_sum + _number))
    done 2>/dev/null
    [ $_sum -gt $_needs ] && [ $_sum -gt "$SLURM_JOB_CPUS_PER_NODE" ] || break
    true >"$_live.claim"
    sleep "$((_sum / _needs > 8 ? 2 : 0)).$(($$ % 9 + 1))"
done

_here=$PWD
[ -z "$_dir" ] || cd "$_dir" || refuse "cannot enter $_dir"

# place MODE TASK sets $_file to the file that this copy has for a stream. It is empty for that of srun.
place() {
    case $1 in
    '' | all | "$2") _file='' ;;
    none) _file=/dev/null ;;
    *[!0-9]*)
        expand "$1" "$_step" "$2"
        case $_file:$1 in /*) ;; *%[tnN]* | *%[0-9][tn]*) _file=$PWD/$_file ;; *) _file=$_here/$_file ;; esac
        ;;
    *) _file=/dev/null ;;
    esac
}
for _task in $_ranks; do
    for _mode in "$_output" "$_error"; do
        place "$_mode" "$_task"
        [ -z "$_file" ] || create "$_file" "$_append" || refuse "cannot write to $_file"
    done
done
# Each copy gets all of the input.
if [ "$_input" = all ] && [ "$_share" -gt 1 ] && { [ -f /dev/stdin ] || [ -p /dev/stdin ]; }; then
    cat >"$_live.input" || refuse "cannot keep its input in $_own"
    _spool=$_live.input
fi

export SLURM_STEP_ID="$_step" SLURM_STEPID="$_step" SLURM_STEP_NUM_TASKS="$_count" SLURM_STEP_TASKS_PER_NODE="$_share"
export SLURM_STEP_NUM_NODES="$_members" SLURM_STEP_NODELIST="$_list"
[ "$_preserves" ] || export SLURM_NTASKS="$_count" SLURM_NPROCS="$_count" SLURM_TASKS_PER_NODE="$_share"
[ -z "$_sized$_queues" ] || export SLURM_CPUS_ON_NODE=$((_share * ${SLURM_CPUS_PER_TASK:-1}))

# With ALL, a variable that the caller has keeps its value.
variables_choose() {
    _names=$(env | sed -n 's/^\([A-Za-z][A-Za-z0-9_]*\)=.*/\1/p' | tr '\n' ' ') _all=''
    case $_export in [Aa][Ll][Ll] | [Aa][Ll][Ll],*) _all=1 ;; esac
    for _name in $_names; do
        case $_all:$_name:,$_export, in
        1:* | :SLURM*:* | :CONCLAVE_*:* | :MESOS_SANDBOX:* | :CUDA_VISIBLE_DEVICES:* | :TMPDIR:* | *,"$_name",*) ;;
        :PATH:*) _path=/usr/local/bin:/usr/bin:/bin ;;
        *) command unset "$_name" 2>/dev/null ;;
        esac
    done
    set -f && IFS=,
    for _item in $_export; do
        case $_item:$_all" $_names" in
        *:1*" ${_item%%=*} "*) ;;
        PATH=*) _path=${_item#*=} ;;
        *) [ "${_item%%=*}" = "$_item" ] || export "${_item?}" ;;
        esac
    done
}

# Becomes the command. Slurm looks for it in PATH and then in the directory, and exits with errno if it cannot start.
command_become() {
    _program=$1 IFS=:
    shift
    set -f
    case $_program in */*) ;; *)
        for _place in $_path "$PWD"; do
            [ -f "${_place:-.}/$_program" ] && [ -x "${_place:-.}/$_program" ] && break
        done
        _program=${_place:-.}/$_program
        ;;
    esac
    [ -e "$_program" ] || fail "execve(): ${_program#"$PWD/"}: No such file or directory" 2
    if [ -d "$_program" ] || [ ! -x "$_program" ]; then fail "execve(): $_program: Permission denied" 13; fi
    unset IFS
    [ "$_export" = ALL ] || variables_choose
    unset IFS
    case $_program in *=*) _env='' ;; esac
    PATH=$_path
    exec ${_env:+"$_env" --default-signal} "$_program" "$@"
}

# Behind &, a shell ignores SIGINT and SIGQUIT. bash can undo that for its own children, and a newer env for any.
while read -r _name _mask && [ "$_name" != SigIgn: ]; do :; done </proc/self/status
_env=/usr/bin/env
case ${BASH_VERSION:+bash}:$_mask in
bash:*[014589cd]) _env='' ;;
*) $_env --default-signal true 2>/dev/null || _env='' ;;
esac

# Runs one copy, and notes its status. A shell would say on its stderr which signal has ended it.
copy_run() {
    {
        (
            exec 2>&5 4>&- 5>&-
            trap - HUP INT QUIT TERM USR1 USR2 ALRM
            pid_write "$_live.$_task.pid"
            [ ! -e "$_live.over" ] || exit 143
            export SLURM_TASK_PID="$_pid"
            command_become "$@"
        )
        _status=$?
    } 5>&2 2>/dev/null
    true >"$_live.$_task.pid"
    echo $_status >"$_live.$_task.status"
    [ $_status = 0 ] || [ "$_together" = 0 ] || step_stop
}

step_stop() {
    [ ! -e "$_live.over" ] && true >"$_live.over" && stop $(copies "$_step")
}

lines_label() {
    _last=$((_count - 1))
    while IFS='' read -r _line || [ "$_line" ]; do printf "%${#_last}d: %s\n" "$_task" "$_line"; done
}

# The processes around a copy outlive every signal, so that its last output and its status arrive.
copy_attend() {
    trap '' HUP INT QUIT TERM USR1 USR2 ALRM
    export SLURM_PROCID="$_task" SLURM_LOCALID=$((_task - _first))
    if [ "$_gpus" ] && [ "$SLURM_GPUS_ON_NODE" ]; then
        # A container that sees only its own cards counts them from 0.
        _cards=${CUDA_VISIBLE_DEVICES:-$(seq -s, 0 $((SLURM_GPUS_ON_NODE - 1)))}
        _from=$((SLURM_LOCALID * _gpus % SLURM_GPUS_ON_NODE))
        _cards=$(echo "$_cards," | cut -d, -f$((_from + 1))-$((_from + _gpus)))
        export CUDA_VISIBLE_DEVICES="${_cards%,}"
    fi
    exec <&7 7<&-
    place "$_input" "$_task"
    [ -z "$_spool$_file" ] || exec <"$_spool$_file" || exit
    place "$_output" "$_task"
    [ -z "$_file" ] || exec >>"$_file" || exit
    place "$_error" "$_task"
    [ -z "$_file" ] || exec 2>>"$_file" || exit
    [ "$_error" ] || [ -z "$_output" ] || exec 2>&1
    [ "$_label" ] || { copy_run "$@"; exit; }
    { copy_run "$@" 2>&1 >&4 | lines_label >&2; } 4>&1 | lines_label
}

# This process keeps the step's time limit. It also tells whether a signal has come to the whole job or only to srun.
{
    [ "$_seconds" != 0 ] || exec sleep 999999999
    sleep "$_seconds" && step_stop
} </dev/null >/dev/null 2>&1 &
_timer=$! _attendants=''
signal_pass() {
    sleep 0.2
    ! kill -0 $_timer 2>/dev/null || signal "$1" $(copies "$_step")
}
for _name in HUP INT QUIT TERM USR1 USR2 ALRM; do
    # shellcheck disable=SC2064
    trap "signal_pass $_name" $_name
done
command exec 7<&0 || exec 7</dev/null
for _task in $_ranks; do
    copy_attend "$@" &
    _attendants="$_attendants $!"
done
for _attendant in $_attendants; do
    while kill -0 "$_attendant"; do wait "$_attendant"; done
done 2>/dev/null
_worst=0
for _task in $_ranks; do
    read -r _status 2>/dev/null <"$_live.$_task.status" || _status=1
    _worst=$((_status > _worst ? _status : _worst))
done
exec 2>/dev/null
if [ "$_seconds" = 0 ]; then kill -KILL $_timer; else signal KILL $_timer; fi
rm -f "$_live".*
exit $_worst
