# SPDX-License-Identifier: Apache-2.0
"""Follows and interrupts the operation that a rotation has started."""

from typing import Any

from cluster import Node
from testbed import Testbed, until


def latest(site: Testbed) -> dict[str, Any]:
    report: dict[str, Any] = site.get("operations")["operations"][0]
    return report


def stopped(site: Testbed) -> dict[str, Any]:
    return until("the operation stops", lambda: (report := latest(site))["status"] != "running" and report or None)


def restart(node: Node) -> None:
    node.kill()
    node.reap()
    node.start()


def kill_leader_at_each_step(site: Testbed) -> list[str]:
    """Confirms the operation's question, and returns the messages of the interrupted steps."""
    seen: list[str] = []

    def news() -> dict[str, Any] | None:
        report = latest(site)
        return report if report["status"] != "running" or report["message"] not in seen else None

    while not (report := until("the next step", news, pause=0.01))["finished"]:
        seen.append(report["message"])
        restart(site.leading())
        if report["status"] != "running":
            assert report["status"] == "needs-confirmation", report
            until("the confirmation", lambda: site.api("POST", confirmation(report)).status == 200, pause=0.02)
    assert report["status"] == "succeeded", report
    return seen


def confirmation(report: dict[str, Any]) -> str:
    return f"operations/{report['number']}/resume?confirm=1"
