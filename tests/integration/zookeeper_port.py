#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The ZooKeeper port of three masters, asked by the client kazoo and by hand."""
import contextlib
import json
import logging
import os
import pathlib
import signal
import socket
import struct
import sys

from kazoo import exceptions
from kazoo.client import KazooClient

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from claims import check, equal, run_on
from cluster import TOP, Cluster, wait_until

PORT, PATH = 12181, "/prod/mesos"
GET_DATA, PING, SET_WATCHES, ADD_WATCH = 4, 11, 101, 106
DELETED, CHILDREN_CHANGED = 2, 4


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


class Raw:
    """A connection on which the test writes the frames itself."""

    def __init__(self, node, first: bytes = b""):
        self.sock = socket.create_connection((node.host, PORT), timeout=30)
        self.file = self.sock.makefile("rb")
        self.sock.sendall(first)

    def frame(self) -> bytes:
        return self.file.read(int.from_bytes(self.file.read(4), "big"))

    def connect(self, session: int = 0, timeout_ms: int = 40000) -> tuple:
        self.sock.sendall(sized(struct.pack(">iqiq", 0, 0, timeout_ms, session) + sized(bytes(16))))
        return struct.unpack(">4xiq20x", self.frame())

    def ask(self, operation: int, body: bytes = b"") -> tuple:
        """The error code, and the events that came before it."""
        self.sock.sendall(sized(struct.pack(">ii", 1, operation) + body))
        events = []
        while (frame := self.frame())[:4] == b"\xff" * 4:
            events.append((frame[19], frame[28:].decode()))
        return struct.unpack_from(">i", frame, 12)[0], events


@contextlib.contextmanager
def client(*nodes, **options):
    zk = KazooClient(",".join(f"{node.host}:{PORT}" for node in nodes), randomize_hosts=False, **options)
    zk.start(30)
    try:
        yield zk
    finally:
        zk.stop()


def leader_node(zk) -> tuple:
    (name,) = zk.get_children(PATH)
    data, stat = zk.get(f"{PATH}/{name}")
    equal(stat.dataLength, len(data), "dataLength")
    return f"{PATH}/{name}", json.loads(data)["address"]["ip"], stat.czxid


def raises(error, function, *arguments) -> None:
    with contextlib.suppress(error):
        function(*arguments)
        raise AssertionError(f"{function.__name__} did not raise {error.__name__}")


class Claims:
    def __init__(self, cluster: Cluster):
        self.cluster, self.masters = cluster, cluster.masters

    def _replace_leader(self):
        old = self.cluster.leading()
        old.kill()
        old.reap()
        wait_until("another leader", 30, lambda: self.cluster.leader() not in (None, old))

    def every_master_shows_the_same_node_with_the_leader(self):
        nodes = set()
        for master in self.masters:
            with client(master, auth_data=[("digest", "user:password")]) as zk:
                equal((zk.get_children("/"), zk.get_children("/prod", include_data=True)[0]), (["prod"], ["mesos"]), "ancestors")
                equal((zk.sync(PATH), zk.get_acls(PATH)[0][0].acl_list), (PATH, ["READ"]), "sync and ACL")
                nodes.add(leader_node(zk))
        equal([host for _, host, _ in nodes], [self.cluster.leading().host], "the leader")

    def writes_and_other_paths_get_errors_and_the_session_goes_on(self):
        with client(self.masters[0]) as zk:
            before = leader_node(zk)
            equal([zk.exists(path) for path in ("/pro", "/mesos", before[0][:-1], before[0] + "/x")], [None] * 4, "exists")
            raises(exceptions.NoNodeError, zk.get_children, "/marathon")
            raises(exceptions.NodeExistsError, zk.create, PATH)
            raises(exceptions.NotReadOnlyCallError, zk.create, "/marathon", bytes(900000))
            raises(exceptions.NotReadOnlyCallError, zk.set, before[0], b"{}")
            raises(exceptions.NotReadOnlyCallError, zk.delete, before[0])
            raises(exceptions.NotReadOnlyCallError, zk.transaction().commit)
            equal(leader_node(zk), before, "the node")

    def malformed_input_gets_an_error_or_ends_the_connection(self):
        equal(Raw(self.masters[0], b"ruok").file.read(), b"imok", "ruok")
        check(b"Conclave" in Raw(self.masters[0], b"mntr").file.read(), "other commands are explained")
        equal(Raw(self.masters[0], sized(b"short")).file.read(), b"", "a broken handshake")
        raw = Raw(self.masters[0])
        equal(raw.connect(77, 10**9), (40000, 77), "timeout and session")
        equal([raw.ask(ADD_WATCH)[0], raw.ask(GET_DATA, b"\x7f\0\0\0/")[0], raw.ask(PING)[0]], [-6, -5, 0], "codes")
        raw.sock.sendall(b"\xff" * 4)
        equal(raw.file.read(), b"", "a negative length")

    def a_client_that_never_reads_is_cut(self):
        raw = Raw(self.masters[0])
        raw.connect()
        raises(ConnectionError, raw.sock.sendall, sized(struct.pack(">ii", 1, PING)) * 5000000)

    def silent_connections_displace_no_client_and_are_closed(self):
        first = Raw(self.masters[0])
        first.connect()
        silent = [Raw(self.masters[0]) for _ in range(600)]
        equal((Raw(self.masters[0]).connect(5)[1], first.ask(PING)[0]), (5, 0), "a new and an old client")
        equal({raw.file.read() for raw in silent}, {b""}, "what the silent ones got")

    def watches_fire_once_and_are_restored_at_another_master(self):
        follower = next(node for node in self.masters if node is not self.cluster.leading())

        def restore(node_path: str, zxid: int) -> tuple:
            raw = Raw(follower)
            raw.connect(9)
            lists = b"\0\0\0\1" + sized(node_path.encode()) + bytes(4) + b"\0\0\0\1" + sized(PATH.encode())
            return raw, raw.ask(SET_WATCHES, struct.pack(">q", zxid) + lists)

        with client(follower) as zk:
            path, _, zxid = leader_node(zk)
            fired, events = [], [(DELETED, path), (CHILDREN_CHANGED, PATH)]
            zk.get(path, fired.append)
            zk.get_children(PATH, fired.append)
            early, answer = restore(path, zxid)
            equal(answer, (0, []), "nothing was missed")
            self.cluster.leading().kill(signal.SIGTERM)     # it hands over, so the follower is never long without a leader
            wait_until("both watches fire", 30, lambda: len(fired) == 2)
            equal([event.type for event in fired], ["DELETED", "CHILD"], "kazoo's events")
        equal([early.ask(PING), early.ask(PING), restore(path, zxid)[1]], [(0, events), (0, []), (0, events)], "events")
        wait_until("the old leader ends", 30, lambda: [node for node in self.masters if not node.alive()])[0].start()

    def a_client_follows_when_its_own_master_is_killed(self):
        with client(self.cluster.leading(), *self.masters) as zk:
            hosts = []
            zk.ChildrenWatch(PATH, lambda _: hosts.append(leader_node(zk)[1]))
            self._replace_leader()
            wait_until("the watch names the new leader", 30, lambda: hosts[-1] == self.cluster.leading().host)

    def a_master_without_a_leader_sends_its_clients_away(self):
        def session() -> tuple | None:
            """A master says that it leads a moment before it has announced that, and only then takes clients."""
            node = self.cluster.leading()
            with contextlib.suppress(ConnectionError, struct.error):
                raw = Raw(node)
                raw.connect()
                return node, raw
            return None

        last, raw = wait_until("the leader takes a client", 30, session)
        for node in set(self.masters) - {last}:
            node.kill()
        equal(raw.file.read(), b"", "an old connection")
        raises((ConnectionError, struct.error), lambda: Raw(last).connect())
        last.kill(signal.SIGTERM)
        equal(last.reap(30), 0, "exit status")

    def a_wrong_path_is_refused_at_the_start(self):
        for path in ("mesos", "/", "/mesos/", "/a//b", "/a/../b", "/a b"):
            done = self.cluster.conclave(*self.masters[0].arguments[1:], f"--zk-path={path}")
            equal((done.returncode, "--zk-path" in done.stderr), (64, True), path)


if __name__ == "__main__":
    logging.disable()       # kazoo logs every lost connection
    flags = (f"--zk-port={PORT}", f"--zk-path={PATH}")
    sys.exit(run_on(Cluster(TOP / "build" / "zookeeper-run" / os.urandom(3).hex(), agents=0, master_flags=flags), Claims))
