# SPDX-License-Identifier: Apache-2.0
# tools/dev/area.sh AREA [ARG...]: runs one area of ./dev test in the foreground. The contract of an area: exit 0 only if
# all is well, one line 'SKIP AREA/NAME...' for each test it left out, and 'N passed, N failed, N skipped' as the last
# line of that form. ./dev test judges all three; none alone makes an area pass.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

# ctest_area LABEL PRESET AREA [PROGRAMS]: the ctest programs of one label, so many at a time (all cores), counted by
# their own claims.
ctest_area() {
    local label=$1 build=build/$2 area=$3 programs=${4:-$jobs} code=0 ctest=(ctest)
    rm -f "$build/$area.xml"
    [ "$2" != asan ] || ctest=(at_fixed_addresses ctest)
    "${ctest[@]}" --test-dir "$build" -L "^$label\$" --output-on-failure --no-tests=error --parallel "$programs" \
        --test-output-size-passed 1048576 --test-output-size-failed 1048576 \
        --output-junit "$CONCLAVE_TOP/$build/$area.xml" || code=$?
    python3 tools/dev/ctest_counts.py "$area" "$build/$area.xml"
    return "$code"
}

if [ "$1" = asan-clusters ]; then # Neither a root of Debian 12 nor a test's namespace can fetch it.
    CONCLAVE_PROMTOOL=$(bash tools/dev/promtool.sh)
    export CONCLAVE_PROMTOOL
fi
[[ $1 != @(asan|asan-clusters) ]] || rerun_in_bookworm "$@" # for its clang
area=$1
shift
case $area in
lint) bash tools/lint "$@" ;;
lint-changed) bash tools/dev/lint_changed.sh ;;
unit) ctest_area unit dev unit ;;
asan)
    build_preset asan
    sanitizers_configure
    ctest_area unit asan asan
    ;;
asan-clusters | tsan)
    build_preset "${area%-clusters}"
    sanitizers_configure
    at_fixed_addresses python3 tools/dev/lanes.py "$area" "build/${area%-clusters}" "$jobs" "$@"
    ;;
fuzz) bash tools/dev/fuzz.sh --smoke ;;
sim | sim-quick) ctest_area "$area" dev "$area" ;;
integration)
    fetch_for_integration
    python3 tools/dev/lanes.py integration build/dev $((jobs < 4 ? jobs * 4 : 16)) "$@"
    ;;
clients) bash tests/clients/run "$@" ;;
jepsen) bash jepsen/run --test "$@" ;;
secrets) python3 -B tests/access/leak_search.py ;;
*) usage_error "unknown area '$area'" ;;
esac
