#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""check_circles.py BUILD_DIR [--list]: no more than three source files call each other in a circle.

Files that call each other can only be read, tested and changed together. The object files say who calls whom, so a macro
or an inline function cannot hide a call; a function that is handed over as a callback counts where its address is taken.
"""
import pathlib
import subprocess
import sys

from source_rules import product_objects

CIRCLE_MAX = 3


def symbols(objects: list) -> dict:
    """For each object file the symbols that it defines and those that it wants."""
    listed = subprocess.run(["nm", "--extern-only", "--format=posix", "--print-file-name", *map(str, objects)],
                            capture_output=True, text=True, check=True).stdout
    found = {str(one): (set(), set()) for one in objects}
    for line in listed.splitlines():
        name, rest = line.split(": ", 1)
        symbol, kind = rest.split()[:2]
        found[name][kind in "Uwv"].add(symbol)
    return found


def circles(calls: dict) -> list:
    """The strongly connected parts of more than one file (Tarjan), the largest first."""
    order, low, stack, on_stack, found = {}, {}, [], set(), []

    def visit(start: str) -> None:
        work = [(start, iter(sorted(calls[start])))]
        order[start] = low[start] = len(order)
        stack.append(start)
        on_stack.add(start)
        while work:
            name, rest = work[-1]
            step = next((other for other in rest if other not in order or other in on_stack), None)
            if step is None:
                work.pop()
                if work:
                    low[work[-1][0]] = min(low[work[-1][0]], low[name])
                if low[name] == order[name]:
                    at = stack.index(name)
                    found.append(sorted(stack[at:]))
                    on_stack.difference_update(stack[at:])
                    del stack[at:]
            elif step in order:
                low[name] = min(low[name], order[step])
            else:
                order[step] = low[step] = len(order)
                stack.append(step)
                on_stack.add(step)
                work.append((step, iter(sorted(calls[step]))))

    for name in sorted(calls):
        if name not in order:
            visit(name)
    return sorted((part for part in found if len(part) > 1), key=lambda part: (-len(part), part))


def calls_of(build: pathlib.Path) -> dict:
    objects = {name.removeprefix("src/"): str(made) for name, made in product_objects(build) if made.is_file()}
    listed = symbols(list(objects.values()))
    defined = {symbol: name for name, made in objects.items() for symbol in listed[made][0]}
    return {name: {defined[symbol] for symbol in listed[made][1] if symbol in defined} - {name} for name, made in objects.items()}


def main() -> int:
    calls = calls_of(pathlib.Path(sys.argv[1]).resolve())
    found = circles(calls)
    faults = [f"{len(part)} files call each other in a circle: {' '.join(part)}" for part in found if len(part) > CIRCLE_MAX]
    if "--list" in sys.argv:
        faults = [f"{len(part)}: {' '.join(part)}" for part in found]
    print("\n".join(faults + [f"circles: {len(calls)} files, {len(faults)} faults"]))
    return 1 if faults or not calls else 0


if __name__ == "__main__":
    sys.exit(main())
