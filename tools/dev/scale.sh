# SPDX-License-Identifier: Apache-2.0
# ./dev scale NAME... [ARG...]: real masters with emulated agents and frameworks; tests/scale/scale.py.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
prepare_scripts tests/scale/scale.py
use_dev_build # It has the code of the release, and the emulator.
exec python3 -B tests/scale/scale.py "$@"
