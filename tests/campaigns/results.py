# SPDX-License-Identifier: Apache-2.0
"""Runs the parts of a campaign, and records their results so that an interrupted campaign can resume."""

import collections
import concurrent.futures
import json
import pathlib
import sys
import threading
from argparse import Namespace
from collections.abc import Callable
from typing import Any

from cluster import TOP
from enclosed import groups

RUNS = TOP / "build" / "campaigns"
Row = dict[str, Any]


def prefer_to_compilers() -> None:
    """Gives an enclosed part a larger CPU share, because some rules are about time."""
    for group in groups():
        for name, weight in ("cpu.shares", "4096"), ("cpu.weight", "400"):
            if (group / name).exists():
                (group / name).write_text(weight)


def show(options: Namespace, row: Row) -> None:
    verdict = "passed" if row["passed"] else f"FAILED {row['broken']}"
    figures = ", ".join(f"{name} {value}" for name, value in row["figures"].items())
    line = json.dumps(row) if options.json else f"{row['part']}: {verdict} ({row['seconds']} s) {figures}"
    print(f"{line}\n", end="", flush=True)


def run_parts(
    record: pathlib.Path, programs: str, names: list[str], run: Callable[[str], Row], options: Namespace, stop_at: str
) -> list[Row]:
    """Runs the parts that have not passed with the fingerprint `programs`, until one breaks the rule `stop_at`."""
    lines = record.read_text().splitlines() if record.exists() and not options.fresh else []
    before = {row["part"]: row for row in map(json.loads, lines) if row["programs"] == programs}
    stopped = threading.Event()

    def one(name: str) -> Row | None:
        row = before.get(name)
        if stopped.is_set():
            return None
        if not row or not row["passed"]:
            row = {**run(name), "programs": programs}
            if stop_at in row["broken"]:
                stopped.set()
            with open(record, "a", encoding="utf-8") as file:
                file.write(json.dumps(row) + "\n")
        show(options, row)
        return row

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        return [row for row in pool.map(one, names) if row]


def summarize(options: Namespace, rows: list[Row]) -> int:
    """Prints the total, and returns the campaign's exit status."""
    figures: dict[str, float] = {}
    broken: collections.Counter[str] = collections.Counter()
    for row in rows:
        broken.update(row["broken"])
        for name, value in row["figures"].items():
            figures[name] = (max if name.startswith("max_") else sum)((figures.get(name, 0), value))
    total = {"part": "total", "passed": not broken, "broken": dict(broken), "figures": figures}
    show(options, rows[0] | total | {"seconds": sum(row["seconds"] for row in rows)})
    passed = sum(row["passed"] for row in rows)
    print(f"{passed} passed, {len(rows) - passed} failed, 0 skipped", file=sys.stderr)
    return 0 if passed == len(rows) else 1
