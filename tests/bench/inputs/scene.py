# SPDX-License-Identifier: Apache-2.0
"""The master with its large state, and how a case is measured on it."""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import pathlib
import socket
import sys
import threading
import time
from collections.abc import Callable

from machine import TOP, CannotMeasure

sys.path[:0] = [str(TOP / "tests" / "lib"), str(TOP / "tests" / "scale")]
from cluster import connect, request  # noqa: E402
from rig import MACHINE, ScaleTestbed, Setup  # noqa: E402
from turn_meter import TurnMeter  # noqa: E402

AGENTS = 5100  # Above 5,000 the size of each network is checked.
SERVICES, COPIES, TASKS = 1000, 50, 100_000
OWN = "/conclave/v1"
BODY_MAX, QUERY_MAX = 4 << 20, 60_000
TINY = {"reservations": {"cpus": "0.01", "memory": "4M"}}
ANSWERED = range(200, 500)


@dataclasses.dataclass(frozen=True)
class Cost:
    turn_ms: float
    work_ms: float


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    largest: int
    covers: list[str]
    play: Callable
    repeats: bool  # false if it uses up a part of the state


CASES: list[Case] = []


def case(largest: int, covers: str, repeats: bool = True):
    """Adds play(scene, size) as a case. Below a size of 4 its input cannot grow. `covers` has names of surface.py."""

    def add(play: Callable) -> Callable:
        CASES.append(Case(play.__name__, largest, covers.split(), play, repeats))
        return play

    return add


def text(body) -> bytes | None:
    if body is None or isinstance(body, bytes):
        return body
    return (body if isinstance(body, str) else json.dumps(body, separators=(",", ":"))).encode()


def drain(sock: socket.socket) -> None:
    """Has a thread pass over all that comes."""

    def read() -> None:
        with contextlib.suppress(OSError):
            while sock.recv(1 << 20):
                continue

    threading.Thread(target=read, daemon=True).start()


class Scene(ScaleTestbed):
    """The services of the state are apps /gN/aN. Those that a case makes have names that begin with x."""

    def __init__(self, where: str):
        super().__init__(Setup(masters=1, per_link=100, tls=True, election_ms=30_000, where=pathlib.Path(where)))
        self.master = self.cluster.masters[0]
        self.master.arguments += ["--agent-timeout-ms", "86400000"]
        self._meter = TurnMeter(self.master)
        self._turn_ms = self._work_ms = 0.0
        self.runs = 0
        self.unique = ""  # differs for each run of a case

    def send(self, method: str, path: str, body=None, status=200, headers: dict | None = None) -> bytes:
        """A request that is not measured. `status` is one, or several."""
        fields = {"Content-Type": "application/json", **(headers or {})}
        try:
            got, _, answer = request(self.master.host, method, path, text(body), fields, timeout=600)
        except (OSError, http.client.HTTPException) as error:
            raise CannotMeasure(f"{method} {path[:80]}: {error}\n{self.cluster.tails()}") from error
        if got not in ([status] if isinstance(status, int) else status):
            raise CannotMeasure(f"{method} {path[:80]} was answered {got}, not {status}: {answer[:300]!r}")
        return answer

    def send_all(self, method: str, paths: list[str], body=None, status=200) -> None:
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            list(threads.map(lambda path: self.send(method, path, body, status), paths))

    def measured(self, act: Callable, settle: bool = True):
        self._meter.clear()
        result = act()
        self._work_ms += self._meter.read().busy_ms
        if settle:
            self.settle()
        self._turn_ms = max(self._turn_ms, self._meter.read().longest_ms)
        return result

    def ask(self, method: str, path: str, body=None, status=200, headers: dict | None = None) -> bytes:
        """A request that is measured, and after a change all that follows from it."""
        body = text(body)
        changes = method != "GET" and status in (200, 201, 202)
        return self.measured(lambda: self.send(method, path, body, status, headers), changes)

    @contextlib.contextmanager
    def streams(self, paths: list[str], body: dict | None = None):
        """Keeps these answers open. With a body they are asked for by POST."""
        sent, sockets = text(body) or b"", []
        for path in paths:
            head = f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: {self.master.host}\r\n"
            head += f"Content-Type: application/json\r\nContent-Length: {len(sent)}\r\n\r\n"
            sockets.append(connect(self.master.host, 600))
            status = self.measured(lambda: sockets[-1].sendall(head.encode() + sent) or sockets[-1].recv(12), False)  # noqa: B023
            if status != b"HTTP/1.1 200":
                raise CannotMeasure(f"{path} was answered {status!r}")
            drain(sockets[-1])
        yield
        for sock in sockets:
            with sock, contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def spare_agent(self):
        """Yields the id of a new agent, which has an emulator of its own because that ends if it is given up."""
        emulator = self._emulator()
        try:
            emulator.order("agents", first=AGENTS + self.runs, count=1, resources=MACHINE)
            self.until("the spare agent is welcome", lambda: emulator.order("count")["welcome"], 60)
            yield next(iter(emulator.order("tasks")["agent_ids"].values()))
        finally:
            emulator.stop()

    def settle(self) -> None:
        """Waits until the log stands still."""
        before = None
        while before != (before := self.get("config")["applied"]):
            time.sleep(0.1)

    def services(self, prefix: str) -> list[str]:
        listed = self.get(f"services?search={prefix}&limit=10000").get("services", [])
        return [one["name"] for one in listed if one["name"].startswith(prefix)]

    def run(self, one: Case, size: int) -> Cost:
        self.runs += 1
        self.unique, self._turn_ms, self._work_ms = f"x{self.runs}", 0, 0
        one.play(self, size)
        made = self.services(self.unique)
        self.send_all("DELETE", [f"{OWN}/services/{name}" for name in made], status=(200, 404))
        self.until("the services of the case are gone", lambda: not made or not self.services(self.unique), 120)
        return Cost(self._turn_ms, self._work_ms)

    def fill(self) -> float:
        """Returns the longest turn."""
        self._meter.clear()
        self.add_agents(AGENTS)
        for group in range(0, SERVICES, 250):
            apps = [
                {"id": f"a{n}", "cmd": "serve", "cpus": 0.1, "mem": 32, "instances": COPIES, "portDefinitions": []}
                for n in range(group, group + 250)
            ]
            self.send("PUT", f"/v2/groups/g{group // 250}", {"apps": apps})
        self.add_frameworks(1, role="load", size="cpus:0.1;mem:32", want=TASKS - SERVICES * COPIES)
        self.until("all tasks run", lambda: self.count()["running"] >= TASKS, 300)
        time.sleep(6)  # New copies are watched for five seconds.
        self.settle()
        return self._meter.read().longest_ms
