# SPDX-License-Identifier: Apache-2.0
"""Images of nginx, PostgreSQL, Redis and a Celery worker, from Debian's and PyPI's packages. Their entrypoints do what
the usual ones do: they fill a directory, change the user, and log to /dev/stdout."""

import os
import pathlib
import subprocess
import tarfile

from cluster import TOP
from images import entry, link, tar

PACKAGES = "gosu", "nginx", "postgresql-15", "python3", "redis-server"
# Left out, to keep the images small: manuals, apt's files, PostgreSQL's compiler of queries and its first database.
UNNEEDED = ("dev/*", "usr/share/doc", "usr/share/man", "usr/share/locale", "usr/share/i18n", "usr/share/perl*",
            "var/cache/*", "var/lib/apt", "var/lib/dpkg", "var/lib/postgresql/15", "usr/lib/*/libLLVM*",
            "usr/lib/*/libz3*", "usr/lib/*/perl*", "usr/lib/postgresql/15/lib/bitcode")

NGINX = b"""#!/bin/sh
set -e
echo "entrypoint: begins" >/dev/stdout
cp /version /var/www/html/index.html
head -c 50000 /dev/zero >/var/www/html/slow
echo 'server { listen 80; root /var/www/html; location /slow { limit_rate 10k; } }' >/etc/nginx/sites-enabled/default
echo "entrypoint: ready" >/dev/stdout
exec "$@"
"""
POSTGRES = b"""#!/bin/bash
set -e
if [ "$(id -u)" = 0 ]; then
    echo "entrypoint: begins" >/dev/stdout
    install -d -o postgres -m 700 "$PGDATA" /run/postgresql
    exec gosu postgres "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    initdb --auth trust
    echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
    pg_ctl -o "-c listen_addresses=''" -w start
    psql -c 'create table items (n int)'
    pg_ctl -m fast -w stop
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
echo "entrypoint: ready" >/dev/stdout
exec "$@"
"""
REDIS = b"""#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
    echo "entrypoint: begins" >/dev/stdout
    find . ! -user redis -exec chown redis {} +
    exec gosu redis "$0" "$@"
fi
echo "entrypoint: ready" >/proc/1/fd/1
exec "$@" --protected-mode no --logfile /dev/stdout
"""
CELERY = b"""#!/bin/sh
set -e
echo "entrypoint: begins" >/dev/stdout
echo "entrypoint: ready" >/dev/stdout
exec "$@"
"""
JOBS = b"""import os, time
import celery, redis
app = celery.Celery("jobs", broker=os.environ["BROKER"])

@app.task
def work(n):
    notes = redis.from_url(os.environ["BROKER"])
    notes.rpush("begun", n)
    time.sleep(3)
    print(f"job {n} is done")
    notes.rpush("done", n)
"""
IMAGES = {  # the entrypoint, further files, and settings of `umoci config`
    "nginx": (NGINX, [link("var/log/nginx/access.log", "/dev/stdout"), link("var/log/nginx/error.log", "/dev/stderr")],
              ["cmd=nginx", "cmd=-g", "cmd=daemon off;", "stopsignal=SIGQUIT"]),
    "postgres": (POSTGRES, [], ["cmd=postgres", "stopsignal=SIGINT", "env=PGDATA=/var/lib/postgresql/data",
                                "env=PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin"]),
    "redis": (REDIS, [entry("data", type=tarfile.DIRTYPE)], ["cmd=redis-server", "workingdir=/data"]),
    "celery": (CELERY, [entry("opt/jobs.py", JOBS)],
               [*(f"cmd={word}" for word in "python3 -m celery -A jobs worker".split()), "user=nobody",
                "env=PYTHONPATH=/opt:/opt/packages"]),
}


def tool(*words) -> str:
    """Unlike the one of images.py it has no time limit."""
    variables = {**os.environ, "CONCLAVE_TOP": str(TOP)}
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE, text=True, env=variables,
                          cwd=TOP).stdout.strip()


def download() -> tuple:
    """Returns the Debian root and the directory of Celery. Only the first call on a machine needs a network."""
    return tool("bash", "tools/dev/root.sh", *PACKAGES), tool("bash", "tools/dev/celery.sh")


class Layout:
    """An OCI layout. All its images have one large layer in common."""

    def __init__(self, where: pathlib.Path):
        root, celery = download()
        self.where, self.layer = where, where.with_suffix(".tar")
        tool("tar", "-c", "-f", self.layer, "--numeric-owner", "-C", root, "--anchored",
             *(f"--exclude=./{path}" for path in UNNEEDED), ".")
        tool("tar", "-r", "-f", self.layer, "-C", celery, "--transform", "s,^[.],./opt/packages,S", "--mode", "a+rX",
             ".")
        tool("umoci", "init", "--layout", where)
        tool("umoci", "new", "--image", f"{where}:base")
        tool("umoci", "raw", "add-layer", "--image", f"{where}:base", self.layer)

    def build(self, name: str, version: int) -> str:
        entrypoint, files, settings = IMAGES[name]
        tag = f"{name}-{version}"
        self.layer.write_bytes(tar(entry("entrypoint.sh", entrypoint), entry("version", b"%d" % version), *files))
        tool("umoci", "raw", "add-layer", "--image", f"{self.where}:base", "--tag", tag, self.layer)
        tool("umoci", "config", "--image", f"{self.where}:{tag}", "--config.entrypoint=/entrypoint.sh",
             *(f"--config.{one}" for one in settings))
        return f"oci:{self.where}:{tag}"
