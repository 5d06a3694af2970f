# SPDX-License-Identifier: Apache-2.0
"""The requests of the Hetzner Cloud API that move one floating IP. The caller must have its own network namespace, in
which the mock routes the address to the assigned server, as the cloud does."""

import http.server
import json
import secrets
import threading
import urllib.parse

from images import tool

PAGE_SIZE = 2  # Smaller than requested, so that a client must follow the pagination.


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Hetzner"

    def result(self) -> tuple[int, dict]:
        cloud, url = self.server, urllib.parse.urlsplit(self.path)
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        if token not in (cloud.token, cloud.read_only_token):
            return 401, {"error": {"code": "unauthorized", "message": "unable to authenticate"}}
        if token == cloud.read_only_token and self.command != "GET":
            return 403, {"error": {"code": "token_readonly", "message": "the token is read-only"}}
        match self.command, url.path.removeprefix("/v1/"):
            case "GET", "servers" | "floating_ips" as kind:
                items = cloud.servers if kind == "servers" else [{"id": 6, "ip": "2001:db8::/64"}, cloud.floating]
                page = int(dict(urllib.parse.parse_qsl(url.query))["page"])
                pagination = {"next_page": page + 1 if page * PAGE_SIZE < len(items) else None}
                return 200, {kind: items[(page - 1) * PAGE_SIZE :][:PAGE_SIZE], "meta": {"pagination": pagination}}
            case "PUT", "floating_ips/7" if body == {"name": cloud.floating["name"]}:
                return 200, {"floating_ip": cloud.floating}
            case "POST", "floating_ips/7/actions/assign":
                cloud.assign(body["server"])
                return 201, {"action": {"id": 8, "status": "running"}}
            case "GET", "actions/8":
                return 200, {"action": {"id": 8, "status": "success"}}
        return 404, {"error": {"code": "not_found", "message": "not found"}}

    def do_GET(self) -> None:
        self.server.requests.append(f"{self.command} {self.path}")
        fault = next((fault for part, fault in self.server.faults.items() if part in self.server.requests[-1]), None)
        status, body = fault or self.result()
        if not status:
            return
        content = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_POST(self) -> None:
        self.do_GET()

    def do_PUT(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass


class Hetzner(http.server.ThreadingHTTPServer):
    """`addresses` are the servers' public addresses, and `assignments` lists those that have received the IP.

    `faults` maps a part of a request line to the status and body of its response. Status 0 closes the connection."""

    def __init__(self, host: str, floating_ip: str, addresses: list[str]):
        super().__init__((host, 0), Handler)
        self.token, self.read_only_token = secrets.token_hex(16), secrets.token_hex(16)
        self.addresses, self.assignments = dict(enumerate(addresses, 100)), []
        self.requests: list[str] = []
        self.faults: dict[str, tuple[int, dict | str]] = {}
        self.servers = [{"id": 99, "public_net": {"ipv4": None}}]
        self.servers += [{"id": number, "public_net": {"ipv4": {"ip": ip}}} for number, ip in self.addresses.items()]
        self.floating = {"id": 7, "name": "site", "ip": floating_ip, "server": None}
        self.variables = {"HCLOUD_ENDPOINT": f"http://{host}:{self.server_port}/v1", "HCLOUD_TOKEN": self.token}
        tool("ip", "route", "add", "unreachable", floating_ip)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def assign(self, server: int) -> None:
        self.floating["server"] = server
        self.assignments.append(self.addresses[server])
        tool("ip", "route", "replace", self.floating["ip"], "via", self.addresses[server])

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
        tool("ip", "route", "delete", self.floating["ip"])
