# SPDX-License-Identifier: Apache-2.0
# ./dev calls [ARG...]: calls that are generated from Mesos' schemas, against real processes under ASan and UBSan.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
rerun_in_bookworm "$@"
bash tools/dev/deps.sh build unit sanitizers
build_preset asan
CONCLAVE_BIN=$CONCLAVE_TOP/build/asan/conclave exec python3 -B tests/calls/calls.py build/asan/tests/calls/call_load "$@"
