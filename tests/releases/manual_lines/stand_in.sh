# SPDX-License-Identifier: Apache-2.0
# stand_in.sh PROGRAM ARGUMENT...: as much of ssh, scp, apt-get and systemctl as the manuals' lines need, for the hosts
# of story.py. A host is the directory $HOSTS/ADDRESS. It may set variables in `profile`, and the file `units/UNIT` has
# the command line of a unit. The tests in tests/hosts have the real programs.
set -euo pipefail

refuse() {
    echo "$*" >&2
    exit 99
}

stand_in_ssh() {
    export HOME=$HOSTS/${1#root@}
    shift
    cd "$HOME"
    export USER=root LANG=C.UTF-8 PATH=$HOME/bin:$HOSTS/bin:$SYSTEM_PATH CONCLAVE_RUN_DIR=$HOME/run
    if [ -e conclave.conf ]; then export CONCLAVE_CONFIG=$HOME/conclave.conf; fi
    # shellcheck source=/dev/null
    if [ -e profile ]; then source ./profile; fi
    exec bash -c "$*"
}

# The last operand is root@HOST:, which is that host's home directory.
stand_in_scp() {
    [[ ${!#} =~ ^root@(.+):$ ]] || refuse "scp: no host in ${!#}"
    cp "${@:1:$#-1}" "$HOSTS/${BASH_REMATCH[1]}/"
}

stand_in_apt_get() {
    [[ $# -eq 3 && "$1 $2" == "install -y" && -f $3 ]] || refuse "apt-get: no package in: $*"
    ln -sfn "$(<"$3")" "$HOME/bin/conclave"
}

unit_stop() {
    [ -e "$1.pid" ] || return 0
    kill -TERM "$(<"$1.pid")"
    until [ -s "$1.status" ]; do sleep 0.05; done
    rm "$1.pid"
    [ "$(<"$1.status")" = 0 ] || refuse "$1 has ended with $(<"$1.status")"
}

# It returns when the process listens, as a unit of the type notify does.
unit_start() {
    local port=5050
    [[ $1 == *master ]] || port=5051
    rm -f "$1.status"
    setsid --fork bash -c '(echo $BASHPID >"$1.pid"; eval "exec $(<"$1")"); echo $? >"$1.status"' unit "$1" \
        </dev/null >>"$1.log" 2>&1
    until (: <>"/dev/tcp/${HOME##*/}/$port") 2>/dev/null; do
        [ ! -s "$1.status" ] || refuse "$1 has ended with $(<"$1.status"): $(tail -n 3 "$1.log")"
        sleep 0.05
    done
}

stand_in_systemctl() {
    local unit=$HOME/units/${2:-}
    [[ $# -eq 2 && $1 =~ ^(start|stop|restart)$ && -f $unit ]] || refuse "systemctl: no verb and unit in: $*"
    [ "$1" = start ] || unit_stop "$unit"
    [ "$1" = stop ] || unit_start "$unit"
}

"stand_in_${1//-/_}" "${@:2}"
