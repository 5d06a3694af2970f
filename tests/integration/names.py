#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Agents answer DNS for services, as dig and the C library see it, also while masters die and clients misbehave."""
import contextlib
import json
import os
import pathlib
import re
import secrets
import signal
import socket
import socketserver
import struct
import subprocess
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run_on  # noqa: E402
from cluster import TOP, Cluster, request, wait_until  # noqa: E402
from enclosed import enclose  # noqa: E402

WHERE = TOP / "build" / "names-run" / secrets.token_hex(4)
FIRST, SECOND, DEAD, UPSTREAM = "127.64.0.53", "127.64.0.54", "127.65.0.1", "127.65.0.2"
OUTSIDE = "192.0.2.7"       # what the host's name server says of every name below "example"
LOOPED = []


def upstream_reply(message: bytes) -> bytes:
    question = message[12:message.index(0, 12) + 5]
    known = b"\7example\0" in question
    found = known and question.endswith(b"\0\1\0\1")
    record = struct.pack(">HHHIH", 0xc00c, 1, 1, 60, 4) + socket.inet_aton(OUTSIDE)
    return message[:2] + struct.pack(">5H", 0x8180 if known else 0x8183, 1, found, 0, 0) + question + record * found


def framed(message: bytes) -> bytes:
    return struct.pack(">H", len(message)) + message


def frame_read(file) -> bytes:
    return file.read(struct.unpack(">H", file.read(2))[0])


class ByUdp(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        message, own = self.request
        if b"\4loop" not in message:
            own.sendto(upstream_reply(message), self.client_address)
        elif not message[2] & 0x80:
            LOOPED.append(message)
            own.sendto(message, (FIRST, 53))


class ByTcp(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(framed(upstream_reply(frame_read(self.rfile))))


def query(name: str, number: int = 1) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", number, 0x100, 1, 0, 0, 0) + labels + b"\0\0\1\0\1"


def dig(*words: str, server: str = FIRST, says: str = "") -> tuple:
    """The status, and the data of the answers in sorted order."""
    text = subprocess.run(["dig", "-r", f"@{server}", "+tries=1", "+timeout=30", "+noall", "+comments", "+answer", *words],
                          capture_output=True, text=True, check=True).stdout
    check("malformed" not in text and "extra bytes" not in text and says in text, text)
    records = [line.split(None, 4)[4] for line in text.splitlines() if line and line[0] != ";"]
    return re.search(r"status: (\w+)", text)[1], sorted(records)


def until(what: str, condition):
    return wait_until(what, 60, condition, pause=0.2)


class Names:
    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.hosts = sorted(agent.host for agent in cluster.agents)

    def _put(self, name: str, **service) -> None:
        def taken() -> bool:
            status, _, body = request(self.cluster.leading().host, "PUT", f"/conclave/v1/services/{name}", json.dumps({"user": "root", **service}))
            check(status in (200, 503), f"{status} {body}")
            return status == 200
        until(f"the service {name}", taken)

    def only_healthy_copies_are_named(self) -> None:
        until("no such name", lambda: dig("web.conclave") == ("NXDOMAIN", []))
        self._put("web", command="echo $MESOS_AGENT_ENDPOINT $PORT0 $PORT1 $PORT2 >new$CONCLAVE_SLOT; mv new$CONCLAVE_SLOT copy$CONCLAVE_SLOT; sleep 600",
                  working_dir=str(WHERE), ports=["http", "admin", "53/udp"], deploy={"replicas": 2, "placement": {"max_replicas_per_node": 1}},
                  healthcheck={"test": "test -e well-$MESOS_AGENT_ENDPOINT-$PORT", "interval": "500ms", "start_period": "10m"})
        until("two copies", lambda: len(list(WHERE.glob("copy*"))) == 2)
        until("a name without records", lambda: dig("web.conclave") == ("NOERROR", []))
        copies = sorted(path.read_text().split() for path in WHERE.glob("copy*"))
        for count, copy in enumerate(copies, 1):
            (WHERE / f"well-{copy[0]}-{copy[1]}").touch()
            until(f"{count} addresses", lambda: dig("Web.conclave")[1] == self.hosts[:count])
        targets = [host.replace(".", "-") + ".web.conclave." for host in self.hosts]
        for port, name in enumerate(["_web._tcp.conclave", "_admin._tcp.web.conclave", "_web._udp.conclave"], 1):
            equal(dig(name, "SRV")[1], sorted(f"0 1 {copy[port]} {target}" for copy, target in zip(copies, targets)), name)
        equal(dig(targets[0], server=SECOND)[1], self.hosts[:1], "a target")

    def a_large_service_is_told_by_tcp_and_in_turns(self) -> None:
        self._put("many", command=["sleep", "600"], ports=["http"],
                  deploy={"replicas": 105, "resources": {"reservations": {"cpus": "0.01", "memory": "32M"}}})
        seen = set()

        def all_seen() -> bool:
            records = dig("_many._tcp.conclave", "SRV")[1], dig("_many._tcp.conclave", "SRV", server=SECOND)[1]
            seen.update(*records)
            return len(seen) == 105 and len(set(records[0])) == len(records[0]) == 100
        until("every copy in some answer", all_seen)
        until("removed", lambda: request(self.cluster.leading().host, "DELETE", "/conclave/v1/services/many")[0] in (200, 404))
        until("no such name", lambda: dig("many.conclave")[0] == "NXDOMAIN")

    def a_task_finds_services_and_other_names(self) -> None:
        done = self.cluster.conclave("run", "setpriv --reuid 65534 getent hosts web.conclave web www.example", timeout=90)
        equal(sorted(line.split()[0] for line in done.stdout.splitlines()), sorted(self.hosts * 2 + [OUTSIDE]), done.stderr)

    def other_names_are_forwarded_for_this_host_and_never_in_a_circle(self) -> None:
        for transport in "+notcp", "+tcp":
            until(transport, lambda: dig("wWw.example", transport) == ("NOERROR", [OUTSIDE]))
        equal(dig("loop.example")[0], "SERVFAIL", "a query that comes back")
        check(len(LOOPED) <= 3, f"it went round {len(LOOPED)} times")
        subprocess.run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"], check=True)
        equal(dig("-b", "192.0.2.1", "www.example")[0], "REFUSED", "for another host")

    def idle_and_hostile_clients_keep_nobody_out(self) -> None:
        with contextlib.ExitStack() as stack:
            for junk in [b"", b"\0", b"\0\0", b"\xff\xffx", framed(b"\1" * 40), framed(query("www.example"))] * 15:
                stack.enter_context(socket.create_connection((FIRST, 53), 30)).sendall(junk)
            client = stack.enter_context(socket.create_connection((FIRST, 53), 30))
            client.sendall(b"".join(framed(query("web.conclave", number)) for number in range(3)))
            replies = stack.enter_context(client.makefile("rb"))
            for number in range(3):
                equal(struct.unpack(">4H", frame_read(replies)[:8]), (number, 0x8580, 1, 2), "the reply to a query that was sent ahead")

    def an_agent_whose_address_is_taken_says_so_and_goes_on(self) -> None:
        third = self.cluster.agent(3)
        self.cluster.agents.append(third)
        third.start()
        self.cluster.ready(60)
        check("dns_off" in third.log.read_text(), "its log does not say it")

    def known_names_outlast_all_masters(self) -> None:
        for master in self.cluster.masters:
            master.kill()
            master.reap()
        for name in "new.conclave", "newer.conclave":       # each is held 4 s, so the last answer about web expires
            equal(dig("web.conclave"), ("NOERROR", self.hosts), "a known name")
            equal(dig(name)[0], "SERVFAIL", "a name that was never looked up")
        equal(dig("web.conclave", "+tcp", says="Stale Answer"), ("NOERROR", self.hosts), "an old answer")

    def a_query_is_held_until_there_is_a_leader(self) -> None:
        def held() -> bool:     # on a crowded machine an election may take longer than a query is held
            for master in self.cluster.masters:
                master.kill()
                master.reap()
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.settimeout(30)
                client.sendto(query(f"{secrets.token_hex(4)}.conclave"), (FIRST, 53))
                for master in self.cluster.masters:
                    master.start()
                return client.recv(512)[3] & 15 == 3
        until("NXDOMAIN for a query that was sent while no master ran", held)

    def an_agent_stops_with_queries_under_way(self) -> None:
        for master in self.cluster.masters:
            master.kill()
        with contextlib.ExitStack() as stack:
            stack.enter_context(socket.create_connection((FIRST, 53), 30)).sendall(framed(query("held.conclave")))
            flood = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            for number in range(3000):
                flood.sendto(query(f"n{number}." + ("conclave" if number % 2 else "loop")), (FIRST, 53))
            equal(dig("web.conclave", "+tcp")[1], self.hosts, "during a flood")
            self.cluster.agents[0].kill(signal.SIGTERM)
            equal(self.cluster.agents[0].reap(60), 0, "exit status")


def main() -> int:
    need_root("names", "port 53 in a network namespace")
    enclose()
    cluster = Cluster(WHERE, agents=2)
    first, second = cluster.agents
    first.arguments = ["prlimit", "--nofile=1024", *first.arguments, "--dns"]     # so it has room for 32 connections
    second.arguments += ["--dns", "--dns-listen", SECOND]
    (WHERE / "resolv.conf").write_text(f"nameserver {DEAD}\nnameserver {UPSTREAM}\n")
    subprocess.run(["mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf"], check=True)
    for server in socketserver.UDPServer((UPSTREAM, 53), ByUdp), socketserver.TCPServer((UPSTREAM, 53), ByTcp):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    return run_on(cluster, Names)


if __name__ == "__main__":
    sys.exit(main())
