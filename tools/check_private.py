#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the `private` rules of tools/include-rules.txt: a member of an open struct is named only by its owners.

A module may keep its state inside a struct of another, which saves an allocation for each object. The compiler cannot
hide such a member, so this check does. It reads text and knows no types. A rule therefore covers every member of that
name in the files that include the header, directly or not, and a private member needs a name of its own.
"""
import fnmatch
import functools
import posixpath
import re
import sys
from collections.abc import Mapping, Sequence

from source_rules import TOP, Rules, tracked

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*"([^"]+)"', re.M)
NOT_CODE = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)


@functools.cache
def includes_of(text: str) -> list[str]:
    return INCLUDE.findall(text)


@functools.cache
def code_of(text: str) -> str:
    """Removes comments and literals, and keeps the numbers of the lines."""
    return NOT_CODE.sub(lambda match: " " + "\n" * match.group().count("\n"), text)


def includers(header: str, sources: Mapping[str, str]) -> set[str]:
    """Returns the header and all files that include it, directly or through other headers."""
    included_by: dict[str, list[str]] = {}
    for name, text in sources.items():
        for target in includes_of(text):
            path = target if "/" in target else posixpath.join(posixpath.dirname(name), target)
            included_by.setdefault(path, []).append(name)
    found, work = {header}, [header]
    while work:
        fresh = set(included_by.get(work.pop(), ())) - found
        found |= fresh
        work += fresh
    return found


def lines_naming(member: str, text: str) -> list[int]:
    """Finds `->member`, `.member`, and `struct name, member` as in offsetof and QUEUE_ENTRY."""
    if member not in text:
        return []
    code = code_of(text)
    uses = re.finditer(rf"(?:->|\.|\bstruct\s+\w+\s*,)\s*{re.escape(member)}\b", code)
    return [code.count("\n", 0, use.end()) + 1 for use in uses]


def faults_of(header: str, member: str, owners: Sequence[str], sources: Mapping[str, str]) -> list[str]:
    """Checks one rule. `sources` maps paths from src/ on to their text, and `owners` are patterns of such paths."""
    rule = f"tools/include-rules.txt: private {header} {member}"
    if not re.search(rf"\b{re.escape(member)}\s*[;,\[]", code_of(sources.get(header, ""))):
        return [f"{rule}: the header declares no such member"]
    named = {name: lines_naming(member, sources[name]) for name in sorted(includers(header, sources))}
    faults = [
        f"{rule}: {owner} does not name it"
        for owner in owners
        if not any(named[name] for name in fnmatch.filter(named, owner))
    ]
    allowed = [*owners, header, header.removesuffix(".h") + ".c"]
    for name, lines in named.items():
        if not any(fnmatch.fnmatch(name, pattern) for pattern in allowed):
            whose = " ".join(owners) or header
            faults += [f"src/{name}:{line}: '{member}' is private to {whose}: use its functions" for line in lines]
    return faults


def main() -> int:
    names = [name for name in tracked(".c", ".h") if name.startswith("src/")]
    sources = {name.removeprefix("src/"): (TOP / name).read_text() for name in names}
    rules = Rules().private
    faults = [fault for header, member, owners in rules for fault in faults_of(header, member, owners, sources)]
    print("\n".join([*faults, f"private members: {len(rules)} rules, {len(faults)} faults"]))
    return 1 if faults or not rules else 0


if __name__ == "__main__":
    sys.exit(main())
