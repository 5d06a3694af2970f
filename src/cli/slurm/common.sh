# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154,SC2034,SC2086
# What wrapper.sh, srun.sh and scontrol.sh share. They run under dash, ash and bash, and their files are in $_own.
# Their variables begin with _, because an assignment would change one of the same name that the user has exported.
_path=$PATH PATH=/usr/bin:/bin:$PATH
_rank=${CONCLAVE_RANK:-0} _gang=$CONCLAVE_PEERS

# Most scripts go on after a command that fails. Their job must not succeed if Slurm might have carried that one out.
refuse() {
    echo "${0##*/} $1" >>"$_own/refused"
    fail "$1"
}

# expand PATTERN STEP TASK sets $_file to the name that the pattern stands for.
expand() {
    _file='' _rest=$1
    case $1 in *\\*) _file=$(printf %s "$1" | tr -d '\134') && return ;; esac
    while [ "${_rest#*%}" != "$_rest" ]; do
        _file=$_file${_rest%%\%*} _rest=${_rest#*%}
        _width=${_rest%%[!0-9]*} _number=''
        _rest=${_rest#"$_width"}
        case $_rest in
        A*) _number=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID} ;;
        a*) _number=${SLURM_ARRAY_TASK_ID:-4294967294} ;;
        [jJ]*) _number=$SLURM_JOB_ID ;;
        n*) _number=$SLURM_NODEID ;;
        t*) _number=$3 ;;
        s*) _number=$2 ;;
        N*) _file=$_file$SLURMD_NODENAME ;;
        u*) _file=$_file$SLURM_JOB_USER ;;
        x*) _file=$_file$SLURM_JOB_NAME ;;
        %*) _file=$_file% ;;
        *) _file=$_file%$_width _rest=.$_rest ;;
        esac
        [ ${#_width} -le 2 ] || _width=10
        case $_width:$_number in ?*:[0-9]*) _number=$(printf "%0${_width}d" "$_number") ;; esac
        case $_rest in J*) [ "$2" = batch ] || _number=$_number.$2 ;; esac
        _file=$_file$_number _rest=${_rest#?}
    done
    _file=$_file$_rest
}

# create FILE APPEND makes it with its directory. The members of a gang share their files, so none may empty one.
create() {
    [ -d "${1%/*}/" ] || mkdir -p "${1%/*}" || return
    if [ "$2$_gang" ]; then true >>"$1"; else true >"$1"; fi
}

# Writes the id of the calling process into a file, and leaves it in $_pid. In a subshell $$ is another.
pid_write() {
    read -r _pid _rest </proc/self/stat && echo "$_pid" >"$1"
}

# Prints the ids of the copies that srun has started and that still run: those of one step, or all.
copies() {
    cat "$_own"/live/${1:-*}.*.pid 2>/dev/null
}

# signal SIGNAL PID... sends it to these and their descendants, parents first. It leaves them in $_family.
signal() {
    _signal=$1 _known=''
    shift
    _family=" $* "
    while [ "$_family" != "$_known" ]; do
        _known=$_family
        for _stat in /proc/[0-9]*/stat; do
            read -r _line <"$_stat" || continue
            set -- "${_line%% *}" ${_line##*) }
            case $_family in *" $1 "*) ;; *" $3 "*) _family="$_family$1 " ;; esac
        done
    done
    kill -$_signal $_family
} 2>/dev/null

# Waits until these processes have ended, but no longer than the 30 s of Slurm's KillWait.
outlast() {
    _turns=0
    for _other; do
        while kill -0 "$_other" 2>/dev/null; do
            [ $((_turns += 1)) -le 150 ] || return
            sleep 0.2
        done
    done
}

# Ends these processes and their descendants as Slurm does.
stop() {
    signal TERM "$@"
    outlast $_family || signal KILL $_family
}
