# SPDX-License-Identifier: Apache-2.0
"""Finds the commands, routes, operations and metrics that the next release would offer without a line of surface.py.

The routes and operations are those of the tables in the source."""

import re

from api_table import PREFIX, matches, route_prefixes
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
    "operation DELETE /unknown-replicas/{replica}": "its probe gets a 404, because a replica requires DRBD",
}
TABLES = {"master": "src/scheduler/api/routes.c", "agent": "src/agent/api/api.c"}
OPERATION_TABLE = "src/net/api/operations.def"
METRIC_REFERENCE = "docs/reference/METRICS.md"
METRICS_WITHOUT_SAMPLES = {"conclave_alarms"}  # The scene raises no alarm.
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


def operations_without_line(lines: set[str]) -> set[str]:
    """A line counts for the matching operation with the fewest path parameters. A 404 or 405 counts for none."""
    text = (TOP / OPERATION_TABLE).read_text()
    operations = set(re.findall(r'^OPERATION\(\s*\w+,\s*(\w+),\s*"([^"]+)"', text, re.M))
    check(len(operations) == text.count("\nOPERATION(") > 0, f"cannot parse {OPERATION_TABLE}")
    reached = set()
    requests = re.findall(rf"^http master (\w+) {PREFIX}([^ ?]+).* : status (?!40[45])", "\n".join(lines), re.M)
    for method, path in requests:
        matching = [(verb, pattern) for verb, pattern in operations if verb == method and matches(pattern, path)]
        reached.update(sorted(matching, key=lambda operation: operation[1].count("{"))[:1])
    return {f"operation {method} {path}" for method, path in operations - reached}


def commands_without_line(released: set[str], lines: set[str]) -> set[str]:
    """Of those that the release lacks. Wrong usage does not show that a command is there."""
    slurm = re.findall(r'^    \{"(\w+)", \w+_main,', (TOP / SLURM_TABLE).read_text(), re.M)
    check("sbatch" in slurm, f"{SLURM_TABLE} has no table of commands")
    new = re.findall(r"^command (.+) : exists$", "\n".join(lines - released), re.M)
    reached = re.findall(r"^exit (.+ ): (?!64$)", "\n".join(lines | released), re.M)
    return {f"command {name}" for name in new + slurm if not any(line.startswith(f"{name} ") for line in reached)}


def metrics_without_line(lines: set[str]) -> set[str]:
    """Lint keeps the reference in step with the program. Some metrics exist only if the scene uses their feature."""
    documented = set(re.findall(r"^- `(\w+)` \(", (TOP / METRIC_REFERENCE).read_text(), re.M))
    check("conclave_leader" in documented, f"cannot parse {METRIC_REFERENCE}")
    found = set(re.findall(r"\bmetric \w+ (\w+) :", "\n".join(lines)))
    return {f"metric {name}" for name in documented - found - METRICS_WITHOUT_SAMPLES}


def nothing_lacks_a_probe(released: set[str], lines: set[str]) -> None:
    """`released` has the lines of all releases, and `lines` those that the probes have just found."""
    gaps = commands_without_line(released, lines) | operations_without_line(lines | released)
    for role in TABLES:
        gaps |= routes_without_line(role, lines | released)
    check(gaps <= EXCEPTIONS.keys(), f"no probe of surface.py reaches {sorted(gaps - EXCEPTIONS.keys())}")
    check(gaps >= EXCEPTIONS.keys(), f"these need no exception: {sorted(EXCEPTIONS.keys() - gaps)}")
