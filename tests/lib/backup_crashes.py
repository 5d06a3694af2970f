# SPDX-License-Identifier: Apache-2.0
"""Interrupts a backup, its prune or a restore at one step, and checks the stored backups and the next operation."""

import base64
import collections
import contextlib
import json
import os
import pathlib
import queue
import re
import secrets
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator

import cheap_repository
from backup_gates import Gates, Step
from backup_targets import Rest, password, repository_name
from run_cli import TOP
from testbed import ANY, PATIENCE, Testbed, until
from testbed.machine import CRASH
from testbed.powered import process_file

OPERATIONS = ("backup", "restore")  # Only the latest backup is kept, so each backup includes a prune.
FAULTS = ("target", "leader", "agent", "worker", "restic", "client")
KEY = "0123-4567-89AB-CDEF-GHJK-MNPQ-RSTV-WXYZ"
VOLUMES = ("shop_rows", "shop_journal")
WAIT_S = PATIENCE + 120  # A lease must expire, or restic must give up its retries.
COMMANDS = {int(number): name for name, number in re.findall(
    r"optional [A-Z]\w+ ((?:backup|volume)_\w+|point_inventory) = (\d+);",
    (TOP / "proto/conclave/log.proto").read_text().partition("message Command {")[2].partition("\n}")[0])}


def varint(stream: Iterator[int]) -> int:
    byte = next(stream, 0)
    return byte if byte < 0x80 else byte & 0x7F | varint(stream) << 7


def command_names(entry: bytes) -> Iterator[str]:
    """The backup and volume commands in a log entry (src/consensus/log/entry.h)."""
    at = 8
    while at < len(entry):
        length = int.from_bytes(entry[at:at + 4], "little")
        stream = iter(entry[at + 4:at + 4 + length])
        at += 4 + length
        while tag := varint(stream):
            value = varint(stream)
            for _ in range(value if tag & 7 == 2 else 0):
                next(stream)
            if tag >> 3 in COMMANDS:
                yield COMMANDS[tag >> 3]


def has_exited(pid: int) -> bool:
    return process_file(pid, "stat").rpartition(") ")[2][:1] in ("", "Z")


class Trial:
    """Both volumes get the same random text before each backup, so that a mixture of two instants is visible."""

    def __init__(self, bed: Testbed, gates: Gates):
        self.bed, self.gates, self.target = bed, gates, gates.target
        self._next_index = bed.get("status")["commit"]
        self._is_idle = False
        for role in None, "shop":
            cheap_repository.create(self.target.root / repository_name(role), password(KEY, role))
        db = {"image": "IMAGE", "command": "sleep 90000", "network_mode": "none", "restart": "always",
              "volumes": ["rows:/rows", "journal:/journal"], "stop_signal": "SIGKILL",
              "deploy": {"update_config": {"monitor": "0s"}}}
        bed.up("shop", {"services": {"db": db}, "volumes": {"rows": {}, "journal": {}}}, "--role", "shop")
        for volume in VOLUMES:  # Unchanged data makes the prune repack.
            self._file(volume).with_name("constant").write_text("constant")
        bed.cli("backup", "setup", gates.url, "--no-run", "--keep-last=1", "--keep-daily=0", "--keep-weekly=0",
                "--keep-monthly=0", CONCLAVE_RECOVERY_KEY=KEY, **self.target.env)
        self._back_up()
        self._back_up()  # The first prune has less to do than later ones.

    def _file(self, volume: str) -> pathlib.Path:
        return self.bed.agents[0].dir / "volumes/shop" / volume / "text"

    def _rewrite(self) -> str:
        text = secrets.token_hex(4096)
        for volume in VOLUMES:
            self._file(volume).write_text(text)
        return text

    def _new_commands(self) -> list[str]:
        response = self.bed.api("GET", f"log?from={self._next_index}&count=1000")
        if response.status == 404 and b"no longer" in response.body:  # Each backup compacts the log.
            response = self.bed.api("GET", "log?count=1000")
        names: list[str] = []
        for entry in response.json().get("entries", []) if response.status == 200 else []:
            self._next_index = entry["index"] + 1
            if entry["type"] == 1:
                names += command_names(base64.b64decode(entry["data"]))
        if leases := [name for name in names if name in ("backup_begin", "backup_end")]:
            self._is_idle = leases[-1] == "backup_end"
        return names

    def _count(self, role: str | None, kind: str) -> int:
        return len(os.listdir(self.target.root / repository_name(role) / kind))

    def _is_pruned(self) -> bool:
        counts = [self._count(role, kind) for role in (None, "shop") for kind in ("snapshots", "locks")]
        return counts == [1, 0, len(VOLUMES), 0]

    def _stored_text(self) -> str:
        """Reads the latest backup with restic alone, as after the loss of the cluster."""
        directory = self.bed.where / "restored"
        self.target.restic(KEY, None, "restore", "--no-lock", "latest", "--target", directory)
        volumes = json.loads((directory / "manifest.json").read_text())["volumes"]
        assert sorted(one["point"]["volume"] for one in volumes) == sorted(VOLUMES)
        texts = set()
        for one in volumes:
            self.target.restic(KEY, "shop", "restore", "--no-lock", one["snapshot"], "--target", directory)
            assert (directory / "data/constant").read_text() == "constant"
            texts.add((directory / "data/text").read_text())
            shutil.rmtree(directory)
        assert len(texts) == 1, "the backup mixes two instants of the stack"
        return texts.pop()

    def _back_up(self) -> None:
        self._saved = self._rewrite()
        self.bed.cli("backup", "run", timeout=WAIT_S)
        until("the prune ends", lambda: self._is_pruned() and not self._new_commands() and self._is_idle, WAIT_S, 0.3)
        until("the alarms end", lambda: not self.bed.get("backups/status")["target"]["problems"])
        assert self._stored_text() == self._saved

    def _restore_command(self) -> tuple[str, ...]:
        [point] = [row["point"] for row in self.bed.get("backups/status")["volumes"] if row["name"] == VOLUMES[0]]
        return "volume", "restore", VOLUMES[0], "--role", "shop", "--from", point

    def _restore(self) -> None:
        """The restore of a killed client continues, and excludes another one."""
        def attempt() -> bool:
            done = self.bed.cli(*self._restore_command(), status=ANY)
            assert done.returncode == 0 or "is being restored" in done.stderr, done.stderr
            return done.returncode == 0

        until("the next restore", attempt, pause=0.5)
        assert self.bed.shell("shop-db", "cat /rows/text").stdout == self._saved

    def _steps(self, held: queue.Queue[Step], client: subprocess.Popen[str]) -> Iterator[Step]:
        """The log cannot be held, so its commands are steps as soon as they are visible."""
        deadline = time.monotonic() + WAIT_S
        while time.monotonic() < deadline:
            has_ended = client.poll() is not None and (client.returncode or self._is_pruned())
            step = None
            with contextlib.suppress(queue.Empty):
                step = held.get(timeout=1 if self.gates.is_cut else 0.1)
            try:
                if not step or step.name.endswith("version"):
                    yield from (Step(f"log: {name}") for name in self._new_commands())
                if step:
                    yield step
                elif has_ended and self._is_idle:
                    return
            finally:
                if step:
                    step.released.set()
        raise AssertionError("the operation has not ended")

    def _inject(self, fault: str, step: Step, client: subprocess.Popen[str], steps: Iterator[Step]) -> None:
        if fault in ("restic", "worker"):
            os.kill(step.restic if fault == "restic" else step.worker, signal.SIGKILL)
        elif fault == "client":
            client.kill()
        elif fault == "target":  # It returns only after a worker has given up, or if nothing needs it.
            self.gates.dropped.clear()
            self.gates.is_cut = True
            any(any(map(has_exited, list(self.gates.dropped))) for _ in steps)
            self.gates.is_cut = False
        else:
            node = self.bed.agents[0] if fault == "agent" else self.bed.leading()
            node.kill()
            node.reap()
            node.start()

    def run(self, operation: str, fault: str = "", wanted: str = "") -> list[str]:
        """Returns the steps up to the wanted one, at which it injects the fault."""
        text, names, seen = self._rewrite(), [], collections.Counter[str]()
        self._new_commands()
        with self.bed.spawn(*(("backup", "run") if operation == "backup" else self._restore_command())) as client:
            try:
                with self.gates.closed() as held, contextlib.closing(self._steps(held, client)) as steps:
                    for step in steps:
                        seen[step.name] += 1
                        names.append(f"{step.name} #{seen[step.name]}")
                        if names[-1] == wanted:
                            self._inject(fault, step, client, steps)
                            break
                    is_complete = operation == "backup" and client.poll() == 0
                    assert self._stored_text() in ([text] if is_complete else [text, self._saved])
                output = client.communicate(timeout=WAIT_S)
            finally:
                client.kill()
        is_harmless = wanted not in names or fault in ("leader", "agent")
        assert client.returncode in ([0] if is_harmless else [0, 1, -signal.SIGKILL]), output
        if operation == "restore":
            if client.returncode >= 0:
                assert self._file(VOLUMES[0]).read_text() == (text if client.returncode else self._saved), output
            self._restore()
            return names
        if not is_complete and client.returncode >= 0:
            with self.gates.closed():
                assert self._stored_text() in ([text, self._saved] if client.returncode else [text])
        self._back_up()
        return names

    def check_finally(self) -> None:
        self._rewrite()
        self._restore()
        for role in None, "shop":
            self.target.restic(KEY, role, "check", "--no-lock", "--read-data")
        for node in self.bed.masters + self.bed.agents:
            assert not CRASH.findall(node.log.read_text(errors="replace"))


@contextlib.contextmanager
def started_trial(where: pathlib.Path, masters: int, restic: str = "/usr/bin/restic") -> Iterator[Trial]:
    # A cluster finds its leftover processes by path, and `where` is the same in every lane's mount namespace.
    bed = Testbed(where / f"{os.getpid()}-c", masters, images=True, master_flags=("--election-ms", "1500"))
    for node in bed.masters + bed.agents:
        node.arguments[:0] = ["env", f"PATH={where / 'bin'}:{os.environ['PATH']}"]
    with Rest(where / "storage") as target, bed:
        trial = Trial(bed, Gates(target, where / "bin", restic))
        yield trial
        trial.check_finally()
