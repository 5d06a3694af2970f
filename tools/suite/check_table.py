# SPDX-License-Identifier: Apache-2.0
"""Checks tests/selection.txt, the test tiers and the time budget of CI. The preset dev must be configured."""
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
import root_label
import tiers
from budget import Budget
from change import ChangeError
from inputs import Inputs
from programs import BUILD, every_program
from selection import TABLE, Table, TableError
from source_rules import TOP, tracked


def main() -> int:
    tree, programs = tracked(), every_program()
    inputs = Inputs(TOP, BUILD, tree, programs)
    try:
        table = Table((TOP / TABLE).read_text(), programs)
        faults = table.faults(tree) + tiers.faults(programs, inputs) + Budget(table, inputs).faults()
        faults += root_label.faults(programs, TOP)
    except (TableError, ChangeError) as error:
        faults = [str(error)]
    print(*faults, f"selection: {len(programs)} programs, {len(faults)} faults", sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
