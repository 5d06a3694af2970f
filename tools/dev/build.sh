# SPDX-License-Identifier: Apache-2.0
# ./dev build [PRESET...]: builds presets; the release binary is also found at build/conclave.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ $# -gt 0 ] || set -- release
sets=(build)
for preset in "$@"; do
    case $preset in
    release) ;;
    arm64) sets+=(unit arm64) ;;
    dev | coverage) sets+=(unit) ;;
    asan | tsan | fuzz) sets+=(unit sanitizers) ;;
    tidy) sets+=(unit lint) ;;
    *) usage_error "unknown preset '$preset'" ;;
    esac
done
bash tools/dev/deps.sh "${sets[@]}"
for preset in "$@"; do
    [ "$preset" != arm64 ] || bash tools/dev/sysroot.sh
    if [ "$preset" = release ]; then
        build_release
    elif [[ $preset == @(asan|fuzz|tidy) ]] && ! on_bookworm; then
        bash tools/dev/bookworm.sh bash "$0" "$preset" # for its clang
    else
        build_preset "$preset"
    fi
done
