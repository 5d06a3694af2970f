#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the include rule (tools/include-rules.txt) over src/: arrows point down only, and no directory is crowded."""
import collections
import posixpath
import re
import sys

from source_rules import TOP, Rules, tracked

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*(["<])([^">]+)[">]', re.M)
DIRECTORY_FILES_MAX = 90


def faults_of(rules: Rules, name: str, text: str) -> list:
    parts = name.split("/")
    directory = parts[1] if len(parts) > 2 else "main"
    room = rules.room_of(name.removeprefix("src/"))
    below = ["cli"] if directory == "main" else rules.directories.get(room)
    if below is None:
        return [f"{name}: its directory is not in tools/include-rules.txt"]
    faults = []
    for match in INCLUDE.finditer(text):
        quote, header = match.groups()
        line = text.count("\n", 0, match.start()) + 1
        fault = None
        target = rules.room_of(header)
        for prefix, owners in rules.only.items():
            if header.startswith(prefix) and directory not in owners:
                fault = f"<{header}> belongs to {' '.join(owners)}"
        made = next((owners for prefix, owners in rules.made.items() if header.startswith(prefix)), None)
        if header == "uv.h" or header.startswith("uv/"):
            if not rules.is_shell(name):
                fault = "uv.h in a file that is not a shell"
        elif made is not None:
            if directory not in made:
                fault = f"message code '{header}' in src/{directory}"
        elif quote == '"' and "/" not in header:
            if not (TOP / "src" / directory / header).is_file():
                fault = f'"{header}" is not beside it: name headers by directory'
        elif quote == '"' or (target and (TOP / "src" / header).is_file()):
            if not (TOP / "src" / header).is_file():
                fault = f'"{header}" is no header of ours'
            elif target != room and target not in below:
                fault = f"src/{room or directory} may not include src/{target}"
            elif rules.is_pure(name) and target != "base" and not rules.is_pure(f"src/{header}"):
                fault = f"a pure file includes '{header}', which is not pure"
        if fault:
            faults.append(f"{name}:{line}: {fault}")
    return faults


def order_faults(directories: dict[str, list[str]]) -> list[str]:
    """The rows stand from the bottom up, so that no change of the rules can allow a circle."""
    faults, below = [], set()
    for name, used in directories.items():
        faults += [f"tools/include-rules.txt: the arrow from {name} to {other} points up: a row names only rows before it"
                   for other in used if other not in below]
        below.add(name)
    return faults


def layer_faults(layers: dict[str, list[str]], directories: dict[str, list[str]]) -> list[str]:
    """Each directory lies in a layer, and names only directories of that layer and of those that it may use."""
    faults = []
    for name, used in directories.items():
        layer = name.partition("/")[0]
        if layer not in layers:
            faults.append(f"tools/include-rules.txt: {name} lies in no layer: move it into one of {' '.join(layers)}")
            continue
        faults += [f"tools/include-rules.txt: {name} names {other}, but {layer} may not use that layer"
                   for other in used if other.partition("/")[0] not in (layer, *layers[layer])]
    return faults


def crowd_faults(names: list[str]) -> list[str]:
    counts = collections.Counter(posixpath.dirname(name) for name in names if name.startswith("src/"))
    return [f"{directory}: has {count} files, more than {DIRECTORY_FILES_MAX}: give one of its subjects a directory"
            for directory, count in sorted(counts.items()) if count > DIRECTORY_FILES_MAX]


def main() -> int:
    rules = Rules()
    faults, files = [], [name for name in tracked(".c", ".h") if name.startswith("src/")]
    faults += order_faults(rules.layers) + order_faults(rules.directories) + crowd_faults(tracked())
    faults += layer_faults(rules.layers, rules.directories)
    for name in files:
        faults += faults_of(rules, name, (TOP / name).read_text())
    print("\n".join(faults + [f"include rule: {len(files)} files, {len(faults)} faults"]))
    return 1 if faults or not files else 0


if __name__ == "__main__":
    sys.exit(main())
