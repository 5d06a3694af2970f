#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the table "Versions" of docs/internals/FORMATS.md with the constants of the source, and its table
"Released formats" with the list of releases and this program's version and feature level."""

import pathlib
import re
import sys

TOP = pathlib.Path(__file__).resolve().parent.parent
PAGE = "docs/internals/FORMATS.md"
CHECK = "tools/check_formats.py"
ROW = re.compile(r"^\| (.+?) \| (\d+) \|", re.M)
SECTION = re.compile(r"^## Versions\n(.*?)^#", re.M | re.S)
RELEASES = "tests/releases/releases.tsv"
RELEASED = re.compile(r"^### Released formats\n(.*?)^#", re.M | re.S)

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


def release_faults(page: str, listed: str, version: str, level: int) -> list[str]:
    """`listed` is the text of RELEASES. `version` and `level` are those of this program."""
    section = RELEASED.search(page)
    lines = section[1].splitlines() if section else []
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line.startswith("|")]
    names, *others = zip(*rows, strict=True) if rows else [()]
    columns = {column[0].split(",")[0]: dict(zip(names, column, strict=True)) for column in others}
    releases = [line.split("\t")[:3] for line in listed.splitlines() if not line.startswith("#")]
    faults = []
    for name, its_version, its_level in [*releases, ["this program", version, str(level)]]:
        column = columns.get(name, {})
        found = column.get("`conclave --version`", "").partition("+")[0], column.get("the newest feature level")
        if found != (its_version, its_level):
            faults.append(f"{PAGE}: the released formats must give {name} version {its_version} and level {its_level}")
    commit, last_version, last_level = releases[-1]
    if version == last_version or level != int(last_level) + 1:
        faults.append(f"{RELEASES}: {commit} is released, so this program needs another version and the next level")
    return faults


def read_releases() -> str:
    return (TOP / RELEASES).read_text(encoding="utf-8")


def read_program(source: str) -> tuple[str, int]:
    """This program's version and its newest feature level."""
    [version] = re.findall(r"^project\(conclave VERSION (\S+)", (TOP / "CMakeLists.txt").read_text("utf-8"), re.M)
    [level] = re.findall(r"#define STATE_LEVEL_MAX +(\d+)", source)
    return version, int(level)


def read_page() -> str:
    return (TOP / PAGE).read_text(encoding="utf-8")


def read_source() -> str:
    paths = [*TOP.glob("src/**/*.[ch]"), *TOP.glob("proto/conclave/*.proto")]
    return "\n".join(path.read_text(encoding="utf-8") for path in paths)


def main() -> int:
    page, source = read_page(), read_source()
    faults = faults_of(page, source) + release_faults(page, read_releases(), *read_program(source))
    print("\n".join([*faults, f"formats: {len(DEFINITIONS)} versions, {len(faults)} faults"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
