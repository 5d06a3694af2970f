# SPDX-License-Identifier: Apache-2.0
"""docs/DUMP-BACKUPS.md is typed as it stands, with examples/backup. Its images are made of Debian's PostgreSQL and
restic, and rclone serves the repository from outside the cluster."""

import shutil
import subprocess

import pytest
from apart import enter, needs_root
from cluster import TOP
from images import tool
from buildah_store import builder_set_up
from rig import PATIENCE, WHERE
from shop_hosts import images
from stack_hosts import OUTSIDE, StackHosts
from typist import replaced, typist

pytestmark = needs_root
ROWS = 20_000
APP = "services:\n  app: {{image: '{}', command: sleep 900, stop_signal: SIGKILL, volumes: ['files:/files']}}\n"
RESTIC = "FROM scratch\nCOPY restic /usr/bin/\nCOPY ca-certificates.crt /etc/ssl/certs/\n"
DIGEST = "select count(*), md5(string_agg(n || text, '' order by n)) from orders"


@pytest.fixture(scope="module")
def postgres():
    return f"oci:{images()}:postgres"


@pytest.fixture(scope="module")
def hosts(postgres):
    enter("test_backups")
    builder_set_up(WHERE)
    with StackHosts(agents=2, agent_flags=("--host-paths", f"{WHERE},{postgres.split(':')[1]}"), tls=True) as made:
        serve = ["rclone", "--config=", "serve", "restic", "--addr", f"{OUTSIDE}:8000", WHERE / "repository"]
        with subprocess.Popen(serve) as server:
            try:
                yield made
            finally:
                server.kill()


@pytest.fixture(scope="module")
def user(hosts, postgres):
    made = typist("DUMP-BACKUPS.md", "home", hosts.cluster)
    shutil.copytree(TOP / "examples/backup", made.home, dirs_exist_ok=True)
    made.write("restic/Dockerfile", RESTIC)
    for path in "/usr/bin/restic", "/etc/ssl/certs/ca-certificates.crt":
        shutil.copy(path, made.home / "restic")
    tool("buildah", "build", "-q", "-t", "localhost/restic", made.home / "restic")
    shutil.rmtree(made.home / "restic")
    tool("skopeo", "copy", "-q", postgres, "containers-storage:localhost/postgres")
    build = "build: {context: ., args: [POSTGRES=localhost/postgres, RESTIC=localhost/restic]}"
    pairs = ("build: .", build), ("postgres:17", postgres), ("services:\n", APP.format(hosts.image))
    pairs += (("0 3 * * *", "0 3 29 2 *"),)  # No nightly run comes between those of the test.
    made.write("compose.yaml", replaced((made.home / "compose.yaml").read_text(), *pairs))
    made.write("secrets/db_password", "of the database\n")
    made.write("secrets/restic_password", "of the backups\n")
    made.write("secrets/restic_env", f"RESTIC_REPOSITORY=rest:http://{OUTSIDE}:8000/\n")
    return made


def sql(hosts: StackHosts, statement: str) -> str:
    return hosts.inside("site-db", f'PGPASSWORD=$(cat /run/secrets/db_password) psql -h db -U site -Atc "{statement}"')


def files(hosts: StackHosts) -> str:
    return hosts.inside("site-app", "cd /files && find . -type f | sort | xargs stat -c '%n %u %a' && md5sum */*")


def cluster_replace(hosts: StackHosts, user) -> None:
    cluster = hosts.cluster
    user.run("conclave down")
    cluster.stop()
    for node in cluster.masters + cluster.agents:
        shutil.rmtree(node.dir)
    cluster.admin = ""
    for master in cluster.masters:
        master.host = cluster.at(master)
    cluster.start()
    cluster.ready(PATIENCE)
    user.run(f"export CONCLAVE_TOKEN={cluster.admin}")
    assert "site_" not in user.run("conclave volume ls")


def test_all_rows_and_files_are_restored_into_a_new_cluster(hosts, user):
    user.type("compose up")
    sql(hosts, f"create table orders as select n, md5(n::text) as text from generate_series(1, {ROWS}) n")
    hosts.inside("site-app", "mkdir /files/a && head -c 999999 /dev/urandom >/files/a/photo && chown 33 /files/a/photo")
    saved = sql(hosts, DIGEST), files(hosts)
    assert saved[0].startswith(f"{ROWS}|") and "./a/photo 33 644" in saved[1]
    user.type("logs site-backup -f", r"snapshot \w+ saved")
    user.until("conclave job history site-backup", "finished")
    user.type("job history", "finished")

    cluster_replace(hosts, user)
    user.type("restic snapshots", "^1 snapshots")
    user.type("restic restore", "are restored")
    user.finish()
    assert (sql(hosts, DIGEST), files(hosts)) == saved

    sql(hosts, "delete from orders where n > 1")
    user.run("conclave stack run restic restore", "has tables, so nothing was restored", status=1)
    assert sql(hosts, DIGEST).startswith("1|")
