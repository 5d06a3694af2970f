# SPDX-License-Identifier: Apache-2.0
"""The lint of tests/selection.txt. The preset dev must be configured."""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from programs import every_program
from selection import TABLE, Table, TableError
from source_rules import TOP, tracked


def main() -> int:
    programs = every_program()
    try:
        faults = Table((TOP / TABLE).read_text(), programs).faults(tracked())
    except TableError as error:
        faults = [str(error)]
    print(*faults, f"selection: {len(programs)} programs, {len(faults)} faults", sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
