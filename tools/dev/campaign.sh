# SPDX-License-Identifier: Apache-2.0
# ./dev campaign NAME [ARG...]: real processes under faults, judged by ledgers and clients' records.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

python=(/usr/bin/python3 -B) program=conclave${CONCLAVE_MUTANT:+_mutant} arguments=("${@:2}")
case ${1:-} in
multi-node) exec bash tools/dev/multi_node.sh "${@:2}" ;;
product | against | sites | year) script=$1/main.py ;;
patch-day) script=patch_day/main.py ;;
product-mutants) script=product/mutants.py program=conclave_mutant ;;
snapshots) script=snapshots/consistency.py ;;
restore-points | replica-losses | backups | log-repair | usage-history) script=${1//-/_}.py python=(env PYTHONPATH=tests/lib "${python[@]}") ;;
resends) script=test_every_lost_response.py python=(env PYTHONPATH=tests/lib "${python[@]}") ;; # It takes pytest's options.
deployment-kills) script=test_deployment_kills.py python=(env PYTHONPATH=tests/lib "${python[@]}") ;;
spark) script=spark/test_spark.py python=(env PYTHONPATH=tests/lib "${python[@]}") ;;
*) script=campaign.py python=(python3 -B) arguments=("$@") ;;
esac
prepare_scripts "tests/campaigns/$script"
bash tools/dev/deps.sh releases
[ "${1:-}" != sites ] || bash tools/dev/deps.sh sites
[ "${1:-}" != spark ] || bash tools/dev/deps.sh java integration
[[ ${1:-} != @(patch-day|year) ]] || bash tools/dev/deps.sh tutorial
[ "${1:-}" != patch-day ] || bash tests/clients/install.sh --client=mesos-go
use_dev_build "$program"
[ "${1:-}" != convert ] || bash tools/dev/release.sh 5b80e55 >/dev/null # once, before the parts run in their namespaces
exec bash tools/dev/fixed_path.sh "${python[@]}" "tests/campaigns/$script" "${arguments[@]}"
