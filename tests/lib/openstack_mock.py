# SPDX-License-Identifier: Apache-2.0
"""The requests of OpenStack's Identity v3 and Networking v2.0 APIs that move one floating IP."""

import http.server
import json
import secrets
import threading
import urllib.parse

CREDENTIAL = {"id": "credential-id", "secret": 'a "secret" with quotes'}


class Handler(http.server.BaseHTTPRequestHandler):
    server: "OpenStack"

    def respond(self, status: int, body: dict | str | None = None) -> None:
        line = f"{self.command} {self.path}"
        status, body = next((fault for part, fault in self.server.faults.items() if part in line), (status, body))
        if not status:
            return
        content = (body if isinstance(body, str) else json.dumps(body or {})).encode()
        self.send_response(status)
        if status == 201:
            self.send_header("X-Subject-Token", self.server.token)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def body(self) -> dict:
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def do_POST(self) -> None:
        identity = {"methods": ["application_credential"], "application_credential": CREDENTIAL}
        if (self.path, self.body()) != ("/identity/v3/auth/tokens", {"auth": {"identity": identity}}):
            self.respond(401)
            return
        endpoints = [
            {"interface": interface, "region_id": region, "url": f"{self.server.url}/{region}-{interface}/"}
            for region in ("east", "west")
            for interface in ("internal", "public")
        ]
        catalog = [{"type": "compute", "endpoints": endpoints[::-1]}, {"type": "network", "endpoints": endpoints}]
        self.respond(201, {"token": {"catalog": catalog, "roles": [{"name": name} for name in self.server.roles]}})

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        kind = url.path.removeprefix("/west-public/v2.0/")
        items = {"ports": self.server.ports, "floatingips": [self.server.floating]}.get(kind)
        if self.headers["X-Auth-Token"] != self.server.token or items is None:
            self.respond(401)
            return
        filters = urllib.parse.parse_qsl(url.query)
        self.respond(200, {kind: [item for item in items if all(item[key] == value for key, value in filters)]})

    def do_PUT(self) -> None:
        change = self.body()["floatingip"]
        if (self.path, self.headers["X-Auth-Token"]) != ("/west-public/v2.0/floatingips/public", self.server.token):
            self.respond(401)
        elif self.server.failures:
            self.server.failures -= 1
            self.respond(503)
        else:
            self.server.floating |= change
            self.respond(200, {"floatingip": self.server.floating})

    def log_message(self, *_: object) -> None:
        pass


class OpenStack(http.server.ThreadingHTTPServer):
    """`ports` maps port IDs to MAC addresses. The next `failures` updates fail. `faults` is as in Hetzner."""

    def __init__(self, host: str, floating_ip: str, ports: dict[str, str]):
        super().__init__((host, 0), Handler)
        self.url, self.token = f"http://{host}:{self.server_port}", secrets.token_hex(16)
        self.ports = [{"id": name, "mac_address": mac} for name, mac in ports.items()]
        self.floating = {"id": "public", "floating_ip_address": floating_ip, "port_id": None}
        self.failures, self.roles = 0, ["member", "reader"]
        self.faults: dict[str, tuple[int, dict | str]] = {}
        self.variables = {
            "OS_AUTH_URL": f"{self.url}/identity/v3/",
            "OS_APPLICATION_CREDENTIAL_ID": CREDENTIAL["id"],
            "OS_APPLICATION_CREDENTIAL_SECRET": CREDENTIAL["secret"],
            "OS_REGION_NAME": "west",
        }
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
