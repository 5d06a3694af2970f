# SPDX-License-Identifier: Apache-2.0
# ./dev slurm [SCRIPT...]: runs scripts under Debian's Slurm and under Conclave, and compares what they leave.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
bash tools/dev/deps.sh slurm
if [[ -z ${CONCLAVE_BIN:-} ]]; then # a binary that is given is used as it is
    bash tools/dev/deps.sh build
    build_preset trial
    export CONCLAVE_BIN=$CONCLAVE_TOP/build/trial/conclave
fi
exec bash tools/dev/fixed_path.sh python3 -B tests/slurm/agree.py "$@"
