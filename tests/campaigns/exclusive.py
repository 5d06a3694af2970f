# SPDX-License-Identifier: Apache-2.0
"""An exclusive worker writes its fence and the time to a ledger outside the cluster, 20 times a second. The rules:

    overlap     No worker writes after its successor has begun to.
    fence       Each worker has a higher CONCLAVE_FENCE than all before it.
    restarted   A restart of its agent, or a change of leader, does not restart it.
    outlived    It writes nothing once its agent has been without a majority of masters for the lease and a second.

Every other round ends only when a successor writes. The full campaign has the default lease, and one more
part in which the masters are restored from a backup."""
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import time
from functools import partial

from claims import check
from world import Machine, World, on_host, setting_up, shell, until

# It starts no process, and it ignores every signal that it can.
WORKER = """trap '' TERM INT HUP; exec 3<> <(:)
while :; do echo "$CONCLAVE_FENCE $EPOCHREALTIME" >> "$0"; read -t 0.05 -u 3; done"""
KILL_S = 1


def overlaps(lines: list) -> list:
    """`lines` are pairs of a fence and a time, in the order of the ledger."""
    broken, seen = [], set()
    for (fence, at), (next_fence, next_at) in itertools.pairwise(lines):
        seen.add(fence)
        if next_fence != fence and (next_fence in seen or next_at < at):
            broken.append(f"overlap: the workers {fence} and {next_fence} both write at {at}")
        elif next_fence < fence:
            broken.append(f"fence: {next_fence} follows {fence}")
    return broken


class Stage:
    """Three masters, three agents and the worker."""

    def __init__(self, where: pathlib.Path, lease_s: int | None):
        self.world, self.path, self.lease_s = World(where, agents=3), where / "times", lease_s or 15
        self.spec = {"command": ["bash", "-c", WORKER, str(self.path)], "user": "root", "x-exclusive": True,
                     "stop_grace_period": "1s", "deploy": {"update_config": {"order": "start-first", "monitor": "0s"}},
                     **({"x-exclusive-lease": f"{lease_s}s"} if lease_s else {})}
        self.broken, self.takeovers = [], []
        self.path.touch()

    def lines(self) -> list:
        return [(int(fence), float(at)) for fence, at in map(str.split, self.path.read_text().split("\n")[:-1])]

    def newest(self) -> int:
        return max((fence for fence, _ in self.lines()), default=0)

    def holder(self) -> tuple:
        """Waits until all is whole, and returns the worker's machine and fence."""
        def found():
            view, agents = self.world.get("services/worker"), self.world.get("agents")["agents"]
            copy = view["copies"][0]
            connected = sum(bool(one.get("connected")) for one in agents)
            whole = connected == 3 and view["services"][0]["status"] == "running"
            fresh = self.lines()[-1][1] > time.time() - 1 and int(copy["fence"]) == self.newest()
            if not (whole and fresh):
                return None
            return next(one for one in self.world.agents if one.host == copy["address"]), self.newest()

        def quietly():
            with contextlib.suppress(IndexError, KeyError):
                return found()
            return None
        return until("one worker runs, and all agents are connected", quietly, 180, pause=0.5)

    def succeeded(self, fence: int, since: float) -> None:
        until("a successor writes", lambda: self.newest() > fence, 180, pause=0.5)
        self.takeovers.append(next(at for other, at in self.lines() if other > fence) - since)
        time.sleep(1)       # The old worker would show itself meanwhile.

    def ended(self, fence: int, since: float) -> None:
        last = max(at for other, at in self.lines() if other == fence)
        if last > since + self.lease_s + KILL_S:
            self.broken.append(f"outlived: the worker {fence} wrote {last - since:.1f} s after its agent's last chance")

    def unnoticed(self, fence: int, what: str) -> None:
        time.sleep(self.lease_s * 10 / 9 + 2 * KILL_S)
        if self.holder()[1] != fence:
            self.broken.append(f"restarted: by {what}")

    def replace_leader(self) -> None:
        leader = self.world.leading()
        self.world.crash(leader)
        self.world.leading()
        leader.start()


# ---- rounds in which the worker stays ----

def agent_restarts(stage: Stage, machine: Machine, fence: int) -> None:
    stage.world.crash(machine)
    time.sleep(random.uniform(0, stage.lease_s / 5))
    machine.start()
    stage.unnoticed(fence, "a restart of its agent")


def leader_dies(stage: Stage, _: Machine, fence: int) -> None:
    stage.replace_leader()
    stage.unnoticed(fence, "a change of leader")


# ---- rounds in which it gets a successor ----

@contextlib.contextmanager
def cut(stage: Stage, machine: Machine):
    stage.world.partition(machine)
    yield
    stage.world.heal()


@contextlib.contextmanager
def deaf(stage: Stage, machine: Machine):
    """The masters still get what the agent sends."""
    table = "table ip cut { chain in { type filter hook input priority 0; iif eth0 drop; }; }"
    shell(f"{on_host(machine)} nft '{table}'")
    yield
    stage.world.heal()


@contextlib.contextmanager
def cut_with_leader(stage: Stage, machine: Machine):
    stage.world.partition(machine, stage.world.leading())
    yield
    stage.world.heal()


@contextlib.contextmanager
def killed(stage: Stage, machine: Machine):
    stage.world.crash(machine)
    yield
    machine.start()


@contextlib.contextmanager
def frozen(_: Stage, machine: Machine):
    machine.kill(signal.SIGSTOP)
    yield
    machine.kill(signal.SIGCONT)
    machine.process.send_signal(signal.SIGCONT)     # nsenter stops with its child


@contextlib.contextmanager
def frozen_with_shim(stage: Stage, machine: Machine):
    found = subprocess.run(["pgrep", "-f", f"^conclave shim --dir {machine.dir}/"], stdout=subprocess.PIPE, check=True)
    check(len(found.stdout.split()) == 1, "the worker's machine has several shims")
    with frozen(stage, machine):
        os.kill(int(found.stdout), signal.SIGSTOP)
        yield
        os.kill(int(found.stdout), signal.SIGCONT)


def struck(fault, stage: Stage, machine: Machine, fence: int, meanwhile=None) -> None:
    with fault(stage, machine):
        since = time.time()
        if meanwhile:
            time.sleep(random.uniform(0, stage.lease_s * 0.8))
            meanwhile(stage)
        stage.succeeded(fence, since)
    stage.ended(fence, since)


def made_anew(stage: Stage) -> None:
    """The service stays until its copy is lost, which the lease decides."""
    stage.world.remove("worker")
    stage.world.put("worker", stage.spec)


def updated(stage: Stage) -> None:
    stage.world.command("restart", "worker", "--detach")


def masters_die(stage: Stage, _: Machine, fence: int) -> None:
    stage.world.crash(*stage.world.masters)
    since = time.time()
    time.sleep(stage.lease_s + 3 * KILL_S)
    stage.ended(fence, since)
    for master in stage.world.masters:
        master.start()
    stage.succeeded(fence, time.time())


ROUNDS = {"agent-restarts": agent_restarts, "leader-dies": leader_dies, "masters-die": masters_die,
          **{fault.__name__: partial(struck, fault)
             for fault in (cut, deaf, cut_with_leader, killed, frozen, frozen_with_shim)},
          **{f"{fault.__name__}-and-leader": partial(struck, fault, meanwhile=Stage.replace_leader)
             for fault in (cut, killed, frozen)},
          "cut-and-made-anew": partial(struck, cut, meanwhile=made_anew),
          "frozen-and-updated": partial(struck, frozen, meanwhile=updated)}


def verdict(stage: Stage, rounds: int) -> tuple:
    stage.holder()
    stage.world.check_whole()
    lines = stage.lines()
    return stage.broken + overlaps(lines), {
        "rounds": rounds, "lines": len(lines), "workers": len({fence for fence, _ in lines}),
        "max_takeover_s": round(max(stage.takeovers, default=0), 1)}


def part(kinds: list, lease_s: int | None, where: pathlib.Path) -> tuple:
    stage = Stage(where, lease_s)
    stage.world.begin()
    with setting_up():
        stage.world.put("worker", stage.spec)
    for kind in kinds:
        machine, fence = stage.holder()
        print(f"{time.time():.1f} {kind}: the worker {fence} on {machine.name}", flush=True)
        ROUNDS[kind](stage, machine, fence)
    return verdict(stage, len(kinds))


def restored(where: pathlib.Path) -> tuple:
    """The backup is older than the worker, which is cut off and has the longest lease. So no lock tells of it."""
    stage, backup, same = Stage(where, 60), str(where / "backup"), []
    world = stage.world
    world.begin()
    with setting_up():
        world.command("snapshot", "save", backup)
        world.put("worker", stage.spec)
    machine, fence = stage.holder()
    with cut(stage, machine):
        since = time.time()
        world.crash(*world.masters)
        for number, master in enumerate(world.masters, 1):
            shutil.rmtree(master.dir)
            peers = master.arguments[master.arguments.index("--peers") + 1]
            report = world.command("snapshot", "restore", backup, "--peers", peers, "--node", str(number),
                                   "--data-dir", str(master.dir), "-o", "json", *same)
            same = ["--incarnation", str(json.loads(report)["incarnation"])]
        for master in world.masters:
            master.start()
        world.put("worker", stage.spec)
        until("why names the restore", lambda: "the cluster was restored" in world.conclave("why", "worker").stdout)
        asked = time.time()
        stage.succeeded(fence, since)
    check(any(other == fence and at > asked for other, at in stage.lines()), "the worker did not outlast the restore")
    stage.ended(fence, since)
    stage.takeovers.clear()     # It says nothing about the default lease.
    return verdict(stage, 1)


DEALT = list(itertools.islice(itertools.cycle(ROUNDS), 50))
FULL = {f"part-{n + 1}": partial(part, DEALT[n * 5:n * 5 + 5], None) for n in range(10)} | {"restored": restored}
SHORT = {"stays": partial(part, ["agent-restarts", "leader-dies"], None),
         "moves": partial(part, ["cut-and-leader", "killed", "frozen_with_shim"], 6)}
