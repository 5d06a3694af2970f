# SPDX-License-Identifier: Apache-2.0
"""Types docs/MOVING-A-HOST.md with a real Docker engine as the old host, and the real Traefik on the cluster.

The site appends each POST to a file in its volume, and serves that file. Only the site's user can read the file, so a
move that loses an owner or a mode fails."""

import urllib.request

import pytest
from apart import needs_root
from cluster import wait_until
from docker_engine import DockerEngine, packages
from https_rig import PEBBLE, proxy_flags, secured_hosts
from pushed_images import base_layer
from rig import PATIENCE, WHERE
from stack_hosts import OUTSIDE, network_of
from typist import typist

pytestmark = needs_root
SHOP, PROXY_HOST = "shop.example.com", "192.0.2.10"
COMPOSE = """
services:
  web:
    build: .
    user: "1234:1234"
    volumes: ["data:/data"]
    stop_signal: SIGKILL
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:8000/"], interval: 1s}
  caddy:
    build: .
    command: [nc, -ll, -p, "80", -e, nc, web, "8000"]
    ports: ["80:80"]
    stop_signal: SIGKILL
volumes:
  data:
"""
DOCKERFILE = """
FROM scratch
ADD root.tar /
COPY orders.sh /www/cgi-bin/index.cgi
RUN mkdir -m 700 /data && chown 1234:1234 /data
CMD ["httpd", "-f", "-p", "0.0.0.0:8000", "-h", "/www"]
"""
ORDERS = """#!/bin/sh
umask 077
head -c "${CONTENT_LENGTH:-0}" >>/data/orders
printf 'Content-Type: text/plain\\r\\n\\r\\n'
cat /data/orders
"""
CERTIFICATE = (
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -keyout privkey.pem"
    f" -out fullchain.pem -subj /CN={SHOP} -addext subjectAltName=DNS:{SHOP}"
)


@pytest.fixture(scope="module")
def hosts():
    packages()
    with secured_hosts("test_moving_a_host", agents=2) as made, PEBBLE:
        PEBBLE.names_point({SHOP: OUTSIDE})
        yield made


@pytest.fixture(scope="module")
def engine(hosts):
    with DockerEngine(WHERE / "old", containerd_store=False) as made:
        yield made


@pytest.fixture(scope="module")
def user(hosts, engine):
    made = typist("MOVING-A-HOST.md", "old-host", hosts.cluster)
    made.variables |= engine.variables | {"PATH": f"{WHERE}/bin:{engine.variables['PATH']}"}
    made.variables["CURL_CA_BUNDLE"] = str(made.home / "fullchain.pem")
    made.stands_for = {PROXY_HOST: str(hosts.agents[1].host)}
    (made.home / "root.tar").write_bytes(base_layer())
    made.write("Dockerfile", DOCKERFILE)
    made.write("orders.sh", ORDERS)
    made.write("compose.yaml", "name: shop" + COMPOSE)
    made.write("cluster.yaml", made.block("old-host"))
    made.run(CERTIFICATE)
    made.run(f"conclave proxy up --every-host --hosts all {proxy_flags()}", "2 of 2")
    made.run("docker compose up --build --wait")
    return made


def on_old_host(engine: DockerEngine, order: str = "") -> str:
    """Waits until the old host serves the site, places the order if there is one, and returns all orders."""

    def send(body: bytes | None = None) -> str:
        with urllib.request.urlopen("http://127.0.0.1/", body, PATIENCE) as response:
            return response.read().decode()

    with network_of(engine.network_namespace):
        wait_until("the old host responds", PATIENCE, lambda: send() is not None, 0.2)
        return send(order.encode() or None)


def request_from_cluster(user, orders: str) -> None:
    """Types the guide's request once the proxy has loaded the route."""
    user.until(user.block("curl").strip().replace(PROXY_HOST, user.stands_for[PROXY_HOST]), "first")
    user.type("curl", f"{orders}$")


def test_the_preparation_leaves_the_site_running_and_deploys_nothing(engine, user):
    assert on_old_host(engine, "first ") == "first "
    assert "caddy" not in user.type("--dry-run", "shop-web: create")
    user.type("set-cert")
    assert "shop" not in user.run("conclave ps && conclave volume ls")
    assert on_old_host(engine, "second ") == "first second "


def test_the_cluster_serves_the_data_with_the_old_certificate_before_the_dns_change(user):
    assert "build with" not in user.type("up --wait", f"at https://{SHOP}/")
    assert user.run("docker compose ps --quiet") == ""
    request_from_cluster(user, "first second ")
    assert PEBBLE.issued() == 0


def test_the_site_gets_its_own_certificate_after_the_dns_change(hosts, user):
    host = hosts.agents[0].host
    PEBBLE.names_point({SHOP: host})
    user.until(f"conclave site show {SHOP}", "DNS: +leads to this cluster")
    user.type("site show")
    user.type("rm-cert")
    PEBBLE.visit(host, SHOP, "/")
    assert PEBBLE.post(host, SHOP, "/", "third ")[1] == "first second third "


def test_the_way_back_keeps_what_was_written_on_the_cluster(engine, user):
    user.type("docker compose start")
    PEBBLE.names_point({SHOP: OUTSIDE})
    assert on_old_host(engine, "fourth ") == "first second third fourth "
    assert user.run('cat "$data.old/orders"') == "first second "
    assert user.run('stat -c "%u %a" "$data" "$data/orders"') == "1234 700\n1234 600\n"
    user.finish()


def test_another_attempt_serves_the_newest_data(hosts, user):
    user.left = typist("MOVING-A-HOST.md", "second-attempt", hosts.cluster).left
    user.type("up --wait")
    request_from_cluster(user, "first second third fourth ")
