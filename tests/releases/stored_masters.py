# SPDX-License-Identifier: Apache-2.0
"""A master that a release left during a rotation of the CA, and with an accepted loss of entries, completes both.

As a program, `stored_masters.py RELEASE` creates the archive with the binary that CONCLAVE_BIN names. The archive has
the keys of two CAs that were created only for it. They are valid for ten years."""

import json
import pathlib
import sys
import tempfile

import kept_site
import pytest
from damaged_logs import SMALL_LOG, is_proven, offset_of, stop, zero_from
from secured import SecuredCluster
from testbed import PATIENCE, until

KIND = "masters"
BEGIN = "-----BEGIN CERTIFICATE-----"


def new_cluster(where):
    """The stored files contain this address."""
    cluster = SecuredCluster(where / "c", masters=1, agents=0, master_flags=SMALL_LOG, net="127.0.77")
    kept_site.use_fixed_id(cluster)
    cluster.hold_ca_key()
    return cluster


def authorities(cluster):
    return set(pathlib.Path(cluster.ca).read_text().split(BEGIN)[1:])


def keep(release):
    with tempfile.TemporaryDirectory() as work:
        cluster = new_cluster(pathlib.Path(work))
        (master,), (old,) = cluster.masters, authorities(cluster)
        try:
            cluster.start()
            cluster.ready(PATIENCE)
            cluster.conclave("cert", "rotate", status=1)  # It stops at the question about other clients.
            for role in "kept-role", "lost-role":
                cluster.must("role", "set", role, "--weight", "2")
                until("the proof", lambda: is_proven(master))
            stop(master)
            zero_from(master, offset_of(master, "lost-role"))
            master.start()
            assert master.reap(PATIENCE), "the master has not noticed its loss"
            cluster.must("recover", "accept-loss", "--data-dir", str(master.dir))
        finally:
            cluster.stop()
        (new,) = authorities(cluster) - {old}
        (cluster.where / "new-ca.json").write_text(json.dumps(new))
        (cluster.where / "admin.token").touch(0o600)
        (cluster.where / "admin.token").write_text(cluster.admin)
        kept_site.pack(cluster.where, release, KIND, "m1", "tls", "new-ca.json", "admin.token")


@pytest.fixture(scope="module", params=[name for name, level in kept_site.levels().items() if level >= 6])
def cluster(request, tmp_path_factory):
    made = new_cluster(tmp_path_factory.mktemp("masters"))
    kept_site.unpack(made.where, request.param, KIND)
    assert list(made.masters[0].dir.glob("accept-loss-*")), "the archive has no accepted loss"
    made.admin = (made.where / "admin.token").read_text()
    try:
        made.start()
        until("a leader", lambda: made.conclave("role", "ls").returncode == 0)
        yield made
    finally:
        made.stop()


def test_the_master_starts_without_the_entries_whose_loss_was_accepted(cluster):
    roles = cluster.must("role", "ls")
    assert "kept-role" in roles
    assert "lost-role" not in roles


def test_the_rotation_ends_with_the_stored_ca(cluster):
    assert len(authorities(cluster)) == 2
    cluster.must("operation", "resume", "--confirm", timeout=PATIENCE)
    assert authorities(cluster) == {json.loads((cluster.where / "new-ca.json").read_text())}
    assert "kept-role" in cluster.must("role", "ls")


if __name__ == "__main__":
    keep(sys.argv[1])
