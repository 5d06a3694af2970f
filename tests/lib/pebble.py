# SPDX-License-Identifier: Apache-2.0
"""Debian's Pebble in the place of Let's Encrypt. The caller has a network and mounts of its own."""

import contextlib
import functools
import http.client
import json
import pathlib
import socket
import ssl
import subprocess
from collections.abc import Iterator

from cluster import wait_until
from images import tool

PATIENCE = 120
ACME_PORT, MANAGEMENT_PORT, DNS_API_PORT = 14000, 15000, 8055


def _get(
    trust: ssl.SSLContext, address: tuple[str, int], name: str, path: str, body: str | None = None
) -> tuple[str, str]:
    with contextlib.closing(http.client.HTTPConnection(name)) as connection:
        connection.sock = trust.wrap_socket(socket.create_connection(address, PATIENCE), server_hostname=name)
        serial = connection.sock.getpeercert()["serialNumber"]
        connection.request("GET" if body is None else "POST", path, body)
        answer = connection.getresponse()
        if answer.status not in (200, 201):
            raise ConnectionError(f"https://{name}{path} answered {answer.status}")
        return serial, answer.read().decode()


class Pebble:
    """It serves at `directory` with `certificate`, which it has signed itself. The file `root` verifies what it issues.
    With `has_dns`, it resolves names through its own name server at `address`, instead of /etc/hosts."""

    def __init__(
        self, where: pathlib.Path, address: str, lifetime_s: int = 0, has_dns: bool = False, is_quiet: bool = False
    ):
        self.lifetime_s, self.has_dns, self.is_quiet = lifetime_s, has_dns, is_quiet
        self.root, self.dns_api = where / "acme-root.pem", f"http://{address}:{DNS_API_PORT}"
        self.where, self.address, self.directory = where, address, f"https://{address}:{ACME_PORT}/dir"
        self.certificate, self.key = where / "acme.pem", where / "acme.key"

    def __enter__(self) -> "Pebble":
        subject = "-subj", "/CN=pebble", "-addext", f"subjectAltName=IP:{self.address}"
        key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.key
        tool("openssl", "req", "-x509", *key, *subject, "-out", self.certificate)
        settings = {
            "listenAddress": f"{self.address}:{ACME_PORT}",
            "managementListenAddress": f"{self.address}:{MANAGEMENT_PORT}",
            "httpPort": 80,
            "certificateValidityPeriod": self.lifetime_s,
            "certificate": str(self.certificate),
            "privateKey": str(self.key),
        }
        (self.where / "pebble.json").write_text(json.dumps({"pebble": settings}))
        self.names_point({})
        tool("mount", "--bind", self.where / "hosts", "/etc/hosts")
        # Go's own resolver caches /etc/hosts for 5 seconds. The C library reads the file at each lookup.
        variables = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "GODEBUG": "netdns=cgo"}
        with (self.where / "pebble.log").open("wb") as log:
            words = "/usr/bin/pebble", "-config", self.where / "pebble.json"
            resolver = ["-dnsserver", f"{self.address}:53"] if self.has_dns else []
            self._processes = [self._name_server()] if self.has_dns else []
            self._processes.append(subprocess.Popen([*words, *resolver], env=variables, stdout=log))
        own = ssl.create_default_context(cafile=self.certificate)
        ask = functools.partial(_get, own, (self.address, MANAGEMENT_PORT), self.address, "/roots/0")
        self.root.write_text(wait_until("Pebble", PATIENCE, ask, 0.2)[1])
        self._trust = ssl.create_default_context(cafile=self.root)
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        if not self.is_quiet:
            print(self.log())

    def _name_server(self) -> subprocess.Popen:
        unused = [f"-{flag}=" for flag in ("defaultIPv4", "defaultIPv6", "http01", "https01", "tlsalpn01")]
        addresses = f"-dns01={self.address}:53", f"-management={self.address}:{DNS_API_PORT}"
        with (self.where / "dns.log").open("wb") as log:
            return subprocess.Popen(["/usr/bin/pebble-challtestsrv", *unused, *addresses], stdout=log, stderr=log)

    def add_record(self, name: str, addresses: list[str]) -> None:
        """Replaces the A records of a name. This requires `has_dns`."""
        for path in "/clear-a", "/add-a":
            with contextlib.closing(http.client.HTTPConnection(self.address, DNS_API_PORT)) as connection:
                connection.request("POST", path, json.dumps({"host": name, "addresses": addresses}))
                assert connection.getresponse().status == 200

    @contextlib.contextmanager
    def outage(self, verdict: str) -> Iterator[None]:
        """Applies an nftables verdict to its clients' packets. A restart would change its root instead."""
        chain = f"type filter hook input priority 0; tcp dport {ACME_PORT} {verdict};"
        tool("nft", f"table ip pebble {{ chain input {{ {chain} }}; }}")
        try:
            yield
        finally:
            tool("nft", "delete table ip pebble")

    def names_point(self, addresses: dict[str, str]) -> None:
        """Pebble finds the sites by /etc/hosts."""
        (self.where / "hosts").write_text("".join(f"{address} {name}\n" for name, address in addresses.items()))

    def log(self) -> str:
        return (self.where / "pebble.log").read_text()

    def issued(self) -> int:
        return self.log().count("Issued certificate serial")

    def get(self, host: str, name: str, path: str) -> tuple[str, str]:
        """Returns the serial number of a certificate of Pebble's for that name, and the page."""
        return _get(self._trust, (host, 443), name, path)

    def names(self, host: str, name: str) -> list[str]:
        """The names in the certificate that a host serves for that name."""
        with self._trust.wrap_socket(socket.create_connection((host, 443), PATIENCE), server_hostname=name) as tls:
            return [value for _, value in tls.getpeercert()["subjectAltName"]]

    def post(self, host: str, name: str, path: str, body: str) -> tuple[str, str]:
        return _get(self._trust, (host, 443), name, path, body)

    def visit(self, host: str, name: str, path: str, patience: float = 2 * PATIENCE) -> tuple[str, str]:
        """Waits until `get` succeeds."""
        return wait_until(f"https://{name}{path} at {host}", patience, lambda: self.get(host, name, path), 0.3)
