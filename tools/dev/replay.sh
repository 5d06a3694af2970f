# SPDX-License-Identifier: Apache-2.0
# ./dev replay MODE [ARG...]: sends the same API requests to two binaries, and compares their responses.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
case ${1:-} in
record)
    bash tools/dev/deps.sh build unit
    python3 -B tools/suite/prepare_for.py --integration ''
    ;;
compare | sweep) prepare_scripts tests/replay/replay.py ;;
esac
export PYTHONPATH=$CONCLAVE_TOP/tests/lib:$CONCLAVE_TOP/tests/access:$CONCLAVE_TOP/tools/dev
export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave
exec python3 -B tests/replay/replay.py "$@"
