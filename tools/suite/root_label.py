# SPDX-License-Identifier: Apache-2.0
"""Finds ctest programs that use privileged operations but lack the label `root` (cmake/RootLabel.cmake)."""
import re
from pathlib import Path

from programs import CTEST_AREAS, Program

LABELED = re.compile(r'\bLABELS "(?:[^"]*;)?root[;"]')
PRIVILEGED = re.compile(
    r"(?<![\w.])(?:isolate|enclose|own_network)\("
    r"|^from (?:apart|enclosed|uml\.\w+|testbed\.(?:guests|installed|packaged)) import"
    r'|\.unshare\(|[(\[]"mount", "-|"(?:-v|--volume)", f?"[^"]+:/',
    re.M,
)


def faults(programs: list[Program], top: Path) -> list[str]:
    unlabeled = [one for one in programs if one.area in CTEST_AREAS and not LABELED.search(one.registration)]
    scripts = sorted({name for one in unlabeled for name in one.files if name.endswith(".py")})
    return [
        f"{name} needs root for `{found[0]}`, but lacks the ctest label root: "
        "use marks.needs_root or claims.need_root() in the script, and run cmake again"
        for name in scripts
        if (found := PRIVILEGED.search((top / name).read_text()))
    ]
