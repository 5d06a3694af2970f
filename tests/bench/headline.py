# SPDX-License-Identifier: Apache-2.0
"""The headline bench: the five figures of the README beside their peers in one run, for
docs/reference/RESULTS.md.

It has no method of its own. Three figures are those of copies.py, beside Nomad. The commits are those of commit.py at
1,000 in flight, and the frozen leader is that of failover.py, both beside etcd. Each figure is a median.

With --against, a release takes the place of both peers, and the bench fails if a figure is over 10% worse."""
import argparse
import contextlib
import dataclasses
import math
import signal
import statistics
import subprocess
from collections.abc import Callable

import commit
import copies
import failover
import offspring
from conclave import Conclave
from etcd import etcd_program
from figures import talk
from machine import CannotMeasure
from peer import Peer

CONNECTIONS, DEPTH = 10, 100
COMMAND = "`./dev bench headline`"
REGRESSION_MAX = 0.10
PEER_NAMES = {"nomad": "Nomad"}

PeerMaker = Callable[..., Peer]


def amount(values: list[float], unit: str) -> str:
    """The median with three significant digits, and with no exponent."""
    value = float(f"{statistics.median(values):.3g}")
    return f"{value:,.0f} {unit}" if value >= 100 else f"{value:g} {unit}"


@dataclasses.dataclass(frozen=True)
class Figure:
    what: str
    unit: str
    samples: dict[str, list[float]]  # by cluster, with Conclave first
    higher_is_better: bool = False

    def row(self) -> str:
        (_, ours), (peer, theirs) = self.samples.items()
        comparison = f"{PEER_NAMES.get(peer, peer)}: {amount(theirs, self.unit)}"
        return f"| {self.what} | {amount(ours, self.unit)} | {comparison} | {len(ours)} | {COMMAND} |"

    def ratio(self) -> float:
        ours, theirs = map(statistics.median, self.samples.values())
        return ours / theirs

    def has_regressed(self) -> bool:
        return (1 - self.ratio() if self.higher_is_better else self.ratio() - 1) > REGRESSION_MAX


def commits(options: argparse.Namespace, names: list[str], make_peer: PeerMaker) -> dict[str, dict[str, list[float]]]:
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(make_peer(name, options.dir, snapshot_mb=commit.SNAPSHOT_MB)) for name in names]
        for peer in peers:
            talk(f"{peer.name}: filling {options.standing} standing tasks")
            peer.fill(options.standing)
        rows = commit.measure(peers, options.rounds or 3, options.seconds or 5, [(CONNECTIONS, DEPTH)])
    return {name: figures for (name, _), figures in rows.items()}


def freezes(peer: Peer, count: int) -> list[float]:
    with peer:
        # The load that runs between the rounds counts as other work, so a longer wait for quiet would always time out.
        series = failover.rounds(peer, count, signal.SIGSTOP, quiet_timeout_s=1)["commit"]
    offspring.end()  # Tasks outlive their agents, and would run beside the next cluster.
    answered = sum(map(math.isfinite, series.values))
    if answered < count or series.lost or series.doubled or series.restarted:
        raise CannotMeasure(f"{peer.name} did not come through {count} frozen leaders unharmed: {series}")
    return list(series.values)


def freezes_in_turns(options: argparse.Namespace, names: list[str], make_peer: PeerMaker) -> dict[str, list[float]]:
    """Each turn has a new cluster, because its load would disturb the other one."""
    turns = 3
    took_ms: dict[str, list[float]] = {name: [] for name in names}
    for _ in range(turns):
        for name in names:
            count = math.ceil((options.freezes or copies.KILLS_MIN) / turns)
            took_ms[name] += freezes(make_peer(name, options.dir), count)
    return took_ms


def regressions_report(figures: list[Figure]) -> int:
    for figure in figures:
        spreads = ", ".join(f"{name} {min(own):.4g} to {max(own):.4g}" for name, own in figure.samples.items())
        verdict = "a regression" if figure.has_regressed() else "within the limit"
        print(f"{figure.what}: {figure.ratio():.2f} times the release, {verdict} ({spreads})")
    return int(any(figure.has_regressed() for figure in figures))


def run(options: argparse.Namespace, make_peer: PeerMaker) -> int:
    def make_store(name: str, where: str, **settings: object) -> Peer:
        if name == "release":
            return Conclave(where, options.against, name=name, **settings)
        return make_peer(name, where, **settings)

    schedulers = copies.prepare(options)
    turns = copies.measure(schedulers, options)
    stores = ["conclave", "release" if options.against else "etcd"]
    loads = commits(options, stores, make_store)

    def of_copies(metric: str) -> dict[str, list[float]]:
        return {name: copies.samples(own, metric) for name, own in turns.items()}

    rates = {name: load["per_s"] for name, load in loads.items()}
    figures = [
        Figure(f"start {options.copies} copies of a service", "s", of_copies("start_s")),
        Figure(f"memory of the cluster with {options.copies} copies", "MB", of_copies("memory_mb")),
        Figure("killed leader to the next change", "ms", of_copies("failover_ms")),
        Figure("frozen leader to the next commit", "ms", freezes_in_turns(options, stores, make_store)),
        Figure(f"commits, {CONNECTIONS * DEPTH:,} in flight", "a second", rates, higher_is_better=True),
    ]
    print(*(figure.row() for figure in figures), sep="\n")

    other = [turn.other_cpu for own in turns.values() for turn in own]
    other += [cpus for load in loads.values() for cpus in load["other_cpu"]]
    talk(f"Other work used {statistics.median(other):.2f} CPUs (median).")
    if options.against:
        return regressions_report(figures)
    etcd = subprocess.check_output([etcd_program(), "--version"], text=True).split()[2]
    talk(f"The peers were Nomad {schedulers[1].version} and etcd {etcd}.")
    return 0
