# SPDX-License-Identifier: Apache-2.0
"""A master's process in a network namespace, presented as a machine. It costs far less CPU than a guest."""

import signal
import subprocess
import time
from collections.abc import Callable

import faketime
from cluster import Node

from testbed.machine import PATIENCE, Machine, MemoryDisk, SavedDisk, replace_contents


class ProcessMaster(Machine):
    """kill() restarts the master at once. A master that exits by itself stays down until start() or heal()."""

    def __init__(self, node: Node, set_offline: Callable[[str, bool], None]) -> None:
        super().__init__(node.name, str(node.host), {"master": node.log})
        self._node, self._set_offline = node, set_offline
        self._is_on = self._is_linked = True
        self._crashes: dict[int, str] = {}
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "mode=700", "tmpfs", node.dir], check=True)
        self._disk = MemoryDisk(node.dir)
        faketime.clock_fake(node, 0)

    def remove(self) -> None:
        subprocess.run(["umount", "--lazy", self._disk.path], check=True)

    def attempt(self, script: str) -> tuple[int, str]:
        raise AssertionError(f"{self.name} has no shell, because it shares the test machine's files")

    @property
    def is_on(self) -> bool:
        return self._is_on

    def _set_state(self, is_on: bool, is_linked: bool) -> None:
        self._is_on, self._is_linked = is_on, is_linked
        self._set_offline(self.name, not (is_on and is_linked))

    def power_cut(self) -> None:
        self._set_state(False, self._is_linked)
        self.stop("master")

    def power_on(self) -> None:
        self._set_state(True, self._is_linked)
        self.start("master")

    def cut_link(self) -> None:
        self._set_state(self._is_on, False)

    def restore_link(self) -> None:
        self._set_state(self._is_on, True)

    def signal(self, process: str, name: str) -> None:
        self._node.kill(signal.Signals[f"SIG{name}"])

    def kill(self, process: str) -> None:
        if self._node.alive():
            self.stop(process)
            self.start(process)

    def stop(self, process: str) -> None:
        self._node.kill()
        self._node.reap(PATIENCE)

    def start(self, process: str) -> None:
        if self._is_on and not self._node.alive():
            self._record_crash()
            self._node.start()

    def _record_crash(self) -> None:
        status = self._node.process.poll() or 0
        if status < 0 and status != -signal.SIGKILL:
            self._crashes[self._node.pid] = f"{self.name}: the master was ended by {signal.Signals(-status).name}"

    def crashes(self) -> list[str]:
        self._record_crash()
        return [*super().crashes(), *self._crashes.values()]

    def fill_disk(self) -> None:
        self._disk.fill()

    def free_disk(self) -> None:
        self._disk.free()

    def jump_clock(self, seconds: int) -> None:
        faketime.clock_set(self._node, seconds)

    def save_disk(self, master_only: bool = False) -> SavedDisk:
        """This also thaws a frozen master."""
        saved = SavedDisk(self._node.dir.with_suffix(f".saved-{time.monotonic_ns()}"), master_only)
        self.freeze("master")
        replace_contents(saved.path, self._node.dir)
        self.thaw("master")
        return saved

    def restore_disk(self, saved: SavedDisk) -> None:
        if saved.master_only:
            self.stop("master")
        else:
            self.power_cut()
        self.free_disk()
        replace_contents(self._node.dir, saved.path)
