# SPDX-License-Identifier: Apache-2.0
"""Holds restic at each of its steps until a test lets it continue.

A step is the end of a restic command, before its worker sees the result, or a request that changes the storage."""

import contextlib
import dataclasses
import http.client
import http.server
import pathlib
import queue
import socket
import sys
import threading
from collections.abc import Iterator

from backup_targets import Rest

PROXY_PORT, COMMAND_PORT = 8010, 8011
# The wrapper's ID becomes part of the URL, so that the proxy knows who sends a request.
WRAPPER = f"""#!/bin/bash
export RESTIC_REPOSITORY=${{RESTIC_REPOSITORY/:{PROXY_PORT}/:{PROXY_PORT}/$$-$PPID-$1}}
GOMAXPROCS=1 GOGC=off setpriv --pdeathsig KILL PROGRAM "$@"
status=$?
exec 3<>/dev/tcp/127.0.0.1/{COMMAND_PORT}
echo "$$ $PPID $1 $TMPDIR" >&3
read -r _ <&3
exit $status
"""


@dataclasses.dataclass
class Step:
    name: str
    restic: int = 0
    worker: int = 0
    released: threading.Event = dataclasses.field(default_factory=threading.Event)


class Proxy(http.server.BaseHTTPRequestHandler):
    server: "Gates"

    def forward(self) -> None:
        _, sender, path = self.path.split("/", 2)
        restic, worker, command = sender.split("-")
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return
        if self.command in ("POST", "DELETE") or (command == "restore" and "/data/" in path):
            self.server.hold(Step(f"storage: {command} {self.command} {path.rpartition('/')[0]}",
                                  int(restic), int(worker)))
        if self.server.is_cut or not pathlib.Path(f"/proc/{restic}").exists():
            self.server.dropped.add(int(worker))
            return
        target = self.server.target
        with contextlib.closing(http.client.HTTPConnection(target.address, target.port)) as upstream:
            upstream.request(self.command, f"/{path}", body, dict(self.headers))
            response = upstream.getresponse()
            self.send_response_only(response.status)
            for name in "Content-Type", "Content-Length", "Content-Range":
                if value := response.getheader(name):
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.read())

    do_GET = do_HEAD = do_POST = do_DELETE = forward


class Gates(http.server.ThreadingHTTPServer):
    """A proxy for a REST server. While `is_cut` is set, it closes each connection without a response."""

    request_queue_size = 64
    url = f"rest:http://127.0.0.1:{PROXY_PORT}"

    def __init__(self, target: Rest, directory: pathlib.Path, program: str):
        """Writes a `restic` into the directory, which must be in the PATH of the masters and agents."""
        super().__init__(("127.0.0.1", PROXY_PORT), Proxy)
        self.target, self.is_cut = target, False
        self.dropped: set[int] = set()  # the workers that have lost a request
        self._steps: queue.Queue[Step] | None = None
        self._lock = threading.Lock()
        self._commands = socket.create_server(("127.0.0.1", COMMAND_PORT))
        directory.mkdir()
        (directory / "restic").write_text(WRAPPER.replace("PROGRAM", program))
        (directory / "restic").chmod(0o755)
        for serve in self.serve_forever, self._serve_commands:
            threading.Thread(target=serve, daemon=True).start()

    def handle_error(self, *arguments) -> None:
        if not isinstance(sys.exception(), ConnectionError):  # A killed restic resets its connections.
            super().handle_error(*arguments)

    def _serve_commands(self) -> None:
        while True:
            with self._commands.accept()[0] as peer, peer.makefile() as lines:
                if words := lines.readline().split():
                    process = "agent" if "/backup-work/" in words[3] else "leader"
                    self.hold(Step(f"{process}: restic {words[2]}", int(words[0]), int(words[1])))

    def hold(self, step: Step) -> None:
        with self._lock:
            if not self._steps:
                return
            self._steps.put(step)
        step.released.wait()

    @contextlib.contextmanager
    def closed(self) -> Iterator[queue.Queue[Step]]:
        """Yields the held steps. The caller must release each step that it takes."""
        steps = self._steps = queue.Queue()
        try:
            yield steps
        finally:
            with self._lock:
                self._steps = None
            while not steps.empty():
                steps.get().released.set()
