# SPDX-License-Identifier: Apache-2.0
# ./dev screenshots: regenerates the README's images in docs/images from a running cluster.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[ $# -eq 0 ] || usage_error "screenshots takes no arguments"
bash tools/dev/deps.sh build integration browser
bash tests/page/install.sh
if [ -z "${CONCLAVE_BIN:-}" ]; then
    build_preset dev
    export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave
fi
# The cluster's cleanup finds its tasks by a path that other tests also use, so it must not see their processes.
PYTHONPATH=$CONCLAVE_TOP/tests/lib exec bash tools/dev/fixed_path.sh unshare --pid --fork --mount-proc --kill-child \
    timeout 600 python3 -B tests/page/readme_images.py docs/images
