# SPDX-License-Identifier: Apache-2.0
"""Real masters of some program on loopback, with the emulators that play their agents and frameworks."""

import collections
import concurrent.futures
import dataclasses
import functools
import json
import math
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

from cluster import Node, Timeout, request
from run_cli import BINARY, TOP
from testbed import Loopback, Testbed

EMULATOR = os.environ.get("CONCLAVE_EMULATOR") or str(TOP / "build" / "dev" / "tests" / "scale" / "emulator")
CPUS = 16
MEMORY_MB = 64000
MACHINE = f"cpus:{CPUS};mem:{MEMORY_MB};disk:100000;ports:[31000-32000]"
LINKS_A_PROCESS = 5000  # an agent has a connection to each master, and for a moment more
AT_ONCE = 500  # agents or frameworks that are started together


class Failed(Exception):
    """An experiment could not be carried out. The text says why."""


@dataclasses.dataclass(frozen=True)
class Setup:
    program: str = BINARY
    masters: int = 3
    election_ms: int | None = None  # None: the program's default
    real_agents: int = 0
    per_link: int = 1
    tls: bool = False
    seed: int = 1
    where: pathlib.Path = TOP / "build" / "scale"
    keep: bool = False  # the directory with the masters' logs stays


class Emulator:
    """One process of tests/scale/emulator."""

    def __init__(self, program: str, words: list, log: pathlib.Path):
        self._log = log
        with log.open("ab") as errors:
            self._process = subprocess.Popen(
                [program, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True
            )
        self.pid = self._process.pid

    def order(self, name: str, **flags) -> dict:
        words = [name, *(f"--{key.replace('_', '-')}={str(value)}" for key, value in flags.items())]
        try:
            print("\t".join(words), file=self._process.stdin, flush=True)
            return json.loads(self._process.stdout.readline())
        except (BrokenPipeError, ValueError) as error:
            raise Failed(f"the emulator has ended: {self._log.read_text()[-300:].strip()}") from error

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()


class ScaleTestbed(Testbed):
    """Real masters with emulated agents and frameworks. Machine N is called eN, from e1 on."""

    def __init__(self, setup: Setup):
        self.setup = setup
        setup.where.mkdir(parents=True, exist_ok=True)
        where = pathlib.Path(tempfile.mkdtemp(prefix="run-", dir=setup.where))
        flags = ["--run-dir", str(where / "run")]
        flags += ["--election-ms", str(setup.election_ms)] if setup.election_ms else []
        flags += ["--shared-links"] if setup.per_link > 1 else []
        super().__init__(
            where / "cluster",
            setup.masters,
            setup.real_agents,
            master_flags=flags,
            program=setup.program,
            tls=setup.tls,
            users=False,
            hosts=functools.partial(Loopback, patient=False),
        )
        for agent in self.agents:
            agent.arguments[0] = BINARY
        self.agent_count = self.framework_count = 0
        self.emulators: list[Emulator] = []  # of agents
        self._of_frameworks: Emulator | None = None

    def start(self) -> None:
        super().start()
        self._of_frameworks = self._emulator()

    def stop(self) -> None:
        for emulator in filter(None, [*self.emulators, self._of_frameworks]):
            emulator.stop()
        super().stop()
        if not self.setup.keep:
            shutil.rmtree(self.where.parent, ignore_errors=True)

    def _emulator(self) -> Emulator:
        certificates = self.cluster.certificates
        words = ["--masters", ",".join(master.host for master in self.cluster.masters)]
        words += ["--per-link", str(self.setup.per_link), "--seed", str(self.setup.seed * 100 + len(self.emulators))]
        words += certificates.agent() if certificates else []
        own = pathlib.Path(self.setup.program).with_name("emulator")  # A release's has the agents of that release.
        return Emulator(str(own) if own.is_file() else EMULATOR, words, self.where / "emulator.log")

    # ---- agents and frameworks ----

    def start_agents(self, most: int) -> None:
        """Starts as many as may come together."""
        room = LINKS_A_PROCESS * self.setup.per_link
        if self.agent_count % room == 0:
            self.emulators.append(self._emulator())
        count = min(AT_ONCE, most, room - self.agent_count % room)
        self.emulators[-1].order("agents", first=self.agent_count + 1, count=count, resources=MACHINE)
        self.agent_count += count

    def add_agents(self, count: int) -> None:
        """Returns when they are all welcome."""
        wanted = self.agent_count + count
        while self.agent_count < wanted:
            self.start_agents(wanted - self.agent_count)
            self.until(
                f"{self.agent_count} agents are welcome", lambda: self.count()["welcome"] == self.agent_count, 120
            )

    def add_frameworks(self, count: int, **manner) -> None:
        """`manner` has the flags of emulator/frameworks.c. Returns when they have all subscribed."""
        for done in range(0, count, AT_ONCE):
            self._of_frameworks.order("frameworks", count=min(AT_ONCE, count - done), **manner)
            self.framework_count += min(AT_ONCE, count - done)
            self.until(
                "the frameworks have subscribed", lambda: self.count()["subscribed"] == self.framework_count, 120
            )

    def add_frameworks_in(self, roles: list, **manner) -> None:
        """The same, with one framework for each of these roles."""
        for done in range(0, len(roles), AT_ONCE):
            for role in roles[done : done + AT_ONCE]:
                self._of_frameworks.order("frameworks", count=1, role=role, **manner)
                self.framework_count += 1
            self.until(
                "the frameworks have subscribed", lambda: self.count()["subscribed"] == self.framework_count, 120
            )

    def tell_agents(self, name: str, **flags) -> None:
        for emulator in self.emulators:
            emulator.order(name, **flags)

    def churn(self, rate: int) -> None:
        """From now on so many tasks finish in a second."""
        for index, emulator in enumerate(self.emulators):
            emulator.order("churn", rate=(rate + index) // len(self.emulators))

    def count(self) -> dict:
        """The counters of all emulators together. Times are the latest, in ms of time.monotonic."""
        answers = [emulator.order("count") for emulator in [*self.emulators, self._of_frameworks]]
        return {key: (max if key.endswith("_ms") else sum)(one[key] for one in answers) for key in answers[0]}

    def tasks(self, role: str | None = None) -> list:
        """What runs on the agents: id, host, role, framework, cpus."""
        running = [task for emulator in self.emulators for task in emulator.order("tasks")["tasks"]]
        return [task for task in running if role in (None, task["role"])]

    def launches(self) -> dict:
        """How many tasks each machine was given."""
        return {host: n for emulator in self.emulators for host, n in emulator.order("tasks")["launches"].items()}

    def tasks_by_host(self, role: str | None = None) -> list:
        """How many tasks each machine has, the fullest first."""
        counts = collections.Counter(task["host"] for task in self.tasks(role))
        return sorted((counts[f"e{n + 1}"] for n in range(self.agent_count)), reverse=True)

    def shares(self) -> list:
        """Of each framework: alive, and offered_ms."""
        return self._of_frameworks.order("shares")["frameworks"]

    def share(self, role: str | None = None) -> float:
        """The part of all cpus that the role's tasks have now."""
        return sum(task["cpus"] for task in self.tasks(role)) / (self.agent_count * CPUS)

    def mean_share(self, role: str | None, seconds: float) -> float:
        return statistics.mean(self.share(role) for _ in moments(seconds))

    # ---- the masters ----

    def metrics(self, node: Node, port: int = 5050) -> dict:
        lines = request(f"{node.host}:{port}", "GET", "/metrics", timeout=60)[2].decode().splitlines()
        return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if line[:1] not in ("#", "")}

    def put_service(self, name: str, role: str = "*", copies: int | None = 1, cpus: float = 0, **keys) -> None:
        """A service whose copies run for ever. Without `cpus` it states no size. A job has no `copies`."""
        deploy = {} if copies is None else {"replicas": copies}
        deploy |= {"resources": {"reservations": {"cpus": str(cpus), "memory": "256M"}}} if cpus else {}
        spec = {"command": "serve", "x-role": role, **keys, "deploy": deploy | keys.get("deploy", {})}
        self.api("PUT", f"services/{name}?role={role}", spec, status=200)

    def set_roles(self, terms: list) -> None:
        """Each has the fields of conclave.roles.Terms."""
        for done in range(0, len(terms), AT_ONCE):
            self.api("POST", "roles", {"roles": terms[done : done + AT_ONCE]}, status=200)

    def reserve(self, roles: list, each: list) -> None:
        """Every agent keeps `each` of these amounts, such as {"disk": 1024}, for another role. The roles take turns."""
        host = self.leader()

        def on_agent(number: int, agent: str) -> None:
            resources = []
            for n, amounts in enumerate(each):
                role = roles[(number + n * len(roles) // len(each)) % len(roles)]
                terms = {"type": "SCALAR", "reservations": [{"type": "DYNAMIC", "role": role}]}
                resources += [{"name": name, "scalar": {"value": size}, **terms} for name, size in amounts.items()]
            body = {"agent_id": {"value": agent}, "resources": resources}
            call = json.dumps({"type": "RESERVE_RESOURCES", "reserve_resources": body})
            status, _, text = request(host, "POST", "/api/v1", call, {"Content-Type": "application/json"}, timeout=60)
            if status != 202:
                raise Failed(f"RESERVE_RESOURCES: {status} {text.decode()}")

        # After a long read such as /slaves, the leader would feed a second copy of its state for ten minutes.
        agents = [one for emulator in self.emulators for one in emulator.order("tasks")["agent_ids"].values()]
        with concurrent.futures.ThreadPoolExecutor(16) as threads:
            list(threads.map(on_agent, range(len(agents)), agents))

    # ---- waiting ----

    def time_until(self, seconds: float, check, pause: float = 0.1) -> float:
        """How long it took until check() was true; infinity if it was not within the time."""
        begun = time.monotonic()
        for _ in moments(seconds, pause):
            if check():
                return time.monotonic() - begun
        return math.inf

    def until(self, what: str, check, seconds: float = 120, pause: float = 0.05):
        try:
            return super().until(what, check, seconds, pause)
        except Timeout as error:
            raise Failed(f"{error}; the emulators count {self.count()}") from None


def moments(seconds: float, pause: float = 0.25):
    """Yields now, and then after each pause until the time is over."""
    end = time.monotonic() + seconds
    yield
    while time.monotonic() < end:
        time.sleep(pause)
        yield


def thread_cpu_us(pid: int) -> float:
    """CPU time of a process's first thread, which in a master is the state thread."""
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1000


def process_cpu_us(pid: int) -> float:
    return time.clock_gettime_ns(~pid << 3 | 2) / 1000  # what clock_getcpuclockid(3) gives


def resident_mib(pid: int, key: str = "VmHWM") -> float:
    """The most memory that a process has had, or with VmRSS what it has now."""
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split(f"{key}:")[1].split()[0]) / 1024
