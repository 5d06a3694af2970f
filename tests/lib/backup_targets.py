# SPDX-License-Identifier: Apache-2.0
"""Backup targets with real servers: a directory, SeaweedFS for S3, OpenSSH for SFTP, and rclone for REST.

A target runs in a `with` block. `url`, `flags` and `env` are what `conclave backup setup` needs. The servers use fixed
ports, so the test must have its own network and mount namespaces."""

import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import urllib.parse

import unpacked
from cluster import Node, wait_until
from conda_forge import fetched

START_S = 120


def current_restic() -> pathlib.Path:
    return fetched("restic", "0.18.1")


def seaweedfs() -> pathlib.Path:
    return fetched("seaweedfs", "4.18", "weed")


def fast_restic(where: pathlib.Path, program: str | pathlib.Path = "/usr/bin/restic") -> pathlib.Path:
    """Returns a directory for PATH. Its restic is the real one, but creates local repositories with a cheap key."""
    where.mkdir(parents=True, exist_ok=True)
    script = shutil.copy(pathlib.Path(__file__).with_name("cheap_repository.py"), where)
    (where / "restic").write_text(f"""#!/bin/sh
case "$1 $RESTIC_REPOSITORY" in "init /"*) exec /usr/bin/python3 -B {script} ;; esac
exec {program} "$@"
""")
    (where / "restic").chmod(0o755)
    return where


def repository_name(role: str | None) -> str:
    if role is None:
        return "cluster"
    if role == "*":
        return "roles/_default"
    if re.fullmatch(r"[a-z0-9][a-z0-9-]{0,47}", role):
        return f"roles/{role}"
    readable = re.sub(rb"[^a-z0-9-]", b"_", role.encode()[:48]).decode()
    return f"roles/{readable}.{hashlib.sha256(role.encode()).hexdigest()[:32]}"


def repository_of(key: str, role: str | None) -> str:
    """The ninth group of a rotated key is part of the name."""
    generation, name = key[40:], repository_name(role)
    return f"roles/{generation}.{name.partition('/')[2] or '_cluster'}" if generation else name


def password(key: str, role: str | None) -> str:
    return hashlib.sha256(f"{repository_of(key, role)} {key}".encode()).hexdigest()


class Target:
    def __init__(self, where: pathlib.Path):
        self.where, self.root = where, where / "target"
        self.root.mkdir(parents=True)
        self.url = str(self.root)
        self.env: dict[str, str] = {}
        self.flags: list[str] = []

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_) -> None:
        self.stop()

    def start(self) -> None:
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError

    def restic_url(self) -> str:
        return self.url

    def restic(self, key: str, role: str | None, *words) -> str:
        """Runs plain restic on a role's repository, or on the cluster repository if the role is None."""
        env = {"PATH": os.environ["PATH"], "RESTIC_PASSWORD": password(key, role), **self.env,
               "RESTIC_REPOSITORY": f"{self.restic_url()}/{repository_of(key, role)}"}
        done = subprocess.run(["restic", "--no-cache", *words], env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def files(self) -> dict[str, str]:
        """The checksum of each stored file."""
        return {str(path.relative_to(self.root)): hashlib.sha256(path.read_bytes()).hexdigest()
                for path in self.root.rglob("*") if path.is_file()}


class Directory(Target):
    """While it is stopped, it is an empty directory, like a mount point without its file system."""

    def __init__(self, where: pathlib.Path):
        super().__init__(where)
        self.unmounted = where / "unmounted"

    def __exit__(self, *_) -> None:
        pass

    def start(self) -> None:
        if self.unmounted.exists():
            shutil.rmtree(self.root)
            self.unmounted.rename(self.root)

    def stop(self) -> None:
        self.root.rename(self.unmounted)
        self.root.mkdir()


def _kill_tree(pid: int) -> None:
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        os.kill(pid, signal.SIGKILL)
        for child in children:
            _kill_tree(int(child))


class Server(Target):
    def __init__(self, where: pathlib.Path, address: str, port: int):
        super().__init__(where)
        self.address, self.port = address, port
        self.node = Node("server", address, where, [])

    def is_ready(self) -> bool:
        assert self.node.alive(), self.node.log.read_text()
        socket.create_connection((self.address, self.port), timeout=5).close()
        return True

    def start(self) -> None:
        self.node.start()
        wait_until(f"{self.url} is ready", START_S, self.is_ready, 0.1)

    def stop(self) -> None:
        """Also breaks the open connections."""
        if self.node.alive():
            _kill_tree(self.node.pid)
            self.node.kill()
            self.node.reap()


class S3(Server):
    def __init__(self, where: pathlib.Path, address: str = "127.0.0.1"):
        super().__init__(where, address, 8333)
        self.url = f"s3:http://{address}:{self.port}/backups/site"
        self.env = {"AWS_ACCESS_KEY_ID": "test-access-key", "AWS_SECRET_ACCESS_KEY": "test-s3-secret"}
        keys = {"accessKey": self.env["AWS_ACCESS_KEY_ID"], "secretKey": self.env["AWS_SECRET_ACCESS_KEY"]}
        identity = {"name": "backup", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}
        (where / "s3.json").write_text(json.dumps({"identities": [identity]}))
        # SeaweedFS creates sockets with fixed names in /tmp, so it gets a /tmp of its own.
        private = ["unshare", "--mount", "--wd", where, "sh", "-c", 'mount -t tmpfs tmp /tmp && exec "$@"', "sh"]
        self.node.arguments = [
            *private, seaweedfs(), "server", f"-dir={self.root}", "-ip=127.0.0.1", "-master.telemetry=false",
            "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=64", "-volume.port=9340",
            "-volume.minFreeSpace=0", "-s3", f"-s3.ip.bind={address}", "-s3.port.iceberg=0", "-s3.config=s3.json"]

    def files(self) -> dict[str, str]:
        raise NotImplementedError("SeaweedFS does not store objects as files")


class Sftp(Server):
    def __init__(self, where: pathlib.Path, address: str = "127.0.0.1"):
        super().__init__(where, address, 2222)
        self.url = f"sftp://root@{address}:{self.port}/{self.root}"
        self.ssh_key, self.known_hosts = where / "user_key", where / "known_hosts"
        self.flags = ["--ssh-key", str(self.ssh_key), "--known-hosts", str(self.known_hosts)]
        for key in self.ssh_key, where / "host_key":
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        self.known_hosts.write_text(f"[{address}]:{self.port} {(where / 'host_key.pub').read_text()}")
        (where / "sshd_config").write_text(f"""ListenAddress {address}:{self.port}
HostKey {where}/host_key
AuthorizedKeysFile {self.ssh_key}.pub
AuthenticationMethods publickey
KexAlgorithms curve25519-sha256
StrictModes no
PidFile none
DisableForwarding yes
Subsystem sftp internal-sftp
ForceCommand internal-sftp
""")
        # sshd requires its own user, which only an installed package creates.
        (where / "passwd").write_text("root:*:0:0::/:/bin/sh\nsshd:*:65534:65534::/run/sshd:/bin/false\n")
        script = 'mkdir -p /run/sshd && mount --bind "$0" /etc/passwd && exec "$@"'
        sshd = unpacked.program("openssh-server", "sshd")
        self.node.arguments = ["unshare", "--mount", "sh", "-c", script, where / "passwd",
                               sshd, "-D", "-e", "-f", where / "sshd_config"]

    def restic(self, key: str, role: str | None, *words) -> str:
        ssh = f"ssh -F none -i {self.ssh_key} -oUserKnownHostsFile={self.known_hosts} -p {self.port} {self.address}"
        return super().restic(key, role, "-o", f"sftp.command={ssh} -s sftp", *words)


class Rest(Server):
    def __init__(self, where: pathlib.Path, address: str = "127.0.0.1", append_only: bool = False):
        super().__init__(where, address, 8001 if append_only else 8000)
        self.url = f"rest:http://{address}:{self.port}"
        self.env = {"RESTIC_REST_USERNAME": "backup", "RESTIC_REST_PASSWORD": "test/rest@secret"}
        self.node.arguments = [
            "rclone", "--config=", "serve", "restic", f"--addr={address}:{self.port}", "--cache-objects=false",
            "--user=backup", f"--pass={self.env['RESTIC_REST_PASSWORD']}", f"--append-only={append_only}", self.root]

    def restic_url(self) -> str:
        return self.url.replace("//", f"//backup:{urllib.parse.quote(self.env['RESTIC_REST_PASSWORD'], safe='')}@")
