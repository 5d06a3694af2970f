# SPDX-License-Identifier: Apache-2.0
# ./dev frameworks NAME [ARG...]: a real framework runs a job through two killed leaders.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
# The pinned Cassandra driver cannot be installed on current Python releases.
python=(/usr/bin/python3 -B examples/run.py "$@")
bash tools/dev/deps.sh up
"${python[@]}" --check-usage || exit 64
bash tools/dev/deps.sh build unit java
[[ " $* " != *" mpi "* ]] || bash tools/dev/deps.sh mpi
[[ -n ${CONCLAVE_BIN:-} ]] || build_release # a binary that is given is used as it is
exec "${python[@]}"
