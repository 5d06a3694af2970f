# SPDX-License-Identifier: Apache-2.0
# ./dev test [WORD...]: installs what the driver of the tests needs, and starts it. tools/suite/main.py has the usage.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

bash tools/dev/deps.sh build unit || {
    printf '%s\n' "no area ran, because the set-up failed: the packages for the build could not be installed" \
        "0 passed, 1 failed, 0 skipped"
    exit 1
}
exec python3 -B tools/suite/main.py "$@"
