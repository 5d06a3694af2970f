# SPDX-License-Identifier: Apache-2.0
"""The backup target: a directory that every host mounts."""

import json
import shutil
import threading
from collections.abc import Iterable

import cheap_repository
from backup_targets import Directory, password, repository_name
from testbed import Testbed

from product.model import Violation

KEY = "0000-1111-2222-3333-4444-5555-6666-7777"


class Storage:
    def __init__(self, bed: Testbed):
        self.bed, self.target, self.key_file = bed, Directory(bed.where / "storage"), bed.where / "recovery-key"
        self.lock = threading.Lock()  # One action at a time, because a run expires the backup that another has chosen.

    def create(self, roles: Iterable[str]) -> None:
        """Creates the repositories with a cheap key, because each restic call would otherwise take half a second."""
        self.key_file.write_text(KEY)
        for role in None, *roles:
            cheap_repository.create(self.target.root / repository_name(role), password(KEY, role))

    def install(self, roles: Iterable[str]) -> None:
        """Also installs restic on hosts that have their own root file system."""
        self.create(roles)
        program = shutil.copy("/usr/bin/restic", self.bed.where)
        for machine in self.bed.hosts.machines:
            machine.run(f"ln -sf {program} /usr/bin/restic; chown -R conclave {self.target.root}")

    def _read(self, role: str | None, snapshot: str, path: str) -> str:
        return self.target.restic(KEY, role, "dump", "--no-lock", snapshot, path)

    def rows(self, backup: str, role: str, volume: str) -> set[str]:
        """Reads a database from a backup with restic alone. A prune can make one attempt fail."""
        try:
            manifest = json.loads(self._read(None, backup, "/manifest.json"))
            for one in manifest.get("volumes", []):
                if (one["point"]["role"], one["point"]["volume"]) == (role, volume):
                    return set(self._read(role, one["snapshot"], "/data/rows").split())
        except AssertionError as error:
            raise Violation("data", "restic cannot read the latest backup", error) from None
        raise Violation("data", "the latest backup lacks a volume", f"{volume}: {manifest}")
