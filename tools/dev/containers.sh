# SPDX-License-Identifier: Apache-2.0
# ./dev containers applications|crash_matrix|figures|tenant_nginx [ARG...]: the long runs of tests/containers.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
[[ ${1:-} =~ ^(applications|crash_matrix|figures|tenant_nginx)$ ]] ||
    usage_error "say applications, crash_matrix, figures or tenant_nginx"
if [[ -z ${CONCLAVE_BIN:-} ]]; then # a binary that is given is used as it is
    bash tools/dev/deps.sh build unit containers
    build_release
fi
python=python3
if [[ $1 =~ ^(applications|tenant_nginx)$ ]]; then
    bash tools/dev/deps.sh applications
    python=/usr/bin/python3 # Debian's pytest is for this one.
fi
exec bash tools/dev/fixed_path.sh "$python" -B "tests/containers/$1.py" "${@:2}"
