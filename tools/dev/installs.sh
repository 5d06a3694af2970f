# SPDX-License-Identifier: Apache-2.0
# ./dev installs [ARG...]: each way to get Conclave runs the README's service on a host that has no checkout: the .deb,
# the .rpm, the tarball, and a build from this repository's git URL. The arguments are pytest's. Needs root.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ "$(id -u)" = 0 ] || die "./dev installs needs root, for hosts of its own"
[ -z "$(git status --porcelain)" ] || say "note: the build from git has HEAD; uncommitted changes are not in it"
bash tools/dev/deps.sh build package rpm installs
bash tools/dev/package.sh "$(dpkg --print-architecture)"

work=$(mktemp -d "${TMPDIR:-/tmp}/conclave-installs.XXXXXX")
trap 'rm -rf "$work"' EXIT
say "building from file://$CONCLAVE_TOP"
(
    cd "$work"
    git clone -q "file://$CONCLAVE_TOP" source
    export CCACHE_BASEDIR=$work/source
    cmake -S source -B source/build/plain -G Ninja -DCONCLAVE_TESTS=OFF &&
        cmake --build source/build/plain --parallel "$jobs" &&
        cmake --install source/build/plain --prefix "$work/from-git" --strip &&
        rm -rf source
) >"$logs/installs-git.log" 2>&1 || {
    tail -n 40 "$logs/installs-git.log" >&2
    die "the build from the git URL failed"
}
CONCLAVE_FROM_GIT=$work/from-git PYTHONPATH=$CONCLAVE_TOP/tests/lib /usr/bin/python3 -B tests/platforms/installs.py "$@"
