# SPDX-License-Identifier: Apache-2.0
"""A client outside the cluster, with its ledger of requests and acknowledged rows."""

import itertools
import socket
import threading
import time
from collections.abc import Callable

from product.model import Guarantee, Stack, Violation

INTERVAL = 0.5


def ask(address: str, port: int, request: str, seconds: float = 5) -> str:
    """Returns the response of part.c, or raises OSError."""
    with socket.create_connection((address, port), seconds) as connection, connection.makefile() as reader:
        connection.sendall(f"{request}\n".encode())
        response = reader.read()
    if not response.endswith("ok"):
        raise OSError(f"incomplete response {response[-80:]!r}")
    return response.removesuffix("ok")


def report_failure(report: Callable[[Violation], None], stack: Stack, action: str, details: str) -> None:
    """Reports a request that had to succeed. `action` is the one that was in progress when it was sent."""
    stack.disrupt()
    if action := action or stack.action:
        report(Violation("availability", f"a request failed during {action}", details))
    else:
        report(Violation("separation", "a request failed while only other roles changed", details))


class Client(threading.Thread):
    """Sends requests to a stack's public port, through each machine that has no fault."""

    def __init__(self, stack: Stack, addresses: Callable[[], list[str]], report: Callable[[Violation], None]):
        super().__init__(daemon=True)
        self.stack, self.addresses, self.report = stack, addresses, report
        self.rows: dict[str, dict[str, float]] = {name: {} for name in stack.app.databases}  # with the time of each
        self.requests: list[tuple[float, bool]] = []
        self.guaranteed = 0
        self.rewinds = 0  # restores that may undo the rows that are written now
        self.stopping = threading.Event()

    def run(self) -> None:
        for row in itertools.count():
            if self.stopping.wait(INTERVAL):
                return
            if addresses := self.addresses():
                self.visit(addresses[row % len(addresses)], str(row))

    def visit(self, address: str, row: str) -> None:
        is_lasting = not self.rewinds
        succeeded = self.send(address, "info", Guarantee.WEB)
        for database, rows in self.rows.items():
            succeeded = succeeded and self.send(address, f"{database} put {row}", Guarantee.ALL)
            if succeeded and is_lasting and not self.rewinds:
                rows[row] = time.monotonic()
        self.requests.append((time.monotonic(), succeeded))

    def send(self, address: str, request: str, needs: Guarantee) -> bool:
        stack = self.stack
        disruptions, guaranteed, action = stack.disruptions, stack.guarantee >= needs, stack.action
        self.guaranteed += guaranteed
        try:
            ask(address, stack.app.port, request, 30 if guaranteed else 2)
        except OSError as error:
            if guaranteed and disruptions == stack.disruptions:
                details = f"{stack.app.name}: '{request}' to {address}:{stack.app.port}: {error}"
                report_failure(self.report, stack, action, details)
            return False
        return True

    def failure_rate(self, since: float) -> float:
        results = [succeeded for at, succeeded in self.requests if at >= since]
        return results.count(False) / max(len(results), 1)

    def release_rows(self, database: str, since: float = 0) -> None:
        """Stops expecting the rows that a user has removed, or that were only on a restored disk."""
        for row, at in list(self.rows[database].items()):
            if at >= since:
                del self.rows[database][row]
