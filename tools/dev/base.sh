# SPDX-License-Identifier: Apache-2.0
# ./dev base [COMMIT]: writes the commit from which this change began into .ci/base, for ./dev test changed. By default
# that is the newest commit that the upstream branch has too.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[[ $# -le 1 && ${1:-} != -* ]] || usage_error "base takes at most one commit, such as origin/main"
base=$(git merge-base HEAD "${1:-@{upstream\}}" 2>/dev/null) ||
    usage_error "git knows no ${1:-upstream branch} here: name the commit from which this change began, as in ./dev base main"
echo "$base" >.ci/base
say ".ci/base names $(git log -1 --format='%h, "%s"' "$base"). Commit it with your change."
