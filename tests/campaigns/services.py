# SPDX-License-Identifier: Apache-2.0
"""100 services of 10 copies stay up and can be found, while masters, agents, machines and the network fail.

The leader is killed 50 times, all masters 5 times and agents 20 times. Machines are lost 20 times, with their whole PID namespace,
and there are 20 partitions. Three updates are under way meanwhile. The agent timeout is 10 s. The rules:

  too-many        A service has at most its count on machines that the log calls reachable, and one more in an update.
  left-running    A copy whose machine was called unreachable ends within 10 s of the end of the partition.
  restarted       A copy ends only if its machine is lost or cut off, or if an update replaces it.
  not-taken-back  Each part ends with all machines cut off past the timeout. No copy may start or end for that.
  unanswered      Every living agent and master answers each lookup with copies, an agent right after its start too. A master may
                  answer 503 from its start until it has caught up with a leader.

Failed requests are only counted, because the copies of a lost machine are named until the agent timeout."""
import collections
import contextlib
import functools
import itertools
import json
import math
import random
import time

import judges
from claims import check
from clients import Clients, Refused, dns, endpoints
from judges import Span
from world import World, until

NAMES, COUNT, MACHINES = [f"s{number}" for number in range(100)], 10, 10
UPDATES_AT_A_TIME = 3
BLACKOUT_S = 8      # longer than an agent's answers are fresh

# The rounds of one part. Each is a method of Services.
ROUNDS = {"leader_killed": 10, "all_masters_killed": 1, "agent_killed": 4, "machine_lost": 4,
          "leader_cut_off": 2, "machine_cut_off": 1, "leader_and_machines_cut_off": 1}


@contextlib.contextmanager
def noted(spans: list, *subjects: str):
    begin = time.time()
    yield
    spans += [Span(subject, begin, time.time()) for subject in subjects]


class Services:
    def __init__(self, where):
        self.world = World(where, MACHINES, ("--agent-timeout-ms", "10000"))
        self.clients = Clients(NAMES, pause_s=0.2)
        self.down, self.outages, self.partitions, self.updates = [], [], [], []
        self.updating, self.next_update = {}, itertools.cycle(NAMES)
        self.master_start_s = 0

    def _put(self, name: str, revision: int = 0) -> None:
        self.world.put(name, {**self.world.spec("serve"), "ports": ["http"], "labels": {"after": str(revision)}, "x-drain": "6s",
                              "deploy": {"replicas": COUNT, "update_config": {"monitor": "500ms"}}}, revision)

    def begin(self) -> None:
        self.world.begin()
        for name in NAMES:
            self._put(name)
        self.settle()
        for agent in self.world.agents:
            self._look_all_up(agent)
            self.clients.add(dns, [agent])
        for master in self.world.masters:
            self.clients.add(endpoints, [master])

    def _look_all_up(self, agent) -> None:
        """From now on the agent must answer for every service, even without a master."""
        for name in NAMES:
            self.clients.visit(dns, [agent], name)

    def settle(self, without: tuple = ()) -> None:
        """Waits until every service has all its copies on the other machines, by the ledger and by the masters."""
        def whole() -> bool:
            running = collections.Counter(life.service for life in self.world.ledger.running() if life.host not in without)
            return all(running[name] >= COUNT for name in NAMES) and all(one["ready"] == COUNT for one in self.world.services().values())
        until("every service has its copies", whole, seconds=180, pause=0.5)

    def keep_updating(self) -> None:
        services = self.world.services()
        for name in [name for name in self.updating if services[name]["phase"] == "steady"]:
            self.updates.append(Span(name, self.updating.pop(name), time.time()))
        for name in itertools.islice(self.next_update, UPDATES_AT_A_TIME - len(self.updating)):
            self.updating[name] = time.time()
            self._put(name, services[name]["revision"])

    def _start(self, lookup, *nodes) -> None:
        def answers(node) -> bool:
            with contextlib.suppress(Refused):
                return bool(lookup([node], NAMES[-1]))
            return False
        for node in nodes:
            node.start()
        for node in nodes:
            until(f"{node.name} answers", functools.partial(answers, node), pause=0.05)

    def _busy_machines(self, count: int) -> list:
        copies = collections.Counter(life.host for life in self.world.ledger.running())
        return random.sample(sorted(self.world.agents, key=lambda agent: -copies[agent.host])[:MACHINES // 2], count)

    def _masters_killed(self, masters: list, seconds: float) -> None:
        with noted(self.down, *(master.name for master in masters)):
            self.world.crash(*masters)
            time.sleep(seconds)
            begun = time.time()
            self._start(endpoints, *masters)
            self.master_start_s = max(self.master_start_s, time.time() - begun)

    def _cut_off(self, masters: list, machines: list) -> None:
        hosts = tuple(machine.host for machine in machines)
        with noted(self.outages, *hosts):
            with noted(self.partitions, *hosts):
                self.world.partition(*masters, *machines)
                self.settle(without=hosts)
                time.sleep(random.uniform(0, 2))
                old = [life for life in self.world.ledger.running() if life.host in hosts]
            self.world.heal()
            until("the old copies end", lambda: self.world.ledger.lives() and all(life.end != math.inf for life in old))

    # ---- the rounds ----

    def leader_killed(self) -> None:
        self._masters_killed([self.world.leading()], random.uniform(0, 1.5))

    def all_masters_killed(self) -> None:
        self._masters_killed(self.world.masters, BLACKOUT_S)

    def agent_killed(self) -> None:
        agent, = self._busy_machines(1)
        with noted(self.down, agent.name):
            self.world.crash(agent)
            time.sleep(random.uniform(0, 2))
            self._start(dns, agent)
        self._look_all_up(agent)

    def machine_lost(self) -> None:
        machine, = self._busy_machines(1)
        with noted(self.down, machine.name), noted(self.outages, machine.host):
            self.world.lose(machine)
            self.settle()
            self.world.heal()
            self._start(dns, machine)
        self._look_all_up(machine)

    def leader_cut_off(self) -> None:
        self.world.partition(self.world.leading())
        time.sleep(random.uniform(2, 7))
        self.world.heal()

    def machine_cut_off(self) -> None:
        self._cut_off([], self._busy_machines(1))

    def leader_and_machines_cut_off(self) -> None:
        self._cut_off([self.world.leading()], self._busy_machines(2))

    def all_machines_cut_off(self) -> list:
        """Nothing can replace a copy, so every one must be taken back. Returns the rules that were broken."""
        def resting() -> set:
            return {life.task for life in self.world.ledger.running() if life.service not in self.updating}
        before = resting()
        self.world.partition(*self.world.agents)

        def all_unreachable() -> bool:
            self.world.command("agent", "release-brake")
            return self.world.status().get("agents", {}).get("unreachable") == MACHINES
        until("every machine is unreachable", all_unreachable)
        self.world.heal()
        self.settle()
        return [f"not-taken-back: {task} began or ended after all machines were cut off" for task in before ^ resting()]

    # ---- the verdict ----

    def _unreachable(self) -> list:
        """When the log calls which machine unreachable."""
        hosts, spans, since = {agent.name: agent.host for agent in self.world.agents}, [], {}
        for event in map(json.loads, self.world.command("events", "--from", "1", "--type", "agent", "-o", "jsonl").splitlines()):
            host, when = hosts[event["host"]], event["time_ms"] / 1000
            if event["type"] == "agent_unreachable":
                since[host] = when
            elif host in since:
                spans.append(Span(host, since.pop(host), when))
        check(not since, f"the log does not say that these have returned: {since}")
        return spans

    def judge(self) -> tuple:
        visits = self.clients.stop(self.world.where / "visits.jsonl")
        self.world.check_whole()
        unreachable, lives = self._unreachable(), self.world.ledger.lives()
        updates = self.updates + [Span(name, begin, math.inf) for name, begin in self.updating.items()]
        old = judges.old_copies(lives, unreachable, self.partitions)
        answered = collections.Counter(visit.way for visit in visits if not visit.lookup_error)
        failed = sum(bool(visit.request_error) for visit in visits)
        check(old and len(answered) == 2 and failed < answered.total() / 4, f"{len(old)} old copies; {failed} requests of {answered} failed")
        return ([*judges.too_many(lives, COUNT, unreachable, updates), *judges.left_running(old),
                 *judges.restarted(lives, self.outages, updates), *judges.unanswered(visits, self.down)],
                {"copies_started": len(lives), "updates_done": len(self.updates), "old_copies": len(old),
                 "max_old_copy_s": round(max(old.values()), 2), "dns_answers": answered["dns"], "endpoints_answers": answered["endpoints"],
                 "endpoints_503_at_start": sum(visit.lookup_error.endswith("status 503") for visit in visits),
                 "max_master_start_s": round(self.master_start_s, 2), "failed_requests": failed})


def shuffled_rounds(_begun: float) -> list:
    return random.sample(list(ROUNDS), sum(ROUNDS.values()), counts=ROUNDS.values())


def two_minutes_of_rounds(begun: float):
    """Every kind once, and then the quick ones until the time is up."""
    yield from random.sample(list(ROUNDS), len(ROUNDS))
    while time.time() < begun + 120:
        yield random.choice(["leader_killed", "agent_killed"])


def part(rounds, where) -> tuple:
    begun, done, services = time.time(), collections.Counter(), Services(where)
    services.begin()
    for name in rounds(begun):
        print(f"{time.time():.3f} {name}", flush=True)
        services.keep_updating()
        getattr(services, name)()
        until("every agent is back", lambda: (status := services.world.status()).get("agents_back") == MACHINES == status["agents"]["active"])
        services.settle()
        time.sleep(random.uniform(0, 1))
        done[name] += 1
    broken, figures = services.judge()
    return broken + services.all_machines_cut_off(), {**done, **figures}


FULL = {f"faults-{number}": functools.partial(part, shuffled_rounds) for number in range(1, 6)}
SHORT = {"faults": functools.partial(part, two_minutes_of_rounds)}
