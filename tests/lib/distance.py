# SPDX-License-Identifier: Apache-2.0
"""Distance and loss between hosts, for kernels without netem. Needs root, and network namespaces of the caller's own.

A host routes its packets for some addresses into a TUN device. A thread of the caller drops a share of them, holds the
others back, and gives them to the device of the host that has their destination. So TCP itself meets the delay and
the loss, in its handshakes too. Other addresses, such as those of clients, keep their routes.

    distance = Distance()
    distance.attach("10.9.0.1", ["10.9.0.2"], namespace="/run/netns/a")
    distance.attach("10.9.0.2", ["10.9.0.1"], namespace="/run/netns/b")
    distance.set(round_trip_ms=160, loss=0.01)

Hosts that share one namespace, on addresses of its loopback device, are attached without `namespace`.
"""
import concurrent.futures
import ctypes
import fcntl
import heapq
import itertools
import os
import random
import select
import socket
import struct
import subprocess
import threading
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI, CLONE_NEWNET = 0x400454CA, 0x0001, 0x1000, 0x40000000
_numbers = itertools.count(1000)        # of devices and of their routing tables


def _ip(*lines: str, check: bool = True) -> None:
    subprocess.run(["ip", "-force", "-batch", "-"], input="\n".join(lines), text=True, check=check,
                   stderr=None if check else subprocess.DEVNULL)


def _device(address: str, others: list[str], namespace: str) -> int:
    """Runs on a thread of its own, because it takes that thread into the namespace."""
    if namespace:
        with open(namespace, "rb") as file:
            if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter {namespace}")
    number = next(_numbers)
    name, fd = f"far{number}", os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    for key, value in (f"{name}/accept_local", 1), (f"{name}/rp_filter", 0), ("all/rp_filter", 0):
        with open(f"/proc/sys/net/ipv4/conf/{key}", "w", encoding="ascii") as setting:
            setting.write(str(value))
    # Our rules must come before the table of local addresses. "iif lo" selects the packets that this host sends.
    _ip("rule add pref 100 lookup local", "rule del pref 0", check=False)
    _ip(f"link set {name} txqueuelen 5000 up", f"route add default dev {name} table {number}",
        *(f"rule add pref 10 iif lo from {address} to {other} lookup {number}" for other in others))
    return fd


class Distance:
    def __init__(self, seed: int | None = None):
        self._random = random.Random(seed)
        self._devices: dict[bytes, int] = {}
        self._links: dict[frozenset[bytes], tuple[float, float]] = {}
        self._usual = (0.0, 0.0)
        self._closing = False
        self.passed = self.lost = 0
        self._thread = threading.Thread(target=self._forward, daemon=True)
        self._thread.start()

    def attach(self, address: str, others: list[str], namespace: str = "") -> None:
        """Packets from `address` to `others` pass here. The host must have that IPv4 address already."""
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            fd = thread.submit(_device, address, others, namespace).result()
        self._devices = {**self._devices, socket.inet_aton(address): fd}

    def set(self, round_trip_ms: float, loss: float = 0, between: tuple[str, str] | None = None) -> None:
        """Sets one link, or all of them. `loss` is the share of the packets that is dropped, in each direction."""
        link = (round_trip_ms / 2000, loss)
        if between:
            self._links[frozenset(map(socket.inet_aton, between))] = link
        else:
            self._usual, self._links = link, {}

    def close(self) -> None:
        """The devices go, and the hosts have their former routes again."""
        self._closing = True
        self._thread.join()
        for fd in self._devices.values():
            os.close(fd)

    def _forward(self) -> None:
        waiting: list[tuple[float, int, bytes]] = []
        while not self._closing:
            pause = min(0.05, max(0.0, waiting[0][0] - time.monotonic())) if waiting else 0.05
            for fd in select.select(list(self._devices.values()), [], [], pause)[0]:
                packet = os.read(fd, 65536)
                if packet[0] >> 4 != 4 or packet[16:20] not in self._devices:
                    continue
                delay, loss = self._links.get(frozenset((packet[12:16], packet[16:20])), self._usual)
                if self._random.random() < loss:
                    self.lost += 1
                    continue
                self.passed += 1
                heapq.heappush(waiting, (time.monotonic() + delay, self.passed, packet))
            while waiting and waiting[0][0] <= time.monotonic():
                packet = heapq.heappop(waiting)[2]
                os.write(self._devices[packet[16:20]], packet)
