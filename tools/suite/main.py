# SPDX-License-Identifier: Apache-2.0
"""usage: ./dev test [quick | checks | changed [PATH...] | all | release | unmeasured]
                  [--list] [--fresh] [--turn] [--only PATTERN]
       ./dev test AREA... [OPTION...]

  (no word)   one build, all unit tests, and a part of each other kind of test
  quick       the inner loop: the lint of what you changed, the unit tests and a short simulation
  checks      the lint of the whole tree, except clang-tidy and cppcheck
  changed     what the change since .ci/base can break, by tests/selection.txt; or a change of PATHs, given from the top
  all         every area that needs no emulated host, including the programs that changed leaves out
  release     all, and the areas on emulated hosts: hosts, kernels and qemu
  unmeasured  the programs of CI that have no cost yet; ./dev costs --record then saves their costs
  --list      print the chosen programs, and run nothing
  --fresh     changed, all and release leave out what has passed on the same files; this runs it again
  --turn      changed also runs the programs whose turn it is in this submission, as CI does
  --only      run only the programs whose AREA/NAME matches this regular expression; a later run keeps their passes
  AREA        every program of these areas; options behind a single area go to its runner, such as --only PATTERN
              for integration, tsan, asan-clusters, system, kernels and qemu

The exit status is 1 if a test failed, and 64 for wrong usage. docs/internals/TESTING.md has the details."""
import dataclasses
import fcntl
import itertools
import os
import re
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
import change
import costs
from areas import LOGS, TIMES, Result, passed_among, print_summary, run_area
from budget import Budget
from inputs import Inputs
from passes import Passes
from prepare import SetUpFailed, needs_of, prepare, run_step
from programs import AREAS, BUILD, CLUSTER_AREAS, EMULATED_AREAS, Program, every_program
from selection import TABLE, Table, TableError
from source_rules import TOP, tracked

MODES = ("quick", "checks", "changed", "all", "release", "unmeasured")
LEAK_LEDGER = TOP / "build/test-leaks.jsonl"


class UsageError(Exception):
    pass


@dataclasses.dataclass
class Request:
    mode: str = "default"       # One of MODES, "default" or "areas".
    words: list[str] = dataclasses.field(default_factory=list)      # The areas, or the paths of a change.
    options: list[str] = dataclasses.field(default_factory=list)    # For the runner of a single area.
    only_list: bool = False
    fresh: bool = False
    with_turn: bool = False
    pattern: re.Pattern[str] = re.compile("")      # Selects a part of the mode's programs.


def take_pattern(words: list[str]) -> re.Pattern[str]:
    """Removes --only and its value from the words."""
    if "--only" not in words:
        return re.compile("")
    at = words.index("--only")
    try:
        pattern = re.compile(words.pop(at + 1))
    except (IndexError, re.error) as error:
        raise UsageError("--only requires a valid regular expression, such as '^kernels/'") from error
    del words[at]
    return pattern


def parse(arguments: list[str]) -> Request:
    if arguments[:1] == ["--json"]:
        arguments = [*arguments[1:], "--json"]
    words = list(itertools.takewhile(lambda word: not word.startswith("-"), arguments))
    if words and words[0] not in MODES:
        options = arguments[len(words):]
        for word in words:
            if word in MODES:
                raise UsageError(f"{word} takes no areas: name it alone")
            if word not in AREAS and (TOP / word).exists():
                raise UsageError(f"'{word}' is a path, and no area: ./dev test changed {word} runs its tests")
            if word not in AREAS:
                raise UsageError(f"unknown area '{word}'; areas: {' '.join(AREAS)}; or {', '.join(MODES)}")
        if options not in ([], ["--list"]) and len(words) > 1:
            raise UsageError("options go to one area: name it alone")
        return Request("areas", words, [] if options == ["--list"] else options, options == ["--list"])
    request = Request(only_list="--list" in arguments, fresh="--fresh" in arguments, with_turn="--turn" in arguments)
    rest = [word for word in arguments if word not in ("--list", "--fresh", "--turn")]
    request.pattern = take_pattern(rest)
    if rest and rest[0] in MODES:
        request.mode = rest.pop(0)
    if request.with_turn and request.mode != "changed":
        raise UsageError("--turn applies only to ./dev test changed")
    for word in rest:
        if word.startswith("-"):
            raise UsageError(f"'{word}' is not --list, --fresh, --turn or --only; other options follow a single area")
        if request.mode != "changed":
            raise UsageError(f"'{word}' cannot stand here: ./dev test --help shows the forms")
    request.words = rest
    return request


def changed_files(request: Request, tree: list[str]) -> list[str] | None:
    """None where the selection does not depend on a change."""
    if request.mode == "quick":
        return change.differing(TOP, change.fork_point(TOP) or "HEAD")
    if request.mode != "changed":
        return None
    return change.named(TOP, tree, request.words) if request.words else change.since_base(TOP, tree)


def choose(request: Request, table: Table, inputs: Inputs, budget: Budget, changed: list[str]) -> set[Program]:
    if request.mode == "areas":
        return {one for one in table.programs if one.area in request.words}
    if request.mode == "all":
        return {one for one in table.programs if one.area not in EMULATED_AREAS}
    if request.mode == "release":
        return set(table.programs)
    if request.mode == "unmeasured":
        known = costs.known()
        return {one for one in budget.eligible if str(one) not in known}
    if request.mode == "quick":
        return table.groups["@quick"] | {one for one in table.for_change(changed, inputs) if one.area == "lint"}
    if request.mode == "changed":
        return budget.fit(budget.selection(changed, request.with_turn), changed)
    return table.groups[f"@{request.mode}"]


def by_area(programs: Iterable[Program]) -> Iterator[tuple[str, list[Program]]]:
    for area, group in itertools.groupby(programs, lambda program: program.area):
        yield area, list(group)


def counted(programs: list[Program], everything: list[Program]) -> str:
    """Such as 'asan, lint/tidy and 14 of the 17 programs of clients'."""
    parts = []
    for area, group in by_area(programs):
        whole = sum(one.area == area for one in everything)
        parts += [area] if len(group) == whole else [*map(str, group)] if len(group) <= 2 else [
            f"{len(group)} of the {whole} programs of {area}"]
    return " and ".join(filter(None, [", ".join(parts[:-1]), parts[-1]]))


def run(request: Request, programs: list[Program], table: Table, passes: Passes,
        leak_ledger: Path = LEAK_LEDGER) -> list[Result]:
    """The areas run one after the other, so that none starves another."""
    remembered = request.mode not in ("areas", "quick", "unmeasured")     # These do not search for leaked secrets.
    ledger = leak_ledger if remembered else LOGS / "leaks.jsonl"
    ledger.open("a" if remembered else "w").close()
    os.environ |= {"CONCLAVE_BIN": str(BUILD / "conclave"), "CONCLAVE_LEAK_LEDGER": str(ledger)}
    results = []
    for area, group in by_area(programs):
        whole = len(group) == sum(one.area == area for one in table.programs)
        arguments = request.options if whole else ["--programs", *(one.name for one in group)]
        try:
            results.append(run_area(area, arguments, "--json" in request.options))
        finally:
            passed = passed_among(group)
            passes.forget(set(group).difference(group if request.options else passed))
            passes.record(passed if remembered else [])
        if not request.options:
            costs.note_area(group, passed, results[-1].seconds)
        if remembered and area == "secrets":
            ledger.unlink()
            if results[-1].verdict:     # Any cluster may have leaked, so each has to show again that it does not.
                passes.forget(one for one in table.programs if one.area in CLUSTER_AREAS)
    subprocess.run([sys.executable, "-B", TOP / "tests/lib/left_groups.py"], stdout=sys.stderr, check=True)
    return results


def without_earlier_passes(chosen: list[Program], passes: Passes) -> list[Program]:
    """The search for secrets judges what the clusters before it have left, so it runs again after any of them."""
    due = {one for one in chosen if not passes.holds(one)}
    unjudged = LEAK_LEDGER.exists() or any(one.area in CLUSTER_AREAS for one in due)
    return [one for one in chosen if one in due or one.area == "secrets" and unjudged]


def test(request: Request) -> int:
    begun = time.monotonic()
    print("Configuring the build, to list the tests.", file=sys.stderr)
    run_step("configure")
    tree, everything = tracked(), every_program()
    table = Table((TOP / TABLE).read_text(), everything)
    inputs = Inputs(TOP, BUILD, tree, everything)
    changed = changed_files(request, tree)
    budget = Budget(table, inputs)
    selected = choose(request, table, inputs, budget, changed or [])
    chosen = [one for one in everything if one in selected and request.pattern.search(str(one))]
    if selected and not chosen:
        raise UsageError(f"no program matches '{request.pattern.pattern}'; omit --only and add --list to see them")
    if request.only_list:
        print(*chosen, sep="\n", end="\n" * bool(chosen), file=sys.__stdout__)
        return 0

    c_files = "\n".join(name for name in changed or [] if name.endswith((".c", ".h")) and name in inputs.tree)
    if len(c_files.split()) == sum(name.endswith((".c", ".h")) for name in tree):
        c_files = ""
    os.environ["CONCLAVE_LINT_C_FILES"] = c_files
    conditions = {"lint/format": c_files, "lint/tidy": c_files, "lint/cppcheck": c_files,
                  "bare/up": change.git(TOP, "status", "--porcelain") or ""}        # It tests what is committed.
    passes = Passes(TOP / "build/test-passes.json", inputs, table, conditions)
    resumes = request.mode in ("changed", "all", "release")
    due = without_earlier_passes(chosen, passes) if resumes and not request.fresh else chosen

    notes = []
    if changed is not None:
        print(f"{len(changed)} files have changed. {len(chosen)} programs are chosen; --list names them.",
              file=sys.stderr)
    if earlier := [one for one in chosen if one not in due]:
        notes.append(f"Passed earlier on the same files, and not run again: {counted(earlier, everything)}. "
                     "--fresh runs them.")
    if len(chosen) < len(selected):
        notes.append(f"This is a partial run: --only matches {len(chosen)} of {len(selected)} programs.")
    if request.mode in ("default", "quick"):
        left_out = [one for one in everything if one not in selected and one.area not in EMULATED_AREAS]
        notes.append(f"Left out: {counted(left_out, everything)}. ./dev test changed adds what your change can break, "
                     "and ./dev test all runs them all.")
    if request.mode == "changed" and (slow := table.for_change(changed or [], inputs) & table.slow):
        notes.append("This change can also break these slow programs, which ./dev test all or release runs: "
                     f"{counted([one for one in everything if one in slow], everything)}.")
    if request.mode == "changed" and (deferred := table.for_ci(changed or [], inputs) - selected):
        notes.append(f"This change selects more than CI has time for (turn {budget.turn}). "
                     "Run ./dev test all before you merge it. Not run: "
                     f"{counted([one for one in everything if one in deferred], everything)}.")
    TIMES.write_text("")
    if due:
        print("Installing and building what the tests need; build/test-logs has the progress.", file=sys.stderr)
        builds = prepare(needs_of(due, inputs, table.groups["@default"]))
        costs.note_preparation(builds, time.monotonic() - begun)
        print(f"All is built after {time.monotonic() - begun:.0f} s.", file=sys.stderr)
    results = run(request, due, table, passes) if due else []
    red = any(result.verdict for result in results)
    if red and resumes:
        notes.append("The same command, without --fresh, now repeats only what failed or has changed.")
    notes.append(f"It took {time.monotonic() - begun:.0f} s in all.")
    print_summary(results, [textwrap.fill(note, 120, break_on_hyphens=False) for note in notes])
    return int(red)


def main() -> int:
    if {"-h", "--help"} & set(sys.argv[1:3]):
        print(__doc__, textwrap.fill(f"The areas: {' '.join(AREAS)}", 120), sep="\n\n")
        return 0
    for sign in signal.SIGTERM, signal.SIGHUP:
        signal.signal(sign, signal.default_int_handler)
    try:
        request = parse(sys.argv[1:])
        if "--json" in request.options:
            sys.stdout = sys.stderr
        LOGS.mkdir(parents=True, exist_ok=True)
        with (LOGS / "test.lock").open("w") as lock:
            if not request.only_list:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return test(request)
    except (UsageError, change.ChangeError) as error:
        print(f"./dev: {error}", file=sys.stderr)
        return 64
    except KeyboardInterrupt:
        print("./dev: interrupted; ./dev test changed, all and release keep what has passed", file=sys.stderr)
        return 130
    except BlockingIOError:
        print("./dev: another ./dev test runs in this checkout: wait for it, or end it", file=sys.stderr)
    except (SetUpFailed, TableError) as error:
        if "--list" in sys.argv:
            print(f"./dev: the tests cannot be listed: {error}", file=sys.stderr)
        else:
            print(f"no area ran, because the set-up failed: {error}\n0 passed, 1 failed, 0 skipped")
    return 1


if __name__ == "__main__":
    sys.exit(main())
