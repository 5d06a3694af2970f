# SPDX-License-Identifier: Apache-2.0
"""What a large cluster costs its leader. Hungry frameworks fill the machines with equal tasks, and replace each one
that ends. CPU is that of the state thread, with what the kernel does for its sockets."""

import dataclasses
import http.client
import math
import statistics
import threading
import time

from cluster import request
from rig import CPUS, MEMORY_MB, Failed, ScaleTestbed, Setup, process_cpu_us, resident_mib, thread_cpu_us
from verdicts import Figure

OVERVIEW = ("overview?limit=12", "machines?limit=12", "status")  # what the page's first screen reads
IDLE_RATIO_MAX = 1.2
DEARER_MAX = 1.1  # times what the other program costs


@dataclasses.dataclass(frozen=True)
class Size:
    agents: int
    tasks: int
    frameworks: int
    rate: int  # of tasks that end, a second
    seconds: int  # for which they do

    def tenth(self) -> "Size":
        agents = max(self.agents // 10, 1)
        tasks, frameworks = self.tasks // self.agents * agents, max(self.frameworks // 10, 1)
        return dataclasses.replace(self, agents=agents, tasks=tasks, frameworks=frameworks)


class Span:
    """From its making to each question: what the leader has used, and what the emulators have counted."""

    def __init__(self, rig: ScaleTestbed):
        self._rig, self._pid = rig, rig.leading().pid
        self._counts, self._begun = rig.count(), time.monotonic()
        self._thread, self._process = thread_cpu_us(self._pid), process_cpu_us(self._pid)

    def seconds(self) -> float:
        return time.monotonic() - self._begun

    def cpu_us(self) -> float:
        return thread_cpu_us(self._pid) - self._thread

    def all_threads_us(self) -> float:
        return process_cpu_us(self._pid) - self._process

    def counted(self, key: str) -> int:
        return self._rig.count()[key] - self._counts[key]


def _settle(rig: ScaleTestbed, tasks: int, seconds: float) -> None:
    def settled() -> bool:
        count = rig.count()
        return count["running"] == tasks and count["unacknowledged"] == 0 and count["welcome"] == rig.agent_count

    rig.until(f"{tasks} tasks run, and all updates are acknowledged", settled, seconds)


def fill(rig: ScaleTestbed, size: Size) -> dict:
    """Agents, then tasks, then a time of rest. Returns costs in us; that of a launch includes the pings meanwhile."""
    each = size.tasks // size.agents
    joining = Span(rig)
    rig.add_agents(size.agents)
    costs = {"agent": joining.cpu_us() / size.agents}
    filling = Span(rig)
    rig.add_frameworks(size.frameworks, size=f"cpus:{CPUS * 1000 // each / 1000};mem:{MEMORY_MB // each}")
    _settle(rig, size.tasks, 120 + size.tasks / 1000)
    costs |= {"launch": filling.cpu_us() / size.tasks, "launches a second": size.tasks / filling.seconds()}
    time.sleep(min(5, size.seconds))
    resting = Span(rig)
    time.sleep(min(30, size.seconds))
    rest, whole = resting.cpu_us() / resting.seconds(), resting.all_threads_us() / resting.seconds()
    return costs | {"rest": rest, "rest, all threads": whole}


def _idle_us(setup: Setup, size: Size) -> float:
    """CPU of all the leader's threads per second."""
    with ScaleTestbed(setup) as rig:
        rig.add_agents(size.agents)
        time.sleep(min(15, size.seconds))  # Pings and probes reach their final pace.
        leader, span = rig.leading(), Span(rig)
        time.sleep(size.seconds)
        used = span.all_threads_us() / span.seconds()
        metrics = rig.metrics(leader)
        if metrics["conclave_agents_connected"] != size.agents or metrics.get("conclave_agents_stalled"):
            raise Failed("the leader has lost agents, or they do not confirm its probes")
        return used


def idle(setup: Setup, size: Size, against: str, turns: int):
    """The CPU of an idle leader with 10,000 agents, compared with the last release."""
    other = dataclasses.replace(setup, program=against)
    pairs = [(_idle_us(setup, size), _idle_us(other, size)) for _ in range(turns)]
    ours, theirs = (statistics.median(side) for side in zip(*pairs, strict=True))
    yield Figure("the idle leader uses", ours / 1000, "ms/s")
    yield Figure("that of the other program uses", theirs / 1000, "ms/s")
    yield Figure("the ratio is", ours / theirs, "times", most=IDLE_RATIO_MAX)


def _replace(rig: ScaleTestbed, size: Size, seconds: float, rest_us: float) -> float:
    """The cost of a task that ends and is replaced, without what the leader uses at rest."""
    span = Span(rig)
    rig.churn(size.rate)
    time.sleep(seconds)
    rig.churn(0)
    _settle(rig, size.tasks, 120)
    return (span.cpu_us() - rest_us * span.seconds()) / max(span.counted("finished"), 1)


def kill_leader(rig: ScaleTestbed, size: Size) -> dict:
    """Tasks go on ending, so that the new leader has something to offer."""
    rig.churn(size.rate)
    time.sleep(1)
    leader, before = rig.leading(), rig.count()
    killed_ms = time.monotonic() * 1000
    leader.kill()
    leader.reap(60)

    def back() -> bool:
        count = rig.count()
        left = count["links_lost"] - before["links_lost"] >= size.agents
        return left and count["welcome"] == size.agents and count["first_offer_ms"] > killed_ms

    rig.until("all agents are back, and an offer has come", back, 300)
    after = rig.count()
    rig.churn(0)
    _settle(rig, size.tasks, 300)
    leader = rig.leading()
    rig.time_until(30, lambda: rig.metrics(leader)["conclave_tasks_live"] == size.tasks)
    lost = (
        abs(rig.metrics(leader)["conclave_tasks_live"] - size.tasks) + rig.count()["killed"] + rig.count()["tasks_lost"]
    )
    first, last = (after["first_offer_ms"] - killed_ms) / 1000, (after["last_welcome_ms"] - killed_ms) / 1000
    return {"first offer": first, "all back": last, "lost": lost}


def _one_turn(setup: Setup, size: Size) -> dict:
    with ScaleTestbed(setup) as rig:
        costs = fill(rig, size)
        costs["replace"] = _replace(rig, size, size.seconds, costs["rest"])
        if rig.count()["streams_lost"]:
            raise Failed("the leader has changed by itself; on a busy machine give a longer --election-ms")
        return costs | kill_leader(rig, size)


def _beside(what: str, here: float, there: float, unit: str, most: float | None):
    yield Figure(f"{what}, the other program", there, unit)
    if most:
        yield Figure(f"{what}, ours over theirs", here / there if there > 0 else math.inf, most=most)


def _failover_beside(ours: dict, setup: Setup, size: Size):
    """The program of `setup` gets a cluster of the same size, and loses its leader too."""
    theirs = _one_turn(setup, dataclasses.replace(size, seconds=min(size.seconds, 30)))
    yield from _beside("CPU at rest", ours["rest"] / 1e4, theirs["rest"] / 1e4, "% of a core", DEARER_MAX)
    for key, what in ("first offer", "the first offer after the kill"), ("all back", "all agents are back after"):
        yield from _beside(what, ours[key], theirs[key], "s", DEARER_MAX)


def cost(setup: Setup, size: Size, against: str, turns: int):
    """10,000 agents, 100,000 tasks and 200 frameworks with one link an agent, in turns with another program."""
    ours, theirs = [], []
    for _ in range(turns):
        theirs.append(_one_turn(dataclasses.replace(setup, program=against), size))
        ours.append(_one_turn(setup, size))
    for key, what, unit, scale, most in (
        ("rest", "CPU at rest", "% of a core", 1e-4, DEARER_MAX),
        ("rest, all threads", "CPU at rest in all threads", "% of a core", 1e-4, DEARER_MAX),
        ("launch", "CPU for a launch", "us", 1, DEARER_MAX),
        ("launches a second", "launches a second", "", 1, None),
        ("replace", "CPU for a replaced task", "us", 1, DEARER_MAX),
        ("first offer", "the first offer after a kill", "s", 1, DEARER_MAX),
        ("all back", "all agents are back after", "s", 1, DEARER_MAX),
    ):
        here, there = (statistics.median(turn[key] for turn in one) * scale for one in (ours, theirs))
        yield Figure(what, here, unit)
        yield from _beside(what, here, there, unit, most)
    yield Figure("tasks that were lost", sum(turn["lost"] for turn in ours), most=0)


class Readers:
    """A context in which so many people a second open the page's overview at the leader."""

    def __init__(self, host: str, count: int):
        self._host, self._over = host, threading.Event()
        self._threads = [threading.Thread(target=self._read, args=(n / count,), daemon=True) for n in range(count)]
        self.seconds: list[float] = []  # that each took; infinity: it had no answer

    def _read(self, delay: float) -> None:
        while not self._over.wait(delay):
            begun = time.monotonic()
            try:
                good = all(
                    request(self._host, "GET", f"/conclave/v1/{path}", timeout=30)[0] == 200 for path in OVERVIEW
                )
            except (OSError, http.client.HTTPException):
                good = False
            self.seconds.append(time.monotonic() - begun if good else math.inf)
            delay = max(0.0, begun + 1 - time.monotonic())

    def __enter__(self) -> "Readers":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join()


def _turns(rig: ScaleTestbed, when: str):
    """Of the leader, since its start."""
    metrics = rig.metrics(rig.leading())
    yield Figure(f"turns, {when}", metrics.get("conclave_loop_turns_total", math.nan))
    yield Figure(f"turns over 10 ms, {when}", metrics["conclave_loop_long_turns_total"])
    yield Figure(f"the longest turn, {when}", 1000 * metrics["conclave_loop_cpu_max_seconds"], "ms", most=10)


def _memory(rig: ScaleTestbed) -> float:
    return max(resident_mib(master.pid) for master in rig.cluster.masters if master.alive())


def _failover_figures(failover: dict):
    yield Figure("tasks lost with a killed leader", failover["lost"], most=0)
    yield Figure("the first offer after the kill", failover["first offer"], "s", aim=1)
    yield Figure("all agents are back after", failover["all back"], "s", aim=3)


def huge(setup: Setup, size: Size, against: str | None = None, readers: int = 10):
    """50,000 agents, 1,000,000 tasks and 2,000 frameworks, beside a tenth of all three."""
    brief = min(size.seconds, 30)
    with ScaleTestbed(setup) as rig:
        small = fill(rig, size.tenth())
        small["replace"] = _replace(rig, size.tenth(), brief, small["rest"])
    with ScaleTestbed(setup) as rig:
        leader = rig.leading()
        term = rig.metrics(leader)["conclave_term"]
        costs = fill(rig, size)
        costs["replace"] = _replace(rig, size, brief, costs["rest"])
        yield Figure("CPU at rest", costs["rest"] / 1e4, "% of a core")
        yield Figure("launches a second", costs["launches a second"])
        for key, what in ("agent", "a new agent"), ("launch", "a launch"), ("replace", "a replaced task"):
            yield Figure(f"CPU for {what}", costs[key], "us")
            yield Figure(f"CPU for {what}, over that at a tenth", costs[key] / small[key], most=2)
        span = Span(rig)
        with Readers(leader.host, readers) as reading:
            _replace(rig, size, size.seconds, costs["rest"])
        replaced = span.counted("launched") / size.seconds
        yield Figure(f"tasks replaced in a second, for {size.seconds} s", replaced, least=0.95 * size.rate)
        yield Figure("overviews read in a second", len(reading.seconds) / span.seconds(), least=0.9 * readers)
        yield Figure("the slowest of them", max(reading.seconds), "s", most=30)
        yield Figure("elections so far", rig.metrics(rig.leading())["conclave_term"] - term, most=0)
        yield Figure("links of agents that were lost so far", rig.count()["links_lost"], most=0)
        yield from _turns(rig, "first leader")
        memory = _memory(rig)
        costs |= kill_leader(rig, size)
        yield from _failover_figures(costs)
        yield from _turns(rig, "after the election")
        yield Figure("the most memory that a master has had", max(memory, _memory(rig)), "MiB", most=2048, aim=1024)
    if against:
        yield from _failover_beside(costs, dataclasses.replace(setup, program=against), size)


def links(setup: Setup, size: Size, against: str | None = None):
    """14,000 agents, each with links of its own, and TLS."""
    with ScaleTestbed(setup) as rig:
        costs = fill(rig, size)
        yield Figure("CPU for a new agent, with its handshake", costs["agent"], "us")
        yield Figure("CPU at rest", costs["rest"] / 1e4, "% of a core")
        yield Figure("CPU for a launch", costs["launch"], "us")
        yield Figure("CPU for a replaced task", _replace(rig, size, size.seconds, costs["rest"]), "us")
        yield Figure("links of agents that were lost", rig.count()["links_lost"], most=0)
        yield Figure("the most memory that a master has had", _memory(rig), "MiB", most=2048)
        costs |= kill_leader(rig, size)
        yield from _failover_figures(costs)
        yield from _turns(rig, "after the election")
    if against:
        yield from _failover_beside(costs, dataclasses.replace(setup, program=against), size)


def team_roles(size: Size) -> list:
    """One for each framework, in departments of 25."""
    return [f"d{n // 25}/t{n}" for n in range(size.frameworks)]


def _team_terms(size: Size, kept_agents: int) -> list:
    """Every other team stays at its limit. One role never comes, so its guarantee is kept free all the time."""
    each, fair = size.tasks // size.agents, size.tasks / size.frameworks

    def tasks(count: float) -> str:
        return f"cpus:{CPUS * 1000 // each * math.ceil(count) / 1000};mem:{MEMORY_MB // each * math.ceil(count)}"

    roles = team_roles(size)
    terms = [
        {"role": role, "weight": 1 + n % 3, "guarantee": tasks(fair / 4), "limit": tasks(fair * (4 if n % 2 else 0.5))}
        for n, role in enumerate(roles)
    ]
    terms += [{"role": one, "limit": tasks(25 * 3 * fair)} for one in sorted({role.split("/")[0] for role in roles})]
    return [*terms, {"role": "absent", "guarantee": tasks(kept_agents * each)}]


def _teams_turn(setup: Setup, size: Size, with_roles: bool, reserves: bool) -> dict:
    each, kept_agents = size.tasks // size.agents, max(size.agents // 100, 1) * with_roles
    running = dataclasses.replace(size, tasks=size.tasks - kept_agents * each)
    with ScaleTestbed(setup) as rig:
        rig.add_agents(size.agents)
        if with_roles:
            rig.set_roles(_team_terms(size, kept_agents))
        if with_roles and reserves:
            task, disk = {"cpus": CPUS * 1000 // each / 1000, "mem": MEMORY_MB // each}, {"disk": 1024}
            rig.reserve(team_roles(size), [task | disk] + [disk] * 4)
        filling = Span(rig)
        roles = team_roles(size) if with_roles else ["*"] * size.frameworks
        rig.add_frameworks_in(roles, size=f"cpus:{CPUS * 1000 // each / 1000};mem:{MEMORY_MB // each}")
        _settle(rig, running.tasks, 120 + size.tasks / 1000)
        costs = {"a launch": filling.cpu_us() / running.tasks}
        time.sleep(min(5, size.seconds))
        resting = Span(rig)
        time.sleep(min(10, size.seconds))
        return costs | {"a replaced task": _replace(rig, running, size.seconds, resting.cpu_us() / resting.seconds())}


def teams(setup: Setup, size: Size, turns: int, reserves: bool = False):
    """10,000 agents and 1,000 frameworks: in one role, and in 1,000 roles with weights, guarantees and limits."""
    pairs = [[_teams_turn(setup, size, roles, reserves) for roles in (False, True)] for _ in range(turns)]
    for what in pairs[0][0]:
        plain, bound = (statistics.median(pair[side][what] for pair in pairs) for side in (0, 1))
        yield Figure(f"CPU for {what}, in one role", plain, "us")
        more = f" with {5 * size.agents:,} reservations" if reserves else ""
        yield Figure(f"CPU for {what}, in {size.frameworks:,} roles{more}", bound, "us")
        yield Figure(f"CPU for {what}, with roles over without", bound / plain if plain > 0 else math.inf, most=1.5)


def reserved(setup: Setup, size: Size, turns: int):
    """The same, and the roles have 50,000 reservations, 5 on each agent. On one of the 5 a task runs."""
    yield from teams(setup, size, turns, reserves=True)
