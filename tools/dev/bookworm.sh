# SPDX-License-Identifier: Apache-2.0
# tools/dev/bookworm.sh COMMAND [ARG...]: runs a command with the compilers and linters of Debian 12. Each version of clang,
# cppcheck and shellcheck formats and finds other things, so the source is held to one. On Debian 12 the command simply
# runs. Elsewhere it needs root, and runs in a Debian 12 root that shares the checkout, the caches and /tmp with this machine.
set -euo pipefail
CONCLAVE_TOP=${CONCLAVE_TOP:-$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
export CONCLAVE_TOP
source "$CONCLAVE_TOP/tools/dev/lib.sh"

! on_bookworm || exec "$@"
[ "$(id -u)" = 0 ] || die "'$1' runs in a root of Debian 12 on this system, and that needs root: use sudo"
mapfile -t packages < <(bash "$CONCLAVE_TOP/tools/dev/deps.sh" --of-bookworm build unit lint sanitizers)
root=$(bash "$CONCLAVE_TOP/tools/dev/root.sh" "${packages[@]}" ccache python3-venv python3-pip-whl)

# A work tree's history may lie elsewhere. Of the JDK only the headers are read.
history=$(git -C "$CONCLAVE_TOP" rev-parse --path-format=absolute --git-common-dir 2>/dev/null || true)
binds=()
for shared in /tmp /var/tmp "${TMPDIR:-}" /usr/lib/jvm "${cache%/*}" "${CCACHE_DIR:-}" "$history" "$CONCLAVE_TOP"; do
    [ ! -d "$shared" ] || binds+=(--bind "$shared" "$shared")
done
exec bash "$CONCLAVE_TOP/tools/dev/enter.sh" --overlay "${binds[@]}" "$root" "$(pwd -P)" "$@"
