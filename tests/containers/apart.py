# SPDX-License-Identifier: Apache-2.0
"""What the pytest files of this directory share: a network and mounts of their own, and a cluster in them."""

import contextlib
import pathlib
import socket
import socketserver
import struct
import threading

from cluster import Cluster
from executor_rig import Executors
from marks import needs_root as needs_root
from rig import PATIENCE, WHERE
from testbed.isolation import isolate


def enter(name: str) -> None:
    """Moves this process into new namespaces, where WHERE is an empty directory."""
    isolate(name)


@contextlib.contextmanager
def one_agent(name: str, *flags: str, work: pathlib.Path | None = None):
    """Yields the tasks of a master and an agent that has these flags, and perhaps this work directory."""
    cluster = Cluster(WHERE / name, masters=1, agents=1, resources="cpus:64;mem:32768;disk:8192;ports:[31000-31999]")
    agent = cluster.agents[0]
    agent.dir = work or agent.dir
    agent.arguments[agent.arguments.index("--work-dir") + 1] = str(agent.dir)
    agent.arguments += flags
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        yield Executors(cluster)
    finally:
        print(cluster.tails())
        cluster.stop()


@contextlib.contextmanager
def name_server(host: str, address: str):
    """A name server that gives `address` for every name that ends in .example, and knows no other name."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            message, own = self.request
            question = message[12 : message.index(0, 12) + 5]
            known = b"\7example\0" in question
            found = known and question.endswith(b"\0\1\0\1")
            head = message[:2] + struct.pack(">5H", 0x8180 if known else 0x8183, 1, found, 0, 0)
            record = struct.pack(">HHHIH", 0xC00C, 1, 1, 60, 4) + socket.inet_aton(address)
            own.sendto(head + question + record * found, self.client_address)

    with socketserver.UDPServer((host, 53), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield
        server.shutdown()
