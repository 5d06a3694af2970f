# SPDX-License-Identifier: Apache-2.0
"""An agent with many local volumes and no data. Its snapshots, uploads and prunes succeed immediately."""

import secrets
import time

from mock_agent import LINK_FRAMES, MockAgent, fields_of, message, pairs_of

KEPT, SNAPSHOT, DONE, FAILED = 2, 1, 2, 3
UPLOAD_VOLUME, MAINTAIN = 1, 3
VOLUME_BYTES = 1 << 30


def fixed64(number: int, value: bytes) -> bytes:
    return bytes([number << 3 | 1]) + value


def repeated(number: int, values) -> bytes:
    return b"".join(message({number: value}) for value in values)


def values_of(number: int, packed: bytes) -> list:
    return [value for found, value in pairs_of(packed) if found == number]


class MockBackupAgent(MockAgent):
    capabilities = (*MockAgent.capabilities, "KEEPS_POINTS")
    order_frames = "POINT_ORDERS", "BACKUP_ORDERS"

    def __init__(self, number: int, master: str, role: str, volumes: int):
        super().__init__(number, master)
        self._volumes = [
            {1: role, 2: f"data-{number}-{index}", 3: KEPT, 4: secrets.token_bytes(16), 5: 0, 7: VOLUME_BYTES}
            for index in range(volumes)
        ]
        self._points: dict[bytes, bytes] = {}
        self._report = b""
        self.uploads: dict[bytes, str] = {}  # The restic snapshot of each order.
        self.prunes = 0
        self.error = ""  # If it is set, uploads fail.

    def _send_volumes(self) -> None:
        self._link.send(LINK_FRAMES["POINTS"], self._report)
        self._link.send(LINK_FRAMES["VOLUMES"], repeated(1, self._volumes))

    def _take_orders(self, frame: str, payload: bytes) -> None:
        if frame == "BACKUP_ORDERS":
            statuses = [self._run(fields_of(order)) for order in values_of(2, payload)]
            self._link.send(LINK_FRAMES["BACKUP_REPORT"], message({1: 0}) + repeated(2, statuses))
            return
        jobs = [self._snapshot(order) for order in values_of(4, payload)]
        for point in values_of(7, payload):
            self._points.pop(point, None)
        report = b"".join(self._points.values()) + repeated(3, jobs)
        if report != self._report:
            self._report = report
            self._link.send(LINK_FRAMES["POINTS"], report)

    def _snapshot(self, packed: bytes) -> bytes:
        order = fields_of(packed)
        for item in map(fields_of, values_of(4, packed)):
            volume = fields_of(item[1])
            point = {2: SNAPSHOT, 3: order[2], 4: volume[1], 5: volume[2], 6: volume[3]}
            point |= {7: int(time.time() * 1000), 8: VOLUME_BYTES}
            self._points.setdefault(item[2], message({1: fixed64(1, item[2]) + message(point) + fixed64(11, order[1])}))
        return fixed64(1, order[1]) + message({2: DONE})

    def _run(self, order: dict) -> bytes:
        status: dict = {2: DONE}
        if order[2] == UPLOAD_VOLUME and self.error:
            status = {2: FAILED, 4: self.error}
        elif order[2] == UPLOAD_VOLUME:
            status[5] = self.uploads.setdefault(order[1], secrets.token_hex(32))
        self.prunes += order[2] == MAINTAIN
        return fixed64(1, order[1]) + message(status)
