# SPDX-License-Identifier: Apache-2.0
# ./dev release [OPTION...]: installs what the driver needs, and starts it. tools/suite/release.py has the usage.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[[ " $* " == *" -h "* || " $* " == *" --help "* ]] || bash tools/dev/deps.sh build unit
exec python3 -B tools/suite/release.py "$@"
