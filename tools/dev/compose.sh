# SPDX-License-Identifier: Apache-2.0
# ./dev compose files DIRECTORY | variables [CASES]: compares the reading of stacks with Docker Compose's.
# ./dev compose upgraded DIRECTORY: compares it with the newest release's.
# ./dev compose builds [PYTEST_ARG...]: compares the images of every builder with Docker Compose's.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
if [[ ${1:-} == builds ]]; then
    prepare_scripts tests/containers/test_builders_agree.py
    [[ -n ${CONCLAVE_BIN:-} ]] || build_release
    bash tools/dev/deps.sh builders
    export CONCLAVE_PODMAN=1 PYTHONPATH=$CONCLAVE_TOP/tests/lib
    exec bash tools/dev/fixed_path.sh /usr/bin/python3 -B -m pytest -q -p no:cacheprovider \
        tests/containers/test_builders_agree.py "${@:2}"
fi
bash tools/dev/deps.sh build
build_preset release
if [ "${1:-}" = upgraded ]; then
    prepare_scripts tests/compose/upgraded.py
    CONCLAVE_BIN=$CONCLAVE_TOP/build/release/conclave exec python3 -B tests/compose/upgraded.py "${@:2}"
fi
CONCLAVE_BIN=$CONCLAVE_TOP/build/release/conclave exec python3 -B tests/compose/agree.py "$@"
