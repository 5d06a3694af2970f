# SPDX-License-Identifier: Apache-2.0
# ./dev fuzz [SECONDS]: runs each fuzz target for SECONDS (60), starting from its seeds in tests/fuzz/corpus/TARGET.
# New inputs go to build/fuzz-corpus; a crash is left in build/fuzz-crashes and fails the command.
# ./dev fuzz --smoke: the same 20,000 inputs each time, for ./dev test: a new fault there comes from the change, not by luck.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

corpus=build/fuzz-corpus
if [ "${1:-}" = --smoke ]; then
    corpus=build/fuzz-smoke
    rm -rf "$corpus"
    budget=(-seed=1 -runs=20000 -max_total_time=60)
else
    seconds=${1:-60}
    [[ $seconds =~ ^[1-9][0-9]{0,4}$ ]] || usage_error "fuzz takes a number of seconds, not '$seconds'"
    budget=(-max_total_time="$seconds")
fi
bash tools/dev/deps.sh build unit lint
build_preset fuzz
# fuzz_one TARGET: leaves the file NAME.passed beside the target's log if it finds no fault.
fuzz_one() {
    local name=${1##*/} seeds=()
    rm -f "$logs/$name.passed"
    mkdir -p "$corpus/$name"
    [ ! -d "tests/fuzz/corpus/$name" ] || seeds=("tests/fuzz/corpus/$name")
    if "$1" "${budget[@]}" -rss_limit_mb=2048 -timeout=10 -print_final_stats=1 \
        -artifact_prefix="build/fuzz-crashes/$name-" "$corpus/$name" ${seeds[@]+"${seeds[@]}"} \
        >"$logs/$name.log" 2>&1; then
        touch "$logs/$name.passed"
        say "$name: $(sed -nE 's/^stat::number_of_executed_units: *//p' "$logs/$name.log") inputs, no fault"
    fi
}

shopt -s nullglob
names=() failed=0
mkdir -p build/fuzz-crashes "$logs"
for target in build/fuzz/tests/fuzz/fuzz_*; do
    [ -f "$target" ] && [ -x "$target" ] || continue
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
