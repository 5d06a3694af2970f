# SPDX-License-Identifier: Apache-2.0
# The lint of ./dev test quick: the checks that concern the changed files. Changed is what differs from the upstream branch, or
# from HEAD where there is none. The formatter and the analyzers of C read only those files.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

base=$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)
changed=$(git diff --name-only --diff-filter=d "$base" && git ls-files --others --exclude-standard)
say "changed: $(xargs <<<"${changed:-nothing}")"

checks=(text references)
# when PATTERN CHECK...: adds the checks if the name of a changed file matches.
when() { ! grep -qE "$1" <<<"$changed" || checks+=("${@:2}"); }
when '\.[ch]$' format includes crash core circles tidy
when '^src/.*\.c$' cppcheck
when '\.md$' docs
when '\.sh$|^dev$|/run$|^tools/lint$' shell
when '\.go$' go vet
when '\.py$' ruff mypy
when '^web/' eslint tsc
when '^tools/' tools
CONCLAVE_LINT_C_FILES=$(grep -E '\.[ch]$' <<<"$changed" || true) exec bash tools/lint "${checks[@]}"
