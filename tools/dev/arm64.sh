# SPDX-License-Identifier: Apache-2.0
# ./dev arm64: compiles for arm64, and runs the unit tests under qemu-user, but for those that start shims. Then
# the arm64 program opens what the amd64 program has stored. Needs root, and Debian 12 on amd64.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ $# -eq 0 ] || usage_error "./dev arm64 takes no arguments"
[ "$(dpkg --print-architecture)" = amd64 ] && on_bookworm || die "./dev arm64 needs Debian 12 on amd64"
bash tools/dev/deps.sh build unit roots arm64 containers
bash tools/dev/sysroot.sh

# Debian 12's qemu-user lacks openat2, with which the agent opens files. Debian 13's is static, so it runs here too.
emulator=$cache/qemu-user-trixie
if [ ! -d "$emulator" ]; then
    say "fetching Debian 13's qemu-user (once)"
    part=$(mktemp -d "$emulator.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    mmdebstrap --quiet --mode=chrootless --variant=extract --aptopt='Acquire::Languages "none"' --include=qemu-user \
        --keyring=/usr/share/keyrings/debian-archive-keyring.gpg trixie "$part/root" "deb $(debian_mirror) trixie main"
    install -D -t "$part/bin" "$part/root/usr/bin/qemu-aarch64"
    mv -T "$part/bin" "$emulator"
fi
PATH=$emulator:$PATH

if [ -z "${CONCLAVE_BIN:-}" ]; then # a binary that is given is used as it is
    build_release
fi
build_preset arm64
cmake --build build/arm64 --target unit_targets --parallel "$jobs" >"$logs/build-arm64-tests.log" 2>&1 || {
    tail -n 60 "$logs/build-arm64-tests.log" >&2
    die "the unit tests do not build for arm64"
}

left_out=$(grep -oE '^[a-z0-9_]+' tests/platforms/not-emulated.txt | paste -sd '|')
say "not run: ${left_out//|/ }"
status=0
ctest --test-dir build/arm64 -L '^unit$' -E "^($left_out)\$" --output-on-failure --no-tests=error --parallel "$jobs" \
    --test-output-size-passed 1048576 --test-output-size-failed 1048576 --output-junit unit.xml || status=1
python3 tools/dev/ctest_counts.py arm64 build/arm64/unit.xml || status=1
bash tools/dev/fixed_path.sh python3 -B tests/platforms/arm64_files.py || status=1
exit "$status"
