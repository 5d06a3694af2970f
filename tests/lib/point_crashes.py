# SPDX-License-Identifier: Apache-2.0
"""Interrupts a snapshot, a restore or a removal at one step, and checks the data and the task afterwards."""

import contextlib
import pathlib
import re
import secrets
import tarfile
from collections.abc import Callable

from cluster import Timeout
from images import tool
from testbed import ANY, PATIENCE, Testbed, until
from testbed.machine import CRASH
from testbed.powered import Powered

OPERATIONS = ("snapshot", "restore", "removal")
FAULTS = ("agent", "power", "client", "leader")
VOLUME = "shop_data"
FILES = ("a", "b", "sub/c", "sub/d")
MAX_PAUSE_S = 3
# Each start reports the files that it finds. `first` is always as long as `second`, or one byte longer.
WRITER = f"""cd /data; echo $$(cat {" ".join(FILES)}) >>/witness/starts; : >second; : >first
while :; do echo >>first; echo >>second; echo >>/witness/ticks; sleep 0.1; done"""
RELEVANT = re.compile(r"\w+ (volume|point|restor|snapshot|mark|manifest|blank|unowned)")


def powered_bed(where: pathlib.Path, masters: int) -> Testbed:
    return Testbed(where, masters, images=True, hosts=Powered, master_flags=("--election-ms", "1000"))


class Trial:
    """Every file of a volume holds the same random word, so that a mixture of two states is visible."""

    def __init__(self, bed: Testbed):
        assert isinstance(bed.hosts, Powered)
        self.bed, self.hosts, self._witness = bed, bed.hosts, bed.where / "witness"
        self.interrupted, self.output = False, ""
        self._witness.mkdir()
        db = {"image": "IMAGE", "command": ["sh", "-c", WRITER], "network_mode": "none", "restart": "always"}
        more = {"volumes": ["data:/data", f"{self._witness}:/witness"], "stop_signal": "SIGKILL"}
        quick = {"deploy": {"update_config": {"monitor": "0s"}}}
        bed.up("shop", {"services": {"db": db | more | quick}, "volumes": {"data": {}}})
        self._await_tick()
        self._original = self._write(VOLUME)
        (self._witness / "starts").write_text("")
        # The next start would drop this note, and so change the number of steps.
        (self._directory(f".{VOLUME}") / "blank").unlink()
        bed.cli("volume", "snapshot", VOLUME)
        [self._snapshot] = self._points(VOLUME)
        bed.cli("volume", "restore", VOLUME, "--as", "spare")

    def _directory(self, volume: str) -> pathlib.Path:
        [role] = self.hosts.agent.dir.glob("volumes/[!.]*")
        return role / volume

    def _write(self, volume: str) -> str:
        word, directory = secrets.token_hex(4), self._directory(volume)
        (directory / "sub").mkdir(exist_ok=True)
        for name in FILES:
            (directory / name).write_text(f"{word}\n")
        tool("sync", "--file-system", directory)
        return word

    def _read(self, volume: str) -> set[str]:
        return {(self._directory(volume) / name).read_text().strip() for name in FILES}

    def _points(self, volume: str) -> set[str]:
        points = self.bed.get("restore-points").get("points", [])
        return {point["id"] for point in points if point["volume"] == volume and point["state"] != "removing"}

    def _saved(self, volume: str, point: str) -> tuple[set[str], int]:
        """Returns the words in a restore point, and by how much `first` is ahead of `second`."""
        self._retry("volume", "save", volume, self.bed.where / "out.tar", "--from", point)
        with tarfile.open(self.bed.where / "out.tar") as archive:
            files = {one.name.removeprefix("./"): file.read() for one in archive if (file := archive.extractfile(one))}
        return {files[name].decode().strip() for name in FILES}, len(files["first"]) - len(files["second"])

    def _retry(self, *words: object) -> None:
        """The agent or the leader may not be back yet."""
        with contextlib.suppress(Timeout):
            until("success", lambda: self.bed.cli(*words, status=ANY).returncode == 0, PATIENCE / 4)
            return
        self.bed.cli(*words)

    def _await_tick(self, seconds: float = PATIENCE) -> None:
        ticks = self._witness / "ticks"
        ticks.write_text("")
        until("the task runs", lambda: ticks.stat().st_size, seconds, pause=0.02)

    def _inject(self, fault: str, operation: str) -> None:
        if fault == "agent":
            self.hosts.kill_agent()
            if operation == "snapshot":
                self._await_tick(MAX_PAUSE_S + 5)  # The margin is for a busy test machine.
            self.hosts.start_agent()
        elif fault == "power":
            self.hosts.power_cut()
            self.hosts.power_on()
        elif fault == "leader":
            leader = self.bed.leading()
            leader.kill()
            leader.reap()
            leader.start()

    def _interrupt(self, operation: str, fault: str, wanted: Callable[[str], bool], *words: str) -> bool:
        """Returns whether the command has reported success."""
        points = self.hosts.points
        points.hold_at(lambda step: bool(RELEVANT.match(step)) and wanted(step))
        with self.bed.spawn("volume", *words) as client:
            try:
                until("the step", lambda: points.reached.is_set() or client.poll() is not None, pause=0.01)
                if points.reached.wait(1):  # The agent measures a new point after the command has returned.
                    if fault == "client":
                        client.kill()
                    self._inject(fault, operation)
                self.interrupted = points.reached.is_set()
                points.release()
                self.output = "".join(client.communicate(timeout=PATIENCE))
            finally:
                client.kill()
        assert self.interrupted or client.returncode == 0, self.output
        return client.returncode == 0

    def run(self, operation: str, fault: str, wanted: Callable[[str], bool]) -> bool:
        """Injects the fault at the wanted step. Returns false if the operation ended without reaching it."""
        volume = "spare" if operation == "removal" else VOLUME
        self._await_cleanup()
        word, known = self._write(volume), self._points(volume)
        words = {
            "snapshot": ("snapshot", volume, "--max-pause", f"{MAX_PAUSE_S}s"),
            "restore": ("restore", volume, "--from", self._snapshot),
            "removal": ("rm", volume),
        }
        succeeded = self._interrupt(operation, fault, wanted, *words[operation])
        assert succeeded or fault == "client", self.output
        [point] = until("the new restore point", lambda: self._points(volume) - known, pause=0.05)
        found, lead = self._saved(volume, point)
        assert found == {word}
        if operation == "snapshot":
            assert fault == "power" or lead in (0, 1), f"the snapshot is not of one instant: {lead}"
        if operation == "removal":
            assert not self._directory(volume).exists()
            self._retry("volume", "restore", volume, "--from", point)
        self._await_tick()
        assert self._read(volume) == {self._original if operation == "restore" else word}
        for start in (self._witness / "starts").read_text().splitlines():
            assert start.split() == [start[:8]] * len(FILES), f"a task has started on mixed data: {start}"
        self._retry("volume", "rm", "--purge", volume, "--point", point)
        if fault == "power" and operation != "restore":
            self.bed.cli("restart", "shop-db")  # Otherwise, each reboot would double the restart delay.
        return self.interrupted

    def _await_cleanup(self) -> None:
        """Only the first snapshot remains, so every later step belongs to the next operation."""
        entries = self._directory(".@points")
        until("no other entry is left", lambda: [entry.name for entry in entries.iterdir()] == [self._snapshot])
        until("all is deleted", lambda: not list(entries.parent.glob("..?*")))

    def check_cleanup(self) -> None:
        self._await_cleanup()
        assert self._saved(VOLUME, self._snapshot)[0] == {self._original}
        for node in self.bed.masters + self.bed.agents:
            assert not CRASH.findall(node.log.read_text(errors="replace"))
