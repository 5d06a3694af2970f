# SPDX-License-Identifier: Apache-2.0
"""Certificates and services for tests of sites that need no agent. A proxy without copies is enough for the leader to
list sites, and to judge their certificates."""

import json
import subprocess
from pathlib import Path
from typing import Any

from cluster import request, wait_until

PATIENCE = 60
PREFIX = "/conclave/v1"
NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def certificate_make(directory: Path, *names: str, days: int = 90, usage: str = "") -> tuple[Path, Path]:
    """Returns the files of a self-signed certificate and its key."""
    stem = f"{len(list(directory.glob('*.crt')))}"
    chain, key = directory / f"{stem}.crt", directory / f"{stem}.key"
    alternatives = "subjectAltName=" + ",".join(f"DNS:{name}" for name in names)
    subject = ["-subj", "/O=Test authority", "-addext", alternatives, "-days", str(days)]
    subject += ["-addext", f"extendedKeyUsage={usage}"] if usage else []
    command = ["openssl", "req", "-x509", *NEW_KEY, *subject, "-keyout", str(key), "-out", str(chain)]
    subprocess.run(command, check=True, capture_output=True)
    return chain, key


def service_put(host: Any, name: str, keys: dict[str, object]) -> None:
    """Creates the service STACK-SERVICE, without copies."""
    stack, service = name.rsplit("-", 1)
    body = {"image": "web", "x-stack": stack, "x-stack-service": service, "networks": [f"{stack}_default"]}
    body_text = json.dumps({**body, "deploy": {"replicas": 0}, **keys})
    status, _, response = request(host, "PUT", f"{PREFIX}/services/{name}", body_text, timeout=PATIENCE)
    assert status == 200, response


def proxy_put(host: Any, delivery: str = "certificates") -> None:
    environment = {
        "TRAEFIK_ENTRYPOINTS_WEB_ADDRESS": ":80",
        "TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS": ":443",
        "TRAEFIK_ENTRYPOINTS_WEBSECURE_ASDEFAULT": "true",
        "TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_TLS": "true",
    }
    service_put(host, "proxy-traefik", {"x-all-networks": True, "x-proxy": delivery, "environment": environment})


def site_put(host: Any, service: str, role: str, name: str, entry_point: str = "websecure") -> None:
    """Creates a service with one site, and waits until the leader lists the site."""
    router = f"traefik.http.routers.{service}"
    labels = {f"{router}.rule": f"Host(`{name}`)", f"{router}.entrypoints": entry_point}
    service_put(host, service, {"x-role": role, "expose": ["8000"], "labels": labels})
    path = f"{PREFIX}/sites?service={service}"
    wait_until(f"the site {name}", PATIENCE, lambda: name.encode() in request(host, "GET", path)[2], pause=0.05)
