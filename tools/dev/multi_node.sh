# SPDX-License-Identifier: Apache-2.0
# ./dev campaign multi-node [srun|faults|programs]...: Slurm jobs on two machines, in namespaces without a network.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"
bash tools/dev/deps.sh slurm submitters
use_dev_build conclave
export PYTHONPATH=$CONCLAVE_TOP/tests/lib MULTI_NODE_VENV=${MULTI_NODE_VENV:-$CONCLAVE_TOP/build/multi-node}
pytest=(/usr/bin/python3 -B -m pytest -p no:cacheprovider -v)
[ $# -gt 0 ] || set -- srun faults programs
for part; do
    case $part in
    srun) bash tools/dev/fixed_path.sh python3 -B tests/slurm/two_nodes.py ;;
    faults) "${pytest[@]}" tests/slurm/test_faults.py ;;
    programs)
        # Ray has no build for a later Python yet.
        version=$(cat tests/slurm/programs/.python-version)
        [[ -x $MULTI_NODE_VENV/bin/pip ]] || (cd tests/slurm/programs && "python$version" -m venv "$MULTI_NODE_VENV")
        "$MULTI_NODE_VENV/bin/pip" install --quiet --disable-pip-version-check -r tests/slurm/programs/requirements.txt
        "${pytest[@]}" tests/slurm/test_programs.py
        ;;
    *) echo "unknown part '$part': expected srun, faults or programs" >&2 && exit 64 ;;
    esac
done
