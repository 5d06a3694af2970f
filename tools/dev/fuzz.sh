# SPDX-License-Identifier: Apache-2.0
# ./dev fuzz [SECONDS]: runs each fuzz target for SECONDS (60), starting from its seeds in tests/fuzz/corpus/TARGET.
# New inputs go to build/fuzz-corpus; a crash is left in build/fuzz-crashes and fails the command.
# ./dev fuzz --smoke [TARGET...]: the same 20,000 inputs each time, for ./dev test: a new fault there comes from the change, not by luck.
# It takes the programs of the preset asan, which the area asan needs too.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

rerun_in_bookworm "$@"
corpus=build/fuzz-corpus preset=fuzz chosen=()
if [ "${1:-}" = --smoke ]; then
    corpus=build/fuzz-smoke preset=asan chosen=("${@:2}")
    rm -rf "$corpus"
    budget=(-seed=1 -runs=20000 -reload=0 -entropic=0 -timeout=60)
else
    seconds=${1:-60}
    [[ $seconds =~ ^[1-9][0-9]{0,4}$ ]] || usage_error "fuzz takes a number of seconds, not '$seconds'"
    budget=(-max_total_time="$seconds" -timeout=10)
fi
bash tools/dev/deps.sh build unit sanitizers
build_preset "$preset" "${chosen[@]:-fuzz_targets}"
sanitizers_configure
ASAN_OPTIONS+=:strict_string_checks=0 # it measures a whole input at each call that reads a part of it

# fuzz_one TARGET: leaves the file NAME.passed beside the target's log if it finds no fault.
fuzz_one() {
    local name=${1##*/} started=$SECONDS seeds=()
    rm -f "$logs/$name.passed"
    mkdir -p "$corpus/$name"
    # Given a directory, libFuzzer would take the seeds in the order of the file system.
    if [ -d "tests/fuzz/corpus/$name" ]; then
        find "tests/fuzz/corpus/$name" -type f | LC_ALL=C sort | paste -sd, | tr -d '\n' >"$corpus/$name.seeds"
        seeds=(-seed_inputs="@$corpus/$name.seeds")
    fi
    if at_fixed_addresses "$1" "${budget[@]}" "${seeds[@]}" -rss_limit_mb=2048 -print_final_stats=1 \
        -artifact_prefix="build/fuzz-crashes/$name-" "$corpus/$name" >"$logs/$name.log" 2>&1; then
        touch "$logs/$name.passed"
        pass_note "fuzz/$name"
        say "$name: $(sed -nE 's/^stat::number_of_executed_units: *//p' "$logs/$name.log") inputs, no fault"
    fi
    time_note $((SECONDS - started)) "fuzz/$name"
}

shopt -s nullglob
names=() failed=0
mkdir -p build/fuzz-crashes "$logs"
for target in "build/$preset"/tests/fuzz/fuzz_*; do
    [ -f "$target" ] && [ -x "$target" ] || continue
    [[ ${#chosen[@]} -eq 0 || " ${chosen[*]} " == *" ${target##*/} "* ]] || continue
    while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do sleep 0.1; done # one target for each processor
    names+=("${target##*/}")
    fuzz_one "$target" &
done
wait
[ "${#names[@]}" -gt 0 ] || die "no fuzz target was built"
for name in "${names[@]}"; do
    [ ! -e "$logs/$name.passed" ] || continue
    failed=$((failed + 1))
    say "$name: FAULT"
    tail -n 40 "$logs/$name.log" >&2
done
printf '%d passed, %d failed, 0 skipped\n' $((${#names[@]} - failed)) "$failed"
[ "$failed" -eq 0 ]
