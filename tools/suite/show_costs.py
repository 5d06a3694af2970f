# SPDX-License-Identifier: Apache-2.0
"""Estimates how long .ci/run takes on a fresh clone, from the costs recorded in tests/ci-costs.tsv."""
import argparse
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
import change
import costs
import rotation
from budget import Budget
from inputs import Inputs
from prepare import run_step
from programs import AREAS, BUILD, every_program
from selection import TABLE, Table
from source_rules import TOP, tracked


def print_estimate(budget: Budget, changed: list[str]) -> None:
    selected = budget.selection(changed, with_turn=True)
    kept = budget.fit(selected, changed)
    steps = budget.steps(kept)
    for area in "prepare", *AREAS:
        if of_area := {name for name in steps if name.startswith(f"{area}/")}:
            print(f"{area:<13} {budget.seconds(of_area) / 60:5.1f} min")
    print(f"{'total':<13} {budget.seconds(steps) / 60:5.1f} min")
    print(f"./dev test takes {budget.default_seconds() / 60:.1f} min of that, without downloads.")
    if dropped := selected - kept:
        required_s = budget.seconds(budget.steps(kept & budget.required))
        print(f"The required programs take {required_s / 60:.1f} min. Turn {budget.turn} drops "
              f"{len(dropped)} of {len(selected)} programs.")
        turns = (budget.seconds(budget.steps(budget.required | budget.due(turn))) for turn in range(rotation.TURNS))
        print(f"With each turn's programs, they take {', '.join(f'{seconds / 60:.1f}' for seconds in turns)} min.")
    if unknown := sorted(steps.difference(budget.recorded)):
        print(f"Estimated, because no cost is recorded: {', '.join(unknown)}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev costs", description=__doc__)
    parser.add_argument("paths", nargs="*", metavar="PATH", help="estimate a change of these paths; . is every file")
    parser.add_argument("--record", action="store_true", help="first record the costs measured in this checkout")
    arguments = parser.parse_args()
    if arguments.record and not (costs.REFERENCE.exists() or costs.SUPPLEMENT.exists()):
        parser.error("there is nothing to record: first run './dev test unmeasured', or '.ci/run .' in a fresh clone")
    run_step("configure")
    tree, everything = tracked(), every_program()
    table = Table((TOP / TABLE).read_text(), everything)
    inputs = Inputs(TOP, BUILD, tree, everything)
    try:
        changed = change.named(TOP, tree, arguments.paths) if arguments.paths else change.since_base(TOP, tree)
        rotation.current_turn(TOP)
    except change.ChangeError as error:
        parser.error(str(error))
    if arguments.record:
        costs.record(Budget(table, inputs).steps(everything))
    print_estimate(Budget(table, inputs), changed)
    return 0


if __name__ == "__main__":
    sys.exit(main())
