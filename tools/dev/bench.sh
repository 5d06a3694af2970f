# SPDX-License-Identifier: Apache-2.0
# ./dev bench commit|failover|snapshot|reads|catchup|soak|handover|start|page|access|volume|logs|output|deployment|batch|inputs|nomad|swarm|headline [--json] [ARG...]: figures beside etcd, Nomad, Swarm and Kubernetes, on this machine's disk; tests/bench/bench.py.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
bash tools/dev/deps.sh build unit bench
[ "${1:-}" != batch ] || bash tools/dev/deps.sh slurm
[ -n "${CONCLAVE_BIN:-}" ] || build_release # A program that is given is measured as it is.
[[ ${1:-} != @(output|deployment) ]] || bash tools/dev/deps.sh containers
case ${1:-} in # The load programs are built with the tests.
batch | output | deployment | nomad | swarm) ;;
pause) prepare_scripts tests/bench/pause.py ;;
backup)
    prepare_scripts tests/bench/backup.py
    [[ $* == *--against* ]] || bash tools/dev/deps.sh hosts
    ;;
headline) build_preset dev commit_load ;;
*) build_preset dev ;;
esac
CONCLAVE_BIN=$(realpath --no-symlinks "${CONCLAVE_BIN:-build/conclave}")
export CONCLAVE_BIN CONCLAVE_COMMIT_LOAD=$CONCLAVE_TOP/build/dev/tests/bench/commit_load
export PYTHONDONTWRITEBYTECODE=1
case ${1:-} in
pause | backup) exec python3 "tests/bench/$1.py" "${@:2}" ;;
esac
exec python3 tests/bench/bench.py "$@"
