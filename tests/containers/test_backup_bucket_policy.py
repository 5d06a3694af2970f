# SPDX-License-Identifier: Apache-2.0
"""`backup setup --append-only` on a real S3 server whose policy limits deletions."""

import hashlib
import json

import pytest
from backup_targets import S3, seaweedfs
from images import tool
from marks import needs_root
from testbed import Testbed, isolate

pytestmark = needs_root
WRITER = {"AWS_ACCESS_KEY_ID": "writer-access-key", "AWS_SECRET_ACCESS_KEY": "writer-secret"}


def add_writer(target):
    file = target.where / "s3.json"
    keys = {"accessKey": WRITER["AWS_ACCESS_KEY_ID"], "secretKey": WRITER["AWS_SECRET_ACCESS_KEY"]}
    writer = {"name": "writer", "credentials": [keys], "actions": ["Read", "Write", "List"]}
    identities = [*json.loads(file.read_text())["identities"], writer]
    file.write_text(json.dumps({"identities": identities}))


def put(target, path, body=""):
    sign = "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", ":".join(target.env.values())
    digest = f"x-amz-content-sha256: {hashlib.sha256(body.encode()).hexdigest()}"
    tool("curl", "-fsS", *sign, "-H", digest, "-XPUT", "-d", body, f"http://{target.address}:{target.port}/{path}")


def deny_deletions(target, **scope):
    """SeaweedFS lets a writer delete files, so a test must deny what an allow list would omit."""
    statement = {"Effect": "Deny", "Principal": "*", "Action": ["s3:DeleteObject"], **scope}
    put(target, "backups?policy=", json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def prune_error(bed):
    only_latest = "--keep-last=1", "--keep-daily=0", "--keep-weekly=0", "--keep-monthly=0"
    bed.cli("backup", "setup", "--prune", *only_latest, "--yes")
    bed.cli("backup", "run")
    return "".join(problem["next"] for problem in bed.get("backups/status")["target"]["problems"])


@pytest.fixture(scope="module")
def bed():
    seaweedfs()  # The download needs the network.
    with Testbed(isolate("test_backup_bucket_policy") / "c") as made:
        yield made


def test_setup_finds_that_locks_cannot_be_deleted_and_prints_a_policy_that_works(bed):
    target = S3(bed.where / "storage")
    setup = "backup", "setup", target.url, "--append-only"
    add_writer(target)
    with target:
        put(target, "backups")
        deny_deletions(target, Resource=["arn:aws:s3:::backups/*"])
        done = bed.cli(*setup, status=1, **WRITER)
        assert "denies the deletion of lock files" in done.stderr
        assert not bed.get("backups/status")["enabled"]

        statements = json.loads(done.stdout[done.stdout.index("{") :])["Statement"]
        [deletable] = (one["Resource"] for one in statements if "s3:DeleteObject" in one["Action"])
        deny_deletions(target, NotResource=deletable)
        assert "lock files" not in bed.text(*setup, "--no-run", **WRITER)
        bed.cli("backup", "run")
        key = bed.must("backup", "key").strip()
        bed.until("no lock is left", lambda: not target.restic(key, None, "list", "locks", "--no-lock"))
        assert "the target denied a deletion" in bed.until("a prune fails", lambda: prune_error(bed))
