# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2046,SC2086
# Stands in for scontrol within a script. It knows only its own job, and needs no credentials for that.
fail() {
    echo "scontrol: error: $1" >&2
    exit 1
}

# own_job_check JOB OTHERWISE
own_job_check() {
    case ${1#*=} in
    "$SLURM_JOB_ID" | "${SLURM_ARRAY_JOB_ID:-none}_$SLURM_ARRAY_TASK_ID") ;;
    *) $2 "can name only the script's own job, which is $SLURM_JOB_ID" ;;
    esac
}

# Prints the names that one such as r[1-2]n[08-10,15] stands for.
name_print() (
    case $1 in *\[*\]*) ;; *) echo "$1" && exit ;; esac
    _ranges=${1#*\[} IFS=,
    for _range in ${_ranges%%\]*}; do
        case $_range in '' | -* | *- | *-*-* | *[!0-9-]*) fail "Invalid hostlist: $1" ;; esac
        _low=${_range%-*} _high=${_range#*-}
        # A leading zero would make them octal.
        _n=$((1$_low - 1$(printf "%0${#_low}d" 0))) _high=$((1$_high - 1$(printf "%0${#_high}d" 0)))
        [ $((_high - _n)) -lt 65536 ] || fail "Too many hosts in range $_range"
        while [ $_n -le $_high ]; do
            name_print "${1%%\[*}$(printf "%0${#_low}d" $_n)${_ranges#*\]}" || exit
            _n=$((_n + 1))
        done
    done
)

names_print() {
    _name='' IFS=', '
    set -f
    for _part in $1; do
        _name=$_name$_part
        case ${_name##*\]} in *\[*) _name=$_name, ;; *) name_print "$_name" && _name='' || exit ;; esac
    done
    [ -z "$_name" ] || fail "Invalid hostlist: $1"
}

job_print() {
    _limit=UNLIMITED _s=$SLURM_WRAP_LIMIT
    [ -z "$_s" ] || _limit=$((_s / 86400))-$(printf %02d:%02d:%02d $((_s / 3600 % 24)) $((_s / 60 % 60)) $((_s % 60)))
    _array=${SLURM_ARRAY_JOB_ID:+ ArrayJobId=$SLURM_ARRAY_JOB_ID ArrayTaskId=$SLURM_ARRAY_TASK_ID}
    printf "%s$_between" "JobId=$SLURM_JOB_ID$_array JobName=$SLURM_JOB_NAME" \
        "UserId=$SLURM_JOB_USER($SLURM_JOB_UID)" "JobState=RUNNING Restarts=${SLURM_RESTART_COUNT:-0}" \
        "TimeLimit=${_limit#0-}" "Partition=$SLURM_JOB_PARTITION" "NodeList=$SLURM_JOB_NODELIST" \
        "NumNodes=$SLURM_JOB_NUM_NODES NumCPUs=$((${SLURM_JOB_CPUS_PER_NODE%%[!0-9]*} * SLURM_JOB_NUM_NODES))" \
        "Command=$SLURM_WRAP_COMMAND" "WorkDir=$SLURM_WRAP_DIR" "StdErr=$SLURM_WRAP_ERROR"
    echo "StdOut=$SLURM_WRAP_OUTPUT"
}

# The agent tells the masters of the file when the task has ended. It names the process that ends the script, for which
# the wrapper waits. That one lets the caller hear of its success first.
requeue() {
    [ -z "$SLURM_WRAP_NO_REQUEUE" ] || fail "Requested operation is presently disabled for job $SLURM_JOB_ID"
    [ ! -e "$_own/../.requeue" ] || exit 0
    true >"$_own/../.requeue" || exit
    trap '' HUP TERM
    { outlast $$ && sleep 0.2; stop $(cat "$_own/pid") $(copies); } </dev/null >/dev/null 2>&1 &
    echo $! >"$_own/../.requeue"
}

_between='\n   '
for _word; do
    shift
    case $_word in -o | --oneliner) _between=' ' ;; -*) ;; *) set -- "$@" "$_word" ;; esac
done
case $1:$2 in
requeue:?*) own_job_check "$2" refuse && requeue ;;
show:hostname | show:hostnames) names_print "${3-$SLURM_JOB_NODELIST}" ;;
show:job | show:jobs | show:jobid) own_job_check "${3-$SLURM_JOB_ID}" fail && job_print ;;
show:job=* | show:jobid=*) own_job_check "$2" fail && job_print ;;
*) fail "within a script there are only requeue JOB, show job JOB and show hostnames [LIST]" ;;
esac
