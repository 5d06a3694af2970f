# SPDX-License-Identifier: Apache-2.0
"""What an observer and a stranger can do on the network between the machines of a test."""

import contextlib
import itertools
import pathlib
import socket
import struct
import subprocess
import time

TUNNEL_PORT, VNI = 4789, 0x636E76
LAST = b"the end of the capture"


@contextlib.contextmanager
def capture(path: pathlib.Path, but: str):
    """Yields bytes that, after the block, have all frames of this network namespace but those of the host `but`."""
    frames = bytearray()
    words = f"tcpdump -i any -Z root --immediate-mode -U -s 9000 -B 32768 -w {path} not host {but}".split()
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as tcpdump:
        try:
            assert any("listening on" in line for line in tcpdump.stderr)
            yield frames
            with socket.socket(type=socket.SOCK_DGRAM) as marker:
                while LAST not in path.read_bytes():
                    assert tcpdump.poll() is None
                    marker.sendto(LAST, ("127.0.0.1", 9))
                    time.sleep(0.1)
        finally:
            tcpdump.terminate()
    frames += path.read_bytes()


def udp_packet(source: tuple, target: tuple, payload: bytes) -> bytes:
    addresses = socket.inet_aton(source[0]) + socket.inet_aton(target[0])
    head = struct.pack("!BBHIBBH", 0x45, 0, 28 + len(payload), 0, 64, socket.IPPROTO_UDP, 0) + addresses
    checksum = -sum(struct.unpack("!10H", head)) % 0xFFFF
    udp = struct.pack("!4H", source[1], target[1], 8 + len(payload), 0)
    return head[:10] + struct.pack("!H", checksum) + addresses + udp + payload


class Stranger:
    """Writes any source address into its packets. It lives in the network namespace in which it is made."""

    def __init__(self):
        self._raw = socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_RAW)

    def send_bare(self, packet: bytes, to: str) -> None:
        """Hands the packet to that machine as to a router."""
        self._raw.sendto(packet, (to, 0))

    def send_tunnelled(self, packet: bytes, posing_as: str, to: str) -> None:
        ethernet = b"".join(b"\x02\x63" + socket.inet_aton(host) for host in (to, posing_as)) + b"\x08\x00"
        vxlan = struct.pack("!II", 0x08000000, VNI << 8) + ethernet + packet
        self.send_bare(udp_packet((posing_as, 40000), (to, TUNNEL_PORT), vxlan), to)


def longest_pause(moments: list) -> float:
    return max(later - earlier for earlier, later in itertools.pairwise(sorted(moments)))
