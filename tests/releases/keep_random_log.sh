# SPDX-License-Identifier: Apache-2.0
# tests/releases/keep_random_log.sh COMMIT: makes kept/COMMIT-random-log.tar.xz. The commands are drawn and applied by that
# release's own source. Run it once, when a commit is released.
# With the version in candidate.tsv in place of COMMIT, it uses build/dev and writes only the newest level's histories.
set -euo pipefail
here=$(cd -P "$(dirname "${BASH_SOURCE[0]}")" && pwd)
commit=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if grep -q "^$commit"$'\t' "$here/candidate.tsv"; then
    build=$here/../../build/dev
    ninja -C "$build" random_log_candidate
    "$build/tests/releases/random_log_candidate" --newest-level >"$work/$commit.log"
else
    git -C "$here/../.." archive "$commit" | tar -x -C "$work"
    cp "$here/random_log.h" "$here/random_log_make.c" "$work/tests/unit"
    cat >>"$work/tests/unit/core.cmake" <<'END'
add_executable(random_log_make random_log_make.c)
target_link_libraries(random_log_make PRIVATE conclave_command_make)
END
    cmake -S "$work" -B "$work/build" -G Ninja -DCMAKE_BUILD_TYPE=None >/dev/null
    cmake --build "$work/build" --target random_log_make
    "$work/build/tests/unit/random_log_make" >"$work/$commit.log"
fi
XZ_OPT=-9e tar -cJf "$here/kept/$commit-random-log.tar.xz" --owner=0 --group=0 --mtime=@0 -C "$work" "$commit.log"
