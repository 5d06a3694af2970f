# SPDX-License-Identifier: Apache-2.0
# tools/dev/release.sh COMMIT: prints the path of the program of a released commit (docs/internals/FORMATS.md lists them). The
# first call builds it from this repository's history, which takes a minute or more; after that it is kept in
# build/releases/COMMIT. With --optimised after COMMIT it is compiled as users got it, for figures, and
# its own loads are kept beside it.
set -euo pipefail
CONCLAVE_TOP=${CONCLAVE_TOP:-$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
cd "$CONCLAVE_TOP"
source tools/dev/lib.sh

[[ ($# -eq 1 || ${2:-} == --optimised) && $1 =~ ^[0-9a-f]{7,40}$ ]] || usage_error "release.sh takes the hash of one commit, such as e321a4b"
commit=$1
kept=$CONCLAVE_TOP/build/releases/$commit${2:+-optimised}
level=-O1
[ $# -eq 1 ] || level=-O2

mkdir -p "$kept"
exec 9>"$kept/lock"
flock 9
if [ ! -x "$kept/conclave" ]; then
    git rev-parse --git-dir >/dev/null 2>&1 ||
        die "the release $commit is built from git history, and this tree has none: run the tests in a clone"
    if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
        [ "$(git rev-parse --is-shallow-repository)" = false ] ||
            die "this shallow clone lacks the release $commit: run 'git fetch --unshallow' first"
        die "this repository has no commit $commit"
    fi
    say "building the release $commit, once"
    work=$kept/work
    rm -rf "$work"
    mkdir "$work"
    trap 'rm -rf "$work"' EXIT
    git archive "$commit" | tar -x -C "$work"
    # -O1 without debug information compiles fastest of what is still quick enough to run under load. Releases
    # before 0.3.0 have no precompiled header, and ignore that option. Those before 0.6.0 are not valid C23.
    if ! { cmake -DCONCLAVE_PRECOMPILE=ON -DCMAKE_C_STANDARD=17 -S "$work" -B "$work/build/out" -G Ninja -DCONCLAVE_TESTS=OFF -DCMAKE_BUILD_TYPE=Release \
        -DCMAKE_C_FLAGS_RELEASE="$level -DNDEBUG" && cmake --build "$work/build/out" --target conclave --parallel "$jobs"; } \
        >"$kept/build.log" 2>&1; then
        tail -n 40 "$kept/build.log" >&2
        die "building the release $commit failed; the whole output is in ${kept#"$CONCLAVE_TOP"/}/build.log"
    fi
    mv "$work/build/out/conclave" "$work/conclave"
    if [ $# -eq 2 ]; then
        loads=(tests/bench/commit_load)
        [ ! -d "$work/tests/scale/emulator" ] || loads+=(tests/scale/emulator)
        { cmake -DCONCLAVE_TESTS=ON "$work/build/out" && cmake --build "$work/build/out" --target "${loads[@]}" --parallel "$jobs"; } \
            >>"$kept/build.log" 2>&1 || die "building the loads of $commit failed; see ${kept#"$CONCLAVE_TOP"/}/build.log"
        (cd "$work/build/out" && mv "${loads[@]}" "$kept")
    fi
    mv "$work/conclave" "$kept/conclave"
fi
printf '%s\n' "$kept/conclave"
