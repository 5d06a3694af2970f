# SPDX-License-Identifier: Apache-2.0
"""Kills the leader at each step of a deployment.

Steps follow each other within milliseconds, too fast for a reader of the log. So the masters talk through this relay.
It kills the sender of each new step, and then delivers the step. The next leader has to commit it and carry it out."""
import base64
import contextlib
import re
import socket
import threading

from cluster import PEERS
from world import NET, World, shell

# The head of a Command (log.proto): two times and a request id, which tell it from all others, and the tag of its body.
_NUMBER = rb"[\x80-\xff]*[\x00-\x7f]"
_ACCEPT, _SERVICE_STEP = b"\x8a\x01", b"\xc2\x02"
_HEAD = re.compile(rb"\x08%s\x10[\x80-\xff]{5}[\x00-\x7f]\x20%s(%s|%s)" % (_NUMBER, _NUMBER, _ACCEPT, _SERVICE_STEP))
_STEP_NAME = re.compile(rb"\x1a.\n(.)([a-z_]+)", re.DOTALL)


def steps_in_log(world: World) -> list:
    """(term, index, name) of each step."""
    steps, first, last = [], 1, world.get("status")["commit"]
    while first <= last:
        for entry in world.get(f"log?from={first}&count=100")["entries"]:
            data, first = base64.b64decode(entry["data"]), entry["index"] + 1
            for head in _HEAD.finditer(data):
                step = head[1] == _SERVICE_STEP and _STEP_NAME.search(data, head.end())
                steps.append((entry["term"], entry["index"], step[2][:ord(step[1])].decode() if step else "launch"))
    return steps


def _thread(function, *arguments) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


class StepKiller:
    """It must be made before the masters start."""

    def __init__(self, world: World):
        self.world, self.kills = world, 0
        self._seen, self._lock = set(), threading.Lock()
        fronts = [f"{NET}.{101 + number}" for number in range(len(world.masters))]
        for master, front in zip(world.masters, fronts):
            master.arguments[master.arguments.index("--peers") + 1] = ",".join(f"{number}={one}" for number, one in enumerate(fronts, 1))
            master.arguments += ["--listen", master.host, "--advertise", master.host]
            shell(f"ip address add {front}/24 dev hub")
            _thread(self._accept, socket.create_server((front, PEERS)), master)

    def _accept(self, listener: socket.socket, master) -> None:
        while True:
            near, (host, _) = listener.accept()
            try:
                far = socket.create_connection((master.host, PEERS))
            except OSError:
                near.close()
                continue
            _thread(self._carry, near, far, next(one for one in self.world.masters if one.host == host))
            _thread(self._carry, far, near, master)

    def _carry(self, source: socket.socket, sink: socket.socket, sender) -> None:
        with self._lock:
            process, recent = sender.process, b""
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                recent = recent[-40:] + data
                self._look(recent, sender, process)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def _look(self, data: bytes, sender, process) -> None:
        with self._lock:
            new = {head[0] for head in _HEAD.finditer(data)} - self._seen
            self._seen |= new
            if new and process.poll() is None:
                process.kill()
                process.wait()
                self.kills += 1
                sender.start()
