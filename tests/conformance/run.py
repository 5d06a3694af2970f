#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Checks real masters and agents against the rules of the Mesos v1 wire in rules.txt. It needs Debian's Python packages."""
import argparse
import functools
import importlib
import pathlib
import re
import shutil
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))

import claims
import table
from cluster import TOP
from world import World


def run_case(world: World, case: table.Case, encoding: str) -> None:
    world.encoding = encoding
    world.use(world.cluster)
    table.checks.clear()
    try:
        case.function(world)
        claims.check(table.checks["status"] and table.checks["fields"], "a case must check both a status and fields")
    finally:
        world.settle()


def run_cases(cases: list) -> int:
    world = World(pathlib.Path(tempfile.mkdtemp(prefix="conformance-", dir=TOP / "build")))
    world.where.chmod(0o755)
    runs = [(f"{case.name} in {re.split('[/-]', encoding)[-1]}", functools.partial(run_case, world, case, encoding))
            for case in cases for encoding in case.encodings]
    try:
        world.start()
        status = claims.run(runs + [("electing_cluster_refused_every_request", world.electing_cluster_refused_every_request)])
    finally:
        world.stop()
    if status:
        print(f"The logs are in {world.where}")
    else:
        shutil.rmtree(world.where)
    return status


def print_table() -> int:
    for rule, text in table.rules().items():
        print(f"{rule}: {text}", *(case.name for case in table.CASES if rule in case.rules), sep="\n    ")
    print(f"{len(table.rules())} rules, {len(table.CASES)} cases, {sum(len(case.encodings) for case in table.CASES)} runs")
    return claims.run([("every_rule_has_a_case", table.every_rule_has_a_case)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="a regular expression for the names of cases, or the id of a rule")
    parser.add_argument("--table", action="store_true", help="print each rule with its cases, and run none")
    options = parser.parse_args()
    for file in sorted(HERE.glob("cases_*.py")):
        importlib.import_module(file.stem)
    cases = [case for case in table.CASES if re.search(options.pattern, case.name) or options.pattern in case.rules]
    if not cases:
        parser.error(f"no case matches {options.pattern}")
    if options.table:
        return print_table()
    claims.need_root("conformance", "tasks with volumes and other users")
    return run_cases(cases)


if __name__ == "__main__":
    sys.exit(main())
