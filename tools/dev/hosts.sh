# SPDX-License-Identifier: Apache-2.0
# ./dev hosts [ARG...]: the scenarios of tests/hosts, on guests with Debian's own kernel. --help lists the arguments.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

bash tools/dev/deps.sh hosts
export PYTHONPATH=$CONCLAVE_TOP/tests/hosts:$CONCLAVE_TOP/tests/lib PYTHONDONTWRITEBYTECODE=1
exec /usr/bin/python3 -m rig.main "$@"
