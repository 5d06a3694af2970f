# SPDX-License-Identifier: Apache-2.0
# ./dev docs: generates the settings and metrics pages and the OpenAPI file in docs/reference.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[ $# -eq 0 ] || usage_error "docs takes no arguments"
bash tools/dev/deps.sh build unit lint
python3 -B tools/alarm_page.py write
python3 -B tools/openapi.py write
build_preset dev
CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave exec python3 -B tools/reference_pages.py write
