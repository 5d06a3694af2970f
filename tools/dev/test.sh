# SPDX-License-Identifier: Apache-2.0
# ./dev test [AREA...] [--json] [ARG...]: installs what is missing, builds, runs the areas in two lanes and ends with
# a line an area and 'N passed, N failed, N skipped'. Exit 1 if a test failed, if an area exited non-zero, ran no test or
# skipped one that tests/allowed-skips does not name, or if the whole took longer than 65 minutes.
# Arguments after a single AREA go to its runner. --json: the runner's JSON lines alone on stdout.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

all_areas=(lint unit asan fuzz sim integration clients jepsen secrets)
total_limit_s=3900

# An area's share of that time: those of a lane add up to no more. asan and fuzz build their programs first.
limit_of() {
    case $1 in
    secrets) echo 100 ;;
    unit) echo 250 ;;
    sim) echo 300 ;;
    clients | jepsen) echo 600 ;;
    fuzz) echo 800 ;;
    lint) echo 1100 ;;
    asan) echo 1350 ;;
    integration) echo 2500 ;;
    esac
}

# Areas that run clusters mostly wait, the others keep every processor busy. So the first have one lane, and the second, at a
# lower priority, what they leave.
lane_of() {
    case $1 in
    integration | clients | jepsen) echo waits ;;
    secrets) echo last ;; # it searches what all others have left
    *) echo works ;;
    esac
}

sets_of() {
    case $1 in
    lint | fuzz) echo lint ;;
    integration) echo integration java ;;
    clients) echo clients ;;
    jepsen) echo jepsen ;;
    esac
}

has_runner() {
    case $1 in
    unit | asan) grep -qs 'LABELS.*unit' build/dev/tests/unit/CTestTestfile.cmake ;;
    sim) grep -qs 'LABELS.*sim' build/dev/tests/sim/CTestTestfile.cmake ;;
    integration) grep -qs 'LABELS.*integration' build/dev/tests/integration/CTestTestfile.cmake ;;
    lint) [ -e tools/lint ] ;;
    secrets) [ -e tests/access/leak_search.py ] ;;
    fuzz) compgen -G 'tests/fuzz/fuzz_*.c' >/dev/null ;;
    clients) [ -e tests/clients/run ] ;;
    jepsen) [ -e jepsen/run ] ;;
    esac
}

# finish PASSED FAILED SKIPPED STATUS: the closing line, which CI and people read.
finish() {
    printf '%d passed, %d failed, %d skipped\n' "$1" "$2" "$3"
    exit "$4"
}

areas=() pass_on=() json=
while [ $# -gt 0 ]; do
    case $1 in
    --json) json=1 pass_on+=(--json) ;;
    -*)
        pass_on+=("$@")
        break
        ;;
    *)
        [[ " ${all_areas[*]} " == *" $1 "* ]] || usage_error "unknown area '$1'; areas: ${all_areas[*]}"
        areas+=("$1")
        ;;
    esac
    shift
done
[ ${#pass_on[@]} -eq 0 ] || [ ${#areas[@]} -eq 1 ] || usage_error "options go to one area: name it alone"
[ ${#areas[@]} -gt 0 ] || areas=("${all_areas[@]}")
exec 3>&1
[ -z "$json" ] || exec >&2

mkdir -p "$logs"
sets=(build unit)
for area in "${areas[@]}"; do
    for set_name in $(sets_of "$area"); do
        sets+=("$set_name")
    done
done
bash tools/dev/deps.sh "${sets[@]}"
SECONDS=0
build_preset dev || finish 0 1 0 1
export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/conclave # The release has the same code, so it is not built again.
export CONCLAVE_LEAK_LEDGER=$logs/leaks.jsonl
: >"$CONCLAVE_LEAK_LEDGER"
say "built in $SECONDS s"

# run_area AREA LIMIT_S: the area in a process group of its own, which timeout ends; so it must be told when we are ended.
running=
run_area() {
    local code=0
    timeout --kill-after=20 "$2" bash tools/dev/area.sh "$1" ${pass_on[@]+"${pass_on[@]}"} </dev/null &
    running=$!
    wait "$running" || code=$?
    running=
    return "$code"
}

# judge_area AREA: runs it and writes 'SECONDS PASSED FAILED SKIPPED VERDICT' to AREA.result; no verdict: it passed.
judge_area() {
    local area=$1 log=$logs/$1.log limit left started=$SECONDS code=0 judged verdict
    if ! has_runner "$area"; then
        echo "0 0 1 0 its runner is missing" >"$logs/$area.result"
        return
    fi
    limit=$(limit_of "$area")
    left=$((total_limit_s - SECONDS))
    [ "$limit" -le "$left" ] || limit=$((left > 1 ? left : 1))
    say "--- $area"
    if [ -n "$json" ]; then
        run_area "$area" "$limit" 2>"$log" >"$logs/$area.jsonl" || code=$?
        cat "$logs/$area.jsonl" >&3
    else
        run_area "$area" "$limit" >"$log" 2>&1 || code=$?
    fi
    judged=$(python3 tools/dev/judge.py "$area" "$code" "$limit" "$log" tests/allowed-skips)
    echo "$((SECONDS - started)) $judged" >"$logs/$area.result"
    read -r _ _ _ verdict <<<"$judged"
    if [ -n "$verdict" ]; then
        tail -n 60 "$log"
        say "--- $area: $verdict; the whole output is in ${log#"$CONCLAVE_TOP"/}"
    else
        grep -aE '^(SKIP |[0-9]+% tests passed|ok  |PASS$|=+ .* in [0-9])' "$log" | tail -n 5 || [ $? -eq 1 ]
    fi
}

# run_lane waits|works|last: its areas, one after the other.
run_lane() {
    local area
    trap '[ -z "$running" ] || kill -TERM "$running"; exit 143' TERM INT HUP
    [ "$1" = waits ] || renice -n 5 "$BASHPID" >/dev/null # whoever waits for an event gets the processor when it comes
    for area in "${areas[@]}"; do
        [ "$(lane_of "$area")" != "$1" ] || judge_area "$area"
    done
}

for area in "${areas[@]}"; do
    rm -f "$logs/$area.result"
done
lanes=()
for lane in waits works; do
    run_lane "$lane" &
    lanes+=($!)
done
trap 'kill -TERM "${lanes[@]}" 2>/dev/null || true; wait; exit 143' TERM INT HUP
wait
run_lane last &
lanes=($!)
wait
trap - TERM INT HUP

total_passed=0 total_failed=0 total_skipped=0 status=0 table=()
for area in "${areas[@]}"; do
    result=$(cat "$logs/$area.result" 2>/dev/null || echo "0 0 1 0 did not come to an end")
    read -r seconds passed failed skipped verdict <<<"$result"
    [ -z "$verdict" ] || status=1
    table+=("$(printf '%-12s %5d s  %5d passed  %3d failed  %3d skipped%s' "$area" "$seconds" "$passed" "$failed" "$skipped" "${verdict:+  $verdict}")")
    total_passed=$((total_passed + passed)) total_failed=$((total_failed + failed)) total_skipped=$((total_skipped + skipped))
done

if [ "$SECONDS" -gt "$total_limit_s" ]; then
    table+=("took $SECONDS s, more than $total_limit_s s")
    total_failed=$((total_failed + 1)) status=1
fi
echo
printf '%s\n' "${table[@]}"
finish "$total_passed" "$total_failed" "$total_skipped" "$status"
