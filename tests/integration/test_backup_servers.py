# SPDX-License-Identifier: Apache-2.0
"""The backup worker on real S3, SFTP and REST servers, with the distribution's restic and with the current one."""

import os
import pathlib
import tempfile

import pytest

from backup_engine import KEY, ROLE, VERSIONS, Engine
from backup_targets import S3, Rest, Sftp
from images import tool
from marks import needs_root
from testbed import isolate

pytestmark = [needs_root, pytest.mark.parametrize("version", VERSIONS)]


@pytest.fixture(scope="module")
def top():
    return isolate("backup-servers")


@pytest.fixture
def where(top):
    return pathlib.Path(tempfile.mkdtemp(dir=top))


@pytest.mark.parametrize("server", [S3, Sftp, Rest])
def test_a_backup_restores_and_each_failure_is_named(where, version, server):
    with server(where) as target:
        engine = Engine(where, target, version)
        engine.run("PROBE", "MISSING")
        engine.run("INIT")
        snapshot = engine.upload(b"rows")
        engine.run("MAINTAIN", prune=True, keep=[snapshot])
        assert engine.download(snapshot).read_bytes() == b"rows"

        engine.variables = dict.fromkeys(engine.variables, "revoked-secret")
        if server is Sftp:
            engine.files["ssh_key"] = (where / "host_key").read_text()
        engine.upload(b"more rows", "CREDENTIALS")
    engine.upload(b"more rows", "UNREACHABLE")


def remove_config(target):
    if isinstance(target, S3):  # through the filer of SeaweedFS
        tool("curl", "--fail", "--silent", "-XDELETE", "http://127.0.0.1:8888/buckets/backups/site/cluster/config")
    else:
        (target.root / "cluster/config").unlink()


@pytest.mark.parametrize("server", [S3, Sftp, Rest])
def test_an_interrupted_init_is_repaired_unless_there_are_backups(where, version, server):
    with server(where) as target:
        engine = Engine(where, target, version)
        engine.run("INIT")
        remove_config(target)
        assert engine.run("INIT")["created"]
        assert len(target.restic(KEY, None, "list", "keys", "--no-lock").split()) == 1
        engine.write(1)
        remove_config(target)
        assert "has backups but no config" in engine.run("INIT", "DAMAGED")["error"]


def test_a_full_sftp_server_is_named(where, version):
    target = Sftp(where)
    tool("mount", "-t", "tmpfs", "-o", "size=256k", "target", target.root)
    with target:
        engine = Engine(where, target, version)
        engine.create_repositories()
        engine.upload(os.urandom(500_000), "FULL")


def test_a_changed_host_key_is_named(where, version):
    with Sftp(where) as target:
        engine = Engine(where, target, version)
        engine.create_repositories()
        engine.upload(b"rows")
        engine.files["known_hosts"] = f"[127.0.0.1]:{target.port} {(where / 'user_key.pub').read_text()}"
        for _ in range(5):  # restic loses the message of ssh in a race.
            assert "Host key" in engine.run("PROBE", "CREDENTIALS")["error"]


def test_an_append_only_server_with_a_private_ca(where, version):
    target = Rest(where, append_only=True)
    tool("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=storage",
         "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", where / "key", "-out", where / "cert")
    target.node.arguments += ["--cert", where / "cert", "--key", where / "key"]
    target.url = target.url.replace("http:", "https:")
    with target:
        engine = Engine(where, target, version)
        engine.create_repositories()
        engine.run("PROBE", "CREDENTIALS")
        engine.files["ca_certificate"] = (where / "cert").read_text()
        snapshot = engine.upload(b"rows")
        assert "--append-only" in engine.run("MAINTAIN", "CREDENTIALS", prune=True)["error"]
        assert not engine.run("MAINTAIN", unlock=True, keep=[snapshot], check_parts=1)["absent"]
        remove_config(target)
        assert "delete its unused file keys/" in engine.run("INIT", "CREDENTIALS")["error"]


@pytest.mark.parametrize("server", [S3, Sftp, Rest])
def test_the_repositories_of_an_earlier_key_are_deleted_without_it(where, version, server):
    with server(where) as target:
        engine = Engine(where, target, version)
        engine.run("INIT")
        backup = engine.write(1, engine.upload(b"rows"))
        discard = {"operation": "DISCARD", "prune": True, "current_generation": "AAAA"}
        assert "current repository is missing" in engine.run(failure="OTHER", keep=[backup], **discard)["error"]
        engine.key = f"{KEY}-AAAA"
        engine.run("INIT")
        current = engine.upload(b"new rows")
        assert "still uses it" in engine.run(failure="OTHER", **discard)["error"]

        engine.key = KEY
        assert "does not know" in engine.run(failure="OTHER", **discard)["error"]
        assert not engine.run("DISCARD", current_generation="AAAA")["discarded"]
        assert engine.run("LIST")["entries"]
        for role in None, ROLE, ROLE:
            assert engine.run(role=role, keep=[backup], **discard)["discarded"]
        engine.run("PROBE", "MISSING")
        assert engine.run("DISCARD", current_generation="AAAA")["discarded"]
        assert server is S3 or all("AAAA." in name for name in target.files())
        engine.key = f"{KEY}-AAAA"
        assert engine.download(current).read_bytes() == b"new rows"
