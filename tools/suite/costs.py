# SPDX-License-Identifier: Apache-2.0
"""Estimates how long .ci/run takes on a fresh clone, from the costs recorded in tests/ci-costs.tsv.

Programs run in parallel, so their own durations do not add up. The cost of a program is therefore its share of the
wall time of its area, in proportion to its duration. The sum of all costs is the wall time of the recorded run."""
import argparse
import collections
import statistics
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
import change
from areas import LOGS, TIMES
from inputs import Inputs
from prepare import needs_of, run_step, step_title
from programs import BUILD, Program, every_program
from selection import TABLE, Table
from source_rules import TOP, tracked

RECORDED = TOP / "tests/ci-costs.tsv"
MEASURED = LOGS / "costs.tsv"       # Every ./dev test appends to this file, and .ci/run empties it first.
DOWNLOADS = "prepare/downloads"     # All preparation that is not a build.
BUDGET_S = 45 * 60                  # Half of the limit of CI, whose machines can be nearly twice as slow as recorded.
HEADER = "# Seconds of .ci/run that each program and build accounts for. Written by ./dev costs --record.\n"


def read(path: Path) -> dict[str, float]:
    """Reads lines of SECONDS<TAB>NAME, and adds up those with the same name."""
    costs: dict[str, float] = collections.defaultdict(float)
    for line in path.read_text().splitlines() if path.exists() else []:
        if not line.startswith("#"):
            seconds, name = line.split("\t")
            costs[name] += float(seconds)
    return dict(costs)


def _lines(costs: dict[str, float]) -> str:
    return "".join(f"{seconds:.1f}\t{name}\n" for name, seconds in sorted(costs.items()))


def _note(costs: dict[str, float]) -> None:
    with MEASURED.open("a") as file:
        file.write(_lines(costs))


def note_area(programs: list[Program], seconds: float) -> None:
    durations = read(TIMES)
    weights = {str(program): durations.get(str(program), 0) + 0.01 for program in programs}
    total = sum(weights.values())
    _note({name: seconds * weight / total for name, weight in weights.items()})


def note_preparation(builds: dict[str, float], seconds: float) -> None:
    _note({f"prepare/{title}": cost for title, cost in builds.items()} | {DOWNLOADS: seconds - sum(builds.values())})


def estimate(names: list[str], recorded: dict[str, float]) -> dict[str, float]:
    """Returns the seconds for each area. A name without a record counts as the mean of its area."""
    by_area: dict[str, float] = collections.defaultdict(float)
    for name in names:
        area = name.partition("/")[0]
        peers = [cost for other, cost in recorded.items() if other.startswith(f"{area}/")]
        by_area[area] += recorded.get(name, statistics.fmean(peers or [0]))
    return by_area


def _ci_steps(selected: set[Program], table: Table, inputs: Inputs) -> list[str]:
    """Returns the names of all builds and programs that .ci/run takes for this selection."""
    chosen = table.groups["@default"] | table.groups.get("@checks", set()) | selected
    programs = [one for one in table.programs if one in chosen]
    builds = [["dev"], *needs_of(programs, inputs, table.groups["@default"]).builds]
    return [DOWNLOADS, *(f"prepare/{step_title(*step)}" for step in builds), *map(str, programs)]


def within_budget(selected: set[Program], table: Table, inputs: Inputs) -> set[Program]:
    """Removes the group @over-budget from a selection that CI could not finish in time."""
    seconds = sum(estimate(_ci_steps(selected, table, inputs), read(RECORDED)).values())
    return selected if seconds <= BUDGET_S else selected - table.groups.get("@over-budget", set())


def _selected_names(paths: list[str]) -> list[str]:
    run_step("configure")
    tree, everything = tracked(), every_program()
    table = Table((TOP / TABLE).read_text(), everything)
    inputs = Inputs(TOP, BUILD, tree, everything)
    changed = change.named(TOP, tree, paths) if paths else change.since_base(TOP, tree)
    return _ci_steps(within_budget(table.for_ci(changed, inputs), table, inputs), table, inputs)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev costs", description=__doc__)
    parser.add_argument("paths", nargs="*", metavar="PATH", help="estimate a change of these paths; . is every file")
    parser.add_argument("--record", action="store_true", help="first record the costs of the last .ci/run")
    arguments = parser.parse_args()
    if arguments.record:
        if not MEASURED.exists():
            parser.error("there is nothing to record: run '.ci/run .' in a fresh clone first")
        RECORDED.write_text(HEADER + _lines(read(RECORDED) | read(MEASURED)))
    try:
        names = _selected_names(arguments.paths)
    except change.ChangeError as error:
        parser.error(str(error))
    recorded = read(RECORDED)
    by_area = estimate(names, recorded)
    for area, seconds in [*by_area.items(), ("total", sum(by_area.values()))]:
        print(f"{area:<13} {seconds / 60:5.1f} min")
    if unknown := [name for name in names if name not in recorded]:
        print(f"Not recorded, and counted as the mean of their area: {', '.join(unknown)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
