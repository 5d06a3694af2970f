# SPDX-License-Identifier: Apache-2.0
"""The headline bench: the five figures of the README beside their peers in one run, for
docs/reference/RESULTS.md.

It has no method of its own. Three figures are those of copies.py, beside Nomad. The commits are those of commit.py at
1,000 in flight, and the frozen leader is that of failover.py, both beside etcd. Each figure is a median."""
import argparse
import contextlib
import math
import signal
import statistics
import subprocess
from collections.abc import Callable, Iterable

import commit
import copies
import failover
import offspring
from etcd import etcd_program
from figures import talk
from machine import CannotMeasure
from peer import Peer

CONNECTIONS, DEPTH = 10, 100
COMMAND = "`./dev bench headline`"


def amount(values: Iterable[float], unit: str) -> str:
    """The median with three significant digits, and with no exponent."""
    value = float(f"{statistics.median(values):.3g}")
    return f"{value:,.0f} {unit}" if value >= 100 else f"{value:g} {unit}"


def row(what: str, unit: str, ours: Iterable[float], peer: str, theirs: Iterable[float]) -> str:
    samples = list(ours)
    return f"| {what} | {amount(samples, unit)} | {peer}: {amount(theirs, unit)} | {len(samples)} | {COMMAND} |"


def commits(options: argparse.Namespace, make_peer: Callable[..., Peer]) -> dict[str, dict[str, list[float]]]:
    with contextlib.ExitStack() as stack:
        peers = [stack.enter_context(make_peer(name, options.dir, snapshot_mb=commit.SNAPSHOT_MB))
                 for name in ("conclave", "etcd")]
        for peer in peers:
            talk(f"{peer.name}: filling {options.standing} standing tasks")
            peer.fill(options.standing)
        rows = commit.measure(peers, options.rounds or 3, options.seconds or 5, [(CONNECTIONS, DEPTH)])
    return {name: figures for (name, _), figures in rows.items()}


def freezes(options: argparse.Namespace, peer: Peer) -> failover.Series:
    count = options.freezes or copies.KILLS_MIN
    with peer:
        # The load that runs between the rounds counts as other work, so a longer wait for quiet would always time out.
        series = failover.rounds(peer, count, signal.SIGSTOP, quiet_timeout_s=1)["commit"]
    offspring.end()  # Tasks outlive their agents, and would run beside the next cluster.
    answered = sum(map(math.isfinite, series.values))
    if answered < count or series.lost or series.doubled or series.restarted:
        raise CannotMeasure(f"{peer.name} did not come through {count} frozen leaders unharmed: {series}")
    return series


def run(options: argparse.Namespace, make_peer: Callable[..., Peer]) -> int:
    schedulers = copies.prepare(options)
    turns = copies.measure(schedulers, options)
    loads = commits(options, make_peer)
    frozen = {name: freezes(options, make_peer(name, options.dir)) for name in ("conclave", "etcd")}

    for what, member, unit in ((f"start {options.copies} copies of a service", "start_s", "s"),
                               (f"memory of the cluster with {options.copies} copies", "memory_mb", "MB"),
                               ("killed leader to the next change", "failover_ms", "ms")):
        ours, theirs = (copies.samples(turns[name], member) for name in ("conclave", "nomad"))
        print(row(what, unit, ours, "Nomad", theirs))
    print(row("frozen leader to the next commit", "ms", frozen["conclave"].values, "etcd", frozen["etcd"].values))
    print(row(f"commits, {CONNECTIONS * DEPTH:,} in flight", "a second", loads["conclave"]["per_s"], "etcd",
              loads["etcd"]["per_s"]))

    other = [turn.other_cpu for own in turns.values() for turn in own]
    other += [cpus for figures in loads.values() for cpus in figures["other_cpu"]]
    etcd = subprocess.check_output([etcd_program(), "--version"], text=True).split()[2]
    talk(f"Nomad {schedulers[1].version}, etcd {etcd}; other work used {statistics.median(other):.2f} CPUs (median)")
    return 0
