# SPDX-License-Identifier: Apache-2.0
# ./dev containers crash_matrix|figures [ARG...]: the long runs of tests/containers.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[[ ${1:-} =~ ^(crash_matrix|figures)$ ]] || usage_error "say crash_matrix or figures"
if [[ -z ${CONCLAVE_BIN:-} ]]; then # a binary that is given is used as it is
    bash tools/dev/deps.sh build unit containers
    build_release
fi
exec bash tools/dev/fixed_path.sh python3 -B "tests/containers/$1.py" "${@:2}"
