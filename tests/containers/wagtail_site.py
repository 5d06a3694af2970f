#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Wagtail, as `wagtail start` makes it, goes from a Dockerfile to HTTPS on three hosts. Then a confined user releases a
change of one line. The base images are made of Debian's packages beforehand. The arguments are pytest's."""

import json
import pathlib
import shutil
import sys
import threading

import pytest
from rig import WHERE

from application_images import UNNEEDED, tool
from buildah_store import builder_set_up
from enclosed import enclose
from example_files import without_failover
from https_rig import PEBBLE, proxy_file, secured_hosts
from shop_hosts import images
from traefik_program import program
from typist import replaced, typist

SITE = "cms.example.com"
REQUIREMENTS = "wagtail==7.0.3", "gunicorn==23.0.0", "psycopg[binary]==3.2.10"
WHEELS = pathlib.Path.home() / ".cache/conclave" / "-".join(REQUIREMENTS)
PAGE = "home/templates/home/home_page.html"
PYTHON = "FROM scratch\nADD root.tar /\nCOPY wheels /wheels\nENV PATH=/usr/local/bin:/usr/bin\n"
DOCKERFILE = """
FROM localhost/python
WORKDIR /app
COPY requirements.txt .
RUN pip install --break-system-packages --no-index --find-links /wheels -r requirements.txt
COPY . .
USER nobody
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "cms.wsgi"]
"""
SETTINGS = """
DATABASES["default"] = {
    "ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "cms", "USER": "cms",
    "PASSWORD": open("/run/secrets/password").read(),
}
"""
COMPOSE = f"""
services:
  web:
    build: .
    expose: [8000]
    secrets: [password]
    labels:
      traefik.http.routers.cms.rule: Host(`{SITE}`)
      traefik.http.routers.cms.entrypoints: websecure
    healthcheck:
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8000/')"]
      start_period: 2m
    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
    deploy: {{replicas: 2}}
  migrate:
    build: .
    command: python3 manage.py migrate
    secrets: [password]
    depends_on: {{db: {{condition: service_healthy}}}}
  db:
    image: POSTGRES
    environment: {{POSTGRES_USER: cms, POSTGRES_PASSWORD_FILE: /run/secrets/password}}
    secrets: [password]
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck: {{test: [CMD, pg_isready, -h, 127.0.0.1, -U, cms], start_period: 2m}}
volumes: {{rows: }}
secrets: {{password: {{file: ../password}}}}
"""


def download() -> str:
    """Returns a Debian root with Python. Only the first call on a machine needs a network."""
    program()
    images()
    if not WHEELS.exists():
        part = WHEELS.with_name("wheels.part")
        tool("python3", "-m", "venv", part / "venv")
        wanted = "--python-version", "3.11", "--only-binary", ":all:", *REQUIREMENTS
        tool(part / "venv/bin/pip", "download", "--quiet", "--dest", part / "files", *wanted)
        (part / "files").rename(WHEELS)
        shutil.rmtree(part)
    return tool("bash", "tools/dev/root.sh", "python3-pip")


def python_image_make(root: str) -> None:
    base = WHERE / "base"
    shutil.copytree(WHEELS, base / "wheels")
    left_out = (f"--exclude=./{path}" for path in UNNEEDED)
    tool("tar", "-c", "-f", base / "root.tar", "--numeric-owner", "-C", root, "--anchored", *left_out, ".")
    (base / "Dockerfile").write_text(PYTHON)
    tool("buildah", "build", "-q", "-t", "localhost/python", base)


def project_make(where: pathlib.Path, postgres: str) -> None:
    where.mkdir()
    container = tool("buildah", "from", "localhost/python")
    line = "pip install -q --break-system-packages --no-index --no-compile -f /wheels wagtail; wagtail start cms /made"
    tool("buildah", "run", "--volume", f"{where}:/made", container, "sh", "-ec", line)
    tool("buildah", "rm", container)
    with (where / "cms/settings/base.py").open("a") as settings:
        settings.write(SETTINGS)
    (where / "requirements.txt").write_text("\n".join(REQUIREMENTS))
    (where / "Dockerfile").write_text(DOCKERFILE)
    (where / "compose.yaml").write_text(replaced(COMPOSE, ("image: POSTGRES", f"image: {postgres}")))


@pytest.fixture(scope="module")
def hosts():
    root = download()
    with secured_hosts("wagtail_site", agents=3) as made, PEBBLE:
        PEBBLE.names_point({SITE: made.agents[0].host})
        builder_set_up(WHERE, "overlay")
        python_image_make(root)
        yield made


@pytest.fixture(scope="module")
def user(hosts):
    made = typist("HTTPS.md", "home", hosts.cluster)
    hosts.cli("image", "push", "--role", "cms", postgres_archive(), "postgres")
    project_make(made.home / "cms", "images.conclave/postgres")
    made.write("password", "of the database")
    made.write("examples/proxy/compose.yaml", without_failover(proxy_file(hosts.image)))
    return made


def postgres_archive() -> pathlib.Path:
    tool("skopeo", "copy", "-q", f"oci:{images()}:postgres", f"oci-archive:{WHERE}/postgres.tar")
    return WHERE / "postgres.tar"


def test_four_commands_lead_to_https(hosts, user):
    user.run("conclave user add proxy view | conclave secret set proxy-token")
    user.run("conclave up examples/proxy/compose.yaml")
    user.run("conclave up cms/compose.yaml --role cms", f"at https://{SITE}/", "2 of 2 copies are up")
    for agent in hosts.agents:
        assert "Welcome to your new Wagtail site" in PEBBLE.visit(agent.host, SITE, "/")[1]
        assert "Sign in" in PEBBLE.visit(agent.host, SITE, "/admin/login/")[1]


def bytes_sent() -> int:
    return json.loads(tool("nft", "-j", "list", "counter", "ip", "test", "sent"))["nftables"][1]["counter"]["bytes"]


def test_a_confined_user_releases_one_line_and_no_request_fails(hosts, user):
    token = hosts.cluster.user("ci", "run cms in images")
    up = f"CONCLAVE_TOKEN={token} conclave up cms/compose.yaml --role cms"
    page = user.home / "cms" / PAGE
    page.write_text(replaced(page.read_text(), ("{% block content %}", "{% block content %}<p>Second release</p>")))
    chain = "chain out { type filter hook output priority 0; tcp dport 5050 counter name sent; }"
    tool("nft", f"table ip test {{ counter sent {{}}; {chain}; }}")
    answers, failures, done = [], [], threading.Event()

    def ask() -> None:
        while not done.wait(0.05):
            try:
                host = hosts.agents[len(answers) % 3].host
                answers.append("Second release" in PEBBLE.get(host, SITE, "/")[1])
            except Exception as error:  # noqa: BLE001
                failures.append(repr(error))

    client = threading.Thread(target=ask)
    client.start()
    try:
        user.run(f"({up})", "cms-web: update", r"2 of 2 copies are up \(version 2\)")
    finally:
        done.set()
        client.join()
    print(f"sent {bytes_sent()} bytes to the masters")
    print(f"{len(answers)} requests succeeded, and {len(failures)} failed")
    assert bytes_sent() < 1_000_000 and failures == []
    assert (answers[0], answers[-1]) == (False, True)


if __name__ == "__main__":
    download()  # while there is a way out
    enclose()
    sys.exit(pytest.main(["-v", "-rP", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
