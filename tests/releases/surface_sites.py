# SPDX-License-Identifier: Apache-2.0
"""The probes of surface.py for sites. The proxy has no copies, so no site is checked and no certificate is ordered."""

from typing import Any

from cluster import request, wait_until
from site_fixtures import PATIENCE, certificate_make, proxy_put, site_put

CHALLENGE = "/.well-known/acme-challenge/token"
JSON_COMMANDS = """site set-cert kiosk.test --cert CHAIN --key CHAINKEY;site set-cert *.kiosk.test --dns-hook HOOK -d
site renew *.kiosk.test -d;site ls;site show kiosk.test"""
REQUESTS = [
    ("GET", CHALLENGE, None),
    ("GET", "sites", None),
    ("GET", "sites?problems=1", None),
    ("GET", "sites/kiosk.test", None),
    ("GET", "acme", None),
    ("PUT", "acme", "{}"),
    ("PUT", "sites/kiosk.test/certificate", "{}"),
    ("POST", "sites/*.kiosk.test/renew", "{}"),
    ("DELETE", "sites/*.kiosk.test/certificate", "{}"),
]


def lines_of(probes: Any) -> set[str]:
    """Removes its services and certificates again, or other probes would see them."""
    cluster, host = probes.cluster, probes.host("master")
    chain, key = certificate_make(cluster.where, "kiosk.test")
    hook = cluster.where / "hook"
    hook.write_text("#!/bin/sh\n")
    probes.words |= {"CHAIN": chain, "CHAINKEY": key, "HOOK": hook}
    proxy_put(host)
    site_put(host, "kiosk-web", "kiosk", "kiosk.test")
    wait_until("the ACME account", PATIENCE, lambda: request(host, "GET", CHALLENGE)[0] == 200, pause=0.1)
    lines: set[str] = set()
    for line in JSON_COMMANDS.replace("\n", ";").split(";"):
        lines |= probes.command(line, "-o", "json")
    for method, target, body in REQUESTS:
        lines |= probes.route("master", method, target, body)
    lines |= {f"site {line}" for line in probes.metrics() if " conclave_site" in line or " conclave_proxies " in line}
    lines |= probes.command("site rm-cert kiosk.test", "-o", "json")
    cluster.must("down", "kiosk-web", "proxy-traefik")
    return lines
