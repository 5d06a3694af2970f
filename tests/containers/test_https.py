# SPDX-License-Identifier: Apache-2.0
"""docs/HTTPS.md is typed as it stands, with examples/proxy, the real Traefik, and Pebble in the place of Let's Encrypt.

These hosts share one kernel, so the volume of the certificates is a plain one here."""

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys

import pytest
from apart import enter, needs_root
from cluster import BINARY, TOP, request, wait_until
from images import tool
from proxy_rig import program
from rig import PATIENCE, WHERE
from secured import SecuredCluster
from stack_hosts import OUTSIDE, SERVE, Hosts

sys.path.insert(0, str(TOP / "tests/manual"))
from guide import User, text_of

pytestmark = needs_root
NAME = "masters.conclave.internal"
SHOP, LATE = "shop.example.com", "late.example.com"
PEBBLE = {"listenAddress": f"{OUTSIDE}:14000", "managementListenAddress": f"{OUTSIDE}:15000", "httpPort": 80}


def replaced(text: str, *pairs: tuple[str, str]) -> str:
    for old, new in pairs:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


def proxy_file(image: str) -> str:
    """The example with BusyBox as its image, into which Traefik, the C library and its loader are mounted."""
    libraries = re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))
    for library in libraries:
        shutil.copy(library, WHERE / "host")
    mounts = [f"{WHERE}/host/{os.path.basename(path)}:{path}:ro" for path in (*libraries, "/bin/traefik", "/acme.pem")]
    acme = f"TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_CASERVER: https://{OUTSIDE}:14000/dir"
    return replaced(
        (TOP / "examples/proxy/compose.yaml").read_text(),
        ("traefik:v3.7", image),
        ("    environment:\n", f"    environment:\n      {acme}\n      LEGO_CA_CERTIFICATES: /acme.pem\n"),
        ("[certificates:/acme]", json.dumps(["certificates:/acme", *mounts])),
        ("{x-replicated: true, x-size: 128M}", "{}"),
    )


@pytest.fixture(scope="module")
def hosts():
    with program().open("rb") as binary:
        enter("test_https")
        (WHERE / "host").mkdir()
        with (WHERE / "host/traefik").open("wb") as copy:
            shutil.copyfileobj(binary, copy)
    (WHERE / "host/traefik").chmod(0o755)
    with Hosts(masters=3, agents=2, flags=("--host-paths", str(WHERE)), kind=SecuredCluster) as made:
        yield made
        print(made.cli("logs", "proxy-traefik", status=None).stdout)


@pytest.fixture(scope="module")
def pebble(hosts):
    """It finds the sites by /etc/hosts, where SHOP is at first."""
    files = {"certificate": str(WHERE / "host/acme.pem"), "privateKey": str(WHERE / "acme.key")}
    subject = "-subj", "/CN=pebble", "-addext", f"subjectAltName=IP:{OUTSIDE}"
    made = "-out", files["certificate"], "-keyout", files["privateKey"]
    tool("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *subject, *made)
    (WHERE / "pebble.json").write_text(json.dumps({"pebble": PEBBLE | files}))
    (WHERE / "hosts").write_text(f"{hosts.agents[0].host} {SHOP}\n{OUTSIDE} {LATE}\n")
    tool("mount", "--bind", WHERE / "hosts", "/etc/hosts")
    variables = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
    with (WHERE / "pebble.log").open("wb") as log:
        process = subprocess.Popen(["/usr/bin/pebble", "-config", WHERE / "pebble.json"], env=variables, stdout=log)
    yield process
    process.kill()
    process.wait()
    print(pebble_log())


def pebble_log() -> str:
    return (WHERE / "pebble.log").read_text()


def pebble_trust() -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=WHERE / "host/acme.pem")
    with context.wrap_socket(socket.create_connection((OUTSIDE, 15000), PATIENCE), server_hostname=OUTSIDE) as sock:
        sock.sendall(b"GET /roots/0 HTTP/1.0\r\n\r\n")
        return ssl.create_default_context(cadata=sock.makefile().read().partition("\n\n")[2])


def visit(host: str, name: str) -> tuple[str, str]:
    """Waits for a page with a certificate of Pebble's for that name. Returns the serial number and the page."""

    def once() -> tuple[str, str] | None:
        with pebble_trust().wrap_socket(socket.create_connection((host, 443), PATIENCE), server_hostname=name) as sock:
            serial = sock.getpeercert()["serialNumber"]
            sock.sendall(f"GET /cgi-bin/who HTTP/1.0\r\nHost: {name}\r\n\r\n".encode())
            page = sock.makefile().read()
        return (serial, page) if " 200 " in page else None

    return wait_until(f"https://{name}/ at {host}", 2 * PATIENCE, once, 0.3)


@pytest.fixture(scope="module")
def user(hosts, pebble):
    cluster = hosts.cluster
    (WHERE / "bin").mkdir()
    (WHERE / "bin/conclave").symlink_to(pathlib.Path(BINARY).resolve())
    login = {"CONCLAVE_MASTERS": cluster.http, "CONCLAVE_CA": cluster.ca, "CONCLAVE_TOKEN": cluster.admin}
    made = User(text_of("HTTPS.md"), WHERE / "home", {"PATH": f"{WHERE}/bin:/usr/bin", "CONCLAVE_RUN_DIR": "", **login})
    made.write("examples/proxy/compose.yaml", proxy_file(hosts.image))
    site = replaced(made.block(SHOP + "`"), ("acme/shop:7", f"{hosts.image}\n    command: {SERVE}"))
    made.write("compose.yaml", site)
    made.write("late/compose.yaml", site.replace(SHOP, LATE))
    made.type("examples/proxy", "1 of 1")
    made.type("up -p shop", f"^  at https://{SHOP}/$")
    return made


def test_a_site_gets_its_certificate_and_answers_on_every_machine(hosts, user):
    for agent in hosts.agents:
        assert "shop-web.1" in visit(agent.host, SHOP)[1]
    status, headers, _ = request(f"{hosts.agents[1].host}:80", "GET", "/cart", headers={"Host": SHOP}, timeout=PATIENCE)
    assert (status, headers["Location"]) == (301, f"https://{SHOP}/cart")
    user.run("conclave stack show shop", f"^web is at https://{SHOP}/$")
    assert hosts.ps("shop-web")["services"][0]["urls"] == [f"https://{SHOP}/"]
    assert json.loads(user.run("conclave up -p shop --plan -o json 2>/dev/null"))["urls"] == [f"https://{SHOP}/"]


def test_the_proxy_hears_of_a_new_site_after_its_master_was_lost(hosts, user):
    """A frozen master says no goodbye, as after a power cut. The site's name leads nowhere yet."""
    cluster = hosts.cluster
    visit(hosts.agents[0].host, SHOP)
    (address,) = re.findall(r"Address: ([\d.]+)$", hosts.inside("proxy-traefik", f"nslookup -type=a {NAME}"), re.M)
    (lost,) = (master for master in cluster.masters if str(master.host) == address)
    lost.kill(signal.SIGSTOP)
    try:
        others = ",".join(str(master.host) for master in cluster.masters if master is not lost)
        user.until(f"(CONCLAVE_MASTERS={others} conclave up -p late late/compose.yaml)", "1 of 1")
        wait_until("an order for the new site", 2 * PATIENCE, lambda: f"{LATE}:80/.well-known" in pebble_log(), 0.3)
    finally:
        lost.kill(signal.SIGCONT)


def test_a_restart_orders_what_is_missing_and_nothing_else(hosts, user):
    host = hosts.agents[0].host
    serial, _ = visit(host, SHOP)
    user.until("conclave up -p late late/compose.yaml", "1 of 1")
    user.until("conclave logs proxy-traefik", f"Unable to obtain ACME certificate.*{LATE}")
    (WHERE / "hosts").write_text(f"{host} {SHOP} {LATE}\n")
    user.type("restart proxy-traefik", "1 of 1")
    assert "late-web.1" in visit(host, LATE)[1]
    assert visit(host, SHOP)[0] == serial
    assert pebble_log().count("Issued certificate serial") == 2
    assert not user.left


def test_the_plan_says_when_an_update_takes_a_service_down(user):
    proxy = (user.home / "examples/proxy/compose.yaml").read_text()
    assert "will be down" not in user.run("conclave up --plan examples/proxy/compose.yaml", "unchanged")
    user.write("examples/proxy/changed.yaml", proxy.replace("INFO", "DEBUG"))
    user.run("conclave up --plan --take-over examples/proxy/changed.yaml", "traefik will be down.*order: start-first")
    site = (user.home / "compose.yaml").read_text()
    user.write("compose.yaml", site + "    environment: {V: 2}\n")
    assert "will be down" not in user.run("conclave up -p shop --plan", "shop-web: update")
