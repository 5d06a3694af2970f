# SPDX-License-Identifier: Apache-2.0
"""Checks that each rule of the product campaign catches a bug that is planted in conclave_mutant."""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

sys.path[:1] = [str(pathlib.Path(__file__).resolve().parents[2] / "lib")]
from planted import plant

# For each rule: the bug, and the actions and features that the seeds draw from.
MUTANTS = {
    "data": ("move-loses-file", "move-volume,db"),
    "success": ("restart-ignored", "restart,scale"),
    "order": ("tickets-ignored", "deploy,stack-rollback,build"),
    "completion": ("uploads-stay", "deploy,killed-client,secret"),
    "truth": ("problems-hidden", "deploy-exiting"),
    "availability": ("update-stops-all", "deploy,restart"),
    "remedies": ("advice-outdated", "wrong-role,remove-in-use,db"),
    "separation": ("roles-unchecked", "wrong-role"),
    "cleanup": ("tunnel-stays", "scale"),
}


def is_caught(rule: str, program: pathlib.Path) -> bool:
    bug, names = MUTANTS[rule]
    with tempfile.TemporaryDirectory(dir=program.parent) as directory:
        planted = pathlib.Path(directory, "conclave")
        plant(bug, program, planted)
        command = [sys.executable, "-B", str(pathlib.Path(__file__).with_name("main.py")), f"--expect={rule}"]
        command += [f"--only={names}", "--length=12", "--actions=72", "--jobs=1", "--fresh"]
        return subprocess.run(command, env=os.environ | {"CONCLAVE_BIN": str(planted)}, check=False).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign product-mutants", description=__doc__)
    parser.add_argument("--rule", choices=MUTANTS, action="append", help="check only this rule; can be repeated")
    rules = parser.parse_args().rule or MUTANTS
    results = {rule: is_caught(rule, pathlib.Path(os.environ["CONCLAVE_BIN"])) for rule in rules}
    for rule, caught in results.items():
        print(f"{rule}: {MUTANTS[rule][0]} was {'caught' if caught else 'missed'}")
    return 0 if all(results.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
