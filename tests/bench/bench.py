#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""bench.py commit|failover|snapshot|reads|catchup|soak|handover|start|page|access|volume|logs|output|deployment|batch|inputs|nomad|swarm|headline: measures Conclave beside etcd, Nomad, Swarm and Kubernetes on this machine's disk; see docs/internals/CAMPAIGNS.md.

Exit 0: measured. Exit 1: could not run, or a correctness counter is not 0.
"""
import argparse
import contextlib
import math
import os
import signal
import sys

import commit
import failover
from etcd import Etcd
from figures import Printer, talk
from machine import TOP, CannotMeasure, file_system, revision

sys.path.insert(0, str(TOP / "tests" / "lib"))
import releases  # noqa: E402

PEERS = ("conclave", "etcd")


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench", description=__doc__.split("\n", 1)[0])
    parser.add_argument("bench", choices=("commit", "failover", "snapshot", "reads", "catchup", "soak", "handover", "start", "page", "access", "volume", "logs", "output", "deployment", "batch", "inputs", "nomad", "swarm", "headline"))
    parser.add_argument("--json", action="store_true", help="JSON Lines on stdout")
    parser.add_argument("--rounds", type=int, help="failover: kills (100); commit: turns (3); access, logs, output: turns (7); handover: hand-overs (50); deployment: turns (5); start: tasks each (200); volume, nomad, swarm, headline: turns (3); batch: turns (1); snapshot: restarts (6)")
    parser.add_argument("--freezes", type=int, help="failover: SIGSTOPs (20); headline: the same (11)")
    parser.add_argument("--seconds", type=int, help="commit: length of one load (10); headline: the same (5); snapshot: of each of two (30); reads: the same (300)")
    parser.add_argument("--tasks", type=int, help="snapshot: in the state (1,000,000); reads: the same (100,000); soak: in all (10,000,000); start: alive on one agent (1,000); batch: to run (20,000)")
    parser.add_argument("--mib", type=int, help="catchup: of log that a master has missed (1,024); volume: of files (1,024)")
    parser.add_argument("--rate", type=int, help="snapshot: reports a second (20,000); reads: the same (300); catchup: the same (5,000)")
    parser.add_argument("--agents", type=int, help="reads: registered (60,000)")
    parser.add_argument("--snapshot-mb", type=int, help="snapshot: log between two snapshots (64)")
    parser.add_argument("--in-flight", type=int, choices=[links * depth for links, depth in commit.LOADS],
                        help="commit: only this load")
    parser.add_argument("--scrub", action="store_true", help="commit: compare continuous scrubbing with none, in at most 3 minutes")
    parser.add_argument("--standing", type=int, default=commit.STANDING_TASKS, help="commit: tasks standing in the state")
    parser.add_argument("--copies", type=int, default=150, help="nomad, headline: of the service (150, for which Nomad needs about 8 GB)")
    parser.add_argument("--nomad", type=os.path.abspath, metavar="BINARY", help="nomad, headline: this program, instead of one that micromamba fetches")
    parser.add_argument("--cases", default="*", metavar="PATTERN,...", help="inputs, swarm: only the cases with these names")
    parser.add_argument("--peers", default="*", metavar="NAME,...", help="swarm: only these of swarm and kubernetes")
    parser.add_argument("--only", choices=PEERS, help="measure one cluster alone")
    parser.add_argument("--dir", type=os.path.abspath, default=str(TOP / "build" / "bench"), help="where the data goes: a directory on a disk")
    parser.add_argument("--against", metavar="BINARY|COMMIT", help="start, commit, output, deployment, snapshot, nomad, headline: another program or a release, in turns with ours")
    parser.add_argument("--election-ms", type=int, default=300, help="commit: of our masters (300); longer for a busy machine")
    parser.add_argument("--tls", action="store_true", help="commit, failover, volume, logs: our links and the load's with TLS; the figures say so")
    parser.add_argument("--rehearsal", action="store_true", help="allow a tree with changes; the figures say so")
    options = parser.parse_args()
    for name, least in (("rounds", 1), ("freezes", 0), ("seconds", 1), ("tasks", 1), ("rate", 1), ("mib", 1), ("snapshot_mb", 1), ("agents", 1)):
        if getattr(options, name) is not None and getattr(options, name) < least:
            parser.error(f"--{name} is at least {least}")
    if options.bench == "headline" and (options.json or options.tls):
        parser.error("headline prints rows of a table, and has neither --json nor --tls")
    options.against = options.against and releases.named(options.against)
    return options


def make_peer(name: str, where: str, **options):
    if name == "etcd":
        return Etcd(where)
    try:
        from conclave import Conclave
    except ModuleNotFoundError as error:
        raise CannotMeasure("tests/bench/conclave.py is missing: only --only etcd can run") from error
    return Conclave(where, **options)


def run_failover(options: argparse.Namespace, names: list, printer: Printer) -> int:
    kills = options.rounds or 100
    freezes = options.freezes if options.freezes is not None else max(1, kills // 5)
    wrong = 0
    for name in names:
        ours = name == "conclave"
        with make_peer(name, options.dir, tls=options.tls) as peer:
            for sig, count, metric in ((signal.SIGKILL, kills, "kill9"), (signal.SIGSTOP, freezes, "sigstop")):
                if count == 0:
                    continue
                for what, series in failover.rounds(peer, count, sig, ours and metric == "kill9").items():
                    printer.figure(f"{metric}_to_{what}_ms" if ours else f"{name}_{metric}_ms", "ms", series.values,
                                   peer=peer.name, timers=peer.timers, invalid=series.invalid,
                                   other_cpu=sum(series.other_cpu) / max(len(series.other_cpu), 1), lost=series.lost,
                                   doubled=series.doubled, restarted=series.restarted)
                    # An answer that never came is no slow answer: the cluster, or the question, is broken.
                    unanswered = sum(1 for value in series.values if not math.isfinite(value))
                    wrong += series.lost + series.doubled + series.restarted + unanswered + (len(series.values) < count)
    return 1 if wrong else 0


def run_commit(options: argparse.Namespace, names: list, printer: Printer) -> int:
    if options.scrub:
        import commit_scrub     # needs our own cluster
        return commit_scrub.run(options, printer)
    with contextlib.ExitStack() as stack:
        ours = {"snapshot_mb": commit.SNAPSHOT_MB, "tls": options.tls, "election_ms": options.election_ms}
        peers = [stack.enter_context(make_peer(name, options.dir, **ours)) for name in names]
        if options.against:
            from conclave import Conclave
            peers.append(stack.enter_context(Conclave(options.dir, options.against, name="release", **ours)))
        for peer in peers:
            talk(f"{peer.name}: filling {options.standing} standing tasks")
            peer.fill(options.standing)
        loads = [(links, depth) for links, depth in commit.LOADS if options.in_flight in (None, links * depth)]
        commit.report(printer, peers, commit.measure(peers, options.rounds or 3, options.seconds or 10, loads), loads)
    return 0


def run_snapshot(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import snapshot     # needs our own cluster
    return snapshot.run(options, printer)


def run_reads(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import reads     # of our own cluster
    return reads.run(options, printer)


def run_endurance(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import endurance     # needs our own cluster
    return {"catchup": endurance.catchup, "soak": endurance.soak}[options.bench](options, printer)


def run_handover(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import handover     # of our own cluster
    with make_peer("conclave", options.dir) as peer:
        return handover.report(printer, peer, options.rounds or 50)


def run_start(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import start     # of our own agents
    return start.run(options, printer)


def run_page(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import page     # of our own cluster
    return page.run(options, printer)


def run_access(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import access     # of our own cluster
    return access.run(options, printer)


def run_logs(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import logs     # of our own cluster
    return logs.run(options, printer)


def run_deployment(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import deployment
    return deployment.run(options, printer)


def run_output(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import output   # of our own cluster
    return output.run(options, printer)


def run_batch(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import batch     # needs our own cluster
    return batch.run(options, printer)


def run_inputs(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import inputs     # of our own master
    return inputs.run(options, printer)


def run_volume(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import volume     # of our own cluster
    return volume.run(options, printer)


def run_nomad(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import copies     # needs our own cluster
    return copies.run(options, printer)


def run_swarm(options: argparse.Namespace, _names: list, printer: Printer) -> int:
    import swarm     # needs our own cluster
    return swarm.run(options, printer)


def run_headline(options: argparse.Namespace, _names: list, _printer: Printer) -> int:
    import headline     # needs our own cluster
    return headline.run(options, make_peer)


def main() -> int:
    # So that the clusters are ended when the bench is.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    options = arguments()
    try:
        os.makedirs(options.dir, exist_ok=True)
        printer = Printer(options.json, bench=options.bench, rev=revision(options.rehearsal), file_system=file_system(options.dir))
        names = [options.only] if options.only else list(PEERS)
        return {"failover": run_failover, "commit": run_commit, "snapshot": run_snapshot, "reads": run_reads, "catchup": run_endurance,
                "soak": run_endurance, "handover": run_handover, "start": run_start, "page": run_page, "access": run_access,
                "volume": run_volume, "logs": run_logs, "output": run_output, "deployment": run_deployment, "batch": run_batch, "inputs": run_inputs, "nomad": run_nomad, "swarm": run_swarm, "headline": run_headline}[options.bench](options, names, printer)
    except (CannotMeasure, TimeoutError) as error:
        talk(f"./dev bench: {error}")
        return 1


if __name__ == "__main__":
    sys.exit(main())
