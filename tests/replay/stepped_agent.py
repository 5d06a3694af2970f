# SPDX-License-Identifier: Apache-2.0
"""An agent that runs no commands, and only acts when it is polled.

Its tasks are healthy at once, and its HTTP server echoes each request, which shows what the master has relayed."""
import contextlib
import hashlib
import json
import re
import select
import socket
import ssl
import struct

from cluster import LINK
from frames import LINK_FRAMES, Link, message
from messages import parse
from mock_agent import CAPABILITY, PROTOCOL, fields_of, uuid_of

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
FRAME_NAMES = {number: name for name, number in LINK_FRAMES.items()}
CAPABILITIES = sum(bit for name, bit in CAPABILITY.items() if name not in ("REPLICATES", "SHARES_KERNEL"))
RESOURCES = ({1: "cpus", 2: 8000}, {1: "disk", 2: 8192000}, {1: "mem", 2: 8192000},
             {1: "ports", 3: {1: 31000, 2: 31999}})
RUNNING, FINISHED, FAILED, KILLED = 1, 2, 3, 4      # mesos.v1.TaskState
MAX_ENDING_TASKS = 200      # Later tasks keep running, or a huge batch would run to its end within one clock step.
VOLUME_KEPT, VOLUME_REMOVE, PULL_READY = 2, 5, 2


def receive(sock: socket.socket) -> tuple[bytes, bool]:
    """Returns what has arrived at a nonblocking socket, and whether the connection is still open."""
    parts = []
    try:
        while part := sock.recv(1 << 16):
            parts.append(part)
    except OSError as error:
        return b"".join(parts), isinstance(error, WOULD_BLOCK)
    return b"".join(parts), False


class SteppedAgent:
    def __init__(self, number: int, hostname: str, master: str, contexts: tuple):
        """`contexts` has the TLS contexts of the link and of the HTTP server, or None for each."""
        self.id, self._launches = "", 0
        self._host, self._server_context = f"127.0.0.{20 + number}", contexts[1]
        self._listener = socket.create_server((self._host, 5051))
        self._listener.setblocking(False)
        self._received, self._volumes, self._images = b"", {}, {}
        self._link = Link(master, LINK, contexts[0])
        self._link.sock.setblocking(False)
        self._poller = select.poll()
        for sock in (self._listener, self._link.sock):
            self._poller.register(sock, select.POLLIN)
        resources = b"".join(message({1: resource}) for resource in RESOURCES)
        self._send("HELLO", {1: uuid_of(number), 4: hostname, 5: f"{self._host}:5051", 6: resources, 7: {1: hostname},
                             8: "0", 11: bytes(16), 15: "full", 17: PROTOCOL, 19: CAPABILITIES})

    def close(self) -> None:
        for resource in (self._listener, self._link.file, self._link.sock):
            resource.close()

    def has_input(self) -> bool:
        return bool(self._poller.poll(0))

    def poll(self):
        """Handles all input. It yields after each frame that it sends, so that the master gets them one at a time."""
        self._received += receive(self._link.sock)[0]
        while len(self._received) >= 16:
            number, length = struct.unpack_from("<HI", self._received, 6)
            if len(self._received) < 16 + length:
                break
            payload, self._received = self._received[16:16 + length], self._received[16 + length:]
            yield from self._handle(FRAME_NAMES.get(number), fields_of(payload))
        with contextlib.suppress(OSError):
            yield self._echo(self._listener.accept()[0])

    def _send(self, name: str, fields: dict | bytes) -> None:
        self._link.send(LINK_FRAMES[name], message(fields) if isinstance(fields, dict) else fields)

    def _handle(self, name: str | None, fields: dict):
        if name == "WELCOME":
            self.id, level = fields[1].decode(), fields.get(8, 1)
            if level >= 2:
                yield self._send_volumes()
                yield self._send("NETWORKS_HELD", b"\x0d" + socket.inet_aton(self._host)[::-1] + message({2: 0}))
            if level >= 3:
                yield self._send("IMAGES_HELD", {2: "amd64"})
        elif name == "PING":
            yield self._send("PONG", {1: fields[1]})
        elif name == "TASK_LIST_WANTED":
            yield self._send("TASK_LIST", {})
        elif name == "PULL_REQUEST" and 2 in fields:
            yield self._send("PULL_STATUS", {1: fields[1], 2: PULL_READY})
        elif name == "LAUNCH":
            yield from self._launch(fields)
        elif name == "KILL":
            yield self._report(fields, fields[4], KILLED)
        elif name == "VOLUME_ORDERS" and (order := fields_of(fields.get(2, b""))).get(1) == VOLUME_REMOVE:
            if self._volumes.pop(order[4], None):
                yield self._send_volumes()

    def _launch(self, launch: dict):
        """The text of the command decides how a task ends, so that failures and finished batches occur too."""
        if volume := fields_of(launch.get(21, b"")):
            name, mark, generation = volume[1], volume[2], volume[3]
            self._volumes[mark] = {1: launch.get(12, "*"), 2: name, 3: VOLUME_KEPT, 4: mark, 5: generation}
            yield self._send_volumes()
        task = fields_of(launch[6])
        command = fields_of(fields_of(task[2]).get(7, b"")).get(3, b"")
        self._launches += 1
        if self._launches > MAX_ENDING_TASKS:
            yield self._report(launch, task[1], RUNNING)
        elif b"sleep" not in command and re.search(rb"exit [^0]|^false", command):
            yield self._report(launch, task[1], FAILED)
        else:
            yield self._report(launch, task[1], FINISHED if command in (b"true", b"exit 0") else RUNNING)

    def _report(self, order: dict, task: bytes, state: int) -> None:
        uuid = hashlib.sha256(order[2] + bytes([state])).digest()[:16]
        health = {9: 1} if state == RUNNING else {}
        status = {1: {1: task}, 2: state, 11: uuid, 13: {4: {1: order[2].hex()}}}     # 13.4 is the container ID
        self._send("REPORT", {1: order[3], 2: task, 3: order[2], 4: state, 5: state, 6: uuid, 7: status} | health)

    def _send_volumes(self) -> None:
        self._send("VOLUMES", b"".join(message({1: volume}) for volume in self._volumes.values()))

    def hold_image(self, role: str, digest: str) -> None:
        self._images[role, digest] = message({1: {1: role, 2: digest, 3: 1024}})
        self._send("IMAGES_HELD", b"".join(self._images.values()) + message({2: "amd64"}))

    def _echo(self, sock: socket.socket) -> None:
        sock.settimeout(30)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self._server_context.wrap_socket(sock, server_side=True) if self._server_context else sock as client:
            data = b""
            while not ((request := parse(data)) and request.size):
                if not (part := client.recv(1 << 20)):
                    return
                data += part
            digest = hashlib.sha256(request.body).hexdigest()[:12]
            body = json.dumps({"relayed": " ".join(request.start), "headers": request.headers, "body": digest})
            client.sendall("HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
