# SPDX-License-Identifier: Apache-2.0
"""Frames of the agents' link and the masters' peer port, written by hand as an attacker would."""
import contextlib
import re
import ssl
import struct

from cluster import TOP, Endpoint, connect


def enum_of(proto: str, after: str) -> dict:
    """The names and numbers of the first enum that follows a text in a .proto file."""
    text = re.sub("//.*", "", (TOP / "proto" / proto).read_text())
    return {name: int(number) for name, number in re.findall(r"([A-Z_]+) = (\d+)", text.split(after, 1)[1].split("}")[0]) if name != "UNKNOWN"}


LINK_FRAMES = enum_of("conclave/link.proto", "enum FrameType")


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(fields: dict) -> bytes:
    """Protobuf from numbers, texts, bytes and further dictionaries."""
    packed = b""
    for number, value in fields.items():
        value = message(value) if isinstance(value, dict) else value.encode() if isinstance(value, str) else value
        packed += varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value
    return packed


def hello(agent, agent_id: str) -> bytes:
    """A Hello for the record of this agent."""
    uuid = bytes.fromhex((agent.dir / "meta" / "agent.uuid").read_text().strip().replace("-", ""))
    return message({1: uuid, 2: agent_id, 4: agent.name, 5: f"{agent.host}:5051", 6: {1: {1: "cpus", 2: 1000}}, 7: {1: agent.name}, 8: "0",
                    17: enum_of("conclave/link.proto", "enum Protocol")["CURRENT"]})


def crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc = crc >> 8 ^ CRC_TABLE[crc & 255 ^ byte]
    return crc ^ 0xffffffff


class Link:
    def __init__(self, host: str, port: int, context: ssl.SSLContext):
        self.sock = connect(Endpoint(f"{host}:{port}", context), 60)
        self.file = self.sock.makefile("rb")

    def send(self, number: int, payload: bytes = b"") -> "Link":
        head = b"CNLK" + struct.pack("<BBHI", 1, 0, number, len(payload))
        with contextlib.suppress(OSError):      # the answer says why
            self.sock.sendall(head + struct.pack("<I", crc32c(head + payload)) + payload)
        return self

    def answer(self, *names: str) -> str:
        """Which of these frames comes first, or "closed", or "no handshake" after an alert of TLS."""
        try:
            while head := self.file.read(16):
                number, length = struct.unpack("<HI", head[6:12])
                self.payload = self.file.read(length)
                for name in names:
                    if LINK_FRAMES[name] == number:
                        return name
        except (ssl.SSLError, ConnectionError) as error:
            if "alert" in str(error).lower():
                return "no handshake"
        return "closed"
