# SPDX-License-Identifier: Apache-2.0
"""The nomad bench: Conclave and Nomad take turns at the same work, each turn on a new cluster that is alone.

start: from just before the request for a service until all its copies of `sleep` run. They are counted in /proc, so
neither scheduler's own report matters. The pause between two counts is 2 % of the time so far, and at least 10 ms, so
that counting takes little from a slow start.

memory: the sum of the proportional set sizes (PSS) of all processes of the cluster but the copies, 5 s later. Those
are masters, agents, and the helpers that each keeps for a task. The kernel's own memory is not counted.

failover: then the leader gets SIGKILL, and the clock of failover.py runs until a survivor has accepted a new service.
Conclave's followers act on the closed connection, and Nomad's wait for their timer. A leader that is frozen, or whose
machine is lost, closes nothing: `./dev bench failover` measures that case too. The killed master is restarted and the
next leader is killed, so that all turns together have at least 11 kills.

The whole run has network, PID and mount namespaces and control groups of its own, so it needs root."""
import argparse
import dataclasses
import itertools
import math
import os
import pathlib
import signal
import sys
import tempfile
import time
from collections.abc import Iterator

import failover
import nomad
import offspring
from figures import Printer, talk
from machine import CannotMeasure, Meter, wait_for_quiet
from schedulers import COPIES_MAX, ConclaveScheduler, Scheduler

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Timeout
from enclosed import enclose

COMMAND = ["/bin/sleep", "86400"]
START_LIMIT_S = 600
SETTLE_S = 5
ATTEMPT_S = 1.0
KILLS_MIN = 11  # for each failover time


@dataclasses.dataclass
class Turn:
    start_s: float
    memory_mb: float
    failovers_ms: list[float]
    other_cpu: float  # CPUs that other work used during the start


def start_s(scheduler: Scheduler, copies: int) -> float:
    leader = next(iter(scheduler.masters()))
    began = time.monotonic()
    scheduler.submit(leader, "copies", COMMAND, copies, 60)
    while (count := len(offspring.running(COMMAND))) < copies:
        elapsed = time.monotonic() - began
        if elapsed > START_LIMIT_S:
            raise CannotMeasure(f"{scheduler.name} has started {count} of {copies} copies in {START_LIMIT_S} s")
        time.sleep(max(0.01, elapsed / 50))
    return time.monotonic() - began


def failover_ms(scheduler: Scheduler, masters: dict[str, int], numbers: Iterator[int]) -> float:
    (_, leader), *survivors = masters.items()

    def change(master: str) -> bool:
        scheduler.submit(master, f"probe-{next(numbers)}", COMMAND, 0, ATTEMPT_S)
        return True

    attempts = {"change": (change, [address for address, _ in survivors])}
    took = failover.first_answer_ms(attempts, lambda: os.kill(leader, signal.SIGKILL))["change"]
    if took is None:
        raise CannotMeasure(f"{scheduler.name} accepted no change within {failover.LIMIT_S} s of its leader's end")
    return float(took)


def failovers_ms(scheduler: Scheduler, kills: int) -> list[float]:
    numbers = itertools.count()  # Each probe creates a service, and so needs a new name.
    took: list[float] = []
    while True:
        masters = scheduler.masters()
        took.append(failover_ms(scheduler, masters, numbers))
        if len(took) == kills:
            return took
        try:
            scheduler.restart(next(iter(masters)))
        except Timeout as error:
            raise CannotMeasure(str(error)) from error


def one_turn(scheduler: Scheduler, copies: int, kills: int, where: str) -> Turn:
    with tempfile.TemporaryDirectory(prefix=f"{scheduler.name}-", dir=where) as directory:
        try:
            scheduler.start(pathlib.Path(directory))
            wait_for_quiet(offspring.pids(), timeout_s=5)
            meter = Meter(offspring.pids)
            took_s = start_s(scheduler, copies)
            other_cpu = meter.stop()
            running = offspring.running(COMMAND)
            time.sleep(SETTLE_S)
            memory = sum(offspring.pss_bytes(pid) for pid in offspring.pids() if pid not in running)
            turn = Turn(took_s, memory / 1e6, failovers_ms(scheduler, kills), other_cpu)
            if len(running) != copies or offspring.running(COMMAND) != running:
                raise CannotMeasure(f"{scheduler.name} has not kept exactly its {copies} copies running")
            return turn
        finally:
            offspring.end()


def prepare(options: argparse.Namespace) -> list[Scheduler]:
    """Fetches Nomad while there is a network, and returns inside the namespaces of the run. With --against, that
    release takes Nomad's place."""
    if os.geteuid() != 0:
        raise CannotMeasure("this bench runs in namespaces of its own: run it as root")
    if not 1 <= options.copies <= COPIES_MAX:
        raise CannotMeasure(f"--copies is from 1 to {COPIES_MAX}")
    if options.only:
        raise CannotMeasure("this bench measures all its clusters in one run: leave out --only")
    program = options.against or options.nomad or nomad.install()
    enclose()
    offspring.adopt()
    return [ConclaveScheduler(), ConclaveScheduler("release", program) if options.against else nomad.Nomad(program)]


def measure(schedulers: list[Scheduler], options: argparse.Namespace) -> dict[str, list[Turn]]:
    turns: dict[str, list[Turn]] = {scheduler.name: [] for scheduler in schedulers}
    rounds = options.rounds or 3
    for number in range(1, rounds + 1):
        for scheduler in schedulers:
            turn = one_turn(scheduler, options.copies, math.ceil(KILLS_MIN / rounds), options.dir)
            turns[scheduler.name].append(turn)
            talk(f"{scheduler.name} turn {number}: {options.copies} copies after {turn.start_s:.2f} s, "
                 f"{turn.memory_mb:.0f} MB, failovers of {[round(ms) for ms in turn.failovers_ms]} ms")
    return turns


def samples(turns: list[Turn], metric: str) -> list[float]:
    if metric == "failover_ms":
        return [ms for turn in turns for ms in turn.failovers_ms]
    return [getattr(turn, metric) for turn in turns]


def run(options: argparse.Namespace, printer: Printer) -> int:
    schedulers = prepare(options)
    turns = measure(schedulers, options)
    for metric, unit in (("start_s", "s"), ("memory_mb", "MB"), ("failover_ms", "ms")):
        for scheduler in schedulers:
            own = turns[scheduler.name]
            printer.figure(metric, unit, samples(own, metric), peer=scheduler.name, timers="default",
                           other_cpu=max(turn.other_cpu for turn in own), copies=options.copies,
                           version=scheduler.version)
    return 0
