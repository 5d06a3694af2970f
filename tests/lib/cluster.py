# SPDX-License-Identifier: Apache-2.0
"""A cluster of real processes on loopback, for tests: masters, agents, their directories, and what they answer over HTTP.

Every address is of 127.0.0.0/8 and derived from our process id, every directory below the one that the caller names, and only
processes started here (and the shims of agents started here, known by our directory) are ever signalled."""
import fnmatch
import http.client
import json
import os
import pathlib
import secrets
import shlex
import signal
import socket
import subprocess
import sys
import time

import leaks
from certificates import Certificates
from run_cli import ANY, BINARY, TOP, run_cli

HTTP, LINK, PEERS = 5050, 5061, 5060
# A crowded machine must not depose a leader. One that is killed is still replaced at once, because its connections close.
# Small segments keep each master from writing 128 MB of zeros at its start, which delays the syncs of all other tests.
PATIENT = ("--election-ms", "3000", "--segment-mb", "4")
USUAL_ELECTIONS = ("--election-ms", "300")      # master flags for a test that is about elections
os.environ.setdefault("CONCLAVE_RUN_DIR", str(TOP / "build" / "run-dir"))      # this host may belong to a real cluster
os.environ.setdefault("CONCLAVE_INSTANCE_DATA", str(TOP / "tests" / "lib" / "no-cloud.json"))     # or be a VM of a cloud


class Timeout(Exception):
    """Something that the test waits for did not happen; the text says what."""


class SetUpFailed(Exception):
    """The cluster that a test needs did not come up. tools/dev/lanes.py knows this text, and ends the area."""

    def __init__(self, cause: str):
        super().__init__(f"set-up failed: {cause}")


def wait_until(what: str, seconds: float, check, pause: float = 0.02):
    """The first true answer of check(); a refused or broken connection counts as not yet."""
    end = time.monotonic() + seconds
    while True:
        try:
            got = check()
            if got:
                return got
        except (OSError, http.client.HTTPException, ValueError):
            pass
        if time.monotonic() > end:
            raise Timeout(f"{what}: not within {seconds} s")
        time.sleep(pause)


def paths_below(top: pathlib.Path, pattern: str) -> list:
    """As top.rglob(pattern), which fails if a running program removes a directory meanwhile."""
    return [pathlib.Path(path, name) for path, directories, files in os.walk(top)
            for name in fnmatch.filter(directories + files, pattern)]


def _free_net() -> str:
    """127.X.Y with nobody on the ports we use: from our pid, or the next that is free."""
    for step in range(64):
        number = (os.getpid() + step * 977) % (96 * 254)
        net = f"127.{128 + number // 254}.{1 + number % 254}"
        try:
            for port in (HTTP, PEERS):
                with socket.socket() as probe:
                    probe.bind((f"{net}.11", port))
            return net
        except OSError:
            continue
    raise Timeout("no free loopback addresses")


class Endpoint(str):
    """HOST[:PORT], and how to speak to it: a TLS context, an Authorization header, the address to come from. It serves as any `host`."""

    def __new__(cls, host: str, context=None, authorization: str = "", source: str = ""):
        self = super().__new__(cls, host)
        self.context, self.source = context, source
        self.headers = {"Authorization": authorization} if authorization else {}
        return self


def connect(host: str, timeout: float) -> socket.socket:
    name, _, port = host.partition(":")
    source, context = getattr(host, "source", ""), getattr(host, "context", None)
    sock = socket.create_connection((name, int(port or HTTP)), timeout, (source, 0) if source else None)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(sock, server_hostname=name) if context else sock


def request(host: str, method: str, path: str, body=None, headers=None, timeout: float = 5) -> tuple:
    """(status, headers, body) of one request to HOST[:PORT]. A body is said to be JSON unless `headers` are given."""
    headers = headers if headers is not None else {"Content-Type": "application/json"} if body is not None else {}
    connection = http.client.HTTPConnection(host, None if ":" in host else HTTP, timeout=timeout)
    try:
        if isinstance(host, Endpoint):
            connection.sock, headers = connect(host, timeout), {**host.headers, **headers}
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


class Node:
    """One process with its directory, its log file and its address."""

    def __init__(self, name: str, host: str, where: pathlib.Path, arguments: list):
        self.name, self.host, self.dir = name, host, where / name
        self.log, self.arguments, self.process = where / f"{name}.log", arguments, None

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.arguments, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    @property
    def pid(self) -> int:
        return self.process.pid

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self, sig: int = signal.SIGKILL) -> None:
        """SIGSTOP has taken effect on return. Until one thread gets to handle it, the others go on answering."""
        if self.alive():
            self.process.send_signal(sig)
        if sig == signal.SIGSTOP:
            wait_until(f"{self.name} has stopped", 60, lambda: not self.alive() or self._stopped(), pause=0.001)

    def _stopped(self) -> bool:
        threads = pathlib.Path(f"/proc/{self.process.pid}/task").iterdir()
        return any((thread / "stat").read_text(errors="replace").rpartition(") ")[2][0] in "Tt" for thread in threads)

    def reap(self, seconds: float = 10) -> int:
        return self.process.wait(timeout=seconds)


class Cluster:
    def __init__(self, where: pathlib.Path, masters: int = 3, agents: int = 3,
                 resources: str = "cpus:8;mem:8192;disk:8192;ports:[31000-31999]", master_flags: tuple = (),
                 tls: bool = False, net: str = "", patient: bool = True):
        """The masters get PATIENT and then `master_flags`, which prevail. With patient=False they have the program's defaults."""
        self.where = where
        where.mkdir(parents=True)
        net = net or _free_net()
        self._was_ready = False
        master_flags = (*PATIENT, *master_flags) if patient else master_flags
        master_flags = master_flags if net.startswith("127.") else ("--open", *master_flags)
        self.cluster_id = secrets.token_hex(16)
        self.certificates = Certificates(BINARY, where / "tls", self.cluster_id) if tls or os.environ.get("CONCLAVE_TEST_TLS") else None
        hosts = [f"{net}.{11 + i}" for i in range(masters)]
        peers = ",".join(f"{i + 1}={host}" for i, host in enumerate(hosts))
        self._net, self._links, self._resources = net, ",".join(f"{host}:{LINK}" for host in hosts), resources
        self.masters = [
            Node(f"m{i + 1}", host, where,
                 [BINARY, "master", "--data-dir", str(where / f"m{i + 1}"), "--cluster-id", self.cluster_id,
                  "--node", str(i + 1), "--peers", peers, *self._tls("master", i + 1), *master_flags])
            for i, host in enumerate(hosts)]
        self.agents = [self.agent(i + 1) for i in range(agents)]

    def agent(self, number: int, prefix: str = "a") -> Node:
        """Agent aNUMBER, which does not run yet."""
        name, host = f"{prefix}{number}", f"{self._net}.{20 + number}"
        return Node(name, host, self.where,
                    [BINARY, "agent", "--masters", self._links, "--work-dir", str(self.where / name), "--listen", host, "--advertise", host,
                     "--hostname", name, "--resources", self._resources, *self._tls("agent", "agent")])

    def _tls(self, role: str, who) -> list:
        return getattr(self.certificates, role)(who) if self.certificates else []

    def start_words(self, line: str, directory: pathlib.Path) -> list:
        """The command line of a new master as the CLI prints it, with our binary, this directory and our certificates."""
        words = shlex.split(line)
        words[0], words[words.index("DIR")] = BINARY, str(directory)
        if "--tls-ca" in words:
            words[words.index("--tls-ca"):] = self.certificates.master(int(words[words.index("--node") + 1]))
        return words

    @property
    def http(self) -> str:
        return ",".join(f"{node.host}:{HTTP}" for node in self.masters)

    def start(self) -> None:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))     # a test that is ended from outside ends its cluster too
        for node in self.masters + self.agents:
            node.start()

    def ready(self, seconds: float = 30) -> None:
        """A leader that every master names, and all agents registered."""
        wait_until("one leader", seconds, lambda: self._comes_up() and self.leader())
        if self.agents:
            wait_until("every agent registered", seconds, lambda: self._comes_up() and self.status()["agents"]["active"] >= len(self.agents))
        self._was_ready = True

    def inventories_logged(self) -> None:
        """Waits for the last entries that a new cluster writes by itself. An agent sends its inventory only after it has synced its
        new ID to disk, so this can be long after ready()."""
        wait_until("every agent's inventory is in the log", 60,
                   lambda: self.conclave("log", "ls").stdout.count(" agent_inventory ") >= len(self.agents))

    def _comes_up(self) -> bool:
        """Raises SetUpFailed if a process has given up before the cluster was ready for the first time."""
        for node in [] if self._was_ready else self.masters + self.agents:
            if node.process and (node.process.poll() or 0) > 0:
                said = " ".join(node.log.read_text(errors="replace").splitlines()[-3:])
                raise SetUpFailed(f"{node.name} exited with {node.process.returncode}: {said}")
        return True

    def named_leader(self, node: Node):
        """The master that `node` names as the leader, or None."""
        status, headers, _ = request(node.host, "GET", "/redirect", timeout=1)
        host = (headers.get("Location") or "").removeprefix("//").split(":")[0]
        return next((master for master in self.masters if status == 307 and master.host == host), None)

    def leader(self):
        """The master that every living master names as the leader, or None. For a moment they still name one that was killed."""
        named = [self.named_leader(master) for master in self.masters if master.alive()]
        return named[0] if named and named[0] and named[0].alive() and all(one is named[0] for one in named) else None

    def likely_leader(self):
        """The master that most of the living ones name, or None: one of them may hold, or be cut off, and name nobody."""
        named = [self.named_leader(master) for master in self.masters if master.alive()]
        return max((one for one in named if one), key=named.count, default=None)

    def leading(self) -> "Node":
        """The leader, waited for: between two terms there is none for a moment."""
        return wait_until("a leader", 20, self.leader)

    def status(self, node: Node = None) -> dict:
        node = node or self.leader()
        if not node:
            raise ValueError("no leader")
        _, _, body = request(node.host, "GET", "/conclave/v1/status")
        return json.loads(body)

    def same_applied(self) -> int:
        """The applied position of every living master if it is the same and all has been applied, else 0."""
        told = [self.status(master) for master in self.masters if master.alive()]
        applied = {one["applied"] for one in told}
        return applied.pop() if len(applied) == 1 and all(one["commit"] == one["applied"] for one in told) else 0

    def hashes(self, position: int) -> list:
        """Every living master's state hash at this position."""
        answers = [request(master.host, "GET", f"/conclave/v1/hash?index={position}") for master in self.masters if master.alive()]
        return [json.loads(body)["hash"] if status == 200 else f"{status} {body.decode()}" for status, _, body in answers]

    def conclave(self, *arguments, timeout: float = 30, status: int | None = ANY) -> subprocess.CompletedProcess:
        """Runs the binary as an operator of this cluster would. If `status` is given, it must exit with that."""
        return run_cli(*arguments, status=status, variables={"CONCLAVE_MASTERS": self.http}, timeout=timeout)

    def _sees_another(self, pid: str) -> bool:
        """Whether our path is another directory for that process. All isolated tests use the same path."""
        try:
            return not os.path.samefile(self.where, f"/proc/{pid}/root{self.where}")
        except OSError:
            return False

    def _left_behind(self) -> list:
        """Shims that agents of ours left behind (their command line names our directory), and all below them."""
        parents, shims, mark = {}, set(), os.fsencode(str(self.where)) + b"/"
        for entry in os.scandir("/proc"):
            if not entry.name.isdigit() or int(entry.name) == os.getpid():
                continue
            try:
                with open(f"/proc/{entry.name}/cmdline", "rb") as file:
                    words = file.read().split(b"\0")
                with open(f"/proc/{entry.name}/stat", encoding="ascii", errors="replace") as file:
                    parents[int(entry.name)] = int(file.read().rsplit(")", 1)[1].split()[1])
            except OSError:     # it ended meanwhile
                continue
            if b"shim" in words and any(mark in word for word in words) and not self._sees_another(entry.name):
                shims.add(int(entry.name))
        ours, size = set(shims), -1
        while len(ours) != size:
            size = len(ours)
            ours |= {pid for pid, parent in parents.items() if parent in ours}
        return sorted(ours)

    def stop(self) -> None:
        if self.certificates:
            leaks.record(self.where)
        for node in self.agents + self.masters:
            node.kill()
        for node in self.agents + self.masters:
            if node.process:
                node.reap()
        for pid in self._left_behind():
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                continue

    def tails(self, lines: int = 12) -> str:
        """The ends of all logs, for a report of a failure."""
        texts = []
        for node in self.masters + self.agents:
            text = node.log.read_text(errors="replace").splitlines()[-lines:] if node.log.exists() else []
            texts.append(f"--- {node.log}\n" + "\n".join(text))
        return "\n".join(texts)
