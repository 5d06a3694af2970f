# SPDX-License-Identifier: Apache-2.0
"""A cluster that backs up to a directory, and whose restic processes a test can observe and interrupt."""

import contextlib
import json
import os
import pathlib
import secrets
import signal
import tarfile

from backup_targets import Directory, fast_restic
from testbed import PATIENCE, Testbed, until

MB = 1 << 20
# Records each call. A file slow-COMMAND throttles the next such call in the role shop to its content in KiB/s.
WRAPPER = """#!/bin/sh
echo "$TMPDIR $RESTIC_REPOSITORY $RESTIC_PASSWORD $*" >>{where}/calls
case $RESTIC_REPOSITORY in */roles/shop)
    if test -e {where}/slow-$1; then
        read -r rate <{where}/slow-$1
        rm {where}/slow-$1
        echo $$ $PPID >{where}/pids
        exec {restic} --limit-upload "$rate" --limit-download "$rate" "$@"
    fi
esac
exec {restic} "$@"
"""


def is_running(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class BackupSite(Testbed):
    """Only the latest backup is kept, so every run is followed by a prune. Volumes are in the role shop by default."""

    def __init__(self, where: pathlib.Path, **options):
        super().__init__(where / "c", images=True, **options)
        self.target, self.control, self.key = Directory(where / "storage"), where / "control", ""
        self.control.mkdir()
        wrapper = self.control / "restic"
        wrapper.write_text(WRAPPER.format(where=self.control, restic=fast_restic(where / "bin") / "restic"))
        wrapper.chmod(0o755)
        for agent in self.agents:
            agent.arguments[:0] = ["env", f"PATH={self.control}:{os.environ['PATH']}"]
        for master in self.masters:
            master.arguments[:0] = ["env", f"PATH={where / 'bin'}:{os.environ['PATH']}"]

    def start(self) -> None:
        super().start()
        retention = "--keep-last=1", "--keep-daily=0", "--keep-weekly=0", "--keep-monthly=0"
        self.key = json.loads(self.must("backup", "setup", self.target.url, "--no-run", "--json", *retention))["key"]

    def create_volume(self, name: str, machine: str = "a1", role: str = "shop") -> None:
        """Also deploys a stack of the same name that mounts it."""
        with tarfile.open(self.where / "in.tar", "w") as archive:
            archive.addfile(tarfile.TarInfo("word"))
        self.cli("volume", "load", name, self.where / "in.tar", "--machine", machine, "--role", role)
        db = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "volumes": [f"{name}:/data"]}
        more = {"stop_signal": "SIGKILL", "restart": "always", "deploy": {"update_config": {"monitor": "0s"}}}
        self.up(name, {"services": {"db": db | more}, "volumes": {name: {"external": True}}}, "--role", role)

    def directory(self, volume: str) -> pathlib.Path:
        [found] = self.where.glob(f"a?/volumes/*/{volume}")
        return found

    def rewrite(self, volume: str) -> str:
        """Gives the volume new content that does not compress, and returns the word that identifies it."""
        word = secrets.token_hex(4)
        (self.directory(volume) / "word").write_text(word)
        (self.directory(volume) / "large").write_bytes(os.urandom(2 * MB))
        return word

    def word(self, volume: str) -> str:
        return (self.directory(volume) / "word").read_text()

    def points(self, volume: str, kind: str = "backup") -> list[str]:
        """The newest first."""
        rows = [row for row in self.get("restore-points").get("points", []) if row["volume"] == volume]
        return [row["id"] for row in sorted(rows, key=lambda row: -int(row["created_wall_ms"])) if row["kind"] == kind]

    def restore_command(self, volume: str) -> tuple[str, ...]:
        return "volume", "restore", volume, "--role", "shop", "--from", self.points(volume)[0]

    def restored_word(self, volume: str) -> str:
        self.rewrite(volume)
        self.cli(*self.restore_command(volume))
        return self.shell(f"{volume}-db", "cat /data/word").stdout

    def stored(self, kind: str, role: str = "shop") -> set[pathlib.Path]:
        """The files in one directory of a role's repository."""
        walk = os.walk(self.target.root / "roles" / role / kind)
        return {pathlib.Path(parent, name) for parent, _, names in walk for name in names if "tmp" not in name}

    def maintenances(self) -> int:
        return sum(agent.log.read_text().count("backup_job_finished kind=MAINTAIN role=shop") for agent in self.agents)

    def run_and_prune(self) -> None:
        before = self.maintenances()
        self.cli("backup", "run")
        until("the repository is maintained", lambda: self.maintenances() > before)

    def await_cleanup(self) -> None:
        patterns = "a?/volumes/*/.@points/*-*", "a?/volumes/*/..?*", "a?/backup-work/image-*"
        until("no temporary data is left", lambda: not any(list(self.where.glob(pattern)) for pattern in patterns))

    @contextlib.contextmanager
    def failing_restic(self, line: str):
        """The agents' restic first runs this line of shell."""
        wrapper = self.control / "restic"
        script = wrapper.read_text()
        wrapper.write_text(script.replace("\n", f"\n{line}\n", 1))
        try:
            yield
        finally:
            wrapper.write_text(script)

    @contextlib.contextmanager
    def paused(self, step: str, *words: str, status: int | None = 0):
        """Runs a command, and stops restic in the middle of the step. Yields the IDs of restic and of its worker."""
        pids, locks = self.control / "pids", self.stored("locks")
        pids.write_text("")
        (self.control / f"slow-{step}").write_text("1\n" if step == "prune" else "1024\n")

        def is_working() -> bool:
            if step == "restore":
                return bool(list(self.where.glob("a?/volumes/*/.@points/new-*/data")))
            return bool(self.stored("locks") - locks)

        with self.spawn(*words) as client:
            try:
                restic, worker = map(int, until(f"restic {step} starts", pids.read_text, pause=0.02).split())
                until(f"restic {step} is working", is_working, pause=0.02)
                os.kill(restic, signal.SIGSTOP)
                yield restic, worker
                if is_running(restic):
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(restic, signal.SIGCONT)
                output = client.communicate(timeout=PATIENCE)
            finally:
                client.kill()
        assert status in (None, client.returncode), output
