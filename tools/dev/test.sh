# SPDX-License-Identifier: Apache-2.0
# ./dev test [AREA...] [--json] [ARG...]: installs what is missing, builds, runs the areas in two lanes and ends with the
# ten slowest programs, the last lines of each area that failed, a line an area and 'N passed, N failed, N skipped'. Exit 1
# if a test failed, if an area exited non-zero, ran no test or skipped one that tests/allowed-skips does not name, or if
# the whole took longer than 65 minutes.
# Arguments after a single AREA go to its runner. --json: the runner's JSON lines alone on stdout.
# ./dev test quick: the areas for the inner loop.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

all_areas=(lint unit asan fuzz tsan sim integration clients jepsen asan-clusters secrets)
quick_areas=(lint-changed unit sim-quick)
total_limit_s=3900

# A limit only ends an area that hangs. Each is at least three times what the area takes on two cores beside the other
# lane, with the build of its preset. lint comes first in the lane that yields, so its time is mostly that of the other
# lane's areas, and only the limit of the whole can tell that it hangs.
limit_of() {
    case $1 in
    secrets | sim-quick) echo 200 ;;
    unit) echo 500 ;;
    fuzz | tsan | sim | clients | jepsen | asan-clusters) echo 1000 ;;
    lint-changed | asan) echo 1800 ;;
    integration) echo 2500 ;;
    lint) echo "$total_limit_s" ;;
    esac
}

# Areas that run clusters mostly wait, the others keep every processor busy. So the first have one lane, and the second, at a
# lower priority, what they leave.
lane_of() {
    case $1 in
    integration | clients | jepsen | asan-clusters) echo waits ;;
    lint-changed) echo waits ;; # it needs one processor, and the unit tests leave some
    secrets) echo last ;; # it searches what all others have left
    *) echo works ;;
    esac
}

sets_of() {
    case $1 in
    lint | lint-changed) echo lint ;;
    asan | fuzz | tsan | asan-clusters) echo sanitizers ;;
    integration) echo integration java ;;
    clients) echo clients ;;
    jepsen) echo jepsen ;;
    esac
}

# finish PASSED FAILED SKIPPED STATUS: the closing line, which CI and people read.
finish() {
    printf '%d passed, %d failed, %d skipped\n' "$1" "$2" "$3"
    exit "$4"
}

areas=() pass_on=() json='' quick=''
while [ $# -gt 0 ]; do
    case $1 in
    --json) json=1 pass_on+=(--json) ;;
    quick) quick=1 areas+=("${quick_areas[@]}") ;;
    -*)
        pass_on+=("$@")
        break
        ;;
    *)
        [[ " ${all_areas[*]} " == *" $1 "* ]] || usage_error "unknown area '$1'; areas: ${all_areas[*]}; or quick"
        areas+=("$1")
        ;;
    esac
    shift
done
[ -z "$quick" ] || [ ${#areas[@]} -eq ${#quick_areas[@]} ] || usage_error "quick takes no areas: name it alone"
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
export CONCLAVE_TIMES=$logs/times.tsv
: >"$CONCLAVE_TIMES"

# set_up_failed CAUSE: ends the run before any area has begun.
set_up_failed() {
    echo "no area ran, because the set-up failed: $1"
    finish 0 1 0 1
}

# The packages of the areas are installed while the program is built. The build looks for a JDK, so that comes before it.
first_sets=(build unit)
[[ " ${sets[*]} " != *" java "* ]] || first_sets+=(java)
bash tools/dev/deps.sh "${first_sets[@]}" || set_up_failed "the packages for the build could not be installed"
bash tools/dev/deps.sh "${sets[@]}" </dev/null &
installing=$!
built=1
build_preset dev || built=
wait "$installing" || set_up_failed "the packages of the areas could not be installed"
[ -n "$built" ] || set_up_failed "the preset dev does not build; see ${logs#"$CONCLAVE_TOP"/}/build-dev.log"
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

# cpu_seconds_of PID: the processor time of the children that this process has waited for, and of theirs.
cpu_seconds_of() { awk -v ticks="$(getconf CLK_TCK)" '{ print int(($16 + $17) / ticks) }' "/proc/$1/stat"; }

# judge_area AREA: runs it and writes 'SECONDS CPU_SECONDS PASSED FAILED SKIPPED VERDICT' to AREA.result; no verdict: it passed.
judge_area() {
    local area=$1 log=$logs/$1.log limit left started=$SECONDS code=0 judged verdict lane=$BASHPID cpu_before
    cpu_before=$(cpu_seconds_of "$lane")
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
    echo "$((SECONDS - started)) $(($(cpu_seconds_of "$lane") - cpu_before)) $judged" >"$logs/$area.result"
    read -r _ _ _ verdict <<<"$judged"
    if [ -n "$verdict" ]; then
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
python3 -B tests/lib/left_groups.py

total_passed=0 total_failed=0 total_skipped=0 status=0 table=() red=()
for area in "${areas[@]}"; do
    result=$(cat "$logs/$area.result" 2>/dev/null || echo "0 0 0 1 0 did not come to an end")
    read -r seconds cpu_seconds passed failed skipped verdict <<<"$result"
    [ -z "$verdict" ] || status=1 red+=("$area")
    table+=("$(printf '%-13s %5d s  %5d s of CPU  %5d passed  %3d failed  %3d skipped%s' "$area" "$seconds" "$cpu_seconds" \
        "$passed" "$failed" "$skipped" "${verdict:+  $verdict}")")
    total_passed=$((total_passed + passed)) total_failed=$((total_failed + failed)) total_skipped=$((total_skipped + skipped))
done

if [ "$SECONDS" -gt "$total_limit_s" ]; then
    table+=("took $SECONDS s, more than $total_limit_s s")
    total_failed=$((total_failed + 1)) status=1
fi
echo
echo "The slowest programs (all are in ${CONCLAVE_TIMES#"$CONCLAVE_TOP"/}):"
LC_ALL=C sort -rn "$CONCLAVE_TIMES" | LC_ALL=C awk -F '\t' '$2 !~ /^build\// && ++shown <= 10 { printf "%7.1f s  %s\n", $1, $2 }'
for area in "${red[@]}"; do
    printf '\nThe end of the output of %s:\n' "$area"
    tail -n 60 "$logs/$area.log" | cut -c 1-400
done
echo
printf '%s\n' "${table[@]}"
[ -z "$quick" ] || echo "Left out: the lint of other files, most seeds of sim, and asan, fuzz, tsan and all areas with clusters." \
    "./dev test runs them."
echo "It took $SECONDS s in all."
finish "$total_passed" "$total_failed" "$total_skipped" "$status"
