# SPDX-License-Identifier: Apache-2.0
# ./dev scale NAME... [ARG...]: real masters with emulated agents and frameworks; tests/scale/scale.py.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
if [[ -z ${CONCLAVE_BIN:-} ]]; then # a binary that is given is used as it is
    bash tools/dev/deps.sh build unit integration
    build_preset dev # the code of the release, and the emulator
    export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave
fi
exec python3 -B tests/scale/scale.py "$@"
