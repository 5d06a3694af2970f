#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every route and call of every port, for every kind of caller, against the answers in expected.py.

Routes, calls and frames are read from the tables in the source, and ports from the kernel. So none can be forgotten."""
import base64
import collections
import getpass
import http.client
import json
import pathlib
import re
import socket
import ssl
import string
import struct
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import api_table  # noqa: E402
import expected  # noqa: E402
from certificates import Certificates  # noqa: E402
from claims import check, equal, run_on  # noqa: E402
from cluster import BINARY, HTTP, LINK, PEERS, TOP, Endpoint, connect, request, wait_until  # noqa: E402
from frames import LINK_FRAMES, Link, enum_of, hello  # noqa: E402
from framework import Framework  # noqa: E402
from images import empty_image  # noqa: E402
from scheduler_api import SCHEDULER  # noqa: E402
from secured import AGENT_HTTP, SecuredCluster, run_directory  # noqa: E402
from site_fixtures import certificate_make  # noqa: E402

ME, ZOOKEEPER, DNS = getpass.getuser(), 2181, 5353
FOREIGN = "foreign CA"
MARKS = (b"victim", base64.b64encode(b"victim"))
ENVIRONMENT = b"only-for-the-owner"


def rows(table: str, columns: int) -> list:
    return [(line.split(None, columns) + [""])[:columns + 1] for line in table.splitlines() if line and line[0] != "#"]


RULES = {name: {**dict.fromkeys(expected.STRANGERS, strangers), **dict(zip(expected.PRINCIPALS, others)), FOREIGN: "no handshake"}
         for name, strangers, *others in rows(expected.RULES, 6)}


def wanted_of(caller: str, rule: str, port: str, method: str, target: str) -> str:
    if caller not in expected.JOBS:
        return RULES[rule][caller]
    if rule == "public" or "agent" in port:
        return RULES[rule]["nobody"]
    for listed, pattern, *cells in rows(expected.JOB_RULES, 4):
        if listed == method and re.match(f"/conclave/v1/{pattern}", target):
            return cells[expected.JOBS.index(caller)]
    return "403"


def in_source(file: str, pattern: str) -> list:
    found = re.findall(pattern, (TOP / "src" / file).read_text())
    check(found, f"the table in {file} is not found")
    return found


def exchange(host: Endpoint, method: str, target: str, body: str, headers: dict) -> tuple:
    """(status, body); of an endless stream only the beginning."""
    connection = http.client.HTTPConnection(host)
    try:
        connection.sock = connect(host, 60)
        connection.request(method, target, body or None, {"Content-Type": "application/json", **host.headers, **headers})
        answer = connection.getresponse()
        return answer.status, answer.read(int(answer.readline())) if "SUBSCRIBE" in body and answer.status == 200 else answer.read()
    except (ssl.SSLError, ConnectionError):
        return "no handshake", b""
    finally:
        connection.close()


class Matrix:
    def __init__(self, c: SecuredCluster):
        self.c, self.leader, self.cells, self.failures = c, c.leading(), collections.Counter(), []
        self.callers = self._callers()
        c.must("agent", "drain", "a2")
        c.must("secret", "set", "victim-config", "--config", "--role", "private", stdin=ENVIRONMENT.decode())
        chain, key = certificate_make(c.where, "victim.example")
        c.must("site", "set-cert", "victim.example", "--role", "private", "--cert", str(chain), "--key", str(key), secret=self.callers["owner"][0])
        c.must("image", "push", "--role", "private", empty_image(c.where), "victim-image")
        c.must("run", "--name", "victim-web", "--role", "private", "--user", ME, "-e", f"KEY={ENVIRONMENT.decode()}", "--health-cmd", "true",
               "echo victim $PORT; sleep 900", secret=self.callers["owner"][0])
        c.cli(self.callers["owner"][0], "batch", "run", "--name", "victim-batch", "--role", "private", "--user", ME, "--lines", "-",
              "-e", f"KEY={ENVIRONMENT.decode()}", "echo $KEY; exit 3", stdin=ENVIRONMENT.decode(), status=1)
        self.callers = {**self._jobs(), **self.callers}
        idle = {"command": "true", "user": ME, "x-stack": "victim-stack", "x-stack-service": "idle", "deploy": {"replicas": 0}}
        status, _, text = request(c.at(self.leader, c.admin), "PUT", "/conclave/v1/services/victim-idle?role=private&source=victim-stack",
                                  json.dumps(idle), {"Content-Type": "application/json"})
        assert status == 200, text
        status, _, text = request(c.at(self.leader, *self.callers["owner"]), "POST", "/conclave/v1/deployments/submit",
                                  json.dumps({"services": [{"name": "victim-web"}]}), {"Content-Type": "application/json"})
        assert status == 200, text
        deployment = json.loads(text)["number"]
        self.owner = self._subscribe()
        running = self.owner.run("victim-task", "echo victim; sleep 900")
        self.agent_id = running["agent_id"]["value"]
        directory = next(c.agents[0].dir.glob("containers/*/*/tasks/victim-task/sandbox"))
        wait_until("the task's output", 30, (directory / "stdout").read_text)
        measured = c.at(c.agents[0], c.admin)
        wait_until("the service is measured", 60, lambda: b"victim-web" in request(measured, "GET", "/metrics")[2], 0.2)
        self.values = {"framework": self.owner.id, "user": ME, "id": '{"value": "none"}', "bytes": base64.b64encode(b"J" * 16).decode(),
                       "digits": "0" * 64, "deployment": deployment,
                       "sandbox": f"/frameworks/{self.owner.id}/executors/victim-task/runs/latest", "directory": directory,
                       "agent": self.agent_id,
                       "container": json.dumps(running["container_status"]["container_id"]),
                       "disk": '{"name": "disk", "type": "SCALAR", "scalar": {"value": 1}}',
                       "info": json.dumps({"id": {"value": self.owner.id}, "name": "victim", **self.owner.info})}

    def _callers(self) -> dict:
        """The secret and the TLS context of each. The owner comes last, because its calls may end its framework."""
        c = self.c
        expired, revoked = c.must("user", "add", "expired", "admin", "--expires", "1ms").strip(), c.user("revoked", "admin")
        c.must("user", "rm", "revoked")
        certificates = {"agent's certificate": c.agents[0].arguments, "other agent's certificate": c.agents[1].arguments,
                        FOREIGN: Certificates(BINARY, c.where / "foreign", c.cluster_id).master(1)}
        secrets = {"nobody": "", "wrong secret": revoked.replace("_revoked", "_admin"), "expired token": expired, "revoked principal": revoked,
                   "other framework": c.user("other", f"run shared as {ME}"), "viewer": c.user("viewer", "view"),
                   "operator": c.user("operator", "operate"), "admin": c.admin, "owner": c.user("owner", f"run shared as {ME}", f"run private as {ME}")}
        return {**{name: ("", c.tls_context(flags)) for name, flags in certificates.items()}, **{name: (one, c.context) for name, one in secrets.items()}}

    def _jobs(self) -> dict:
        """The credentials of jobs, as in _callers."""
        c, owner = self.c, self.callers["owner"][0]

        def start(identity: str, role: str, secret: str) -> tuple:
            number = c.must("batch", "run", "-d", "--identity", identity, "--role", role, "--user", ME, "sleep 900", secret=secret).strip()
            files = wait_until("the job's token", 60, lambda: list(c.agents[0].dir.glob(f"containers/*/*/tasks/batch-{number}.*/identity/token")))
            return number, files[0].read_text().strip()

        jobs = {"job": start("job", "private", owner), "submitting job": start("submit", "private", owner),
                "other role's job": start("submit", "shared", owner), "ended job": start("submit", "private", owner),
                "removed user's job": start("submit", "private", c.user("former", "admin"))}
        c.must("batch", "cancel", jobs["ended job"][0])
        c.must("user", "rm", "former")
        for master in c.masters:
            for name in "ended job", "removed user's job":
                endpoint = c.at(master, jobs[name][1])
                wait_until(f"the {name} is rejected", 60, lambda: request(endpoint, "GET", "/conclave/v1/whoami")[0] == 401)
        return {name: (token, c.context) for name, (_, token) in jobs.items()}

    def _subscribe(self, framework_id: str = "") -> Framework:
        return Framework(self.c.at(self.leader, *self.callers["owner"]), "victim", framework_id, role="shared", user=ME)

    def _cell(self, port: str, what: str, caller: str, got, wanted, detail: bytes = b"") -> None:
        self.cells[port] += 1
        if got != wanted:
            self.failures.append(f"{port}: {what} as {caller}: {got}, wanted {wanted} {detail[:120]}")

    def _row(self, port: str, node, rule: str, status: str, method: str, target: str, body: str, **headers) -> None:
        target, body = (string.Template(text).substitute(self.values) for text in (target, body))
        for caller, credentials in self.callers.items():
            got, text = exchange(self.c.at(node, *credentials), method, target, body, headers)
            sees = got == 200 and any(mark in text for mark in MARKS) and rule != "admin"
            leaked = ENVIRONMENT in text and caller not in ("owner", "admin")
            cell = wanted_of(caller, rule, port, method, target)
            wanted = {"ok": status, "sees": f"{status} with the owner's work"}.get(cell, cell)
            self._cell(port, f"{method} {target} {body[:45]}", caller, str(got) + " with the owner's work" * sees + " and environment" * leaked, wanted, text)

    def _routes(self, port: str, node, table: str, only: str = "/") -> list:
        """Returns the (method, path) that were asked."""
        asked = []
        for rule, status, method, targets, body in rows(table, 4):
            for target in targets.split(","):
                target = target if target[0] == "/" else f"/conclave/v1/{target}"
                if target.startswith(only):
                    self._row(port, node, rule, status.split("|")[-(port == "follower")], method, target, body)
                    asked.append((method, target.split("?")[0]))
        return asked

    def _calls(self, api: str, table: str):
        """Yields rule, status, type and the members of each call."""
        calls = [(rule, status, name, f'"type": "{name}"' + f', "{name.lower()}": {body}' * bool(body))
                 for rule, status, names, body in rows(table, 3) for name in names.split(",")]
        yield from calls
        equal(set(enum_of(f"mesos/v1/{api}.proto", "message Call {")) ^ {call[2] for call in calls}, set(), "calls without a row")

    @staticmethod
    def _covered(routes: list, asked: list) -> set:
        """The routes that the paths lead to. The two APIs with calls have tables of their own."""
        reached = (max((route for route in routes if f"{path}/".startswith(f"{route}/")), key=len, default="") for _, path in asked)
        return {*reached, "/api/v1", SCHEDULER}

    def no_process_has_a_port_that_is_not_in_the_matrix(self):
        listening = subprocess.run(["ss", "-Hlntup"], capture_output=True, text=True, check=True).stdout.splitlines()
        for node, ports in (self.leader, {HTTP, LINK, PEERS, ZOOKEEPER}), (self.c.agents[0], {AGENT_HTTP, DNS}):
            equal({int(line.split()[4].rsplit(":")[-1]) for line in listening if f"pid={node.pid}," in line}, ports, node.name)

    def every_route_of_a_master_has_a_row(self):
        asked = self._routes("leader", self.leader, expected.MASTER)
        self._routes("follower", next(one for one in self.c.masters if one is not self.leader), expected.MASTER, "/conclave/")
        table = dict(in_source("scheduler/api/routes.c", r'\{"(/[^"]*)",[^,]*,\s*\w+,\s*(\w+),'))
        equal(set(table) - self._covered(table, asked), set(), "routes without a row")
        changes = self._covered(table, [one for one in asked if one[0] != "GET"])
        equal({route for route, right in table.items() if right != "RIGHT_NONE"} - changes, set(), "changes without a row")
        missing = {f"{method} {pattern}" for method, pattern, _ in api_table.OPERATIONS
                   if not any(method == one and api_table.matches(pattern, path) for one, path in asked)}
        equal(missing, set(), "operations without a row")

    def every_route_of_an_agent_has_a_row(self):
        table = in_source("agent/api/api.c", r'\{"(/[^"]*)",')
        equal(set(table) - self._covered(table, self._routes("agent", self.c.agents[0], expected.AGENT)), set(), "routes without a row")

    def every_call_of_the_operator_api_has_a_row(self):
        for api, node, table in ("master", self.leader, expected.MASTER_CALLS), ("agent", self.c.agents[0], expected.AGENT_CALLS):
            for rule, status, _, members in self._calls(api, table):
                self._row(f"operator API of the {api}", node, rule, status, "POST", "/api/v1", f"{{{members}}}")

    def every_call_of_the_scheduler_api_has_a_row(self):
        for rule, status, name, members in self._calls("scheduler", expected.SCHEDULER_CALLS):
            self.owner = self._subscribe(self.owner.id)
            stream = {} if name == "SUBSCRIBE" else {"Mesos-Stream-Id": self.owner.stream_id}
            self._row("scheduler API", self.leader, rule, status, "POST", SCHEDULER, f'{{{members}, "framework_id": {{"value": "$framework"}}}}', **stream)

    def the_zookeeper_port_is_asked(self):
        def ask(payload: bytes) -> bytes:
            file.write(struct.pack(">i", len(payload)) + payload)
            file.flush()
            return file.read(struct.unpack(">i", file.read(4))[0])
        operations = {"create": 1, "delete": 2, "exists": 3, "getData": 4, "setData": 5, "setACL": 7, "getChildren": 8, "multi": 14}
        file = connect(f"{self.leader.host}:{ZOOKEEPER}", 60).makefile("rwb")
        ask(struct.pack(">iqiqi16x", 0, 0, 30000, 0, 16))
        for name, wanted in expected.ZOOKEEPER.items():
            error = ask(struct.pack(">iii6s?", 1, operations[name], 6, b"/mesos", False))[12:16]
            self._cell("ZooKeeper", name, "anybody", "refused" if any(error) else "answered", wanted)

    def the_name_server_is_asked(self):
        kinds = {"A": (0, 1), "SRV": (0, 33), "AXFR": (0, 252), "UPDATE": (5 << 11, 6)}
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.settimeout(60)
            for name, wanted in expected.DNS.items():
                flags, kind = kinds[name]
                asked = b"\x0b_victim-web\x04_tcp" if name == "SRV" else b"\x0avictim-web"
                sock.sendto(struct.pack(">6H", 1, flags, 1, 0, 0, 0) + asked + struct.pack(">10sHH", b"\x08conclave", kind, 1),
                            (self.c.agents[0].host, DNS))
                self._cell("DNS", name, "anybody", "answered" if any(sock.recv(4096)[6:8]) else "refused", wanted)

    def every_frame_is_sent_to_the_ports_of_peers_and_agents(self):
        # The tasks of the jobs are lost some time after their agent ends.
        self.callers = {name: one for name, one in self.callers.items() if "job" not in name}
        agent, host = self.c.agents[0], self.leader.host
        agent.kill()
        agent.reap()
        peer_frames = in_source("consensus/peers/peer_codec.h", r"PEER_FRAME_([A-Z]+) = ")
        for caller, (_, context) in self.callers.items():
            for name, number in LINK_FRAMES.items():
                link = Link(host, LINK, context).send(number, hello(agent, self.agent_id) if name == "HELLO" else b"")
                self._cell("agents' link", name, caller, link.answer("WELCOME", "REFUSED"), expected.on_link(name, caller))
            for number, name in enumerate(peer_frames, 1):
                self._cell("peer port", name, caller, Link(host, PEERS, context).send(number).answer(), expected.ON_PEER_PORT)
        equal(Link(host, PEERS, self.c.tls_context(self.leader.arguments)).send(1).answer(), "closed", "a master passes the handshake")

    def traefik_is_told_only_what_its_user_may_view(self):
        """The agents end first, because they would write firewall rules for a service with such labels."""
        for agent in self.c.agents:
            agent.kill()
        site = {"command": "true", "user": ME, "x-role": "private", "x-stack": "victim", "x-stack-service": "site", "networks": ["victim_default"],
                "labels": {"traefik.http.routers.site.rule": "Host(`victim.example`)"}, "deploy": {"replicas": 0}}
        got, text = exchange(self.c.at(self.leader, *self.callers["admin"]), "PUT", "/conclave/v1/services/victim-site", json.dumps(site), {})
        equal(got, 200, text)
        self._row("leader", self.leader, "own-list", "200", "GET", "/conclave/v1/traefik", "")

    def all_cells_hold(self):
        print(*self.failures, *(f"{count:5} cells: {port}" for port, count in self.cells.items()), sep="\n")
        print(f"{sum(self.cells.values())} cells, {len(self.failures)} failures")
        equal(len(self.failures), 0, "failures")


if __name__ == "__main__":
    cluster = SecuredCluster(run_directory(), agents=2, master_flags=("--zk-port", str(ZOOKEEPER)))
    cluster.hold_ca_key()
    for node in cluster.agents:
        node.arguments += ["--dns-listen", f"{node.host}:{DNS}"]
    sys.exit(run_on(cluster, Matrix))
