# SPDX-License-Identifier: Apache-2.0
"""The cluster's proxy in the seeds that have one: the real Traefik, Pebble as its authority, and its visitors."""

import collections
import contextlib
import http.client
import pathlib
import re
import socket
import ssl
import threading
from typing import TYPE_CHECKING

import traefik_program
from images import BUSYBOX, entry, link, tar, tool
from pebble import Pebble

from product.applications import archive_of
from product.clients import report_failure
from product.model import Guarantee, Stack, Violation

if TYPE_CHECKING:
    from product.trial import Trial

SERVICE, IMAGE = "proxy-traefik", "images.conclave/traefik:1"
INTERVAL = 0.2
SHARE_TOLERANCE, REQUESTS_PER_COPY = 0.25, 40
FAILURES = OSError, http.client.HTTPException
UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname, UNVERIFIED.verify_mode = False, ssl.CERT_NONE


def with_libraries(*programs: str) -> dict[str, bytes]:
    paths = [*programs, *re.findall(r"(/\S+) \(0x", tool("sh", "-c", f"ldd {' '.join(programs)} 2>&1 || true"))]
    return {path: pathlib.Path(path).read_bytes() for path in paths}


def traefik_archive() -> bytes:
    """Traefik needs the dynamic loader, which comes with dash."""
    files = [entry(path[1:], data) for path, data in with_libraries(BUSYBOX, "/bin/dash").items()]
    applets = [link(f"bin/{name}", BUSYBOX) for name in tool(BUSYBOX, "--list").split() if name != "busybox"]
    return archive_of(tar(*files, *applets, entry("bin/traefik", traefik_program.program().read_bytes())))


def connect(address: str, name: str, seconds: float = 5) -> http.client.HTTPConnection:
    connection = http.client.HTTPConnection(name)
    connection.auto_open = False
    connection.sock = UNVERIFIED.wrap_socket(socket.create_connection((address, 443), seconds), server_hostname=name)
    return connection


def fetch(connection: http.client.HTTPConnection, stack: Stack, method: str = "GET") -> str:
    """Returns the task that has responded, which must belong to the stack."""
    connection.request(method, "/")
    response = connection.getresponse()
    body = response.read().decode()
    if response.status != 200 or not body.startswith(f"{stack.app.name}-"):
        raise OSError(f"HTTP {response.status}: {body[:80]!r}")
    return body


class Proxy:
    """What the administrator has promised the visitors."""

    def __init__(self, trial: "Trial"):
        self.trial, self.pebble = trial, Pebble(trial.where, trial.hosts.own_address)
        self.kind = ""  # single or every-host; empty while the proxy may fail requests
        self.is_updating = False  # A proxy that is replaced closes its idle connections.
        self.drained: set[str] = set()  # names of machines
        self.generation = 0  # Visitors reconnect when it changes.
        self.guaranteed = 0

    def install(self) -> None:
        """Gives the masters this machine's uacme, and points every site's name to their hosts."""
        masters, sites = self.trial.hosts.masters, [stack.app.site for stack in self.trial.stacks.values()]
        self.pebble.names_point(dict.fromkeys(sites, masters[0].address))
        (directory := self.trial.where / "cluster/uacme").mkdir()
        for path, data in with_libraries("/usr/bin/uacme").items():
            (directory / pathlib.Path(path).name).write_bytes(data)
        records = "".join(f"{machine.address} {' '.join(sites)}\n" for machine in masters)
        for machine in masters:
            machine.run(f"""cp -r {directory} /usr/lib/; chmod -R 755 /usr/lib/uacme; printf '{records}' >>/etc/hosts
                printf '#!/bin/sh\\nLD_LIBRARY_PATH=/usr/lib/uacme exec /usr/lib/uacme/uacme "$@"' >/usr/bin/uacme
                chmod 755 /usr/bin/uacme; mkdir -p /etc/ssl/certs; touch /etc/ssl/certs/ca-certificates.crt""")

    def addresses(self) -> list[str]:
        avoided = self.trial.faulty | self.drained
        return [machine.address for machine in self.trial.hosts.masters if machine.name not in avoided]

    def before_drain(self, machine: str) -> None:
        """Visitors avoid a drained host, as they would behind a floating address. The single proxy may have to move."""
        self.drained.add(machine)
        if self.kind == "single":
            self.kind = ""

    def settle(self, was_calm: bool) -> None:
        """Waits until the proxy works on all of its hosts. From then on, it must fail no request."""

        def check() -> None:
            kind = self.trial.get("sites").get("proxy", {}).get("kind", "")
            view = self.trial.get(f"services/{SERVICE}")
            wanted = len(self.trial.hosts.masters) if kind == "every-host" else 1
            ready = [copy["ready"] for copy in view.get("copies", []) if "task" in copy]
            if ready != [True] * wanted or view["services"][0]["phase"] != "steady":
                raise Violation("availability", "the proxy does not recover", view.get("services"))
            try:
                for machine in self.trial.hosts.masters:
                    connect(machine.address, "proxy.example").close()
            except OSError as error:
                raise Violation("availability", "a running proxy does not respond", error) from None
            self.generation += not was_calm or self.is_updating or not self.kind
            self.kind, self.is_updating, self.drained = kind, False, set()

        self.trial.eventually(check)

    def check_serving(self, stack: Stack) -> None:
        for address in self.addresses():
            try:
                with contextlib.closing(connect(address, stack.app.site)) as connection:
                    fetch(connection, stack)
            except FAILURES as error:
                raise Violation("availability", "the proxy does not serve a site", f"{address}: {error!r}") from None

    def check_shares(self, stack: Stack) -> None:
        """The requests of a single connection must be divided among the copies."""
        copies = [copy["task"] for copy in self.trial.copies(f"{stack.app.name}-web")]
        for address in self.addresses() if len(copies) > 1 else []:
            try:
                with contextlib.closing(connect(address, stack.app.site)) as connection:
                    counts = collections.Counter(fetch(connection, stack) for _ in copies * REQUESTS_PER_COPY)
            except FAILURES as error:
                raise Violation("availability", "the proxy does not serve a site", f"{address}: {error!r}") from None
            if any(abs(counts[task] / REQUESTS_PER_COPY - 1) > SHARE_TOLERANCE for task in copies):
                raise Violation("share", "a copy does not get its share", f"{address}: {counts} for {copies}")

    def certificates(self, stack: Stack) -> set[bytes | None]:
        """The certificates that the hosts present for a site. None stands for a failed connection."""
        found: set[bytes | None] = set()
        for address in self.addresses():
            try:
                with contextlib.closing(connect(address, stack.app.site)) as connection:
                    found.add(connection.sock.getpeercert(binary_form=True))
            except OSError:
                found.add(None)
        return found

    def is_trusted(self, stack: Stack) -> bool:
        try:
            return all(self.pebble.get(address, stack.app.site, "/") for address in self.addresses())
        except FAILURES:
            return False


class Visitor(threading.Thread):
    """Keeps a connection open to each host of the proxy, and sends GET and POST requests on them in turn."""

    def __init__(self, proxy: Proxy, stack: Stack):
        super().__init__(daemon=True)
        self.proxy, self.stack = proxy, stack
        self.connections: dict[tuple[str, int], http.client.HTTPConnection] = {}  # by address and generation

    def run(self) -> None:
        count = 0
        while not self.proxy.trial.clients[self.stack.app.name].stopping.wait(INTERVAL):
            if addresses := self.proxy.addresses():
                count += 1
                self.visit(addresses[count % len(addresses)], ("GET", "POST")[count // len(addresses) % 2])

    def visit(self, address: str, method: str) -> None:
        proxy, stack = self.proxy, self.stack
        disruptions, action = stack.disruptions, stack.action
        guaranteed = bool(proxy.kind) and stack.guarantee >= Guarantee.WEB
        key = address, proxy.generation
        proxy.guaranteed += guaranteed
        try:
            self.send(key, method, 30 if guaranteed else 2)
        except FAILURES as error:
            is_covered = proxy.kind and key[1] == proxy.generation and address in proxy.addresses()
            if guaranteed and is_covered and disruptions == stack.disruptions:
                details = f"{stack.app.name}: {method} to {address} through the {proxy.kind} proxy: {error!r}"
                report_failure(proxy.trial.report, stack, action or "proxy-up" * proxy.is_updating, details)

    def send(self, key: tuple[str, int], method: str, seconds: float) -> None:
        reused = self.connections.pop(key, None)
        connection = reused or connect(key[0], self.stack.app.site, seconds)
        try:
            connection.sock.settimeout(seconds)
            fetch(connection, self.stack, method)
        except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
            if not reused or not self.proxy.is_updating:
                raise
            self.send(key, method, seconds)  # Browsers do the same when a server has closed an idle connection.
            return
        self.connections = {known: one for known, one in self.connections.items() if known[1] == key[1]}
        if connection.sock:
            self.connections[key] = connection
