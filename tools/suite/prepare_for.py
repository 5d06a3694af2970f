# SPDX-License-Identifier: Apache-2.0
"""Installs and downloads what tests need when a command other than ./dev test runs them.

A test cannot do that itself once it has entered its own network namespace."""
import argparse
import re
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
from inputs import Inputs, Sources
from prepare import SetUpFailed, needs_of, needs_of_scripts, prepare, run_step
from programs import BUILD, every_program
from source_rules import TOP, tracked


def prepare_scripts(scripts: list[str]) -> None:
    needs = needs_of_scripts(scripts, Sources(TOP, tracked()))
    for step in ["packages", "build", *needs.packages], *needs.downloads:
        run_step(*step)


def prepare_integration(pattern: re.Pattern[str]) -> None:
    run_step("configure")
    everything = every_program()
    chosen = [one for one in everything if one.area == "integration" and pattern.search(one.name)]
    prepare(needs_of(chosen, Inputs(TOP, BUILD, tracked(), everything), set()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    subject = parser.add_mutually_exclusive_group(required=True)
    subject.add_argument("--scripts", nargs="+", metavar="PATH", help="Python files, given from the top")
    subject.add_argument("--integration", type=re.compile, metavar="PATTERN",
                         help="the integration programs whose name matches; this also builds them")
    arguments = parser.parse_args()
    try:
        if arguments.scripts:
            prepare_scripts(arguments.scripts)
        else:
            prepare_integration(arguments.integration)
    except SetUpFailed as error:
        print(f"./dev: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
