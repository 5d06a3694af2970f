# SPDX-License-Identifier: Apache-2.0
"""A proxy in front of a SecuredCluster that loses the first response to each change. Clients see it as the leader."""

import abc
import contextlib
import dataclasses
import json
import re
import ssl
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cluster import Endpoint, connect, request
from secured import SecuredCluster

PATIENCE = 120
# Dry runs change nothing. The other requests carry data to an agent, and do not reach the log.
PASSED = re.compile(rb'dry_run(=1|":true)|^/conclave/v1/(exec|images/upload|volumes/archive)')
# This changes no state. Every response that discloses the recovery key has its own audit entry.
AUDITED_READ = "backup_key_reveal"


@dataclasses.dataclass
class Loss:
    name: str
    first: tuple[int, bytes]
    second: tuple[int, bytes] | None = None
    applied_again: list[str] = dataclasses.field(default_factory=list)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Proxy"

    def log_message(self, *_) -> None:
        """Keeps the test's output short."""

    def respond(self, status: int, headers, body: bytes = b"") -> None:
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(body), "Connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def stream(self, headers: dict, body: bytes) -> None:
        lines = [self.requestline, *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        with connect(self.server.leader(), PATIENCE) as upstream:
            upstream.sendall("\r\n".join(lines).encode() + body)
            while chunk := upstream.recv(65536):
                self.wfile.write(chunk)

    def serve(self) -> None:
        self.close_connection = True
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        headers = {name: value for name, value in self.headers.items() if name != "Expect"} | {"Connection": "close"}
        if self.path == "/redirect":
            with contextlib.suppress(OSError):
                self.respond(307, {"Location": f"//{self.server.address}"})
        elif self.command == "GET" or PASSED.search(self.path.encode() + body):
            with contextlib.suppress(OSError):
                self.stream(headers, body)
        else:
            with self.server.lock, contextlib.suppress(OSError):
                if response := self.server.change(self.command, self.path, body, headers):
                    self.respond(*response)

    do_GET = do_POST = do_PUT = do_DELETE = serve


class Proxy(ThreadingHTTPServer, abc.ABC):
    """Passes reads to the leader, and changes to change(). `context` has a master's certificate, if they use TLS."""

    def __init__(self, context: ssl.SSLContext | None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address, self.lock = f"127.0.0.1:{self.server_port}", threading.Lock()
        if context:
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @abc.abstractmethod
    def leader(self) -> Endpoint:
        """The master that serves reads."""

    @abc.abstractmethod
    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        """Returns the response to a change, or None to lose it."""


class LossyProxy(Proxy):
    def __init__(self, cluster: SecuredCluster, user: str):
        self.cluster, self.user = cluster, user
        self.losses: dict[tuple, Loss] = {}
        self.on_loss: Callable[[Loss], None] = lambda _: None
        self.errors: list[Exception] = []
        flags, context = cluster.certificates.master(1), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(flags[flags.index("--tls-cert") + 1], flags[flags.index("--tls-key") + 1])
        super().__init__(context)

    def leader(self) -> Endpoint:
        return self.cluster.at(self.cluster.leading())

    def applied(self) -> list[str]:
        """The commands of the user that have changed the state."""
        body = request(self.cluster.leading().host, "GET", "/conclave/v1/audit", timeout=PATIENCE)[2]
        entries = [one for one in json.loads(body)["entries"] if one["action"] != AUDITED_READ]
        return [f"{one['position']} {one['action']}" for one in entries if one["principal"] == self.user]

    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        """Sends a change through a follower. Returns its response, or None to lose it."""
        leader, before = self.cluster.leading(), self.applied()
        follower = next(master for master in self.cluster.masters if master is not leader and master.alive())
        status, fields, text = request(self.cluster.at(follower), method, target, body, headers, PATIENCE)
        if status == 307:  # The client would follow it, and bypass the proxy.
            status, fields, text = request(self.cluster.at(leader), method, target, body, headers, PATIENCE)
        loss = self.losses.get((method, target, body))
        if status != 503 and not loss:
            loss = self.losses[method, target, body] = Loss(f"{method} {target}", (status, text))
            try:
                self.on_loss(loss)
            except Exception as error:  # The test raises it in its own thread.
                self.errors.append(error)
            return None
        if status != 503 and not loss.second:
            loss.second = (status, text)
            loss.applied_again = [entry for entry in self.applied() if entry not in before]
        return status, fields, text
