# SPDX-License-Identifier: Apache-2.0
"""Follows and interrupts the operation that a rotation has started."""

import contextlib
import functools
import json
from typing import Any

from backup_targets import repository_of
from cluster import Node, request
from testbed import Testbed, until


def latest(site: Testbed) -> dict[str, Any]:
    """Returns an empty report until the first operation has started."""
    report: dict[str, Any] = site.get("operations").get("operations", [{}])[0]
    return report


def stopped(site: Testbed) -> dict[str, Any]:
    return until("the operation stops", lambda: (report := latest(site))["status"] != "running" and report or None)


def backed_up(site: Any, key: str, name: str) -> str:
    """Reads a file of the newest cluster backup. restic's `latest` fails if an older one is pruned meanwhile."""

    def newest() -> str:
        files = (site.target.root / repository_of(key, None) / "snapshots").glob("?" * 64)
        return str(max(files, key=lambda file: file.stat().st_mtime_ns).name)

    return str(site.target.restic(key, None, "dump", "--no-lock", until("a backup", newest), name))


def restart(node: Node) -> None:
    node.kill()
    node.reap()
    node.start()


def kill_leader_at_each_step(site: Testbed, route: str) -> list[str]:
    """Starts the operation, confirms its question, and returns the messages of the interrupted steps.

    A step can take a tenth of a second, so the leader that reports it is killed at once."""
    seen: list[str] = []

    def news() -> tuple[Node, dict[str, Any]] | None:
        for master, endpoint in zip(site.masters, site.endpoints(), strict=True):
            with contextlib.suppress(OSError):
                location = request(endpoint, "GET", "/redirect")[1].get("Location", "")
                if location.rpartition("//")[2].partition(":")[0] == endpoint.partition(":")[0]:
                    status, _, body = request(endpoint, "GET", "/conclave/v1/operations")
                    report = json.loads(body).get("operations", [None])[0] if status == 200 else None
                    if report and (report["status"] != "running" or report["message"] not in seen):
                        return master, report
        return None

    site.api("POST", route, {}, status=200)
    while True:
        leader, report = until("the next step", news, pause=0.01)
        if report["finished"]:
            break
        seen.append(report["message"])
        restart(leader)
        if report["status"] != "running":
            assert report["status"] == "needs-confirmation", report
            until("the confirmation", functools.partial(is_confirmed, site, report), pause=0.02)
    assert report["status"] == "succeeded", report
    return seen


def is_confirmed(site: Testbed, report: dict[str, Any]) -> bool:
    return site.api("POST", f"operations/{report['number']}/resume?confirm=1").status == 200
