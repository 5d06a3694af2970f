# SPDX-License-Identifier: Apache-2.0
"""Clients on a real agent's host, and servers that stand in for the copies on emulated agents. They change routes and
the firewall, so they are only for the namespace of an experiment."""

import contextlib
import json
import socket
import subprocess

from rig import Failed

FLOWS, ANSWERED, UNANSWERED = 200, 100, 40
OPEN_PORT, WALLED_PORT = 9000, 9001
CLIENT = ("127.0.0.1", 0)
IP_PKTINFO = 8
PATIENCE_S = 30
WALL = f"""table ip wall {{
    set seen {{ type inet_service . ipv4_addr; flags dynamic; }}
    chain in {{ type filter hook input priority 0; tcp dport {WALLED_PORT} add @seen {{ tcp sport . ip daddr }} drop; }}
}}"""


def _run(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def everything_is_local() -> None:
    """A server of this process then answers at the address of every copy."""
    _run("ip", "route", "add", "local", "default", "dev", "lo")


def list_fill(address: str) -> None:
    """Begins more UDP flows than the agent's table lists."""
    with socket.socket(type=socket.SOCK_DGRAM) as crowd:
        crowd.bind(CLIENT)
        for port in range(10_000, 15_000):
            crowd.sendto(b"", (address, port))


class Clients(contextlib.ExitStack):
    """Reach both copies behind a virtual address: by UDP, by open connections, and by SYNs that get no answer."""

    def __init__(self, address: str):
        super().__init__()
        self._datagrams = self._socket(socket.SOCK_DGRAM, ("", OPEN_PORT))
        self._datagrams.setsockopt(socket.IPPROTO_IP, IP_PKTINFO, 1)
        self._flows = [self._socket(socket.SOCK_DGRAM, CLIENT) for _ in range(FLOWS)]
        for flow in self._flows:
            flow.connect((address, OPEN_PORT))
        self._flows_first = [self._copy_of(flow) for flow in self._flows]
        server, self._walled = self._listener(OPEN_PORT), self._listener(WALLED_PORT)
        self._open = []
        for _ in range(ANSWERED):
            client = self._socket(socket.SOCK_STREAM, CLIENT)
            client.connect((address, OPEN_PORT))
            self._open.append((client, self.enter_context(server.accept()[0])))
        _run("nft", WALL)
        for _ in range(UNANSWERED):
            client = self._socket(socket.SOCK_STREAM, CLIENT)
            client.setblocking(False)
            client.connect_ex((address, WALLED_PORT))
        seen = json.loads(_run("nft", "-j", "list set ip wall seen"))["nftables"][-1]["set"]["elem"]
        self._syns_first = dict(one["concat"] for one in seen)

    def _socket(self, kind: int, at: tuple[str, int]) -> socket.socket:
        made = self.enter_context(socket.socket(type=kind))
        made.settimeout(PATIENCE_S)
        made.bind(at)
        return made

    def _listener(self, port: int) -> socket.socket:
        made = self.enter_context(socket.create_server(("", port)))
        made.settimeout(PATIENCE_S)
        return made

    def _copy_of(self, flow: socket.socket) -> str:
        flow.send(b"?")
        return socket.inet_ntoa(self._datagrams.recvmsg(1, 64)[1][0][2][8:12])

    def moved(self) -> tuple[int, int]:
        """Once a copy has gone: how many UDP flows and unanswered connections have moved to the other. It fails if one
        has not, or if an open connection has moved."""
        _run("nft", "delete table ip wall")
        flows = [self._copy_of(flow) for flow in self._flows]
        accepted = [self.enter_context(self._walled.accept()[0]) for _ in range(UNANSWERED)]
        syns = {one.getpeername()[1]: one.getsockname()[0] for one in accepted}
        if len(copies := {*flows, *syns.values()}) != 1:
            raise Failed(f"clients still reach both of {sorted(copies)}")
        for client, served in self._open:
            served.settimeout(PATIENCE_S)
            try:
                client.send(b"?")
                served.recv(1)
            except OSError as error:
                raise Failed(f"an open connection was cut: {error}") from error
        return (
            sum(first not in copies for first in self._flows_first),
            sum(self._syns_first[port] not in copies for port in syns),
        )
