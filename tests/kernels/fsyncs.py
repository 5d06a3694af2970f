# SPDX-License-Identifier: Apache-2.0
"""Workloads that send empty flushes, which DRBD loses if it suspends I/O while they are in progress."""
from pathlib import Path

from stage import until
from uml.site import Machine

DEVICE = "/dev/drbd3*"
WRITE_CACHE = "$(ls /sys/block/drbd*/queue/write_cache)"


class FsyncLoop:
    def __init__(self, machine: Machine, file: str) -> None:
        self._machine, self._directory = machine, machine.run("mktemp -d -p /run")
        program = Path(__file__).resolve().with_name("fsync_worker.py")
        machine.run(f"nice python3 -S {program} {file} {self._directory} >/dev/console 2>&1 &")
        until("the fsync loop has started", lambda: machine.attempt(f"test -e {self._directory}/calls")[0] == 0)

    def calls(self) -> list[int]:
        """How many calls of each thread have succeeded."""
        return [int(word) for word in self._machine.run(f"cat {self._directory}/calls").split()]

    def await_progress(self) -> None:
        for _ in range(2):      # The first reading can be older than this call.
            self._await_more_than(self.calls())

    def _await_more_than(self, before: list[int]) -> None:
        until("every fsync returns", lambda: all(new > old for new, old in zip(self.calls(), before, strict=True)), 90)

    def stop(self) -> None:
        self._machine.run(f"touch {self._directory}/stop")


def sync_during(machine: Machine, file: str, suspend: str) -> None:
    """Calls fsync, and holds its flush at the disk while the script `suspend` runs. /run/synced marks the return."""
    machine.run(f"""rm -f /run/synced; sync {file}
        dmsetup suspend disk --nolockfs --noudevsync
        (sync {file} && touch /run/synced) >/dev/console 2>&1 &
        while [ ! -e /run/synced ] && grep -q ap:0 /proc/drbd; do sleep 0.05; done
        ({suspend}) >/dev/console 2>&1 &
        until grep -q ' s---' /proc/drbd; do sleep 0.05; done
        dmsetup resume disk --noudevsync
        wait $!
        until grep -q lo:0 /proc/drbd; do sleep 0.05; done""")


def sync_has_returned(machine: Machine) -> bool:
    return machine.attempt("test -e /run/synced")[0] == 0


def await_write_through(*machines: Machine) -> None:
    until("the write cache is disabled",
          lambda: all(machine.run(f"cat {WRITE_CACHE}") == "write through" for machine in machines), 60)
