# SPDX-License-Identifier: Apache-2.0
# tools/dev/command_help.sh COMMAND [ARG...]: answers ./dev COMMAND --help, without installing or building anything.
set -euo pipefail

runner=()
export PYTHONPATH=$CONCLAVE_TOP/tests/lib
case $1 in
test) runner=(tools/suite/main.py) ;;
costs) runner=(tools/suite/show_costs.py) ;;
sim | flaky) runner=("tools/dev/$1.py") ;;
bench)
    runner=(tests/bench/bench.py)
    [[ ${2:-} != pause ]] || runner=(tests/bench/pause.py)
    ;;
calls | differential | scale) runner=("tests/$1/$1.py") ;;
campaign)
    runner=(tests/campaigns/campaign.py)
    [[ ${2:-} != @(product|against|sites|year) ]] || runner=("tests/campaigns/$2/main.py")
    [[ ${2:-} != snapshots ]] || runner=(tests/campaigns/snapshots/consistency.py)
    ;;
frameworks) runner=(examples/run.py) ;;
replay) exec bash tools/dev/replay.sh --help ;;
slurm) runner=(tests/slurm/agree.py) ;;
containers) [[ ${2:-} != @(crash_matrix|failover|shop) ]] || runner=("tests/containers/$2.py") ;;
hosts)
    runner=(-m rig.main)
    PYTHONPATH=$CONCLAVE_TOP/tests/hosts:$PYTHONPATH
    ;;
esac
if [ ${#runner[@]} -gt 0 ]; then
    for python in /usr/bin/python3 python3; do
        if "$python" -B "${runner[@]}" --help 2>/dev/null; then exit; fi
    done
fi

# The command's entries in ./dev help, with their continuation lines.
echo "Usage:"
bash tools/dev/help.sh | awk -v command="$1" '!/^   / { shown = $1 == "./dev" && $2 == command } shown'
[ ${#runner[@]} -eq 0 ] || printf "\nThe list of options requires Python modules that './dev deps integration' installs.\n"
