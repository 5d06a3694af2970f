# SPDX-License-Identifier: Apache-2.0
"""Finds tests that no tier runs. ./dev test release runs every program, so these are the tests that are no program."""
import fnmatch
import posixpath
import re

import standalone
from inputs import Inputs
from programs import BUILD, CTEST_AREAS, Program, ctest_names

ENTRY_POINT = re.compile(r"^if __name__ == |^sys\.exit\(|^int (?:main|LLVMFuzzerTestOneInput)\(", re.M)


def _is_unlisted_test(name: str, text: str, exempt: list[str]) -> bool:
    if posixpath.basename(name).startswith("test_") or standalone.PYTEST_TEST.search(text):
        return name not in exempt
    return bool(ENTRY_POINT.search(text)) and not any(fnmatch.fnmatchcase(name, pattern) for pattern in exempt)


def faults(programs: list[Program], inputs: Inputs) -> list[str]:
    # Importing a Python file does not run its tests, so only the scripts in a program's command count.
    used = {name for one in programs for name in one.files}
    used |= {name for one in programs for name in inputs.named(one) if name.endswith(".c")}
    unused = [name for name in sorted(inputs.tree - used) if name.startswith("tests/") and name.endswith((".py", ".c"))]
    exempt = standalone.exempt_patterns()
    return [
        *(f"{name} is in no tier: register it with ctest, or add it to {standalone.TABLE}"
          for name in unused if _is_unlisted_test(name, (inputs.top / name).read_text(errors="replace"), exempt)),
        *(f"the ctest program {name} is in no tier: give it the label of an area, such as unit or integration"
          for name in sorted(ctest_names(BUILD) - {one.name for one in programs if one.area in CTEST_AREAS})),
        *(f"{standalone.TABLE}: no file matches {pattern}: correct or remove the entry"
          for pattern in standalone.all_patterns() if not fnmatch.filter(inputs.tree, pattern)),
    ]
