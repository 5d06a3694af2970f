# SPDX-License-Identifier: Apache-2.0
# ./dev kernels NAME: replicated volumes on hosts under User-Mode Linux (tests/kernels).
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[[ $# = 1 && ($1 =~ ^(life|initial|resync|writes|pgbench)$ || -e tests/kernels/test_$1.py) ]] ||
    usage_error "specify one test or measurement; './dev help' lists them"
[[ ${CONCLAVE_KERNEL:-6.1} =~ ^(6\.1|6\.12|7\.2)$ ]] ||
    usage_error "unknown kernel '$CONCLAVE_KERNEL'; set CONCLAVE_KERNEL to 6.1, 6.12 or 7.2"
[ "$(id -u)" = 0 ] || die "the network of the guests needs root"
script=tests/kernels/test_${1/#life/volume_life}.py
command=(-m pytest -s -p no:cacheprovider "$script")
if [ ! -e "$script" ]; then
    script=tests/kernels/figures.py
    command=("$script" "$1")
fi
prepare_scripts "$script"
use_dev_build
# The guests end with this PID namespace, whatever happens.
PYTHONPATH=$CONCLAVE_TOP/tests/lib exec unshare --pid --fork --mount-proc --kill-child \
    sh -c '"$@"; exit $?' sh /usr/bin/python3 -B "${command[@]}"
