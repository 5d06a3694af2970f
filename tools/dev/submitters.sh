# SPDX-License-Identifier: Apache-2.0
# ./dev submitters [PYTEST_ARG...]: tools from PyPI submit through Slurm's commands, in namespaces without a network.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
bash tools/dev/deps.sh build submitters
[[ -n ${CONCLAVE_BIN:-} ]] || build_release # a binary that is given is used as it is
export CONCLAVE_BIN=${CONCLAVE_BIN:-$CONCLAVE_TOP/build/conclave} PYTHONPATH=$CONCLAVE_TOP/tests/lib
export SUBMITTERS_VENV=${SUBMITTERS_VENV:-$CONCLAVE_TOP/build/submitters}
[[ -x $SUBMITTERS_VENV/bin/pip ]] || /usr/bin/python3 -m venv "$SUBMITTERS_VENV"
"$SUBMITTERS_VENV/bin/pip" install --quiet --disable-pip-version-check -r tests/submitters/requirements.txt
exec unshare --net --pid --fork --mount-proc --kill-child sh -c 'ip link set lo up && "$@"' alone \
    /usr/bin/python3 -B -m pytest -p no:cacheprovider -v tests/submitters/test_submitters.py "$@"
