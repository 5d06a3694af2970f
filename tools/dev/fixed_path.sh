# SPDX-License-Identifier: Apache-2.0
# tools/dev/fixed_path.sh COMMAND [ARG...]: runs a command that finds this checkout at a short and plain path, such as
# /srv/conclave. Tests cover /run, /tmp and /var/tmp with mounts, run tasks as other users, put paths into shell commands
# and bind Unix sockets, whose paths have at most 107 bytes. None of that may depend on where the checkout is.
#
# The command gets a mount namespace, in which the checkout is also mounted below a directory that was empty. Its working
# directory, its arguments and the variables CONCLAVE_* and PYTHONPATH name the new path. Without root, or without an
# empty directory, the command runs where the checkout is.
set -euo pipefail
top=$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

empty=
for candidate in /srv /media /opt /usr/local/src /usr/local/games; do # not /mnt, which tests cover with volumes
    if [[ -d $candidate && ! -L $candidate && -z $(ls -A "$candidate" 2>&1) ]]; then
        empty=$candidate
        break
    fi
done
if [[ -z $empty || $top == "${CONCLAVE_FIXED_TOP:-}" ]] || ! unshare --mount true 2>/dev/null; then
    exec "$@"
fi
export CONCLAVE_FIXED_TOP=$empty/conclave

# move NAME: if the variable names the checkout or something in it, it gets the new path.
move() {
    local -n path=$1
    [[ $path/ != "$top"/* ]] || path=$CONCLAVE_FIXED_TOP${path#"$top"}
}

for name in "${!CONCLAVE_@}" ${PYTHONPATH:+PYTHONPATH}; do
    move "$name"
done
directory=$(pwd -P)
move directory
command=()
for word; do
    move word
    command+=("$word")
done
exec unshare --mount sh -euc '
    mount -t tmpfs -o mode=755 conclave "$1"
    mkdir "$CONCLAVE_FIXED_TOP"
    mount --rbind "$2" "$CONCLAVE_FIXED_TOP"
    cd "$3"
    shift 3
    exec "$@"' fixed_path "$empty" "$top" "$directory" "${command[@]}"
