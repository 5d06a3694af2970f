# SPDX-License-Identifier: Apache-2.0
"""An HTTP server that records webhook and heartbeat requests."""

import contextlib
import http.server
import json
import threading
import time

import pytest
from cluster import wait_until

PATIENCE = 120
HUSH = "hush0hush"  # is part of every URL


class Receiver(http.server.ThreadingHTTPServer):
    """Answers POST with `status`, or not at all while that is None. Every GET succeeds.
    Replace `respond` to choose the status and the headers for each message."""

    def __init__(self, address: str = "127.0.0.1"):
        super().__init__((address, 0), Handler)
        self.status, self.posts, self.beats = 200, [], []
        self.respond = lambda _: (self.status, {})
        self.closing = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def url(self, path: str) -> str:
        return f"http://user:{HUSH}@{self.server_address[0]}:{self.server_port}/{HUSH}/{path}"

    def beats_of(self, path: str) -> list:
        return [at for asked, at in self.beats if asked.endswith(path)]

    def tried(self, status) -> list:
        return [body for answered, body, _ in self.posts if answered == status]

    def hears(self, event: str, kind: str, name: str, text: str = "") -> dict:
        def found():
            matching = [one for one in self.tried(200) if text in one["message"]]
            return [one for one in matching if (one["event"], one["kind"], one["name"]) == (event, kind, name)]

        return wait_until(f"the webhook hears {event} {kind} {name} {text}", PATIENCE, found, 0.1)[0]


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status: int, headers: dict) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(self.path.encode())  # An answer may repeat the secret.

    def do_GET(self):
        self.server.beats.append((self.path, time.monotonic()))
        self.answer(200, {})

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, headers = self.server.respond(body)
        self.server.posts.append((status, body, self.headers))
        if status:
            self.answer(status, headers)
        else:
            self.server.closing.wait()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def receiving():
    with pytest.MonkeyPatch.context() as patch, Receiver() as receiver:
        patch.setenv("no_proxy", "*")
        yield receiver
        receiver.closing.set()
        receiver.shutdown()
