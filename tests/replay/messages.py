# SPDX-License-Identifier: Apache-2.0
"""HTTP messages, the scenarios that consist of them, and the operations of the API description."""
import dataclasses
import functools
import json
import re

from run_cli import TOP

PREFIX = "/conclave/v1"
PATHS = json.loads((TOP / "docs/reference/openapi.json").read_text())["paths"]
OPERATIONS = {f"{method.upper()} {path.removeprefix(PREFIX)}" for path in PATHS for method in PATHS[path]}
_PATTERNS = {path: re.compile(re.sub(r"\{\w+\}", "[^/]+", path)) for path in sorted(PATHS)}     # literals sort first


@dataclasses.dataclass
class Message:
    start: list[str]            # the words of the first line
    headers: dict[str, str]     # with lowercase names
    body: bytes
    size: int                   # on the wire, or 0 if the body is incomplete


def parse(data: bytes, has_body: bool = True) -> Message | None:
    """Returns the first message, or None if its header is incomplete. Raises ValueError if it is invalid."""
    head, separator, _ = data[:1 << 17].partition(b"\r\n\r\n")
    if not separator:
        return None
    first, *lines = head.decode("latin-1").split("\r\n")
    headers = {name.lower(): value.strip() for name, value in (line.split(":", 1) for line in lines)}
    start, offset = first.split(" ", 2), len(head) + 4
    if not has_body or headers.get("transfer-encoding") != "chunked":
        end = offset + (abs(int(headers.get("content-length", 0))) if has_body else 0)
        return Message(start, headers, data[offset:end], end if end <= len(data) else 0)
    chunks = []
    while (line_end := data.find(b"\r\n", offset)) >= 0:
        length = abs(int(data[offset:line_end], 16))
        offset = line_end + length + 4
        chunks.append(data[line_end + 2:offset - 2])
        if length == 0 and offset <= len(data):
            return Message(start, headers, b"".join(chunks), offset)
    return Message(start, headers, b"".join(chunks), 0)


@functools.cache
def _declared_path(path: str) -> str:
    matches = (declared.removeprefix(PREFIX) for declared, pattern in _PATTERNS.items() if pattern.fullmatch(path))
    return next(matches, "(undeclared)" if path.startswith(PREFIX) else "(other APIs)")


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str]
    body: bytes = b""
    transport: str = "tls"      # or "tcp", or "unix" for the admin socket
    time_ms: float = 0
    recorded_response: bytes = b""
    variant: str = ""           # in a sweep: how the request deviates from a valid one
    varied_path: str = ""       # in a sweep: the declared path that it was derived from

    @property
    def path(self) -> str:
        return self.varied_path or _declared_path(self.target.partition("?")[0])

    @property
    def is_read(self) -> bool:
        return self.method in ("GET", "HEAD", "OPTIONS")

    def encode(self) -> bytes:
        length = {} if self.is_read and not self.body else {"content-length": len(self.body)}
        lines = "".join(f"{name}: {value}\r\n" for name, value in (self.headers | length).items())
        return f"{self.method} {self.target} HTTP/1.1\r\n{lines}\r\n".encode("latin-1") + self.body


@dataclasses.dataclass
class Scenario:
    """Requests for one new cluster. If there is a setup, each request to the leader meets the state after the setup."""

    name: str
    requests: list[Request]
    setup: list[Request] = dataclasses.field(default_factory=list)
    tls: bool = True
    master_flags: tuple[str, ...] = ()
    hostnames: tuple[str, ...] = ("a1", "a2")
    on_follower: bool = False
