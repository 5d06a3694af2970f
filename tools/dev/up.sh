# SPDX-License-Identifier: Apache-2.0
# ./dev up: packages, a build, a cluster of 3 masters and 3 agents on this machine, and a service on it.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

bash tools/dev/deps.sh build up
build_program trial

build/conclave dev up "$@"
# This host may also belong to a real cluster, which must not get the service.
unset CONCLAVE_MASTER
export CONCLAVE_MASTERS=127.0.0.11,127.0.0.12,127.0.0.13
printf "\n\$ conclave run 'echo hello'\n"
timeout 60 build/conclave run 'echo hello' || die "the first task did not run: see the lines above"
printf '\n$ conclave status\n'
timeout 20 build/conclave status
if build/conclave ps web >/dev/null 2>&1; then
    printf '\n$ conclave scale web 3\n'
    build/conclave scale --wait 2m web 3
else
    server="python3 -m http.server \$PORT"
    printf "\n\$ conclave run --name web --count 3 '%s'\n" "$server"
    build/conclave run --wait 2m --name web --count 3 "$server"
fi || die "the service web did not come up: see the lines above"
printf "\nThe binary is build/conclave; 'build/conclave dev down' stops the cluster, 'build/conclave dev clean' removes its data.\n"
