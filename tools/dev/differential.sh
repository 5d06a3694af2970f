# SPDX-License-Identifier: Apache-2.0
# ./dev differential [ARG...]: runs the same scenarios under Docker Compose and under conclave compose.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
prepare_scripts tests/differential/differential.py
use_dev_build
exec bash tools/dev/fixed_path.sh /usr/bin/python3 -B tests/differential/differential.py "$@"
