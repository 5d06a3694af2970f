# SPDX-License-Identifier: Apache-2.0
# ./dev campaign NAME [ARG...]: real processes under faults, judged by ledgers and clients' records.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
program=conclave${CONCLAVE_MUTANT:+_mutant} script=main.py
[[ ${1:-} != product-mutants ]] || program=conclave_mutant script=mutants.py
if [[ -z ${CONCLAVE_BIN:-} ]]; then # a binary that is given is used as it is
    bash tools/dev/deps.sh build unit integration
    build_preset dev
    export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/$program
fi
if [[ ${1:-} == convert ]]; then # once, before the parts run in namespaces of their own
    bash tools/dev/deps.sh build releases
    bash tools/dev/release.sh 5b80e55 >/dev/null
fi
if [[ ${1:-} == product || ${1:-} == product-mutants ]]; then
    bash tools/dev/deps.sh build releases integration
    exec bash tools/dev/fixed_path.sh /usr/bin/python3 -B "tests/campaigns/product/$script" "${@:2}"
fi
if [[ ${1:-} == against ]]; then
    bash tools/dev/deps.sh build releases integration
    exec bash tools/dev/fixed_path.sh /usr/bin/python3 -B tests/campaigns/against/main.py "${@:2}"
fi
if [[ ${1:-} == restore-points || ${1:-} == backups ]]; then
    bash tools/dev/deps.sh containers
    exec bash tools/dev/fixed_path.sh env PYTHONPATH=tests/lib /usr/bin/python3 -B \
        "tests/campaigns/${1//-/_}.py" "${@:2}"
fi
if [[ ${1:-} == snapshots ]]; then
    exec bash tools/dev/fixed_path.sh /usr/bin/python3 -B tests/campaigns/snapshots/consistency.py "${@:2}"
fi
if [[ ${1:-} == resends ]]; then # its arguments are those of pytest
    bash tools/dev/deps.sh containers
    exec bash tools/dev/fixed_path.sh env PYTHONPATH=tests/lib /usr/bin/python3 -B \
        tests/campaigns/test_every_lost_response.py "${@:2}"
fi
exec bash tools/dev/fixed_path.sh python3 -B tests/campaigns/campaign.py "$@"
