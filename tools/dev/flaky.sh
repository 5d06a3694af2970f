# SPDX-License-Identifier: Apache-2.0
# ./dev flaky AREA [ARG...]: builds what the area needs, then repeats its programs to find those that fail now and then.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

case ${1:-} in
unit)
    bash tools/dev/deps.sh build unit
    build_preset dev
    ;;
asan)
    rerun_in_bookworm "$@"
    bash tools/dev/deps.sh build unit sanitizers
    build_preset asan
    sanitizers_configure
    ;;
integration)
    bash tools/dev/deps.sh build unit
    pattern=${2:-}
    python3 -B tools/suite/prepare_for.py --integration "${pattern/#-*/}" # An option in its place prepares everything.
    ;;
esac
CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave exec python3 -B tools/dev/flaky.py "$@"
