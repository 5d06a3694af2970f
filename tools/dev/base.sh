# SPDX-License-Identifier: Apache-2.0
# ./dev base [COMMIT]: writes the commit from which this change began into .ci/base, for ./dev test changed. By default
# that is the newest commit that the upstream branch has too. It also numbers the submission, for CI's rotation.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[[ $# -le 1 && ${1:-} != -* ]] || usage_error "base takes at most one commit, such as origin/main"
base=$(git merge-base HEAD "${1:-@{upstream\}}" 2>/dev/null) ||
    usage_error "git knows no ${1:-upstream branch} here: name the commit from which this change began, as in ./dev base main"
echo "$base" >.ci/base
previous=$(git show "$base:.ci/submission" 2>/dev/null) || previous=0
echo $((previous + 1)) >.ci/submission
say ".ci/base names $(git log -1 --format='%h, "%s"' "$base"). Commit it and .ci/submission with your change."
