# SPDX-License-Identifier: Apache-2.0
"""The price of TLS and of access control: the CPU time of all three masters for one command, with 1,000 in flight.

Three clusters take turns. Reports come over agents' links, as in the commit bench. Calls are ACKNOWLEDGEs on 1,000 HTTP connections, each
with its credentials. The client encrypts before and decrypts after the measurement, so it is equally fast for all clusters.

TLS costs calls more than reports: each call and each answer is a TLS record of its own, while reports share records. Single rounds differ
by up to half, so the figures are medians."""
import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import resource
import shutil
import ssl
import statistics
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import HTTP, LINK, Cluster, Endpoint, connect  # noqa: E402
from figures import talk  # noqa: E402
from framework import Framework  # noqa: E402
from machine import CannotMeasure, Meter, cpu_seconds  # noqa: E402
from scheduler_api import SCHEDULER  # noqa: E402
from secured import SecuredCluster, basic, stream_open  # noqa: E402

IN_FLIGHT, WAVES, REPORTS = 1000, 40, 50_000
STREAMS, STREAMS_AT_A_FOLLOWER = 5000, 200
AGAINST = {"plain": "plain", "tls": "plain", "access": "tls"}
FLAGS = ("--election-ms", "3000", "--agent-timeout-ms", "86400000", "--snapshot-mb", "16384")
FACTS = {"peer": "conclave", "timers": "50/3000"}


def open_many(count: int, opener, host: Endpoint) -> list:
    """Opens several at a time, or the first connections would be idle for too long on a loaded machine."""
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        return list(pool.map(opener, [host] * count))


class Connection:
    """A connection whose TLS is computed apart from its socket."""

    def __init__(self, host: Endpoint):
        self.sock, self.incoming, self.outgoing = connect(str(host), 60), ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = host.context and host.context.wrap_bio(self.incoming, self.outgoing)
        while self.tls:
            try:
                self.tls.do_handshake()
                self.sock.sendall(self.outgoing.read())
                break
            except ssl.SSLWantReadError:
                self.sock.sendall(self.outgoing.read())
                self.receive()

    def encrypt(self, data: bytes) -> bytes:
        (self.tls or self.outgoing).write(data)
        return self.outgoing.read()

    def receive(self) -> None:
        if not self.incoming.write(self.sock.recv(16384)):
            raise CannotMeasure("a connection was cut")

    def accepted(self) -> int:
        count = 0
        while self.incoming.pending:
            count += (self.tls or self.incoming).read().count(b"HTTP/1.1 202")
        return count


class Subject:
    def __init__(self, name: str, where: str, stack: contextlib.ExitStack):
        directory = pathlib.Path(where, f"{name}-{os.getpid()}")
        self.cluster = (Cluster if name == "plain" else SecuredCluster)(directory, agents=0, master_flags=FLAGS, patient=False)
        stack.callback(shutil.rmtree, directory)
        stack.callback(self.cluster.stop)
        self.cluster.start()
        (SecuredCluster if name == "access" else Cluster).ready(self.cluster)
        self.secret = self.cluster.user("bench", "view", "run * as root,nobody,bench") if name == "access" else ""
        self.pids = [master.pid for master in self.cluster.masters]

    def at(self, master) -> Endpoint:
        return Endpoint(master.host, getattr(self.cluster, "context", None), self.secret and basic("bench", self.secret))

    def report(self) -> float:
        host, certificates = self.cluster.leading().host, self.cluster.certificates
        words = f"--http {host}:{HTTP} --link {host}:{LINK} --connections 10 --depth {IN_FLIGHT // 10} --seconds 10 --tasks {REPORTS}"
        done = subprocess.run([os.environ["CONCLAVE_COMMIT_LOAD"], *words.split(), "--pids", ",".join(map(str, self.pids)),
                               *(certificates.agent() if certificates else [])],
                              env={**os.environ, "CONCLAVE_TOKEN": self.secret}, stdout=subprocess.PIPE, check=True, timeout=600)
        figures = json.loads(done.stdout)
        return sum(figures["cpu_us"]) / figures["transitions"]

    def call(self) -> float:
        host = self.at(self.cluster.leading())
        with Framework(host) as framework:
            body = json.dumps({"type": "ACKNOWLEDGE", "framework_id": {"value": framework.id}, "acknowledge": {
                "agent_id": {"value": "a"}, "task_id": {"value": "t"}, "uuid": base64.b64encode(b"J" * 16).decode()}})
            fields = {"Host": host, "Content-Type": "application/json", "Content-Length": len(body), "Mesos-Stream-Id": framework.stream_id, **host.headers}
            text = "\r\n".join([f"POST {SCHEDULER} HTTP/1.1", *(f"{key}: {value}" for key, value in fields.items()), "", body]).encode()
            connections = open_many(IN_FLIGHT, Connection, host)
            waves = [[one.encrypt(text) for one in connections] for _ in range(WAVES)]
            before = cpu_seconds(self.pids)
            for number, wave in enumerate(waves):
                for one, data in zip(connections, wave):
                    if number:
                        one.receive()
                    one.sock.sendall(data)
            for one in connections:
                one.receive()
            used = cpu_seconds(self.pids) - before
            if sum(one.accepted() for one in connections) != IN_FLIGHT * WAVES:
                raise CannotMeasure("not all calls were accepted")
            return used * 1e6 / (IN_FLIGHT * WAVES)

    def resident_kb(self) -> float:
        return sum(int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in self.pids) * resource.getpagesize() / 1000

    def stream_kb(self) -> float:
        """Frameworks subscribe at the leader, and followers serve events. The figure includes the frameworks' records at all masters."""
        leader, before = self.cluster.leading(), self.resident_kb()
        streams = [stream_open(self.at(master), "/conclave/v1/events?type=job")
                   for master in self.cluster.masters if master is not leader for _ in range(STREAMS_AT_A_FOLLOWER)]
        streams += open_many(STREAMS - len(streams), Framework, self.at(leader))
        if self.cluster.status()["frameworks"] != STREAMS - 2 * STREAMS_AT_A_FOLLOWER:
            raise CannotMeasure("some streams have ended")
        return (self.resident_kb() - before) / STREAMS


def run(options, printer) -> int:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        subjects = {name: Subject(name, options.dir, stack) for name in AGAINST}
        for load in "call", "report":
            values, meter = {name: [] for name in subjects}, Meter([pid for one in subjects.values() for pid in one.pids])
            for turn in range(options.rounds or 7):
                for name, subject in subjects.items():
                    values[name].append(getattr(subject, load)())
                talk(f"{load}, round {turn + 1}: " + ", ".join(f"{name} {series[-1]:.1f} us" for name, series in values.items()))
            for name, base in AGAINST.items():
                ratio = statistics.median(a / b for a, b in zip(values[name], values[base]))
                printer.figure(f"{load}_cpu_us_{name}", "us", values[name], ratio=ratio, against=base, other_cpu=meter.stop(), **FACTS)
    for name in "plain", "access":
        with contextlib.ExitStack() as stack:
            printer.figure(f"idle_stream_kb_{name}", "KB", [Subject(name, options.dir, stack).stream_kb()], streams=STREAMS, **FACTS)
    return 0
