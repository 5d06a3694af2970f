# SPDX-License-Identifier: Apache-2.0
"""A database is moved between hosts. Whoever is killed at whichever step, it ends with one home and all rows.

A move is held at each of STEPS. There either agent or the leader is killed, or either host loses its power, and the move must finish.
Masters are also restored at each step, after which either host may be the one home. Further cases are a restore after the move, also
while either agent is away, a target whose disk fills up, and agent drain --move-volumes. volumes.py has the rules."""
import contextlib
import fcntl
import json
import os
import signal
import time
from functools import partial

from claims import check, equal
from cluster import LINK, Timeout
from database import PATIENCE_S, Database
from hosts import AGENT_DISK, Host
from world import until

AGENT_HTTP = 5051
STEPS = ("asked", "stopping", "copying", "arrived", "home-changed", "sealed", "first-start")
MARK_PHASE_AT, MARK_PHASES = 12, {1: "kept", 2: "arrived", 3: "moved"}        # docs/internals/AGENT-FORMATS.md


def in_volumes(host: Host, pattern: str) -> list:
    found = host.path(f"{AGENT_DISK}/work/volumes").glob(f"*/{pattern}")
    return [path for path in found if ".@points" not in path.parts]


def mark_on(host: Host) -> str:
    marks = in_volumes(host, ".dbdata/mark")
    return MARK_PHASES[marks[0].read_bytes()[MARK_PHASE_AT]] if marks else "none"


def volumes_of(db: Database) -> list:
    return json.loads(db.world.command("volume", "ls", "-o", "json"))["volumes"]


def homes_of(db: Database) -> list:
    return [volume["machine"] for volume in volumes_of(db) if volume["current"]]


def neighbour(db: Database) -> Host:
    return db.world.hosts[db.world.hosts.index(db.home()) - 1]


class Move:
    """One move, taken step by step. Steps follow each other within milliseconds, so each is held by dropping the packets that
    would end it, or by stopping a process. Each method leads from the step before to its own, and sees that it has come."""

    def __init__(self, db: Database):
        self.db, self.source, self.target = db, db.home(), neighbour(db)
        self._stopped, self._gate = [], open(db.witness.gate, "rb")

    def go_to(self, step: str) -> None:
        for one in STEPS[:STEPS.index(step) + 1]:
            getattr(self, "_" + one.replace("-", "_"))()
        self.db.say(f"the move from {self.source.name} to {self.target.name} stands at '{step}'")

    def let_go(self) -> None:
        self._continue()
        self._gate.close()
        for host in self.source, self.target:
            host.let_pass("copy")
            host.let_pass("link")

    def _continue(self) -> None:
        while self._stopped:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._stopped.pop(), signal.SIGCONT)

    def _hold_copy(self) -> None:
        self.target.drop("copy", "input", f"tcp sport {AGENT_HTTP} quota over 8 mbytes")

    def _asked(self) -> None:
        self._hold_copy()
        self._stopped = self.source.processes("--full", "^postgres: checkpointer")     # A server cannot end without it.
        os.kill(self._stopped[0], signal.SIGSTOP)
        self.db.do("volume", "move", "--detach", "dbdata", self.target.name)

    def _stopping(self) -> None:
        until("the server is stopping", lambda: "stopping" in in_volumes(self.source, "dbdata/postmaster.pid")[0].read_text(), PATIENCE_S)

    def _copying(self) -> None:
        self._continue()
        until("a part is copied", lambda: self.target.has_dropped("copy"), PATIENCE_S, 0.05)

    def _arrived(self) -> None:
        """A link that is silent for 5 s ends, and the copy with it. So on a slow machine this takes several tries."""
        for _ in range(10):
            self.target.drop("link", "output", f"tcp dport {LINK}")
            self.target.let_pass("copy")
            with contextlib.suppress(Timeout):
                until("the copy has arrived", lambda: mark_on(self.target) == "arrived", 10, 0.05)
                equal(homes_of(self.db), [self.source.name], "the home")
                return
            self._hold_copy()
            self.target.let_pass("link")
            self._copying()
        raise Timeout("the copy has not arrived in 10 tries")

    def _home_changed(self) -> None:
        self.source.drop("link", "input", f"tcp sport {LINK}")
        self.target.let_pass("link")
        until("the home has changed", lambda: homes_of(self.db) == [self.target.name], PATIENCE_S)
        equal(mark_on(self.source), "kept", "the old directory")

    def _sealed(self) -> None:
        self.target.drop("link", "input", f"tcp sport {LINK}")
        self.source.let_pass("link")
        until("the old directory is sealed", lambda: mark_on(self.source) == "moved", PATIENCE_S, 0.05)
        equal(self.db.home().name, self.source.name, "the last server's host")

    def _first_start(self) -> None:
        fcntl.flock(self._gate, fcntl.LOCK_EX)
        self.target.let_pass("link")
        until("a server starts at the target", lambda: self.db.home() is self.target, PATIENCE_S, 0.05)


def conclude(db: Database, home: Host = None) -> None:
    """One home is left, the database runs there with all rows, and every other directory can be removed."""
    until("the move is over", lambda: all(volume["state"] != "moving" for volume in volumes_of(db)), PATIENCE_S, 0.5)
    db.settle()
    check(home in (None, db.home()), f"the database runs on {db.home().name}: {volumes_of(db)}")
    equal(homes_of(db), [db.home().name], "the homes")
    for volume in volumes_of(db):
        if not volume["current"]:
            db.do("volume", "rm", "--purge", "dbdata", "--machine", volume["machine"])
            db.removals.append((volume["machine"], time.time()))
    until("one volume is listed", lambda: len(volumes_of(db)) == 1, PATIENCE_S)
    until("no other host has a file of it", lambda: [host for host in db.world.hosts if in_volumes(host, "**/PG_VERSION")] == [db.home()],
          PATIENCE_S)
    db.figures["cases"] += 1


def struck(victim: str, step: str, db: Database) -> None:
    """The move must go on to its end. Only masters from before it may leave the volume where it was."""
    backup, move = db.backup(), Move(db)
    move.go_to(step)
    host = move.source if victim.startswith("source") else move.target
    if victim == "restore":
        db.world.restore(backup)
    elif victim.endswith("power"):
        host.cut_power()
        host.boot()
    else:
        node = db.world.leading() if victim == "leader" else host.agent
        db.world.crash(node)
        node.start()
    move.let_go()
    db.figures[f"at_{step}"] += 1
    conclude(db, None if victim == "restore" else move.target)


def restored(away: str, db: Database) -> None:
    """The masters believe in the old home, and the new one has rows that the old one lacks. Restored masters must all meet once,
    so of a host only the agent is away. A server there goes on taking rows."""
    backup, old, new = db.backup(), db.home(), neighbour(db)
    db.do("volume", "move", "dbdata", new.name)
    db.settle()
    equal(db.home().name, new.name, "the last server's host")
    absent = {"old": [old.agent], "new": [new.agent], "none": []}[away]
    db.world.crash(*absent)
    db.world.restore(backup)
    for agent in absent:
        until(f"{agent.name} is unreachable", lambda: db.world.get("status")["agents"]["active"] == 2, PATIENCE_S)
        time.sleep(6)       # A copy that may start has done so by now.
        agent.start()
    db.figures["restores"] += 1
    conclude(db, new)


def full_disk(db: Database) -> Host:
    """It fills up in the middle of the copy. Returns the host that had it."""
    move = Move(db)
    move.go_to("copying")
    move.target.fill_disk(but_bytes=4 << 20)
    move.let_go()
    conclude(db, move.source)
    check("disk is full" in volumes_of(db)[0]["move_failure"], f"the reason: {volumes_of(db)}")
    move.target.free_disk()
    db.figures["full_disks"] += 1
    return move.target


def full_disk_then_room(db: Database) -> None:
    target = full_disk(db)
    until("a second move is accepted", lambda: db.world.conclave("volume", "move", "--detach", "dbdata", target.name).returncode == 0,
          PATIENCE_S, 1)
    conclude(db, target)


def drained(db: Database) -> None:
    source = db.home()
    db.do("agent", "drain", "--move-volumes", "--wait", source.name)
    until("a server starts elsewhere", lambda: db.home() is not source, PATIENCE_S)
    db.figures["drains"] += 1
    conclude(db)
    db.do("agent", "undrain", source.name)


def part(cases: list, agent_timeout_s: int, where) -> tuple:
    db = Database(where, agent_timeout_s)

    def story() -> None:
        db.up()
        db.settle()
        for case in cases:
            case(db)
    return db.judge(story)


def _part(*cases, agent_timeout_s: int = 75):
    return partial(part, cases, agent_timeout_s)


FULL = {**{victim: _part(*(partial(struck, victim, step) for step in STEPS))
           for victim in ("source", "target", "leader", "source-power", "target-power", "restore")},
        "restored-after": _part(*(partial(restored, away) for away in ("none", "new", "old")), agent_timeout_s=10),
        "full-and-drained": _part(full_disk_then_room, drained)}
SHORT = {"killed": _part(partial(struck, "target", "copying"), partial(struck, "leader", "home-changed")),
         "restored": _part(partial(restored, "new"), agent_timeout_s=10),
         "full-and-drained": _part(full_disk, drained)}
