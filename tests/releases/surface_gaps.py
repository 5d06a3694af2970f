# SPDX-License-Identifier: Apache-2.0
"""Finds the commands and routes that the next release would offer without a line of surface.py.

The routes are those of the tables in the source. A collection such as `services` counts as one route, so the probe of a
new verb below it has to be remembered."""

import re

from api_table import route_prefixes
from claims import check
from cluster import TOP

EXCEPTIONS = {
    "master /system/stats": "a route of Mesos that is not built",
    "master /logging/toggle": "the same",
    "master /help": "the same",
    "agent /system/stats": "the same",
    "agent /logging/toggle": "the same",
    "agent /help": "the same",
    "agent /containerizer/debug": "the same",
    "agent /api/v1/resource_provider": "the same",
}
TABLES = {"master": "src/scheduler/api/routes.c", "agent": "src/agent/api/api.c"}
SLURM_TABLE = "src/cli/slurm_commands/commands.c"


def routes_of(role: str) -> set[str]:
    """The rows of a table, and the paths that its file compares by their macros."""
    text = (TOP / TABLES[role]).read_text()
    headers = "".join(file.read_text() for file in TOP.glob("src/**/*.h"))
    macros = dict(re.findall(r'^#define (\w+_PATH) +"(/[^"]*)"', headers, re.M))
    named = re.findall(r"(?:^    \{|request->path, )(\w+_PATH)\b", text, re.M)
    rows = set(re.findall(r'^    \{"(/[^"]*)",', text, re.M))
    check("/health" in rows, f"{TABLES[role]} has no table of routes")
    return rows | {macros[name] for name in named} | (route_prefixes() if role == "master" else set())


def routes_without_line(role: str, lines: set[str]) -> set[str]:
    """A line counts for the longest route that its path begins with. A 404 does not show that a route is there."""
    routes, reached = routes_of(role), set()
    for path in re.findall(rf"^http {role} \w+ ([^ ?]+).* : status (?!404)", "\n".join(lines), re.M):
        reached.add(max((route for route in routes if f"{path}/".startswith(f"{route}/")), key=len, default=path))
    return {f"{role} {route}" for route in routes - reached}


def commands_without_line(released: set[str], lines: set[str]) -> set[str]:
    """Of those that the release lacks. Wrong usage does not show that a command is there."""
    slurm = re.findall(r'^    \{"(\w+)", \w+_main,', (TOP / SLURM_TABLE).read_text(), re.M)
    check("sbatch" in slurm, f"{SLURM_TABLE} has no table of commands")
    new = re.findall(r"^command (.+) : exists$", "\n".join(lines - released), re.M)
    reached = re.findall(r"^exit (.+ ): (?!64$)", "\n".join(lines | released), re.M)
    return {f"command {name}" for name in new + slurm if not any(line.startswith(f"{name} ") for line in reached)}


def nothing_lacks_a_probe(released: set[str], lines: set[str]) -> None:
    """`released` has the lines of the last release, and `lines` those that the probes have just found."""
    gaps = commands_without_line(released, lines)
    for role in TABLES:
        gaps |= routes_without_line(role, lines | released)
    check(gaps <= EXCEPTIONS.keys(), f"no probe of surface.py reaches {sorted(gaps - EXCEPTIONS.keys())}")
    check(gaps >= EXCEPTIONS.keys(), f"these need no exception: {sorted(EXCEPTIONS.keys() - gaps)}")
