# SPDX-License-Identifier: Apache-2.0
# ./dev build [PRESET...]: builds presets; build/conclave leads to the program of release or trial, whichever came last.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ $# -gt 0 ] || set -- release
sets=(build)
for preset in "$@"; do
    case $preset in
    release | trial) ;;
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
    if [[ $preset == @(release|trial) ]]; then
        build_program "$preset"
    elif [[ $preset == @(asan|fuzz|tidy) ]] && ! on_bookworm; then
        bash tools/dev/bookworm.sh bash "$0" "$preset" # for its clang
    else
        build_preset "$preset"
    fi
done
