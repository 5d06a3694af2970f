# SPDX-License-Identifier: Apache-2.0
"""Holds an agent's process at a crash point (src/agent/common/crash_point.h). A step is named "after point publish".

As a program, `crash_points.py SOCKET FLAG STEP...` holds the process that completes this sequence of steps, creates the
file FLAG, and exits when that process has died."""

import pathlib
import socket
import sys
import threading
from collections.abc import Callable

VARIABLE = "CONCLAVE_CRASH_POINTS"


class CrashPoints:
    def __init__(self, path: pathlib.Path):
        self.held: socket.socket | None = None
        self.reached = threading.Event()
        self._wanted: Callable[[str], bool] | None = None
        self._server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._server.bind(str(path))
        self._server.listen()
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        while True:
            peer = self._server.accept()[0]
            step, wanted = f"{peer.recv(99).decode()} {peer.recv(99).decode()}", self._wanted
            if wanted and wanted(step):
                self._wanted, self.held = None, peer
                self.reached.set()
            else:
                peer.close()

    def hold_at(self, wanted: Callable[[str], bool]) -> None:
        """Holds the next process whose step is wanted. All others pass."""
        self.reached.clear()
        self._wanted = wanted

    def release(self) -> None:
        self._wanted = None
        if self.held:
            self.held.close()
        self.held = None


def sequence(*steps: str) -> Callable[[str], bool]:
    """Wants the last of these steps, once the others have occurred in order."""
    remaining = list(steps)

    def is_last(step: str) -> bool:
        if step == remaining[0]:
            remaining.pop(0)
        return not remaining

    return is_last


def main() -> None:
    path, flag = map(pathlib.Path, sys.argv[1:3])
    points = CrashPoints(path)
    points.hold_at(sequence(*sys.argv[3:]))
    points.reached.wait()
    flag.touch()
    assert points.held
    points.held.recv(1)


if __name__ == "__main__":
    main()
