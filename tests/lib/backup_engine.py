# SPDX-License-Identifier: Apache-2.0
"""Runs the backup worker without a cluster, through tests/integration/backup_driver.c."""

import json
import os
import pathlib
import subprocess

import cheap_repository
from backup_targets import Sftp, Target, current_restic, fast_restic, password, repository_name

KEY = "0123-4567-89AB-CDEF-GHJK-MNPQ-RSTV-WXYZ"
CLUSTER = "c" * 32
ROLE = "shop/web"
DAY_MS = 86_400_000
VERSIONS = "packaged", "current"


class Engine:
    def __init__(self, where: pathlib.Path, target: Target, version: str):
        self.where, self.target, self.url, self.key = where, target, target.url, KEY
        program = current_restic() if version == "current" else "/usr/bin/restic"
        self.path = f"{fast_restic(where / 'bin', program)}:/usr/bin:/bin"
        self.variables, self.files = dict(target.env), {}
        if isinstance(target, Sftp):
            self.files = {"ssh_key": target.ssh_key.read_text(), "known_hosts": target.known_hosts.read_text()}
        self.data, self.work = where / "source" / "data", where / "work"
        self.data.mkdir(parents=True)
        self.downloads = 0

    def repository(self, role: str | None = ROLE) -> pathlib.Path:
        return self.target.root / repository_name(role)

    def create_repositories(self) -> None:
        for role in None, ROLE:
            cheap_repository.create(self.repository(role), password(KEY, role))

    def start(self, operation: str, lease_ms: int = 60_000, **fields) -> subprocess.Popen:
        role = fields.pop("role", ROLE if operation in ("UPLOAD", "DOWNLOAD", "MAINTAIN") else None)
        variables = [{"name": name, "value": value} for name, value in self.variables.items()]
        repository = {"url": self.url, "role": role, "credentials": {"variables": variables, **self.files},
                      "generation": self.key[len(KEY) + 1:] or None,
                      "password": None if operation in ("PROBE", "DISCARD") else password(self.key, role)}
        request = {"operation": operation, "repository": repository, "work_directory": self.work,
                   "cluster": CLUSTER, "incarnation": 1, **fields}
        file = self.where / "request.json"
        file.write_text(json.dumps(request, default=str))
        env = {**os.environ, "PATH": self.path, "RESTIC_PASSWORD_COMMAND": "false"}  # restic must not inherit it.
        return subprocess.Popen([os.environ["BACKUP_DRIVER"], file, str(lease_ms)], env=env, stdout=subprocess.PIPE)

    def finish(self, driver: subprocess.Popen, failure: str | None = None) -> dict:
        result = json.loads(driver.communicate(timeout=300)[0])
        print(result.get("error", "ok"))
        assert result.get("failure") == failure, result
        assert "secret" not in result.get("error", "")
        return result

    def run(self, operation: str, failure: str | None = None, **fields) -> dict:
        result = self.finish(self.start(operation, **fields), failure)
        assert not list(self.work.glob("*")), "temporary files remain"
        return result

    def upload(self, content: bytes, failure: str | None = None, **fields) -> str:
        (self.data / "file").write_bytes(content)
        return self.run("UPLOAD", failure, directory=self.data.parent, names=["data"], **fields).get("snapshot", "")

    def empty_directory(self) -> pathlib.Path:
        self.downloads += 1
        path = self.where / f"download-{self.downloads}"
        path.mkdir()
        return path

    def download(self, snapshot: str, failure: str | None = None, **fields) -> pathlib.Path:
        """Returns the path of the file that `upload` wrote."""
        directory = self.empty_directory()
        self.run("DOWNLOAD", failure, snapshot=snapshot, directory=directory, **fields)
        return directory / "data" / "file"

    def write(self, day: int, *snapshots: str, failure: str | None = None, **changes) -> str:
        point = {"id": 1, "kind": "BACKUP", "cause": "SCHEDULE", "role": ROLE, "volume": "db", "wall_ms": 1}
        manifest = {"format": 1, "cluster": CLUSTER, "incarnation": 1, "index": day, "wall_ms": day * DAY_MS,
                    "volumes": [{"point": point, "snapshot": snapshot} for snapshot in snapshots], **changes}
        (self.where / "state").write_text(f"day {day}")
        files = [{"name": "state", "path": self.where / "state"}]
        return self.run("WRITE", failure, manifest=manifest, files=files).get("snapshot", "")
