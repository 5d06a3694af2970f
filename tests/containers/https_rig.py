# SPDX-License-Identifier: Apache-2.0
"""Hosts for examples/proxy, with the real Traefik, and with Pebble in the place of Let's Encrypt.

These hosts share one kernel, so the volume of the certificates is a plain one here."""

import contextlib
import functools
import http.client
import json
import os
import re
import shutil
import socket
import ssl
import subprocess

from apart import enter
from cluster import TOP, wait_until
from images import tool
from proxy_rig import program
from rig import PATIENCE, WHERE
from secured import SecuredCluster
from stack_hosts import OUTSIDE, Hosts
from typist import replaced

MOUNTED = WHERE / "host"
PEBBLE = {"listenAddress": f"{OUTSIDE}:14000", "managementListenAddress": f"{OUTSIDE}:15000", "httpPort": 80}


@contextlib.contextmanager
def secured_hosts(name: str, agents: int):
    """Enters namespaces, and yields three masters with users and these agents."""
    with program().open("rb") as binary:
        enter(name)
        MOUNTED.mkdir()
        with (MOUNTED / "traefik").open("wb") as copy:
            shutil.copyfileobj(binary, copy)
    (MOUNTED / "traefik").chmod(0o755)
    with Hosts(masters=3, agents=agents, flags=("--host-paths", str(WHERE)), kind=SecuredCluster) as made:
        yield made
        print(made.cli("logs", "proxy-traefik", status=None).stdout)


def proxy_file(image: str) -> str:
    """The example with BusyBox as its image, into which Traefik, the C library and its loader are mounted."""
    libraries = re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))
    for library in libraries:
        shutil.copy(library, MOUNTED)
    mounts = [f"{MOUNTED}/{os.path.basename(path)}:{path}:ro" for path in (*libraries, "/bin/traefik", "/acme.pem")]
    acme = f"TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_CASERVER: https://{OUTSIDE}:14000/dir"
    return replaced(
        (TOP / "examples/proxy/compose.yaml").read_text(),
        ("traefik:v3.7", image),
        ("    environment:\n", f"    environment:\n      {acme}\n      LEGO_CA_CERTIFICATES: /acme.pem\n"),
        ("[certificates:/acme]", json.dumps(["certificates:/acme", *mounts])),
        ("{x-replicated: true, x-size: 128M}", "{}"),
    )


def names_point(addresses: dict[str, str]) -> None:
    """Pebble finds the sites by /etc/hosts."""
    (WHERE / "hosts").write_text("".join(f"{address} {name}\n" for name, address in addresses.items()))


@contextlib.contextmanager
def pebble():
    files = {"certificate": str(MOUNTED / "acme.pem"), "privateKey": str(WHERE / "acme.key")}
    subject = "-subj", "/CN=pebble", "-addext", f"subjectAltName=IP:{OUTSIDE}"
    key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", files["privateKey"]
    tool("openssl", "req", "-x509", *key, *subject, "-out", files["certificate"])
    (WHERE / "pebble.json").write_text(json.dumps({"pebble": PEBBLE | files}))
    names_point({})
    tool("mount", "--bind", WHERE / "hosts", "/etc/hosts")
    variables = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
    with (WHERE / "pebble.log").open("wb") as log:
        process = subprocess.Popen(["/usr/bin/pebble", "-config", WHERE / "pebble.json"], env=variables, stdout=log)
    try:
        wait_until("Pebble", PATIENCE, pebble_trust, 0.2)
        yield
    finally:
        process.kill()
        process.wait()
        print(pebble_log())


def pebble_log() -> str:
    return (WHERE / "pebble.log").read_text()


def get(trust: ssl.SSLContext, address: tuple[str, int], name: str, path: str) -> tuple[str, str]:
    """Returns the serial number of a valid certificate for that name, and the page."""
    with contextlib.closing(http.client.HTTPConnection(name)) as connection:
        connection.sock = trust.wrap_socket(socket.create_connection(address, PATIENCE), server_hostname=name)
        serial = connection.sock.getpeercert()["serialNumber"]
        connection.request("GET", path)
        answer = connection.getresponse()
        if answer.status != 200:
            raise ConnectionError(f"https://{name}{path} answered {answer.status}")
        return serial, answer.read().decode()


@functools.cache
def pebble_trust() -> ssl.SSLContext:
    own = ssl.create_default_context(cafile=MOUNTED / "acme.pem")
    return ssl.create_default_context(cadata=get(own, (OUTSIDE, 15000), OUTSIDE, "/roots/0")[1])


def visit(host: str, name: str, path: str) -> tuple[str, str]:
    """Waits until `get` succeeds with a certificate of Pebble's."""
    ask = functools.partial(get, pebble_trust(), (host, 443), name, path)
    return wait_until(f"https://{name}{path} at {host}", 2 * PATIENCE, ask, 0.3)
