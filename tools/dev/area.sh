# SPDX-License-Identifier: Apache-2.0
# tools/dev/area.sh AREA [ARG... | --programs NAME...]: runs one area of ./dev test in the foreground, or only the named
# programs of it. tools/dev/prepare.sh has built what they need. The contract of an area: exit 0 only if all is well, one
# line 'SKIP AREA/NAME...' for each test it left out, and 'N passed, N failed, N skipped' as the last line of that form.
# ./dev test judges all three; none alone makes an area pass.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

# ctest_area LABELS PRESET: the ctest programs of the labels, one for each core at a time, counted by their own claims.
ctest_area() {
    local build=build/$2 code=0 ctest=(ctest)
    rm -f "$build/$area.xml"
    [ "$2" != asan ] || ctest=(at_fixed_addresses ctest)
    "${ctest[@]}" --test-dir "$build" -L "^($1)\$" ${pattern:+-R "$pattern"} --output-on-failure --no-tests=error \
        --parallel "$jobs" --test-output-size-passed 1048576 --test-output-size-failed 1048576 \
        --output-junit "$CONCLAVE_TOP/$build/$area.xml" || code=$?
    python3 tools/dev/ctest_counts.py "$area" "$build/$area.xml"
    return "$code"
}

if [ "$1" = asan-clusters ]; then # Neither a root of Debian 12 nor a test's namespace can fetch it.
    CONCLAVE_PROMTOOL=$(bash tools/dev/promtool.sh)
    export CONCLAVE_PROMTOOL
fi
[[ $1 != @(asan|asan-clusters) ]] || rerun_in_bookworm "$@" # for its clang
area=$1 names=() pattern=''
shift
if [ "${1:-}" = --programs ]; then
    names=("${@:2}")
    pattern=$(IFS='|' && echo "^(${names[*]})\$")
    set --
fi
case $area in
lint) bash tools/lint "${names[@]}" "$@" ;;
unit | sim) ctest_area "$area" dev ;;
asan)
    sanitizers_configure
    ctest_area 'unit|asan' asan
    ;;
asan-clusters | tsan)
    sanitizers_configure
    at_fixed_addresses python3 tools/dev/lanes.py "$area" "build/${area%-clusters}" "$jobs" --only "$pattern" "$@"
    ;;
fuzz) bash tools/dev/fuzz.sh --smoke "${names[@]}" ;;
integration) python3 tools/dev/lanes.py integration build/dev $((jobs < 4 ? jobs * 4 : 16)) --only "$pattern" "$@" ;;
clients) bash tests/clients/run "${names[@]/#/--client=}" "$@" ;;
jepsen) bash jepsen/run --test "${names[@]/#/--part=}" "$@" ;;
bare)
    bash tools/dev/bare.sh --up-only "$@"
    pass_note bare/up
    echo "1 passed, 0 failed, 0 skipped"
    ;;
hosts)
    bash tools/dev/hosts.sh --short --preset dev "$@"
    pass_note hosts/short
    ;;
system | kernels | qemu) python3 -B tools/suite/run_standalone.py "$area" --only "$pattern" "$@" ;;
secrets)
    python3 -B tests/access/leak_search.py
    pass_note secrets/leak_search
    ;;
*) usage_error "unknown area '$area'" ;;
esac
