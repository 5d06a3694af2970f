# SPDX-License-Identifier: Apache-2.0
"""Mock agents that pretend to run tasks and to hold any number of replicas, so that a test needs no DRBD."""

import contextlib
import os
import socket
import threading
from typing import Any

from cluster import LINK
from mock_agent import (
    ASK_ALONE,
    ASK_CURRENT,
    CAPABILITY,
    COMPLETE,
    CONNECTED,
    INCONSISTENT,
    LINK_FRAMES,
    OPEN,
    PRIMARY,
    PROTOCOL,
    SYNCING,
    UP_TO_DATE,
    Link,
    fields_of,
    healthy_evidence,
    message,
    pairs_of,
    uuid_of,
)

ASK_CONVERTED, FILLING, REMOVES, VOLUME_KEPT = 4, 1, 1, 2
NAME, SIZE, STAGE, VIEW_PRIMARY, VIEW_SECONDARY, CURRENT = 2, 7, 8, 9, 10, 11  # fields of ReplicaView
RUNNING, KILLED = 1, 4
ABILITIES = ("KEEPS_VOLUMES", "PINS_IMAGES", "RUNS_STACKS", "CONFINES", "JOINS_NETWORKS", "ANY_STOP_SIGNAL")
Fields = dict[int, Any]


class ReplicaAgent:
    """Change its attributes with ReplicaAgents.set()."""

    def __init__(self, fleet: "ReplicaAgents", number: int, master: str) -> None:
        self.name, self.uuid, self._fleet = f"a{number}", uuid_of(number), fleet
        self.room = 2 << 30
        self.local_bytes = 0  # the size of each local volume
        self.is_up = self.syncs = self.resizes = True
        self.is_old = False  # It reports what version 0.4.0 does.
        self.converted: int | None = None  # None: a conversion ends immediately.
        self.broken: tuple[str, ...] = ()  # These replicas have lost their disks.
        self.views: dict[str, bytes] = {}
        self._sizes: dict[str, int] = {}
        self._local: dict[str, Fields] = {}
        self._waiting: dict[bytes, tuple[Fields, list[str]]] = {}
        self._sent = b""
        host = f"{master.rpartition('.')[0]}.{20 + number}"
        resources = message({1: {1: "cpus", 2: 8000}}) + message({1: {1: "mem", 2: 8000000}})
        hello = {1: self.uuid, 4: self.name, 5: f"{host}:5051", 6: resources, 7: {1: self.name}, 8: "0", 15: "full"}
        hello |= {11: bytes(16), 17: PROTOCOL, 19: sum(CAPABILITY[name] for name in ABILITIES)}
        self._link = Link(master, LINK, None).send(LINK_FRAMES["HELLO"], message(hello))
        assert self._link.answer("WELCOME", "REFUSED") == "WELCOME", self._link.payload
        self._link.send(LINK_FRAMES["NETWORKS_HELD"], b"\x0d" + socket.inet_aton(host)[::-1] + message({2: 0}))
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self._link.sock.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._link.file.close()
        self._link.sock.close()
        self._fleet.set(self, is_up=False)

    def _replica(self, name: str) -> Fields:
        view = fields_of(self.views[name])
        is_primary = view[VIEW_PRIMARY] == self.uuid
        other = view.get(VIEW_SECONDARY if is_primary else VIEW_PRIMARY)
        peer = next((one for one in self._fleet.agents if one.uuid == other), None)
        connected = bool(peer and peer.is_up and name in peer.views and name not in peer.broken)
        synced = connected and bool(view[CURRENT] or (peer if is_primary and peer else self).syncs)
        flags, ask = COMPLETE | CONNECTED * connected | SYNCING * (connected and not synced), 0
        if is_primary and view[STAGE] == FILLING:
            flags, ask = flags | PRIMARY, ASK_CONVERTED * (self.converted is None)
        elif is_primary:
            flags |= PRIMARY | OPEN
            ask = (ASK_CURRENT if synced else ASK_ALONE) * (synced != view[CURRENT])
        if self.resizes or name not in self._sizes:
            self._sizes[name] = view[SIZE]
        size = self._sizes[name]
        report = {1: self.views[name], 2: ask, 3: UP_TO_DATE, 4: UP_TO_DATE if synced else INCONSISTENT, 5: flags}
        report |= {6: 30900, 7: bytes(16), 8: 0, 9: self.local_bytes, 10: 0, 11: 0, 12: "", 13: healthy_evidence()}
        if name in self.broken:
            return report | {2: 0, 3: 1, 5: 0, 12: "I/O error"}
        if not self.is_old:
            report |= {13: report[13] + message({930: size, 931: size}), 930: size, 931: self.converted or 0}
        return report

    def publish(self) -> None:
        """Reports what has changed, and starts the tasks whose volumes are ready."""
        ready = {name for name, view in self.views.items() if fields_of(view)[STAGE] != FILLING}
        packed = message({540: CAPABILITY["REPLICATES"], 542: self.room})
        for name in self._local.keys() - ready:
            packed += message({1: self._local[name] | {7: self.local_bytes}})
        packed += b"".join(message({541: self._replica(name)}) for name in self.views)
        if packed != self._sent:
            self._link.send(LINK_FRAMES["VOLUMES"], packed)
            self._sent = packed
        for task, (launch, needed) in list(self._waiting.items()):
            if ready.issuperset(needed):
                self._report(launch, task, RUNNING)

    def _report(self, order: Fields, task: bytes, state: int) -> None:
        self._waiting.pop(task, None)
        uuid = os.urandom(16)
        report = {1: order[3], 2: task, 3: order[2], 4: state, 5: state, 6: uuid, 7: {1: {1: task}, 2: state, 11: uuid}}
        self._link.send(LINK_FRAMES["REPORT"], message(report))

    def _handle(self, frame: str, payload: bytes) -> None:
        fields = fields_of(payload)
        if frame == "PING":
            self._link.send(LINK_FRAMES["PONG"], message({1: fields[1]}))
        elif frame == "TASK_LIST_WANTED":
            self._link.send(LINK_FRAMES["TASK_LIST"])
        elif frame == "KILL":
            self._report(fields, fields[4], KILLED)
        elif frame == "LAUNCH":
            uses = [fields_of(value) for number, value in pairs_of(payload) if number == 21]
            for use in uses:
                self._local[use[1].decode()] = {1: "*", 2: use[1], 3: VOLUME_KEPT, 4: use[2], 5: use[3]}
            self._waiting[fields_of(fields[6])[1]] = fields, [use[1].decode() for use in uses if use.get(540)]
        else:
            for order in (fields_of(value) for number, value in pairs_of(payload) if number == 540):
                name = fields_of(order[1])[NAME].decode()
                self.views[name] = order[1]
                if order[2] & REMOVES:
                    del self.views[name]

    def _serve(self) -> None:
        while (frame := self._link.answer("PING", "TASK_LIST_WANTED", "KILL", "LAUNCH", "VOLUME_ORDERS")) != "closed":
            with self._fleet.lock:
                self._handle(frame, self._link.payload)
                self._fleet.set()


class ReplicaAgents:
    """The agents a1, a2 and so on."""

    def __init__(self, master: str, count: int) -> None:
        self.lock = threading.RLock()
        self.agents: list[ReplicaAgent] = []
        for number in range(1, count + 1):
            self.agents.append(ReplicaAgent(self, number, master))
        self.set()

    def __getitem__(self, name: str) -> ReplicaAgent:
        return next(agent for agent in self.agents if agent.name == name)

    def set(self, *agents: ReplicaAgent, **attributes: object) -> None:
        """Changes these agents, or else all, and lets every agent report the result."""
        with self.lock:
            for agent in agents or self.agents:
                vars(agent).update(attributes)
            for agent in self.agents:
                if agent.is_up:
                    agent.publish()

    def close(self) -> None:
        for agent in self.agents:
            agent.stop()
