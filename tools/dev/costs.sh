# SPDX-License-Identifier: Apache-2.0
# ./dev costs [--record] [PATH...]: estimates how long .ci/run takes for a change. See tools/suite/show_costs.py.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

bash tools/dev/deps.sh build unit
exec python3 -B tools/suite/show_costs.py "$@"
