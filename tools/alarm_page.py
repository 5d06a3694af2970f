#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""alarm_page.py write|check: generates docs/ALARMS.md from the table of alarms, or finds that the page is stale.

Both also report a row that no code raises, and a code that the source spells out instead of using its constant."""

import ast
import re
import string
import sys
import textwrap
from collections.abc import Iterator

from source_rules import TOP, tracked

TABLE = "src/base/alarm_table"
PAGE = "docs/ALARMS.md"
TEMPLATE = "tools/reference/ALARMS.template"
COLUMNS = 120
STRINGS = r'((?:\s*"(?:\\.|[^"\\])*")+)'
ROW = re.compile(rf"^(ALARM|ALSO|SECTION)\((?:(\w+), \d+, (\w+), ([\w |]+),)?{STRINGS},{STRINGS}\)$", re.M)
RAISED_LITERAL = re.compile(r'\balarms?_add\(\s*(?:\w+,\s*){1,2}"([A-Z_]+)"')
HOMONYMS = {("src/cli/cluster/agent.c", "OVERCOMMITTED")}  # That is a state in a table column.


def rows() -> Iterator[tuple[str, ...]]:
    """Yields the macro, the code, the severity, the traits and the two texts of each row."""
    for name in re.findall(r'#include "(.+)"', (TOP / TABLE / "alarms.def").read_text()):
        text = (TOP / "src" / name).read_text()
        found = ROW.findall(text)
        if len(found) != len(re.findall(r"^[A-Z]+\(", text, re.M)):
            sys.exit(f"src/{name} has a row that does not have the form that alarms.def describes")
        for *columns, first, second in found:
            yield *columns, ast.literal_eval(f"({first})"), ast.literal_eval(f"({second})")


def fill(text: str, first: str = "", rest: str = "") -> str:
    """Wraps a paragraph. Links and code stay on one line, where other checks can find them."""
    unbreakable = re.sub(r"\[[^]]*]\([^)]*\)|`[^`]*`", lambda span: span[0].replace(" ", "\0"), text)
    lines = textwrap.fill(
        unbreakable, COLUMNS, initial_indent=first, subsequent_indent=rest, break_long_words=False,
        break_on_hyphens=False,
    )
    return lines.replace("\0", " ")


def page() -> str:
    parts: list[str] = []
    alerting: list[str] = []
    head = ""
    for macro, code, severity, traits, first, second in rows():
        if macro == "SECTION":
            parts.append(f"\n## {first}\n\n{fill(second)}\n")
            continue
        if macro == "ALARM":
            head = f"**`{code}`**" + (" (warning)" if severity == "WARNS" else "")
        if "TRAIT_ALERTS" in traits:
            alerting.append(f"`{code}`")
        separator = ", " if first.startswith('"') else ": "  # A case begins with the words that tell it apart.
        parts += [fill(head + separator + first, "- ", "  "), fill(f"**Fix:** {second}", "  ", "  ")]
    alerts = fill(f"The webhook receives only these warnings: {', '.join(alerting)}.")
    return string.Template((TOP / TEMPLATE).read_text()).substitute(sections="\n".join(parts).strip(), alerts=alerts)


def source_faults() -> Iterator[str]:
    codes = {code for macro, code, *_ in rows() if macro == "ALARM"}
    used: set[str] = set()
    for name in (name for name in tracked(".c", ".h") if name.startswith("src/")):
        text = re.sub(r"/\*.*?\*/", "", (TOP / name).read_text(), flags=re.S)
        used.update(re.findall(r"\bALARM_(\w+)", text))
        for code in sorted(codes.intersection(re.findall(r'"([A-Z_]+)"', text)).union(RAISED_LITERAL.findall(text))):
            if (name, code) not in HOMONYMS:
                yield f'{name}: use ALARM_{code} from {TABLE} instead of "{code}"'
    for code in sorted(codes - used):
        yield f"{TABLE}: nothing raises {code}"


def main() -> int:
    if sys.argv[1:] not in (["write"], ["check"]):
        print(__doc__, file=sys.stderr)
        return 64
    text, faults = page(), list(source_faults())
    if sys.argv[1] == "write":
        (TOP / PAGE).write_text(text)
    if (TOP / PAGE).read_text() != text:
        faults.append(f"{PAGE} is stale: edit {TABLE}, run `./dev docs`, and commit the page")
    print("\n".join(faults) or "alarms: up to date")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
