# SPDX-License-Identifier: Apache-2.0
"""Hosts for examples/proxy, with the real Traefik, and with Pebble in the place of Let's Encrypt.

These hosts share one kernel and have no DRBD, so the proxy runs only with no-failover.yaml."""

import contextlib
import json
import os
import pathlib
import re
import shutil

from apart import enter
from cluster import TOP
from images import entry, tool
from pebble import Pebble
from rig import WHERE
from stack_hosts import OUTSIDE, StackHosts
from testbed.busybox import busybox_image
from traefik_program import program
from typist import replaced

MOUNTED = WHERE / "host"
PEBBLE = Pebble(MOUNTED, OUTSIDE)


@contextlib.contextmanager
def secured_hosts(name: str, agents: int):
    """Enters namespaces, and yields three masters with users and these agents."""
    with program().open("rb") as binary:
        enter(name)
        MOUNTED.mkdir()
        with (MOUNTED / "traefik").open("wb") as copy:
            shutil.copyfileobj(binary, copy)
    (MOUNTED / "traefik").chmod(0o755)
    with StackHosts(masters=3, agents=agents, agent_flags=("--host-paths", str(WHERE)), tls=True) as made:
        yield made
        print(made.cli("logs", "proxy-traefik", status=None).stdout)


def proxy_flags() -> str:
    """The flags of conclave proxy up for Pebble and for a local image with Traefik, the C library and its loader."""
    files = {path[1:]: pathlib.Path(path) for path in re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))}
    files["bin/traefik"] = MOUNTED / "traefik"
    (WHERE / "traefik").mkdir()
    image = busybox_image(WHERE / "traefik", *(entry(name, path.read_bytes()) for name, path in files.items()))
    return f"--image {image} --acme-server {PEBBLE.directory} --acme-ca {PEBBLE.certificate}"


def proxy_file(image: str) -> str:
    """The example with BusyBox as its image, into which Traefik, the C library and its loader are mounted."""
    libraries = re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))
    for library in libraries:
        shutil.copy(library, MOUNTED)
    mounts = [f"{MOUNTED}/{os.path.basename(path)}:{path}:ro" for path in (*libraries, "/bin/traefik", "/acme.pem")]
    acme = f"TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_CASERVER: {PEBBLE.directory}"
    return replaced(
        (TOP / "examples/proxy/compose.yaml").read_text(),
        ("traefik:v3.8", image),
        ("    environment:\n", f"    environment:\n      {acme}\n      LEGO_CA_CERTIFICATES: /acme.pem\n"),
        ("[certificates:/acme]", json.dumps(["certificates:/acme", *mounts])),
    )
