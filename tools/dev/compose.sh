# SPDX-License-Identifier: Apache-2.0
# ./dev compose files DIRECTORY | variables [CASES]: compares the reading of stacks with Docker Compose's.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
bash tools/dev/deps.sh build
build_preset release
CONCLAVE_BIN=$CONCLAVE_TOP/build/release/conclave exec python3 -B tests/compose/agree.py "$@"
