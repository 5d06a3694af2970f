# SPDX-License-Identifier: Apache-2.0
# ./dev docs: writes the reference pages docs/reference/SETTINGS.md and docs/reference/METRICS.md from the program.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[ $# -eq 0 ] || usage_error "docs takes no arguments"
bash tools/dev/deps.sh build unit lint
build_preset dev
CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave exec python3 -B tools/reference_pages.py write
