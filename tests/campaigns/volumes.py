# SPDX-License-Identifier: Apache-2.0
"""Whatever is done to a database and its hosts, no acknowledged row is lost, no second database is made, and no two servers write.

KINDS has the rounds. The part `pinned` has three more, with a constraint. The rules, which moves.py shares:

  rows-missing     After each round the database has every acknowledged row.
  second-database  initdb runs once, and the client meets one system identifier. The image runs it wherever it finds no database.
  two-writers      No server starts while a process of another one lives, on any host. All processes of a server inherit a lock on one
                   file of the test, which is mounted into the container. So this rule asks the kernel and not Conclave.
  stale-start      No server starts on a directory that the database has left.
  unfinished       Each command succeeds, and after each round the database takes rows again without anybody's help.

To see the first four break, let CONCLAVE_BIN name the program of release e321a4b."""
import collections
import concurrent.futures
import functools
import os
import random
import signal
import threading
import time

from claims import check
from database import PATIENCE_S, Database
from world import until

AGENT_TIMEOUT_S = 10
ROUNDS_A_PART = 20
KINDS = ("update", "restart", "rollback", "stop_start", "down_up", "crash", "drain", "agent_killed", "power_cut", "cable_cut", "away",
         "restore")

Round = collections.namedtuple("Round", "kind kills_leader seed")


class Rounds:
    """It has a method for each kind of round. Faults strike the host on which the database runs."""

    def __init__(self, database: Database):
        self.db, self.world = database, database.world
        self.random, self.backups, self.updates = random.Random(), [], 0
        self._masters = threading.Lock()        # held by whoever kills or starts one

    def update(self, *flags: str) -> None:
        self.updates += 1
        self.db.do("update", *flags, "--env", f"ROUND={self.updates}", "db")

    def restart(self) -> None:
        self.db.do("restart", "db")

    def rollback(self) -> None:
        """Of an update that is complete, or at any point of one."""
        if self.random.random() < 0.5:
            self.update()
        else:
            self.update("--detach")
            time.sleep(self.random.uniform(0, 15))
        self.db.do("rollback", "db")

    def stop_start(self) -> None:
        self.db.do("stop", *self._patience(), "db")
        self.db.do("restart", "--wait", f"{PATIENCE_S}s", "db")

    def down_up(self) -> None:
        self.db.do("down", "--wait", f"{PATIENCE_S}s", self.db.file)
        self.db.up()

    def crash(self) -> None:
        """Of the server's first process, which leaves its children behind, or of the shim above it."""
        home, starts = self.db.home(), len(self.db.starts())
        victims = home.processes("--exact", "postgres") if self.random.random() < 0.7 else home.processes("--full", "^[^ ]+ shim ")
        check(victims, f"nothing runs on {home.name}")
        os.kill(victims[0], signal.SIGKILL)
        until("a server starts again", lambda: len(self.db.starts()) > starts, PATIENCE_S)

    def drain(self) -> None:
        """It lasts for as long as it takes to move a copy that may move."""
        home = self.db.home()
        self.db.do("agent", "drain", home.name)
        time.sleep(8)
        self.db.do("agent", "undrain", home.name)

    def agent_killed(self) -> None:
        """At rest, or at any point of a restart."""
        agent, busy = self.db.home().agent, self.random.random() < 0.5
        if busy:
            self.db.do("restart", "--detach", "db")
            time.sleep(self.random.uniform(9, 12))      # The old copy gets its signal after 10 s.
        self.world.crash(agent)
        time.sleep(self.random.uniform(0, 4))
        agent.start()

    def power_cut(self) -> None:
        self._without_power(lambda: time.sleep(self.random.uniform(0, 3)))

    def cable_cut(self) -> None:
        """For less than the timeout, or for more."""
        home = self.db.home()
        home.plug(False)
        time.sleep(self.random.uniform(1, AGENT_TIMEOUT_S * 1.5))
        home.plug(True)

    def away(self) -> None:
        """Without power, or cut off from the other hosts while its client goes on writing."""
        if self.random.random() < 0.5:
            self._without_power(self._outlast_timeout)
            return
        home = self.db.home()
        self.world.isolate(home)
        self._outlast_timeout()
        home.let_pass("isolated")

    def restore(self) -> None:
        """From any earlier round. The first back-up is older than the service and its volume."""
        with self._masters:
            self.world.restore(self.random.choice(self.backups))
        if "db" not in self.world.services():
            self.db.figures["restores_from_before_the_volume"] += 1
            self.db.up()

    def _patience(self) -> tuple:
        return self.random.choice((("--detach",), ("--wait", f"{PATIENCE_S}s")))

    def _outlast_timeout(self) -> None:
        until("the agent is unreachable", lambda: self.world.get("status")["agents"]["active"] < 3, PATIENCE_S)
        time.sleep(6)       # A copy that may move has started elsewhere by now.

    def _without_power(self, wait) -> None:
        home = self.db.home()
        with self._masters:
            home.cut_power()
        wait()
        with self._masters:
            home.boot()
        self.db.figures["power_cuts"] += 1
        self.db.figures["cuts_that_lost_unsynced_data"] += home.lost_unsynced()

    def _kill_leader(self, after_s: float, for_s: float) -> None:
        time.sleep(after_s)

        def killed() -> bool:
            with self._masters:
                leader = self.world.likely_leader()
                if not leader or not leader.alive():
                    return False
                self.db.say(f"the leader {leader.name} is killed")
                self.world.crash(leader)
                time.sleep(for_s)
                leader.start()
                return True
        until("a leader to kill", killed, PATIENCE_S)
        self.db.figures["leaders_killed"] += 1

    def play(self, one: Round) -> None:
        self.db.say(str(one))
        self.random.seed(one.seed)
        self.backups.append(self.db.backup())
        after_s = self.random.uniform(*self.random.choice(((0, 0.3), (0, 10), (10, 12))))       # as it begins, or as a copy is replaced
        for_s = self.random.uniform(0, 2)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            killer = one.kills_leader and pool.submit(self._kill_leader, after_s, for_s)
            getattr(self, one.kind)()
            if killer:
                killer.result()
        self.db.settle()
        self.db.figures.update(("rounds", one.kind))


def part(rounds: list, constraints: tuple, where) -> tuple:
    database = Database(where, AGENT_TIMEOUT_S, constraints)
    player = Rounds(database)

    def story() -> None:
        player.backups.append(database.backup())
        database.up()
        database.settle()
        for one in rounds:
            player.play(one)
        cuts, real = database.figures["power_cuts"], database.figures["cuts_that_lost_unsynced_data"]
        check(cuts < 2 or real, "no power cut has lost what was not synced")
    return database.judge(story)


def deal(count: int, seed: int) -> list:
    """Of each 36 rounds every kind has three, and one of those kills the leader."""
    chance, rounds = random.Random(seed), []
    while len(rounds) < count:
        turns = {kind: chance.randrange(3) for kind in KINDS}
        for turn in range(3):
            rounds += [Round(kind, turns[kind] == turn, chance.getrandbits(32)) for kind in chance.sample(KINDS, len(KINDS))]
    return rounds[:count]


def parts(short: bool, rounds: int = 200, seed: int = 1) -> dict:
    if short:
        groups = {"changes": [Round("update", True, seed), Round("crash", False, seed)],
                  "faults": [Round("power_cut", False, seed), Round("away", True, seed), Round("restore", False, seed)]}
        return {name: functools.partial(part, group, ()) for name, group in groups.items()}
    dealt = deal(rounds, seed)
    found = {f"rounds-{first + 1}-{min(first + ROUNDS_A_PART, rounds)}": functools.partial(part, dealt[first:first + ROUNDS_A_PART], ())
             for first in range(0, rounds, ROUNDS_A_PART)}
    pinned = [Round(kind, False, seed) for kind in ("update", "restart", "rollback")]
    return {**found, "pinned": functools.partial(part, pinned, ("node.hostname == h2",))}
