# SPDX-License-Identifier: Apache-2.0
"""Real masters that behave the same in every run, however busy the machine is.

Their clock stands still (clock.c), and they get the next request, frame or clock step only when all their threads
sleep. Addresses and paths are fixed, so each process that uses this module calls isolate() first."""
import contextlib
import ctypes
import functools
import mmap
import os
import pathlib
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import time

from certificates import Certificates
from cluster import HTTP, Timeout
from messages import Message, Request, Scenario, parse
from stepped_agent import WOULD_BLOCK, SteppedAgent, receive

CLUSTER_ID = "c1" * 16
STEP_MS = 250       # A master concludes from a much longer step that it was paused.
WAITS_MS = (2, 10, 40, 100, *[STEP_MS] * 60)    # the clock steps while a response is outstanding
STREAM_WAITS = 3    # A stream counts as complete after this many steps without data.
CHILD_PAUSE_S = 0.1     # The child process behind GET diff also sleeps in real time, which looks like idleness.
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def prepare(directory: pathlib.Path, binary: str) -> None:
    """Creates the files that all clusters share, unless an earlier run has done so."""
    if (directory / "tls/agent.pem").exists():
        return
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    source = pathlib.Path(__file__).with_name("clock.c")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", directory / "clock.so", source], check=True)
    Certificates(binary, directory / "tls", CLUSTER_ID).agent()


def isolate(directory: pathlib.Path) -> None:
    """The network namespace also keeps masters from reaching the addresses and URLs in recorded requests."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET):
        raise PermissionError("cannot create namespaces; run this command as root")
    os.chdir(directory)
    for command in ("mount --make-rprivate /", "mount -t tmpfs replay /run", "ip link set lo up"):
        subprocess.run(command.split(), check=True)


@functools.cache
def tls_context(protocol: int, as_agent: bool) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.load_verify_locations("tls/ca.pem")
    if as_agent:
        context.load_cert_chain("tls/agent.pem", "tls/agent.key")
    return context


class SteppedCluster:
    def __init__(self, binary: str, scenario: Scenario):
        self._binary, self._scenario = binary, scenario
        self.hosts = ["127.0.0.11", "127.0.0.12"][:1 + scenario.on_follower]    # the leader is first
        self.agents, self._masters, self._connections, self._proc_files = [], [], {}, {}
        self._directory = pathlib.Path("/run/cluster")
        self._start_wall_ms, self._elapsed_ms = int(os.stat("tls/agent.pem").st_mtime + 1) * 1000, 0

    def start(self) -> None:
        self._directory.mkdir()
        with open(self._directory / "clock", "w+b") as file:
            file.truncate(16)
            self._clock = mmap.mmap(file.fileno(), 16)
        self._step(0)
        self._masters = [self._start_master(node + 1) for node in range(len(self.hosts))]
        self.settle()
        leader = self._step_until("a leader", self._find_leader)
        self.hosts.sort(key=lambda host: host != leader)
        protocols = (ssl.PROTOCOL_TLS_CLIENT, ssl.PROTOCOL_TLS_SERVER)
        contexts = tuple(tls_context(protocol, True) if self._scenario.tls else None for protocol in protocols)
        for number, hostname in enumerate(self._scenario.hostnames, 1):
            self.agents.append(SteppedAgent(number, hostname, leader, contexts))
            self.settle()
            self._step_until(f"the registration of {hostname}", lambda: self.agents[-1].id)

    def close(self) -> None:
        for master in self._masters:
            master.kill()
            master.wait()
        for resource in (*self.agents, *self._connections.values(), *self._proc_files.values()):
            resource.close()
        shutil.rmtree(self._directory)

    def _start_master(self, node: int) -> subprocess.Popen:
        own = self._directory / f"m{node}"
        peers = ",".join(f"{number}={host}" for number, host in enumerate(self.hosts, 1))
        flags = ["--data-dir", own, "--run-dir", f"{own}.run", "--cluster-id", CLUSTER_ID, "--node", str(node),
                 "--peers", peers, "--segment-mb", "1", "--election-ms", "1000", *self._scenario.master_flags]
        if self._scenario.tls:
            flags += ["--tls-ca", "tls/ca.pem", "--tls-ca-key", "tls/ca.key", "--tls-cert", f"{own}.pem",
                      "--tls-key", f"{own}.pem"]
        variables = {"LD_PRELOAD": os.path.abspath("clock.so"), "REPLAY_CLOCK": str(self._directory / "clock"),
                     "CONCLAVE_INSTANCE_DATA": os.environ["CONCLAVE_INSTANCE_DATA"], "UV_THREADPOOL_SIZE": "2",
                     "REPLAY_SEED": str(node)}
        with open(self._directory / "log", "ab") as log:
            return subprocess.Popen([self._binary, "master", *flags], env=variables, stdout=log, stderr=log)

    def _find_leader(self) -> str | None:
        response = self.send(Request("GET", "/redirect", {"host": "localhost"}, transport="tcp"), self.hosts[0])
        return response and response.headers.get("location", "").strip("/").partition(":")[0]

    def _step_until(self, what: str, condition):
        for _ in range(200):
            self._step(100)
            if result := condition():
                return result
        raise Timeout(f"timed out waiting for {what}: {self._log_tail()}")

    def _log_tail(self) -> str:
        return (self._directory / "log").read_text(errors="replace")[-600:]

    def _read_proc(self, path: str) -> bytes:
        if path not in self._proc_files:
            self._proc_files[path] = open(path, "rb", buffering=0)
        return os.pread(self._proc_files[path].fileno(), 128, 0)

    def _children(self, pid: int) -> list[int]:
        return [int(child) for child in self._read_proc(f"/proc/{pid}/task/{pid}/children").split()]

    def _threads(self, pid: int) -> list[str]:
        own = [f"/proc/{pid}/task/{thread}" for thread in os.listdir(f"/proc/{pid}/task")]
        return own + [thread for child in self._children(pid) for thread in self._threads(child)]

    def _all_threads(self) -> list[str]:
        return [thread for master in self._masters for thread in self._threads(master.pid)]

    def _is_idle(self) -> bool:
        """Threads wake each other, so their states only count if none of them has run during the inspection."""
        threads = self._all_threads()
        before = [self._read_proc(f"{thread}/schedstat") for thread in threads]
        return (all(self._read_proc(f"{thread}/stat").rpartition(b") ")[2][:1] in b"SZ" for thread in threads)
                and before == [self._read_proc(f"{thread}/schedstat") for thread in threads]
                and threads == self._all_threads())

    def _wait_idle(self) -> None:
        started = time.monotonic()
        while (waited := time.monotonic() - started) < 60:
            time.sleep(0.0001 + waited / 4)
            if any(master.poll() is not None for master in self._masters):
                raise ChildProcessError(f"a master has exited: {self._log_tail()}")
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):     # a thread has just ended
                if self._is_idle():
                    return
        raise Timeout(f"a master is still busy after 60 s: {self._log_tail()}")

    def settle(self) -> None:
        """Returns when neither masters nor agents have anything to do at the current time."""
        self._wait_idle()
        active = True
        while active:
            active = False
            for agent in filter(SteppedAgent.has_input, self.agents):
                for _ in agent.poll():
                    self._wait_idle()
                    active = True

    def _step(self, ms: int) -> None:
        """Stopping a process interrupts epoll_wait in all its threads, so each event loop reads the clock again."""
        for master in self._masters:
            master.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, master.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self._elapsed_ms += ms
        self._clock[:] = struct.pack("=qq", 10**9 + self._elapsed_ms, self._start_wall_ms + self._elapsed_ms)
        for master in self._masters:
            master.send_signal(signal.SIGCONT)
        self.settle()

    def advance(self, ms: int) -> None:
        for done in range(0, ms, STEP_MS):
            self._step(min(STEP_MS, ms - done))

    def _connect(self, transport: str, host: str) -> socket.socket:
        if transport == "unix":
            sock = socket.socket(socket.AF_UNIX)
            sock.connect(str(next(self._directory.glob(f"m{host[-1]}.run/*.sock"))))
        else:
            sock = socket.create_connection((host, HTTP))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if transport == "tls":
            sock = tls_context(ssl.PROTOCOL_TLS_CLIENT, False).wrap_socket(sock, do_handshake_on_connect=False)
        sock.setblocking(False)
        return sock

    def send(self, request: Request, host: str) -> Message | None:
        """Returns None if the master closes the connection or does not respond."""
        key = (request.transport, host)
        sock = self._connections.pop(key, None)
        if not sock or not receive(sock)[1]:
            sock = self._connect(*key)
        self._write(sock, memoryview(request.encode()))
        response = self._read(sock, has_body=request.method != "HEAD")
        if response and response.size and response.headers.get("connection") != "close":
            self._connections[key] = sock
        else:
            sock.close()
            self.settle()
        return response

    def _write(self, sock: socket.socket, data: memoryview) -> None:
        for wait_ms in (0, 0, 0, *WAITS_MS):    # a TLS handshake needs no time
            self.advance(wait_ms)
            try:
                while data:
                    data = data[sock.send(data[:1 << 15]):]
                    self.settle()
                return
            except WOULD_BLOCK:
                self.settle()
            except OSError:     # The master has rejected the request early.
                return

    def _read(self, sock: socket.socket, has_body: bool) -> Message | None:
        data, silent = b"", 0
        while True:
            part, is_open = receive(sock)
            data += part
            response = parse(data, has_body)
            if not is_open or (response and response.size) or silent >= (STREAM_WAITS if response else len(WAITS_MS)):
                return response
            if any(self._children(master.pid) for master in self._masters):
                time.sleep(CHILD_PAUSE_S)
                self.settle()
            self._step(0 if part else WAITS_MS[silent])
            silent = 0 if part else silent + 1
