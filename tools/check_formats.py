#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the table "Versions" of docs/FORMATS.md with the constants of the source."""

import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parent.parent
PAGE = "docs/FORMATS.md"
CHECK = "tools/check_formats.py"
ROW = re.compile(r"^\| (.+?) \| (\d+) \|", re.M)
SECTION = re.compile(r"^## Versions\n(.*?)^#", re.M | re.S)

# For each row of the table, the definition of its number. No file is named, so that files may move.
DEFINITIONS = {
    "a data directory with all its files": r"#define IDENTITY_FORMAT +(\d+)",
    "a snapshot file": r"#define SNAPSHOT_FORMAT +(\d+)",
    "the state in a snapshot": r'#define SNAPSHOT_MAGIC +"CNCLSTA(\d)"',
    "a file of entries in the archive": r"struct format chunk_format = [^;]*\.newest = (\d+)",
    "an export": r'#define FORMAT +"conclave-log"\n#define VERSION +(\d+)',
    "an agent's work directory with all its files": r'#define WORK_VERSION +"(\d+)"',
    "what masters say to each other": r"#define PEER_PROTOCOL +(\d+)",
    "what agents and masters say to each other": r"enum Protocol \{[^}]*\bCURRENT = (\d+);",
    "the hash of a state": r"#define STATE_HASH_KIND +(\d+)",
}


def documented(page: str) -> dict[str, str]:
    """The number that the page gives to each format."""
    section = SECTION.search(page)
    return dict(ROW.findall(section[1])) if section else {}


def faults_of(page: str, source: str) -> list[str]:
    table = documented(page)
    faults = [f"{PAGE}: '{name}' is new: add its definition to {CHECK}" for name in table if name not in DEFINITIONS]
    for name, definition in DEFINITIONS.items():
        defined = re.findall(definition, source)
        if len(defined) != 1:
            faults.append(f"{CHECK}: the source has {len(defined)} definitions of '{name}': correct its pattern")
        elif name not in table:
            faults.append(f"{PAGE}: the table of versions lacks the row '{name}', which is {defined[0]}")
        elif table[name] != defined[0]:
            faults.append(f"{PAGE}: '{name}' is {defined[0]} in the source, and {table[name]} in the table of versions")
    return faults


def read_page() -> str:
    return (TOP / PAGE).read_text(encoding="utf-8")


def read_source() -> str:
    paths = [*TOP.glob("src/**/*.[ch]"), *TOP.glob("proto/conclave/*.proto")]
    return "\n".join(path.read_text(encoding="utf-8") for path in paths)


def main() -> int:
    faults = faults_of(read_page(), read_source())
    print("\n".join([*faults, f"formats: {len(DEFINITIONS)} versions, {len(faults)} faults"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
